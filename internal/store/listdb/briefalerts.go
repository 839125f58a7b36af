package listdb

import (
	"context"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// BriefAlerts returns the alerts with the given IDs that have one of the severities, without their raw logs.
func (s Tables) BriefAlerts(ctx context.Context, ids []string,
	severities []federation.Severity) ([]federation.Alert, error) {
	if len(ids) == 0 || len(severities) == 0 {
		return nil, nil
	}
	var rows []alertdb.Row
	// IS TRUE keeps SQLite from reading all alerts of the severities through their index.
	if err := s.db.Reader.NewSelect().Model(&rows).ExcludeColumn("raw_log").Where("id IN ?", bun.Tuple(ids)).
		Where("(severity IN ?) IS TRUE", bun.Tuple(severities)).Order("created_at", "id").Scan(ctx); err != nil {
		return nil, sqldb.Failed("reading alerts", err)
	}
	alerts := make([]federation.Alert, len(rows))
	for i, r := range rows {
		alerts[i] = r.Alert().Brief()
	}
	return alerts, nil
}
