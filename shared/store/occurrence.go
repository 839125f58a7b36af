package store

import (
	"context"
	"slices"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// Occurrences returns the newest sensor records that belong to an alert, newest first. For an alert from a peer it
// returns only one record, because the others are stored at the origin.
func (s *Store) Occurrences(ctx context.Context, id string) (federation.List[federation.Occurrence], error) {
	list := federation.List[federation.Occurrence]{Limit: maxOccurrences, Items: []federation.Occurrence{}}
	err := s.db.read(ctx, "reading the records of the alert "+id, func(ctx context.Context, tx bun.Tx) error {
		alert := alertRow{ID: id}
		if err := tx.NewSelect().Model(&alert).WherePK().Scan(ctx); err != nil {
			return named(err, id)
		}
		a := alert.alert()
		list.Total = a.Occurrences
		var rows []occurrenceRow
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
func (s *Store) AlertAssets(ctx context.Context, id string, page federation.Page) (federation.List[federation.AffectedAsset], error) {
	page = page.WithDefaults()
	list := federation.List[federation.AffectedAsset]{Skip: page.Skip, Limit: page.Limit, Items: []federation.AffectedAsset{}}
	err := s.db.read(ctx, "reading the assets of the alert "+id, func(ctx context.Context, tx bun.Tx) error {
		alert := alertRow{ID: id}
		if err := tx.NewSelect().Model(&alert).ExcludeColumn("raw_log").WherePK().Scan(ctx); err != nil {
			return named(err, id)
		}
		var rows []assetRow
		total, err := tx.NewSelect().Model(&rows).Where("alert_id = ?", id).Count(ctx)
		if err != nil {
			return err
		}
		if list.Total = int(total); total == 0 { // the alert has one record, or is from a peer
			a := alert.alert()
			assets := federation.PageOf(distinct(a.AffectedAssets), page, func(asset string) string { return asset },
				func(asset, position string) bool { return asset > position })
			list.Total, list.Next = assets.Total, assets.Next
			for _, asset := range assets.Items {
				rows = append(rows, assetRow{Asset: asset, FirstSeenAt: stampOf(a.FirstSeenAt), LastSeenAt: stampOf(a.LastSeenAt)})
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
			list.Items = append(list.Items, federation.AffectedAsset{Asset: r.Asset, FirstSeenAt: r.FirstSeenAt.Time, LastSeenAt: r.LastSeenAt.Time})
		}
		return nil
	})
	return list, err
}

// updateAssets updates the stored assets of an alert after an edit. An alert with only one record has no separately
// stored assets.
func updateAssets(p *pipe, before, after federation.Alert, at time.Time) error {
	if after.Origin != nil || before.Occurrences <= 1 {
		return nil
	}
	for _, asset := range before.AffectedAssets {
		if !slices.Contains(after.AffectedAssets, asset) {
			p.add(statement{
				query: "DELETE FROM alert_assets WHERE alert_id = $1 AND asset = $2", args: []any{after.ID, asset},
				alone: func(ctx context.Context, tx bun.Tx) error {
					_, err := tx.NewDelete().Model(&assetRow{AlertID: after.ID, Asset: asset}).WherePK().Exec(ctx)
					return err
				},
			})
		}
	}
	var added []assetRow
	for _, asset := range distinct(after.AffectedAssets) {
		if !slices.Contains(before.AffectedAssets, asset) {
			added = append(added, assetRow{AlertID: after.ID, Asset: asset, FirstSeenAt: stamp(at), LastSeenAt: stamp(at)})
		}
	}
	return addInsert(p, added, passOver)
}

// DeleteFindings deletes up to limit findings that have received no sensor record since the given time. If the sensor
// sends an old record of a deleted finding again, the site does not recognise the repetition and counts the record as
// new.
func (s *Store) DeleteFindings(ctx context.Context, before time.Time, limit int) (n int, err error) {
	err = s.db.write(ctx, "deleting old findings", func(ctx context.Context, tx bun.Tx) error {
		n, err = deleteSome[findingRow](ctx, tx, func(q *bun.SelectQuery) *bun.SelectQuery {
			return q.Where("seen_at < ?", stamp(before)).Order("seen_at").Limit(int64(limit))
		})
		return err
	})
	return n, err
}
