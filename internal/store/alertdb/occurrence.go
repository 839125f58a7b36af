package alertdb

import (
	"context"
	"slices"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Occurrences returns the newest sensor records that belong to an alert, newest first. For an alert from a peer it
// returns only one record, because the others are stored at the origin.
func (s Tables) Occurrences(ctx context.Context, id string) (federation.List[federation.Occurrence], error) {
	list := federation.List[federation.Occurrence]{Limit: MaxOccurrences, Items: []federation.Occurrence{}}
	err := s.db.Read(ctx, "reading the records of the alert "+id, func(ctx context.Context, tx bun.Tx) error {
		alert := Row{ID: id}
		if err := tx.NewSelect().Model(&alert).WherePK().Scan(ctx); err != nil {
			return NameIfMissing(err, id)
		}
		a := alert.Alert()
		list.Total = a.Occurrences
		var rows []OccurrenceRow
		if err := tx.NewSelect().Model(&rows).Where("alert_id = ?", id).OrderExpr("number DESC").Scan(ctx); err != nil {
			return err
		}
		for _, r := range rows {
			list.Items = append(list.Items, federation.Occurrence{
				Number: r.Number, At: r.At.Time, AffectedAssets: orEmpty(r.Assets), RawLog: r.RawLog,
			})
		}
		if len(rows) == 0 {
			list.Items = append(list.Items, federation.Occurrence{
				Number: 1, At: *a.FirstSeenAt, AffectedAssets: a.AffectedAssets, RawLog: a.RawLog,
			})
		}
		return nil
	})
	return list, err
}

// AlertAssets returns a page of the assets of an alert, in alphabetical order. For an alert from a peer, this site has
// at most [federation.MaxAssets] assets.
func (s Tables) AlertAssets(ctx context.Context, id string,
	page federation.Page) (federation.List[federation.AffectedAsset], error) {
	page = page.WithDefaults()
	list := federation.List[federation.AffectedAsset]{
		Skip: page.Skip, Limit: page.Limit, Items: []federation.AffectedAsset{},
	}
	err := s.db.Read(ctx, "reading the assets of the alert "+id, func(ctx context.Context, tx bun.Tx) error {
		alert := Row{ID: id}
		if err := tx.NewSelect().Model(&alert).ExcludeColumn("raw_log").WherePK().Scan(ctx); err != nil {
			return NameIfMissing(err, id)
		}
		var rows []AssetRow
		total, err := tx.NewSelect().Model(&rows).Where("alert_id = ?", id).Count(ctx)
		if err != nil {
			return err
		}
		if list.Total = int(total); total == 0 { // the alert has one record, or is from a peer
			a := alert.Alert()
			assets := federation.PageOf(sqldb.Distinct(a.AffectedAssets), page, func(asset string) string { return asset },
				func(asset, position string) bool { return asset > position })
			list.Total, list.Next = assets.Total, assets.Next
			for _, asset := range assets.Items {
				rows = append(rows, AssetRow{
					Asset: asset, FirstSeenAt: sqldb.StampOf(a.FirstSeenAt), LastSeenAt: sqldb.StampOf(a.LastSeenAt),
				})
			}
		} else if err := tx.NewSelect().Model(&rows).Where("alert_id = ?", id).Where("asset > ?", page.After).Order("asset").
			Limit(int64(page.Limit) + 1).Offset(int64(page.Skip)).Scan(ctx); err != nil {
			return err
		}
		if len(rows) > page.Limit {
			rows = rows[:page.Limit]
			list.Next = rows[page.Limit-1].Asset
		}
		for _, r := range rows {
			list.Items = append(list.Items, federation.AffectedAsset{
				Asset: r.Asset, FirstSeenAt: r.FirstSeenAt.Time, LastSeenAt: r.LastSeenAt.Time,
			})
		}
		return nil
	})
	return list, err
}

// updateAssets updates the stored assets of an alert after an edit. An alert with only one record has no separately
// stored assets.
func updateAssets(p *sqldb.Pipe, before, after federation.Alert, at time.Time) error {
	if after.Origin != nil || before.Occurrences <= 1 {
		return nil
	}
	for _, asset := range before.AffectedAssets {
		if !slices.Contains(after.AffectedAssets, asset) {
			p.Add(sqldb.Statement{
				Query: "DELETE FROM alert_assets WHERE alert_id = $1 AND asset = $2", Args: []any{after.ID, asset},
				Alone: func(ctx context.Context, tx bun.Tx) error {
					_, err := tx.NewDelete().Model(&AssetRow{AlertID: after.ID, Asset: asset}).WherePK().Exec(ctx)
					return err
				},
			})
		}
	}
	var added []AssetRow
	for _, asset := range sqldb.Distinct(after.AffectedAssets) {
		if !slices.Contains(before.AffectedAssets, asset) {
			added = append(added, AssetRow{
				AlertID: after.ID, Asset: asset, FirstSeenAt: sqldb.Stamp(at), LastSeenAt: sqldb.Stamp(at),
			})
		}
	}
	return sqldb.AddInsert(p, added, sqldb.SkipExisting)
}

// DeleteFindings deletes up to limit findings that have received no sensor record since the given time. If the sensor
// sends an old record of a deleted finding again, the site does not recognise the repetition and counts the record as
// new.
func (s Tables) DeleteFindings(ctx context.Context, before time.Time, limit int) (n int, err error) {
	err = s.db.Write(ctx, "deleting old findings", func(ctx context.Context, tx bun.Tx) error {
		n, err = sqldb.DeleteSome[FindingRow](ctx, tx, func(q *bun.SelectQuery) *bun.SelectQuery {
			return q.Where("seen_at < ?", sqldb.Stamp(before)).Order("seen_at").Limit(int64(limit))
		})
		return err
	})
	return n, err
}

// MaxOccurrences is the highest number of sensor records that are stored per alert.
const MaxOccurrences = 100

// FindingRow stores a [federation.Finding], by which the site recognises a sensor record that arrives again.
type FindingRow struct {
	bun.BaseModel `bun:"table:findings,alias:f"`
	ID            string             `bun:"id,pk"`
	AlertID       string             `bun:"alert_id"`
	ObservedAt    sqldb.Timestamp    `bun:"observed_at"`
	ChangedAt     sqldb.Timestamp    `bun:"changed_at"`
	Hashes        sqldb.List[string] `bun:"hashes"`
	Open          bool               `bun:"open"`
	SeenAt        sqldb.Timestamp    `bun:"seen_at"`
	Series        string             `bun:"series"`
}

// OccurrenceRow is one sensor record of an alert.
type OccurrenceRow struct {
	bun.BaseModel `bun:"table:occurrences,alias:oc"`
	AlertID       string             `bun:"alert_id,pk"`
	Slot          int                `bun:"slot,pk"` // a new record takes the slot of the oldest
	Number        int                `bun:"number"`
	At            sqldb.Timestamp    `bun:"at"`
	Assets        sqldb.List[string] `bun:"assets"`
	RawLog        string             `bun:"raw_log"`
}

// AssetRow is an asset of an alert with several records.
type AssetRow struct {
	bun.BaseModel `bun:"table:alert_assets,alias:aa"`
	AlertID       string          `bun:"alert_id,pk"`
	Asset         string          `bun:"asset,pk"`
	FirstSeenAt   sqldb.Timestamp `bun:"first_seen_at"`
	LastSeenAt    sqldb.Timestamp `bun:"last_seen_at"`
}

func findingRowOf(f federation.Finding) FindingRow {
	return FindingRow{
		ID: f.ID, AlertID: f.AlertID, ObservedAt: sqldb.StampOf(f.ObservedAt), Hashes: f.Hashes, Open: f.Open,
		ChangedAt: sqldb.StampOf(f.ChangedAt), SeenAt: sqldb.Stamp(f.SeenAt), Series: f.Series,
	}
}

// Finding returns the finding that the row stores.
func (r FindingRow) Finding() federation.Finding {
	return federation.Finding{
		ID: r.ID, AlertID: r.AlertID, ObservedAt: r.ObservedAt.Pointer(), Hashes: r.Hashes, Open: r.Open,
		ChangedAt: r.ChangedAt.Pointer(), SeenAt: r.SeenAt.Time, Series: r.Series,
	}
}
