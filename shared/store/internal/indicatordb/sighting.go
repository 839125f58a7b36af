package indicatordb

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/store/internal/alertdb"
	"github.com/auroramesh/auroramesh/shared/store/internal/logdb"
	"github.com/auroramesh/auroramesh/shared/store/internal/sqldb"
)

const (
	// sightingInterval is the minimum time between two sightings of an indicator by one site. A sighting may be stored up
	// to sightingDelay after it was due, without delaying the next one.
	sightingInterval = 10 * time.Minute
	sightingDelay    = 30 * time.Second
	// lateCommit is the longest time that a transaction may take to store an alert, after the alert got its time.
	lateCommit = 30 * time.Second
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

type indicatorWatchRow struct {
	bun.BaseModel `bun:"table:indicator_watch,alias:iw"`
	One           int             `bun:"one,pk"`
	ComparedTo    sqldb.Timestamp `bun:"compared_to"`
}

// CompareNewAlerts finds the indicators that occur in alerts of this site since the last call, and makes them due for a
// search. It examines the alerts of each period twice, the second time after [lateCommit], because an alert becomes
// visible later than its time.
func (s Tables) CompareNewAlerts(ctx context.Context, at time.Time) error {
	watch := indicatorWatchRow{One: 1}
	if err := s.db.Reader.NewSelect().Model(&watch).WherePK().Scan(ctx); err != nil {
		return sqldb.Failed("reading the state of the indicators", err)
	}
	exists, err := s.db.Reader.NewSelect().Model((*indicatorRow)(nil)).Exists(ctx)
	if err != nil || !exists && watch.ComparedTo.IsZero() {
		return sqldb.Failed("looking for indicators", err)
	}
	from := watch.ComparedTo.Time
	if watch.ComparedTo = sqldb.Stamp(at); !exists {
		watch.ComparedTo = sqldb.Timestamp{}
	}
	if exists {
		if from.IsZero() { // the first indicators have just arrived, and the stored alerts were searched for them
			from = at.Add(-lateCommit)
		}
		for _, late := range []time.Duration{0, lateCommit} {
			if err := s.findInNewAlerts(ctx, from.Add(-late), at.Add(-late), at); err != nil {
				return err
			}
		}
	}
	return sqldb.Failed("storing the state of the indicators", sqldb.Update(ctx, s.db.Writer, &watch))
}

func (s Tables) findInNewAlerts(ctx context.Context, from, upto, at time.Time) error {
	if !upto.After(from) {
		return nil
	}
	isNew := func(q *bun.SelectQuery) *bun.SelectQuery {
		return q.Model((*alertdb.MarkRow)(nil)).Where("m.created_at > ?", sqldb.Stamp(from)).
			Where("m.created_at <= ?", sqldb.Stamp(upto)).Where("m.site = ''")
	}
	// An asset or technique also matches an indicator that is the part before its first dot.
	names := isNew(s.db.Reader.NewSelect()).ColumnExpr(s.db.Dialect.BeforeDot("m.head")).
		Where("m.kind IN ?", bun.Tuple([]string{federation.Technique, federation.Asset}))
	var rows []indicatorRow
	if err := s.db.Reader.NewSelect().Model(&rows).Column("id", "reported_at").Where("search_at IS NULL").
		Where("NOT withdrawn").Where("until > ?", sqldb.Stamp(at)).
		Where("head IN (?)", isNew(s.db.Reader.NewSelect()).ColumnExpr("m.head").UnionAll(names)).Scan(ctx); err != nil {
		return sqldb.Failed("comparing new alerts with the indicators", err)
	}
	due := map[time.Time][]string{}
	for _, r := range rows {
		next := at
		if !r.ReportedAt.IsZero() {
			// All values that occur all the time are due together, so that their sightings fit in one entry.
			next = sqldb.Latest(at, r.ReportedAt.Add(2*sightingInterval-sightingDelay).Truncate(sightingInterval))
		}
		due[next] = append(due[next], r.ID)
	}
	return s.setDue(ctx, due)
}

// setDue sets when to search the stored alerts for indicators.
func (s Tables) setDue(ctx context.Context, due map[time.Time][]string) error {
	if len(due) == 0 {
		return nil
	}
	return s.db.Write(ctx, "scheduling the search for indicators", func(ctx context.Context, tx bun.Tx) error {
		if err := logdb.Lock(ctx, tx); err != nil { // as all transactions that change indicators
			return err
		}
		for next, ids := range due {
			for some := range slices.Chunk(ids, 1000) {
				if _, err := tx.NewUpdate().Model((*indicatorRow)(nil)).Set("search_at = ?", sqldb.Stamp(next)).
					Where("id IN ?", bun.Tuple(some)).Exec(ctx); err != nil {
					return err
				}
			}
		}
		return nil
	})
}

// SearchIndicatorsAgain makes all indicators that occur in alerts of this site due for a search. Later records can add
// a value to an alert that was compared before.
func (s Tables) SearchIndicatorsAgain(ctx context.Context, at time.Time) error {
	for after := ""; ; {
		var ids []string
		if err := s.db.Reader.NewSelect().Model((*indicatorRow)(nil)).Column("id").Where("id > ?", after).Order("id").
			Limit(1000).Scan(ctx, &ids); err != nil || len(ids) == 0 {
			return sqldb.Failed("listing indicators", err)
		}
		after = ids[len(ids)-1]
		var found []string
		if err := s.db.Reader.NewSelect().Model((*indicatorRow)(nil)).Column("id").Where("i.id IN ?", bun.Tuple(ids)).
			Where("i.search_at IS NULL").Where("NOT i.withdrawn").Where("i.until > ?", sqldb.Stamp(at)).Where(isInOwnAlerts).
			Scan(ctx, &found); err != nil {
			return sqldb.Failed("searching for indicators", err)
		}
		if len(found) > 0 {
			if err := s.setDue(ctx, map[time.Time][]string{at: found}); err != nil {
				return err
			}
		}
	}
}

// DueIndicators returns up to limit indicators for which the stored alerts are to be searched.
func (s Tables) DueIndicators(ctx context.Context, at time.Time, limit int) ([]federation.Indicator, error) {
	var rows []indicatorRow
	if err := s.db.Reader.NewSelect().Model(&rows).Where("search_at <= ?", sqldb.Stamp(at)).Order("search_at").
		Limit(int64(limit)).Scan(ctx); err != nil {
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
			for n, i := range all {
				row := sightingRow{IndicatorID: ids[n], Site: own, Found: sqldb.Document[federation.Sighting]{V: i.Found}}
				if at := slices.IndexFunc(seen[ids[n]], func(r sightingRow) bool { return r.Site == own }); at >= 0 {
					row.Reported = seen[ids[n]][at].Reported
				} else if i.Found.IsEmpty() {
					continue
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
			return nil
		})
	})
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
func applySightings(ctx context.Context, tx bun.Tx, own federation.SiteID, entries []federation.Entry) error {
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
	for _, key := range slices.Sorted(maps.Keys(rows)) {
		r := rows[key]
		isOld := slices.ContainsFunc(seen[r.IndicatorID], func(o sightingRow) bool {
			return o.Site == r.Site && o.Order >= r.Order
		})
		if _, ok := known[r.IndicatorID]; ok && !isOld {
			newer = append(newer, r)
		}
	}
	err = sqldb.ReplaceAll(ctx, tx, newer, sqldb.ReplaceOn("indicator_id, site", "ord", "found"))
	for _, r := range newer {
		err = errors.Join(err, setSeen(ctx, tx, r))
	}
	return err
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
