package indicatordb

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/sharing/label"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const (
	// sightingInterval is the minimum time between two sightings of an indicator by one site. A sighting may be stored up
	// to sightingDelay after it was due, without delaying the next one.
	sightingInterval = 10 * time.Minute
	sightingDelay    = 30 * time.Second
	// maxSightings is the highest total length of the sightings in one entry, in bytes.
	maxSightings = federation.MaxEntryBody - 8<<10
)

// sightingRow says which alerts of a site contain an indicator.
type sightingRow struct {
	bun.BaseModel `bun:"table:sightings,alias:si"`
	IndicatorID   string                              `bun:"indicator_id,pk"`
	Site          federation.SiteID                   `bun:"site,pk"`
	Order         int64                               `bun:"ord"`
	Found         sqldb.Document[federation.Sighting] `bun:"found"`
	Reported      sqldb.Document[federation.Sighting] `bun:"reported"`
}

// DueIndicators returns up to limit indicators for which the stored alerts are to be searched.
func (s Tables) DueIndicators(ctx context.Context, at time.Time, limit int) ([]federation.Indicator, error) {
	var rows []indicatorRow
	if err := s.db.Reader.NewSelect().Model(&rows).Where("search_at IS NOT NULL").
		Where("(search_at <= ? OR search_at > ?)", sqldb.Stamp(at), sqldb.Horizon(at, 2*sightingInterval)).
		Order("search_at").Limit(int64(limit)).Scan(ctx); err != nil {
		return nil, sqldb.Failed("looking for indicators to search", err)
	}
	due := make([]federation.Indicator, len(rows))
	for i, r := range rows {
		due[i] = r.indicator()
	}
	return due, nil
}

// SearchedIndicator is an indicator with the result of the search for it.
type SearchedIndicator struct {
	federation.Indicator
	Found federation.Sighting // for the people of this site
	// Report is for the site that added the indicator. Without a State, that site gets no sighting.
	Report federation.Sighting
	// Postponed makes the indicator due again soon, because this site cannot report a sighting yet.
	Postponed bool
	// Strictest is the strictest label of the alerts that Found counts, or empty.
	Strictest federation.TLP
}

// StoreSightings stores the results of searches. Each result that differs from the last report becomes a sighting in
// the site log, which the site that added the indicator reads.
func (s Tables) StoreSightings(ctx context.Context, own federation.SiteID, all []SearchedIndicator,
	at time.Time) error {
	return s.db.Write(ctx, "storing sightings", func(ctx context.Context, tx bun.Tx) error {
		ids := make([]string, len(all))
		for n, i := range all {
			ids[n] = indicatorID(i.Site, i.Type, i.Value)
		}
		return logdb.WithHead(ctx, tx, func(head *logdb.Head) error {
			seen, err := sightingsOf(ctx, tx, ids)
			if err != nil {
				return err
			}
			reports := map[federation.SiteID][]federation.SightingItem{}
			var rows []sightingRow
			var events []outboxdb.Outgoing
			for n, i := range all {
				var earlier federation.Sighting
				row := sightingRow{IndicatorID: ids[n], Site: own, Found: sqldb.Document[federation.Sighting]{V: i.Found}}
				if at := slices.IndexFunc(seen[ids[n]], func(r sightingRow) bool { return r.Site == own }); at >= 0 {
					row.Reported, earlier = seen[ids[n]][at].Reported, seen[ids[n]][at].Found.V
				} else if i.Found.IsEmpty() {
					continue
				}
				if i.Found.Exceeds(earlier) {
					events = append(events, sightingEvent(own, i.Indicator, i.Found, i.Strictest, at))
				}
				isKnown := i.Report.Equal(row.Reported.V) || i.Report.IsEmpty() && row.Reported.V.IsEmpty()
				if i.Report.State != "" && !isKnown {
					row.Reported.V = i.Report
					reports[i.Site] = append(reports[i.Site], federation.SightingItem{
						Type: i.Type, Value: i.Value, Sighting: i.Report,
					})
				}
				rows = append(rows, row)
			}
			if err := sqldb.ReplaceAll(ctx, tx, rows,
				sqldb.ReplaceOn("indicator_id, site", "ord", "found", "reported")); err != nil {
				return err
			}
			for _, r := range rows {
				if err := setSeen(ctx, tx, r); err != nil {
					return err
				}
			}
			if _, err := tx.NewUpdate().Model((*indicatorRow)(nil)).Set("search_at = NULL").
				Set("reported_at = ?", sqldb.Stamp(at)).Where("id IN ?", bun.Tuple(ids)).Exec(ctx); err != nil {
				return err
			}
			for n, i := range all {
				if !i.Postponed {
					continue
				}
				if _, err := tx.NewUpdate().Model((*indicatorRow)(nil)).Set("search_at = ?", sqldb.Stamp(at.Add(sightingDelay))).
					Where("id = ?", ids[n]).Exec(ctx); err != nil {
					return err
				}
			}
			for _, author := range slices.Sorted(maps.Keys(reports)) {
				if err := appendSightings(ctx, tx, head, own, author, reports[author], at); err != nil {
					return err
				}
			}
			return outboxdb.Enqueue(ctx, tx, at, events...)
		})
	})
}

// sightingEvent returns the event about a sighting. The parameter strictest is the strictest label of its alerts.
func sightingEvent(own federation.SiteID, i federation.Indicator, found federation.Sighting, strictest federation.TLP,
	at time.Time) outboxdb.Outgoing {
	return outboxdb.EventMessage(own, federation.Event{
		Kind: federation.IndicatorSighted, At: sqldb.Stamp(at).Time, Sighting: &federation.SightedIndicator{
			Type: i.Type, Value: i.Value, Reason: i.Reason, List: i.List, AddedBy: i.Site, Sighting: found,
			TLP: label.Strictest(i.TLP, strictest),
		},
	}, indicatorID(i.Site, i.Type, i.Value), string(found.Site))
}

// appendSightings adds sightings of the indicators of another site to the site log.
func appendSightings(ctx context.Context, tx bun.Tx, head *logdb.Head, own, author federation.SiteID,
	items []federation.SightingItem, at time.Time) error {
	flush := func(some []federation.SightingItem) error {
		body, err := federation.Marshal(federation.SightingBody{Items: some})
		if err != nil {
			return fmt.Errorf("encoding sightings: %w", err)
		}
		e := federation.Entry{
			Kind: federation.EntrySighting, About: federation.AboutIndicators(author), TLP: federation.DefaultTLP, Body: body,
		}
		_, err = logdb.Append(ctx, tx, head, own, e, at)
		return err
	}
	begin, size := 0, 0
	for n, i := range items {
		encoded, err := federation.Marshal(i)
		if err != nil {
			return fmt.Errorf("encoding a sighting: %w", err)
		}
		if size += len(encoded) + 1; size > maxSightings {
			if err := flush(items[begin:n]); err != nil {
				return err
			}
			begin, size = n, len(encoded)+1
		}
	}
	return flush(items[begin:])
}

// applySightings stores the sightings in entries of other sites.
func applySightings(ctx context.Context, tx bun.Tx, own federation.SiteID, entries []federation.Entry,
	at time.Time) error {
	rows := map[string]sightingRow{} // by indicator and site
	var ids []string
	for _, e := range entries {
		if author, _ := e.IndicatorAuthor(); author != own || e.Site == own {
			continue
		}
		for _, i := range e.Sightings() {
			r := sightingRow{
				IndicatorID: indicatorID(own, i.Type, i.Value), Site: e.Site, Order: e.Order,
				Found: sqldb.Document[federation.Sighting]{V: i.Sighting},
			}
			if key := r.IndicatorID + " " + string(r.Site); rows[key].Order < r.Order {
				rows[key] = r
			}
			ids = append(ids, r.IndicatorID)
		}
	}
	if len(rows) == 0 {
		return nil
	}
	known, err := indicatorsByID(ctx, tx, ids)
	if err != nil {
		return err
	}
	seen, err := sightingsOf(ctx, tx, ids)
	if err != nil {
		return err
	}
	var newer []sightingRow
	var events []outboxdb.Outgoing
	for _, key := range slices.Sorted(maps.Keys(rows)) {
		r := rows[key]
		var earlier sightingRow
		for _, o := range seen[r.IndicatorID] {
			if o.Site == r.Site {
				earlier = o
			}
		}
		i, ok := known[r.IndicatorID]
		if !ok || earlier.Site != "" && earlier.Order >= r.Order {
			continue
		}
		if newer = append(newer, r); i.isActive(at) && r.Found.V.Exceeds(earlier.Found.V) {
			events = append(events, sightingEvent(own, i.indicator(), r.Found.V, federation.DefaultTLP, at))
		}
	}
	err = sqldb.ReplaceAll(ctx, tx, newer, sqldb.ReplaceOn("indicator_id, site", "ord", "found"))
	for _, r := range newer {
		err = errors.Join(err, setSeen(ctx, tx, r))
	}
	return errors.Join(err, outboxdb.Enqueue(ctx, tx, at, events...))
}

// setSeen updates the time of the newest record that contains an indicator.
func setSeen(ctx context.Context, tx bun.Tx, r sightingRow) error {
	last := r.Found.V.Last
	if last == nil {
		return nil
	}
	_, err := tx.NewUpdate().Model((*indicatorRow)(nil)).Set("seen_at = ?", sqldb.Stamp(*last)).
		Where("id = ?", r.IndicatorID).Where("(seen_at IS NULL OR seen_at < ?)", sqldb.Stamp(*last)).Exec(ctx)
	return err
}

// sightingsOf returns the sightings of indicators by the ID of the indicator, in the order of the sites.
func sightingsOf(ctx context.Context, tx bun.IDB, ids []string) (map[string][]sightingRow, error) {
	all := map[string][]sightingRow{}
	for some := range slices.Chunk(ids, 1000) {
		var rows []sightingRow
		if err := tx.NewSelect().Model(&rows).Where("indicator_id IN ?", bun.Tuple(some)).Order("indicator_id", "site").
			Scan(ctx); err != nil {
			return nil, err
		}
		for _, r := range rows {
			all[r.IndicatorID] = append(all[r.IndicatorID], r)
		}
	}
	return all, nil
}
