package listdb

import (
	"context"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/store/internal/alertdb"
	"github.com/auroramesh/auroramesh/shared/store/internal/sqldb"
)

// ExportAlerts returns up to q.Limit complete alerts without their raw logs, newest first. The parameter until is the
// time before which the alerts were stored; zero: no limit. ExportAlerts examines only the next
// [federation.MaxCountedAlerts] alerts. The result next is the position after which to continue, or zero at the end.
func (s Tables) ExportAlerts(ctx context.Context, q federation.WorkQuery,
	until time.Time) (alerts []federation.Alert, next federation.Cursor, err error) {
	among := federation.AlertQuery{Severity: q.Severity, Since: q.Since, Until: until, After: q.After}
	err = s.db.Read(ctx, "exporting alerts", func(ctx context.Context, tx bun.Tx) error {
		end, err := endOf(ctx, tx, s.db.SearchLimits, among)
		if err != nil {
			return err
		}
		var rows []alertdb.Row
		matching := workConditions(NewestFirst(InRange(tx.NewSelect().Model(&rows).ExcludeColumn("raw_log"), among)),
			q.Severity, q)
		if !end.IsZero() {
			matching = matching.Where("(created_at, id) >= (?, ?)", sqldb.Stamp(end.At), end.ID)
		}
		if err := matching.Limit(int64(q.Limit)).Scan(ctx); err != nil {
			return err
		}
		alerts = alertsOf(rows)
		if next = end; len(rows) == q.Limit {
			next = federation.CursorOf(alerts[len(rows)-1])
		}
		return nil
	})
	return alerts, next, err
}
