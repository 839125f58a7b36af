package store

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// echoBatch is the number of echoes per transaction. It limits how many links are locked and in memory at once.
const echoBatch = 200

// RecordEchoes stores one echo per link and updates the status of the links. The parameter echoes contains the echoes
// by link ID. The outbox gets an event for each change of status. Unknown links, for example of a site that was just
// removed, are skipped. If RecordEchoes fails, its result contains the changes that were already committed.
func (s *Store) RecordEchoes(ctx context.Context, own federation.SiteID, echoes map[string]federation.Echo, at time.Time, t federation.Thresholds) (done Echoed, err error) {
	done.Doubted = map[string]bool{}
	for ids := range slices.Chunk(slices.Sorted(maps.Keys(echoes)), echoBatch) {
		some, err := s.recordEchoes(ctx, own, ids, echoes, at, t)
		if err != nil {
			return done, err
		}
		done.Changes = append(done.Changes, some.Changes...)
		maps.Copy(done.Doubted, some.Doubted)
	}
	return done, nil
}

// Echoed is the result of [Store.RecordEchoes].
type Echoed struct {
	Changes []Change
	Doubted map[string]bool // IDs of the links for which [federation.Probe.Doubted] is true
}

// recordEchoes does the same as [Store.RecordEchoes] for one batch of links.
func (s *Store) recordEchoes(ctx context.Context, own federation.SiteID, ids []string, echoes map[string]federation.Echo, at time.Time, t federation.Thresholds) (done Echoed, err error) {
	err = s.db.write(ctx, "recording echoes", func(ctx context.Context, tx bun.Tx) error {
		done = Echoed{Doubted: map[string]bool{}}
		var rows []linkRow
		var over []minuteRow
		// All transactions lock links in the order of their IDs, which prevents deadlocks.
		if err := forUpdate(tx.NewSelect().Model(&rows).Where("id IN ?", bun.Tuple(ids)).Order("id")).Scan(ctx); err != nil {
			return err
		}
		for i := range rows {
			r := &rows[i]
			e := echoes[r.ID]
			if m, ended := completedMinute(r.ID, r.Probe.V, e.At); ended {
				over = append(over, m)
			}
			r.Probe.V = r.Probe.V.Next(e)
			if c, changed := r.judge(r.leaving(), at, t); changed {
				done.Changes = append(done.Changes, c)
			}
			if r.Probe.V.Doubted() {
				done.Doubted[r.ID] = true
			}
		}
		if err := updateAll(ctx, tx, rows, "probe", "status", "cause"); err != nil {
			return err
		}
		if err := saveMinutes(ctx, tx, over, at); err != nil {
			return err
		}
		return saveChanges(ctx, tx, own, at, done.Changes)
	})
	if err != nil {
		return Echoed{}, err
	}
	return done, nil
}

// leaving reports whether the peer announced its shutdown and has sent no heartbeat since.
func (r *linkRow) leaving() bool { return r.Cause == federation.PeerLeaving }

// judge updates the status and the cause of the link from its last heartbeat and its echoes. If leaving is set, the
// peer has announced its shutdown and the link is down. The second result reports whether the status or the cause
// changed.
func (r *linkRow) judge(leaving bool, at time.Time, t federation.Thresholds) (Change, bool) {
	age := max(at.Sub(r.LastHeartbeatAt.Time), 0)
	from, cause := r.Status, r.Cause
	r.Status, r.Cause = federation.Down, federation.PeerLeaving
	if !leaving {
		r.Status, r.Cause = t.Judge(age, r.Probe.V, at)
	}
	return linkChange(r.ID, from, r.Status, r.Cause, at, age), r.Status != from || r.Cause != cause
}
