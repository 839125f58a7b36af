package upkeep

import (
	"context"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/casedb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// examinedCases is the highest number of cases that a report examines.
const examinedCases = 5000

// readCases reads the cases that were open at some time in the period.
func readCases(ctx context.Context, tx bun.Tx, r *federation.ShiftReport, _ int) error {
	var rows []casedb.Row
	from := sqldb.Stamp(r.From)
	if err := tx.NewSelect().Model(&rows).Column("id", "state").
		Where(`id IN (SELECT id FROM cases WHERE closed = FALSE UNION ALL SELECT id FROM cases WHERE updated_at >= ?0
			UNION ALL SELECT id FROM cases WHERE changed_at >= ?0)`, from).
		OrderExpr("severity DESC, closed, updated_at DESC, id").Limit(examinedCases).Scan(ctx); err != nil {
		return err
	}
	r.Cases, r.MoreCases = []federation.ReportCase{}, len(rows) == examinedCases
	for _, row := range rows {
		if !row.State.V.OpenedAt.Before(r.To) {
			continue
		}
		entries, err := casedb.CaseEntries(ctx, tx, row.ID)
		if err != nil {
			return err
		}
		c, ok := federation.ReportCaseOf(r.ReportPeriod, entries)
		if !ok {
			continue
		}
		if len(r.Cases) == federation.MaxReportCases {
			r.MoreCases = true
			break
		}
		r.Cases = append(r.Cases, c)
	}
	return nil
}
