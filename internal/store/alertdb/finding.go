package alertdb

import (
	"context"
	"slices"

	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// AlertsOfFindings returns the alerts to which records with the given IDs belong, by the ID of the record. They lack
// their raw logs.
func (s Tables) AlertsOfFindings(ctx context.Context, ids []string) (map[string]federation.Alert, error) {
	const doing = "reading the alerts of findings"
	found := map[string]federation.Alert{}
	for some := range slices.Chunk(ids, 1000) {
		var findings []FindingRow
		err := s.db.Reader.NewSelect().Model(&findings).Column("id", "alert_id").Where("?", sqldb.In("id", some)).Scan(ctx)
		if err != nil {
			return nil, sqldb.Failed(doing, err)
		}
		if len(findings) == 0 {
			continue
		}
		findingsOf := map[string][]string{}
		var alertIDs []string
		for _, f := range findings {
			findingsOf[f.AlertID], alertIDs = append(findingsOf[f.AlertID], f.ID), append(alertIDs, f.AlertID)
		}
		var rows []Row
		err = s.db.Reader.NewSelect().Model(&rows).ExcludeColumn("raw_log").Where("?", sqldb.In("id", alertIDs)).Scan(ctx)
		if err != nil {
			return nil, sqldb.Failed(doing, err)
		}
		for _, r := range rows {
			for _, id := range findingsOf[r.ID] {
				found[id] = r.Alert()
			}
		}
	}
	return found, nil
}
