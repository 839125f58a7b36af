package store

import (
	"context"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// BriefAlerts returns the alerts with the given IDs that have one of the severities, without their raw logs.
func (s *Store) BriefAlerts(ctx context.Context, ids []string, severities []federation.Severity) ([]federation.Alert, error) {
	if len(ids) == 0 || len(severities) == 0 {
		return nil, nil
	}
	var rows []alertRow
	if err := s.db.reader.NewSelect().Model(&rows).ExcludeColumn("raw_log").Where("id IN ?", bun.Tuple(ids)).
		Where("severity IN ?", bun.Tuple(severities)).Order("created_at", "id").Scan(ctx); err != nil {
		return nil, failed("reading alerts", err)
	}
	alerts := make([]federation.Alert, len(rows))
	for i, r := range rows {
		alerts[i] = r.alert().Brief()
	}
	return alerts, nil
}
