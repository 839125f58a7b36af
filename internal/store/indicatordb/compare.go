package indicatordb

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
)

// lateCommit is the longest time that a transaction may take to store an alert, after the alert got its time.
const lateCommit = 30 * time.Second

type indicatorWatchRow struct {
	bun.BaseModel `bun:"table:indicator_watch,alias:iw"`
	One           int             `bun:"one,pk"`
	ComparedTo    sqldb.Timestamp `bun:"compared_to"`
}

// CompareNewAlerts finds the indicators that match alerts which are new or have changed since the last call. If such an
// alert is one of this site, the indicator becomes due for a search. The alerts of each period are examined twice, the
// second time after [lateCommit], because an alert becomes visible later than its time.
func (s Tables) CompareNewAlerts(ctx context.Context, at time.Time) error {
	watch := indicatorWatchRow{One: 1}
	if err := s.db.Reader.NewSelect().Model(&watch).WherePK().Scan(ctx); err != nil {
		return sqldb.Failed("reading the state of the indicators", err)
	}
	exists, err := s.watched.refresh(ctx, s.db.Reader)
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
		isHere := map[string]bool{} // by the ID of each matching indicator
		for _, late := range []time.Duration{0, lateCommit} {
			if err := s.findInPeriod(ctx, from.Add(-late), at.Add(-late), isHere); err != nil {
				return sqldb.Failed("comparing new alerts with the indicators", err)
			}
		}
		if err := s.noteNewMatches(ctx, isHere, at); err != nil {
			return err
		}
	}
	return sqldb.Failed("storing the state of the indicators", sqldb.Update(ctx, s.db.Writer, &watch))
}

// findInPeriod adds the indicators that match alerts which were stored or changed in a period to isHere. The value is
// true if one of these alerts was raised at this site.
func (s Tables) findInPeriod(ctx context.Context, from, upto time.Time, isHere map[string]bool) error {
	if !upto.After(from) {
		return nil
	}
	begin, end := sqldb.Stamp(from), sqldb.Stamp(upto)
	changed := s.db.Reader.NewSelect().Model((*alertdb.Row)(nil)).Column("created_at", "id").
		Where("updated_at > ? AND updated_at <= ?", begin, end).Where("created_at < updated_at")
	for _, period := range []sqldb.Condition{
		bun.SafeQuery("m.created_at > ? AND m.created_at <= ?", begin, end),
		bun.SafeQuery("(m.created_at, m.alert_id) IN (?)", changed), // a mark has the time of its alert, even if it is newer
	} {
		q := s.db.Reader.NewSelect().Distinct().Model((*alertdb.MarkRow)(nil)).Column("kind", "value").
			ColumnExpr("m.site = ''").Where("?", period)
		if err := sqldb.ReadRows(q.Rows(ctx))(func(scan func(...any) error) error {
			var v value
			var isLocal bool
			err := scan(&v.Kind, &v.Value, &isLocal)
			for _, id := range s.watched.find(v) {
				isHere[id] = isHere[id] || isLocal
			}
			return err
		}); err != nil {
			return err
		}
	}
	return nil
}

// noteNewMatches stores the result of [Tables.findInPeriod].
func (s Tables) noteNewMatches(ctx context.Context, isHere map[string]bool, at time.Time) error {
	rows, err := indicatorsByID(ctx, s.db.Reader, slices.Collect(maps.Keys(isHere)))
	if err != nil {
		return sqldb.Failed("reading matching indicators", err)
	}
	var next schedule
	for id, r := range rows {
		due := at
		if !r.ReportedAt.IsZero() {
			// All values that occur all the time are due together, so that their sightings fit in one entry.
			due = sqldb.Latest(at, r.ReportedAt.Add(2*sightingInterval-sightingDelay).Truncate(sightingInterval))
		}
		if r.isActive(at) {
			next.add(r, isHere[id], due)
		}
	}
	return s.save(ctx, next)
}

// SearchIndicatorsAgain compares all indicators with all stored alerts, and makes those that match an alert of this
// site due for a search. Further records and deleted alerts change a sighting too.
func (s Tables) SearchIndicatorsAgain(ctx context.Context, at time.Time) error {
	for after := ""; ; {
		var rows []indicatorRow
		if err := s.db.Reader.NewSelect().Model(&rows).
			Column("id", "type", "value", "withdrawn", "until", "search_at", "matched").Where("id > ?", after).Order("id").
			Limit(1000).Scan(ctx); err != nil || len(rows) == 0 {
			return sqldb.Failed("listing indicators", err)
		}
		after = rows[len(rows)-1].ID
		rows = slices.DeleteFunc(rows, func(r indicatorRow) bool { return !r.isActive(at) })
		occurs, err := occurrencesOf(ctx, s.db.Reader, rows)
		if err != nil {
			return sqldb.Failed("searching for indicators", err)
		}
		var next schedule
		for i, r := range rows {
			if occurs[i].Anywhere {
				next.add(r, occurs[i].Here, at)
			}
		}
		if err := s.save(ctx, next); err != nil {
			return err
		}
	}
}

// schedule contains changes of indicators that match alerts.
type schedule struct {
	matched []string
	due     map[time.Time][]string
}

// add notes that an indicator matches. If it matches an alert of this site, it is searched at the given time.
func (s *schedule) add(r indicatorRow, isHere bool, at time.Time) {
	if !r.Matched {
		s.matched = append(s.matched, r.ID)
	}
	if isHere && r.SearchAt.IsZero() {
		if s.due == nil {
			s.due = map[time.Time][]string{}
		}
		s.due[at] = append(s.due[at], r.ID)
	}
}

func (s Tables) save(ctx context.Context, next schedule) error {
	if len(next.matched)+len(next.due) == 0 {
		return nil
	}
	return s.db.Write(ctx, "scheduling the search for indicators", func(ctx context.Context, tx bun.Tx) error {
		set := func(column string, to any, ids []string) error {
			for some := range slices.Chunk(ids, 1000) {
				if _, err := tx.NewUpdate().Model((*indicatorRow)(nil)).Set("? = ?", bun.Ident(column), to).
					Where("id IN ?", bun.Tuple(some)).Exec(ctx); err != nil {
					return err
				}
			}
			return nil
		}
		if err := logdb.Lock(ctx, tx); err != nil { // as all transactions that change indicators
			return err
		}
		for at, ids := range next.due {
			if err := set("search_at", sqldb.Stamp(at), ids); err != nil {
				return err
			}
		}
		return set("matched", true, next.matched)
	})
}
