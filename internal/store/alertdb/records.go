package alertdb

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// The columns of an alert that can change when further records arrive.
var (
	countColumns   = []string{"occurrences", "first_seen_at", "last_seen_at", "observed_at", "tracking", "share_at"}
	contentColumns = slices.Concat(countColumns, []string{
		"version", "title", "description", "severity", "status", "asset_type", "affected_assets", "iocs", "mitre_techniques",
		"updated_at", "shared_severity", "assets_total", "closed_at", "match_key", "attention_at",
	})
)

// RecordChange describes how sensor records have created or changed an alert.
type RecordChange struct {
	Stored    *Row // nil if the alert is new
	Alert     *federation.Alert
	NewAssets []string // assets that the records added
	Records   []OccurrenceRow
	SeenAt    map[string][2]time.Time // for each asset in the records, the times of its first and last record
}

// SaveRecords queues the statements that write the changed alerts with their search marks, records and assets, and the
// changed findings.
func SaveRecords(p *sqldb.Pipe, changes []RecordChange, changedFindings []federation.Finding) error {
	created := make([]Row, 0, len(changes))
	var counted, edited []Row
	var occurrences []OccurrenceRow
	var assets []AssetRow
	var hidden []MarkRow // of assets that new alerts do not list
	for _, c := range changes {
		a, row := c.Alert, RowOf(*c.Alert)
		switch was := c.Stored; {
		case was == nil:
			created = append(created, row)
			hidden = append(hidden, hiddenMarks(row, c.NewAssets)...)
		case a.UpdatedAt.Equal(was.UpdatedAt.Time) && a.Version == was.Version && a.MatchKey == was.MatchKey:
			counted = append(counted, row)
		default:
			edited = append(edited, row)
			if err := remark(p, *was, row, c.NewAssets); err != nil {
				return err
			}
		}
		occurrences = append(occurrences, c.Records...)
		for asset, at := range c.SeenAt {
			assets = append(assets, AssetRow{
				AlertID: a.ID, Asset: asset, FirstSeenAt: sqldb.Stamp(at[0]), LastSeenAt: sqldb.Stamp(at[1]),
			})
		}
	}
	slices.SortFunc(assets, func(a, b AssetRow) int {
		return cmp.Or(strings.Compare(a.AlertID, b.AlertID), strings.Compare(a.Asset, b.Asset))
	})
	findings := make([]FindingRow, len(changedFindings))
	for i, f := range changedFindings {
		findings[i] = findingRowOf(f)
	}
	return errors.Join(
		sqldb.AddInsert(p, created, ""), mark(p, created...), sqldb.AddInsert(p, hidden, ""),
		sqldb.AddUpdate(p, counted, countColumns...), sqldb.AddUpdate(p, edited, contentColumns...),
		sqldb.AddInsert(p, findings,
			sqldb.ReplaceOn("id", "alert_id", "observed_at", "changed_at", "hashes", "open", "seen_at", "series")),
		sqldb.AddInsert(p, occurrences, sqldb.ReplaceOn("alert_id, slot", "number", "at", "assets", "raw_log")),
		sqldb.AddInsert(p, assets, extendAssetTimes),
	)
}

// extendAssetTimes is the ON CONFLICT clause that keeps the earliest and the latest time of an asset, because records
// can arrive in any order.
const extendAssetTimes = `ON CONFLICT (alert_id, asset) DO UPDATE SET
	first_seen_at = CASE WHEN excluded.first_seen_at < aa.first_seen_at
		THEN excluded.first_seen_at ELSE aa.first_seen_at END,
	last_seen_at = CASE WHEN excluded.last_seen_at > aa.last_seen_at
		THEN excluded.last_seen_at ELSE aa.last_seen_at END`
