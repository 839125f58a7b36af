package indicatordb

import (
	"context"
	"slices"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// DeriveAgain corrects the indicators and sightings whose last entry is among the given ones. It adds no rows, because
// an entry can outlive its indicators, and it causes no events. It also recalls the values that an older version has
// only withdrawn when they became amber+strict or red.
func DeriveAgain(ctx context.Context, tx bun.Tx, head *logdb.Head, own federation.SiteID, entries []federation.Entry,
	at time.Time) error {
	var labelled []federation.Indicator
	for _, e := range entries {
		if e.Site == own && !e.TLP.Shareable() {
			labelled = append(labelled, e.Indicators()...)
		}
		if err := deriveIndicators(ctx, tx, head, e, at); err != nil {
			return err
		}
		if err := deriveSightings(ctx, tx, own, e); err != nil {
			return err
		}
	}
	if err := applyRecalls(ctx, tx, head, own, entries, at); err != nil {
		return err
	}
	stored, err := readIndicators(ctx, tx, own, labelled)
	if err != nil {
		return err
	}
	return recallValues(ctx, tx, head, own, slices.DeleteFunc(labelled, func(i federation.Indicator) bool {
		r, isStored := stored[indicatorID(own, i.Type, i.Value)]
		return isStored && r.TLP.Shareable()
	}), at)
}

func deriveIndicators(ctx context.Context, tx bun.Tx, head *logdb.Head, e federation.Entry, at time.Time) error {
	all := e.Indicators()
	stored, err := readIndicators(ctx, tx, e.Site, all)
	if err != nil {
		return err
	}
	var changed []indicatorRow
	for _, i := range all {
		id := indicatorID(i.Site, i.Type, i.Value)
		r := stored[id]
		delete(stored, id) // as in applyChanges, the first of two equal values counts
		if until := sqldb.Stamp(i.Until); r.EntryID == e.ID && (r.Reason != i.Reason || r.List != i.List ||
			r.TLP != i.TLP || r.Withdrawn != i.Withdrawn || r.WatchOnly != i.WatchOnly || r.Confirmed != i.Confirmed ||
			!r.Until.Equal(until.Time)) {
			r.Reason, r.List, r.TLP, r.Withdrawn, r.Until = i.Reason, i.List, i.TLP, i.Withdrawn, until
			r.WatchOnly, r.Confirmed, r.AddedAt = i.WatchOnly, i.Confirmed, head.NextArrival(at)
			changed = append(changed, r)
		}
	}
	return replaceIndicators(ctx, tx, changed)
}

func deriveSightings(ctx context.Context, tx bun.Tx, own federation.SiteID, e federation.Entry) error {
	if author, _ := e.IndicatorAuthor(); author != own || e.Site == own {
		return nil
	}
	items := e.Sightings()
	ids := make([]string, len(items))
	for n, i := range items {
		ids[n] = indicatorID(own, i.Type, i.Value)
	}
	stored, err := sightingsOf(ctx, tx, ids)
	if err != nil {
		return err
	}
	var changed []sightingRow
	for n, i := range items {
		rows := stored[ids[n]]
		delete(stored, ids[n])
		last := slices.IndexFunc(rows, func(r sightingRow) bool { return r.Site == e.Site && r.Order == e.Order })
		if last >= 0 && !rows[last].Found.V.Equal(i.Sighting) {
			rows[last].Found.V = i.Sighting
			changed = append(changed, rows[last])
		}
	}
	return sqldb.UpdateEach(ctx, tx, changed, "found")
}
