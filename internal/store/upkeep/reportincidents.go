package upkeep

import (
	"context"
	"slices"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/internal/store/mutedb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// The highest numbers of incidents and mute rules in a report.
const reportedIncidents, reportedMuteRules = 200, 50

// readIncidents reads the incidents that overlap the period. Of too many, it omits repetitions first, so that a problem
// that comes and goes hides no other.
func readIncidents(ctx context.Context, tx bun.Tx, r *federation.ShiftReport, _ int) error {
	var rows []meshdb.IncidentRow
	q := tx.NewSelect().Model(&rows).Where("began_at < ?", sqldb.Stamp(r.To)).
		Where("ended_at IS NULL OR ended_at > ?", sqldb.Stamp(r.From))
	total, err := q.Count(ctx)
	if err != nil {
		return err
	}
	if err := q.OrderExpr("row_number() OVER (PARTITION BY site, title ORDER BY began_at DESC), began_at DESC, title").
		Limit(reportedIncidents).Scan(ctx); err != nil {
		return err
	}
	slices.SortStableFunc(rows, func(a, b meshdb.IncidentRow) int { return a.BeganAt.Compare(b.BeganAt.Time) })
	r.Incidents, r.UnlistedIncidents = make([]federation.ReportIncident, len(rows)), int(total)-len(rows)
	for i, row := range rows {
		r.Incidents[i] = federation.ReportIncident{Site: row.Site, Kind: row.Kind, Title: row.Title, From: row.BeganAt.Time}
		if row.EndedAt.Before(r.To) {
			r.Incidents[i].To = row.EndedAt.Pointer()
		}
	}
	return nil
}

func readMuteRules(ctx context.Context, tx bun.Tx, r *federation.ShiftReport, _ int) error {
	rules, err := mutedb.Rules(ctx, tx)
	rules = slices.DeleteFunc(rules, func(m federation.MuteRule) bool {
		return !m.AddedAt.Before(r.To) || !m.Until.After(r.From)
	})
	r.MuteRules = rules[:min(len(rules), reportedMuteRules)]
	r.UnlistedMuteRules = len(rules) - len(r.MuteRules)
	return err
}
