package deliverydb

import (
	"context"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// The methods in this file count the alerts that were raised since a given time, each once, however often it changed.
// The origin and the receiver of the alerts therefore get the same numbers.

// SharedGroup counts local alerts that every gate treats alike, because they have the same severity, label and source.
type SharedGroup struct {
	SharedSeverity federation.Severity `bun:"shared_severity"`
	TLP            federation.TLP      `bun:"tlp"`
	Source         string              `bun:"source"`
	Alerts         int                 `bun:"alerts"`
}

// Alert returns an alert of the group with only the fields that a gate checks.
func (g SharedGroup) Alert() federation.Alert {
	return federation.Alert{SharedSeverity: g.SharedSeverity, TLP: g.TLP, Source: g.Source}
}

func countGroups(q *bun.SelectQuery, since time.Time) *bun.SelectQuery {
	return q.Model((*alertdb.SharedRow)(nil)).Column("shared_severity", "tlp", "source").ColumnExpr("count(*) AS alerts").
		Where("shared_severity <> ''").Where("created_at >= ?", sqldb.Stamp(since)).Group("shared_severity", "tlp", "source")
}

// CountShareable counts the local alerts that may leave this site. The result withheld is the number of those that may
// not, because of their label.
func (s Tables) CountShareable(ctx context.Context, since time.Time) (groups []SharedGroup, withheld int, err error) {
	err = s.db.Read(ctx, "counting shared alerts", func(ctx context.Context, tx bun.Tx) error {
		if err := countGroups(tx.NewSelect(), since).Scan(ctx, &groups); err != nil {
			return err
		}
		local, err := tx.NewSelect().Model((*alertdb.Row)(nil)).Where("origin_site IS NULL").
			Where("created_at >= ?", sqldb.Stamp(since)).Count(ctx)
		withheld = int(local)
		for _, g := range groups {
			withheld -= g.Alerts
		}
		return err
	})
	return groups, withheld, err
}

// Acknowledged says which messages a peer has acknowledged for certain severities.
type Acknowledged struct {
	Severities []federation.Severity
	// Sequence is the last sequence up to which the peer has acknowledged all messages.
	Sequence uint64
	// Recipients are the peers in whose copies of an alert the peer is interested; see [outboxdb.Tables.Sharings].
	Recipients []federation.SiteID
}

// CountUnacknowledged counts the alerts of which a peer has acknowledged no version.
func (s Tables) CountUnacknowledged(ctx context.Context, since time.Time, a Acknowledged) (groups []SharedGroup,
	err error) {
	// With a value instead of NOT EXISTS, PostgreSQL reads the index for each alert and never the whole table.
	first := s.db.Reader.NewSelect().Model((*outboxdb.PublishedRow)(nil)).ColumnExpr("min(p.sequence)").
		Where("p.alert_id = "+s.db.Dialect.PublishedID).Where("p.peer IN ?", bun.Tuple(a.Recipients))
	err = countGroups(s.db.Reader.NewSelect(), since).Where("shared_severity IN ?", bun.Tuple(a.Severities)).
		Where("COALESCE((?), ?) > ?", first, int64(a.Sequence)+1, int64(a.Sequence)).Scan(ctx, &groups)
	return groups, sqldb.Failed("counting alerts without acknowledgement", err)
}

// ReceivedCount counts the alerts that this site has received from a peer.
type ReceivedCount struct{ Stored, Rejected int }

// CountReceived counts the received alerts by origin.
func (s Tables) CountReceived(ctx context.Context, since time.Time, origins []federation.SiteID) (
	map[federation.SiteID]ReceivedCount, error) {
	counts := make(map[federation.SiteID]ReceivedCount, len(origins))
	if len(origins) == 0 {
		return counts, nil
	}
	err := s.db.Read(ctx, "counting received alerts", func(ctx context.Context, tx bun.Tx) error {
		for _, part := range []struct {
			model any
			add   func(*ReceivedCount, int)
		}{
			{(*alertdb.ReceivedRow)(nil), func(c *ReceivedCount, n int) { c.Stored = n }},
			{(*RejectedRow)(nil), func(c *ReceivedCount, n int) { c.Rejected = n }},
		} {
			var rows []countRow
			if err := tx.NewSelect().Model(part.model).ColumnExpr("origin_site AS site, count(*) AS alerts").
				Where("origin_site IN ?", bun.Tuple(origins)).Where("raised_at >= ?", sqldb.Stamp(since)).Group("origin_site").
				Scan(ctx, &rows); err != nil {
				return err
			}
			for _, r := range rows {
				c := counts[r.Site]
				part.add(&c, r.Alerts)
				counts[r.Site] = c
			}
		}
		return nil
	})
	return counts, err
}

type countRow struct {
	Site   federation.SiteID `bun:"site"`
	Alerts int               `bun:"alerts"`
}

// CountRejectedByPeers counts the alerts that each peer has rejected.
func (s Tables) CountRejectedByPeers(ctx context.Context, since time.Time) (map[federation.SiteID]int, error) {
	var rows []countRow
	err := s.db.Reader.NewSelect().Model((*PeerRejectionRow)(nil)).
		ColumnExpr("r.peer AS site, count(DISTINCT r.alert_id) AS alerts").Join("JOIN alerts AS a ON a.id = r.alert_id").
		Where("r.at >= ?", sqldb.Stamp(since)).Where("a.created_at >= ?", sqldb.Stamp(since)).Group("r.peer").Scan(ctx, &rows)
	counts := make(map[federation.SiteID]int, len(rows))
	for _, r := range rows {
		counts[r.Site] = r.Alerts
	}
	return counts, sqldb.Failed("counting alerts that peers rejected", err)
}
