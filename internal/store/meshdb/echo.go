package meshdb

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/mesh/pace"
	"github.com/auroramesh/auroramesh/internal/sharing/audience"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// echoBatch is the number of echoes per transaction. It limits how many links are locked and in memory at once.
const echoBatch = 200

// RecordEchoes stores one echo per link and updates the status of the links. The parameter echoes contains the echoes
// by link ID. The outbox gets an event for each change of status. Unknown links, for example of a site that was just
// removed, are skipped. If RecordEchoes fails, its result contains the changes that were already committed.
func (s Tables) RecordEchoes(ctx context.Context, own federation.SiteID, echoes map[string]federation.Echo,
	at time.Time, t federation.Thresholds) (done Echoed, err error) {
	return s.updateProbes(ctx, own, slices.Sorted(maps.Keys(echoes)), at, t, func(r *LinkRow) []MinuteRow {
		return r.addEcho(echoes[r.ID])
	})
}

// RecordPaths is [Tables.RecordEchoes] for the states of paths; see [federation.Probe.WithPath]. The more links fail
// together, the later their peers count as absent, because these need time to connect to another hub.
func (s Tables) RecordPaths(ctx context.Context, own federation.SiteID, paths map[string]federation.EchoOutcome,
	at time.Time, t federation.Thresholds) ([]Change, error) {
	absentFrom := at.Add(pace.Grace(t.Degraded) + pace.Spread(len(paths)))
	done, err := s.updateProbes(ctx, own, slices.Sorted(maps.Keys(paths)), at, t, func(r *LinkRow) []MinuteRow {
		wasAway := audience.IsAway(r.link().At(at, t))
		if r.Probe.V = r.Probe.V.WithPath(paths[r.ID], at); r.Probe.V.Path.Applies() && !wasAway {
			r.Probe.V.AbsentFrom = absentFrom
		}
		return nil
	})
	return done.Changes, err
}

// updateProbes calls update for the links with the given sorted IDs. It returns the minutes that it has completed.
func (s Tables) updateProbes(ctx context.Context, own federation.SiteID, all []string, at time.Time,
	t federation.Thresholds, update func(*LinkRow) []MinuteRow) (done Echoed, err error) {
	done.Doubted = map[string]bool{}
	for ids := range slices.Chunk(all, echoBatch) {
		some, err := s.updateBatch(ctx, own, ids, at, t, update)
		if err != nil {
			return done, err
		}
		done.Changes = append(done.Changes, some.Changes...)
		maps.Copy(done.Doubted, some.Doubted)
	}
	return done, nil
}

// Echoed is the result of [Tables.RecordEchoes].
type Echoed struct {
	Changes []Change
	Doubted map[string]bool // IDs of the links for which [federation.Probe.Doubted] is true
}

// updateBatch is [Tables.updateProbes] in one transaction.
func (s Tables) updateBatch(ctx context.Context, own federation.SiteID, ids []string, at time.Time,
	t federation.Thresholds, update func(*LinkRow) []MinuteRow) (done Echoed, err error) {
	err = s.db.Write(ctx, "recording echoes", func(ctx context.Context, tx bun.Tx) error {
		done = Echoed{Doubted: map[string]bool{}}
		var rows []LinkRow
		var over []MinuteRow
		// All transactions lock links in the order of their IDs, which prevents deadlocks.
		if err := sqldb.ForUpdate(tx.NewSelect().Model(&rows).Where("id IN ?", bun.Tuple(ids)).Order("id")).
			Scan(ctx); err != nil {
			return err
		}
		for i := range rows {
			r := &rows[i]
			over = append(over, update(r)...)
			if c, changed := r.judge(r.leaving(), at, t); changed {
				done.Changes = append(done.Changes, c)
			}
			if r.Probe.V.Doubted() {
				done.Doubted[r.ID] = true
			}
		}
		if err := sqldb.UpdateAll(ctx, tx, rows, "probe", "status", "cause"); err != nil {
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

// addEcho adds an echo and those before it to the link, and returns the minutes that they complete.
func (r *LinkRow) addEcho(e federation.Echo) (over []MinuteRow) {
	if e.Previous != nil && e.Previous.At.After(r.Probe.V.At) {
		over = r.addEcho(*e.Previous)
	}
	if m, ended := completedMinute(r.ID, r.Probe.V, e.At); ended {
		over = append(over, m)
	}
	r.Probe.V = r.Probe.V.Next(e)
	return over
}

// leaving reports whether the peer announced its shutdown and has sent no heartbeat since.
func (r *LinkRow) leaving() bool { return r.Cause == federation.PeerLeaving }

// judge updates the status and the cause of the link from its last heartbeat and its echoes. If leaving is set, the
// peer has announced its shutdown and the link is down. The second result reports whether the status or the cause
// changed.
func (r *LinkRow) judge(leaving bool, at time.Time, t federation.Thresholds) (Change, bool) {
	age := max(at.Sub(r.LastHeartbeatAt.Time), 0)
	from, cause := r.Status, r.Cause
	r.Status, r.Cause = federation.Down, federation.PeerLeaving
	if !leaving {
		r.Status, r.Cause = t.Judge(age, r.Probe.V, at)
	}
	wasAway := audience.IsAway(federation.Link{Status: from, Cause: cause})
	switch isAway := audience.IsAway(federation.Link{Status: r.Status, Cause: r.Cause}); {
	case isAway && r.Probe.V.Path.At.Equal(at): // see RecordPaths
	case isAway && !wasAway && age < t.Degraded: // with late heartbeats, it has already been away for long
		r.Probe.V.AbsentFrom = at.Add(pace.Grace(t.Degraded))
	case wasAway && !isAway:
		r.Probe.V.ReturnedAt = at
	}
	return linkChange(r.ID, from, r.Status, r.Cause, at, age), r.Status != from || r.Cause != cause
}

// SetStalled stores since when the delivery over the links with the given IDs has been stalled. The parameter since has
// this time by peer; the delivery to other peers works. It returns the changes of status, and adds their events to the
// outbox.
func SetStalled(ctx context.Context, tx bun.Tx, own federation.SiteID, ids []string,
	since map[federation.SiteID]*time.Time, at time.Time, t federation.Thresholds) (changes []Change, err error) {
	if len(ids) == 0 {
		return nil, nil
	}
	var links []LinkRow
	q := tx.NewSelect().Model(&links).Where("id IN ?", bun.Tuple(ids)).Order("id")
	if err := sqldb.ForUpdate(q).Scan(ctx); err != nil {
		return nil, err
	}
	for i := range links {
		c, changed, err := updateStalled(ctx, tx, &links[i], since[links[i].link().Peer(own)], at, t)
		if err != nil {
			return nil, err
		}
		if changed {
			changes = append(changes, c)
		}
	}
	return changes, saveChanges(ctx, tx, own, at, changes)
}

// updateStalled stores the time since which the delivery over a link has been stalled, or nil. If this changes the
// stored value, it also updates the status of the link.
func updateStalled(ctx context.Context, tx bun.Tx, r *LinkRow, since *time.Time, at time.Time,
	t federation.Thresholds) (c Change, changed bool, err error) {
	was := r.Probe.V.StalledAt
	if was == since || was != nil && since != nil && was.Equal(*since) {
		return c, false, nil
	}
	r.Probe.V.StalledAt = since
	c, changed = r.judge(r.leaving(), at, t)
	_, err = tx.NewUpdate().Model(r).Column("probe", "status", "cause").WherePK().Exec(ctx)
	return c, changed, err
}
