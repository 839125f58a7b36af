package indicatordb

import (
	"context"
	"sync"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/alert/match"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
)

const (
	// watchlistAge is the time after which a watchlist is read again, without the indicators that have ended.
	watchlistAge = time.Hour
	// watchlistPage is the number of indicators in one read.
	watchlistPage = 5000
)

// watchlist caches the values of the indicators, because the database cannot find the networks and parent domains of
// thousands of values per second. It can contain indicators that have ended, so callers read the rows of its results.
type watchlist struct {
	mu       sync.Mutex
	set      match.Set
	size     int
	upTo     time.Time // the arrival of the last indicator that was read
	resetsAt time.Time
}

// value is an IOC, a technique or an asset of an alert.
type value struct {
	Kind  string `bun:"kind"`
	Value string `bun:"value"`
}

// refresh reads the indicators that have arrived since the last call, and reports whether the list has any.
func (w *watchlist) refresh(ctx context.Context, db bun.IDB) (hasAny bool, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if time.Now().After(w.resetsAt) {
		w.set, w.size, w.upTo, w.resetsAt = match.Set{}, 0, time.Unix(0, 0), time.Now().Add(watchlistAge)
	}
	for {
		var rows []indicatorRow
		if err := db.NewSelect().Model(&rows).Column("id", "type", "value", "withdrawn", "added_at").
			Where("added_at > ?", sqldb.Stamp(w.upTo)).Order("added_at").Limit(watchlistPage).Scan(ctx); err != nil {
			return false, err
		}
		for _, r := range rows {
			if w.upTo = r.AddedAt.Time; !r.Withdrawn {
				w.set.Add(r.ID, r.question())
				w.size++
			}
		}
		if len(rows) < watchlistPage {
			return w.size > 0, nil
		}
	}
}

// find returns the IDs of the indicators that match a value.
func (w *watchlist) find(v value) []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.set.Find(v.Kind, v.Value)
}
