package recovery

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/auroramesh/auroramesh/internal/recovery/clock"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/recoverydb"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// interval is the time between two comparisons of the database with the streams.
const interval = 10 * time.Second

// Site is the recovery of one site.
type Site struct {
	store struct {
		store.RecoveryTables
		store.AlertTables
		store.DeliveryTables
		store.MeshTables
		store.SourceTables
		store.UpkeepTables
	}
	clock clock.Clock
	bus   *function.Bus
	log   *slog.Logger
	now   func() time.Time
}

// New returns the recovery of the site to which bus is connected.
func New(st *store.Store, bus *function.Bus, log *slog.Logger, now func() time.Time) Site {
	s := Site{clock: clock.New(st, now), bus: bus, log: log, now: now}
	s.store.RecoveryTables, s.store.AlertTables, s.store.MeshTables = st.RecoveryTables, st.AlertTables, st.MeshTables
	s.store.DeliveryTables, s.store.SourceTables = st.DeliveryTables, st.SourceTables
	s.store.UpkeepTables = st.UpkeepTables
	return s
}

// Trigger returns the schedule that reads the clock, follows the streams and finishes a recovery. One function of the
// site must have it.
func (s Site) Trigger() function.Trigger {
	var hasFollowed atomic.Bool
	return function.Every(interval, func(ctx context.Context) error {
		_, clockErr := s.clock.Read(ctx)
		err := s.follow(ctx, !hasFollowed.Load())
		if err == nil {
			hasFollowed.Store(true)
		}
		return errors.Join(clockErr, err, s.finish(ctx))
	}, function.Named("recovery"), function.CancelOnStop())
}

// Check imports the receipts that the database lacks, and begins a recovery if there is a sign that it went back.
// Functions must not use a database before this. An outage of JetStream is no error, because the site must start.
func (s Site) Check(ctx context.Context, hasLostData bool) error {
	state, err := s.store.RecoveryState(ctx)
	if err == nil && (hasLostData || state.IsRestored) {
		err = s.begin(ctx, time.Time{})
	}
	if err == nil {
		_, err = s.compare(ctx, state)
	}
	if errors.Is(err, errJetStream) {
		s.log.WarnContext(ctx, "failed to compare the database with the streams, trying again later", "error", err)
		return nil
	}
	return err
}

// begin starts a recovery, or extends the open one. The loss began at the last stored heartbeat, or at from if that is
// earlier and not zero.
func (s Site) begin(ctx context.Context, from time.Time) error {
	own, err := s.store.OwnSite(ctx, s.bus.Site().ID)
	if err != nil {
		return err
	}
	if last := own.LastHeartbeatAt; last != nil && (from.IsZero() || last.Before(from)) {
		from = *last
	}
	if err := s.store.SkipHeartbeats(ctx, own.ID, s.now()); err != nil {
		return err
	}
	sources, err := s.store.Sources(ctx)
	if err != nil {
		return err
	}
	var isNew bool
	err = s.store.ChangeRecoveryState(ctx, func(state *recoverydb.State) {
		if isNew = !state.Last.IsOpen(); isNew {
			state.Last = recoverydb.Recovery{From: from}
		}
		cursors := map[string]string{}
		for _, source := range sources {
			if source.Cursor != "" {
				cursors[source.Name] = source.Cursor
			}
		}
		maps.Copy(cursors, state.Reread) // these are older
		state.Reread, state.IsRestored = cursors, false
		state.Last.NoticedAt, state.Last.Sources = s.now().UTC(), slices.Sorted(maps.Keys(cursors))
		state.Last.FirstStrippedAt = time.Time{} // the backup may be from an open recovery
		requestReplay(state)
	})
	if err == nil && isNew {
		s.log.InfoContext(ctx, "database went back, recovering", "to", from)
	}
	return err
}

// Last returns the last recovery, or the zero value.
func (s Site) Last(ctx context.Context) (recoverydb.Recovery, error) {
	state, err := s.store.RecoveryState(ctx)
	return state.Last, err
}

// BeforeReturn begins a recovery if a peer returns lost versions that the last one does not explain. This is the only
// sign if JetStream went back too. A version that the site has is no sign: the peer returns it for its content.
func (s Site) BeforeReturn(ctx context.Context, returned []federation.Record) error {
	last, err := s.Last(ctx)
	if err != nil || last.IsOpen() {
		return err
	}
	ids := make([]string, len(returned))
	for i, r := range returned {
		ids[i] = r.Alert.ID
	}
	versions, err := s.store.LocalVersions(ctx, ids)
	isStored := func(r federation.Record) bool { return r.Alert.Version <= versions[r.Alert.ID] }
	lost := slices.DeleteFunc(slices.Clone(returned), isStored)
	if err != nil || len(lost) == 0 {
		return err
	}
	oldest := slices.MinFunc(lost, func(a, b federation.Record) int { return a.UpdatedAt.Compare(b.UpdatedAt) })
	if oldest.UpdatedAt.Before(last.NoticedAt) {
		return nil
	}
	return s.begin(ctx, oldest.UpdatedAt)
}

// FirstStrippedReturn stores that a peer returns copies without some IOCs. It returns when this has first happened in
// the last recovery.
func (s Site) FirstStrippedReturn(ctx context.Context) (first time.Time, err error) {
	err = s.store.ChangeRecoveryState(ctx, func(state *recoverydb.State) {
		first = cmp.Or(state.Last.FirstStrippedAt, s.now().UTC())
		state.Last.FirstStrippedAt = first
	})
	return first, err
}

// Count adds alerts that a peer has sent again to the open recovery, if there is one.
func (s Site) Count(ctx context.Context, peer federation.SiteID, alerts int) error {
	if last, err := s.Last(ctx); err != nil || !last.IsOpen() || alerts <= 0 {
		return err
	}
	return s.store.ChangeRecoveryState(ctx, func(state *recoverydb.State) {
		if state.Last.Returned == nil {
			state.Last.Returned = map[federation.SiteID]int{}
		}
		state.Last.Returned[peer] += alerts
	})
}

// markedFor is the time after a recovery in which notifications and calls can be marked.
const markedFor = 24 * time.Hour

// MayRepeat reports whether a notification or call about something that happened at a time may have been made before
// the database went back, although it has no receipt.
func MayRepeat(r recoverydb.Recovery, happened, now time.Time) bool {
	isUnknown := happened.After(now.Add(time.Minute)) // from a clock that was ahead
	return (happened.Before(r.NoticedAt) || isUnknown) && now.Sub(r.NoticedAt).Abs() < markedFor
}

// FirstKnown returns the earliest time at which this site can have had an alert, or the record that has raised it.
func FirstKnown(a federation.Alert) time.Time {
	switch {
	case a.Origin != nil:
		return a.Origin.RaisedAt
	case a.ObservedAt != nil && a.ObservedAt.Before(a.CreatedAt):
		return *a.ObservedAt
	}
	return a.CreatedAt
}
