package staleness_test

import (
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/nats-io/nats.go"

	"github.com/auroramesh/auroramesh/functions/staleness"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/simtime"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

const own, peer federation.SiteID = "site-a", "site-b"

var noon = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

var stalenessThresholds = federation.Thresholds{Degraded: time.Minute, Down: time.Hour}

// stalenessSite is a site that runs staleness, with a clock that the test sets.
type stalenessSite struct {
	*testing.T
	store   *store.Store
	bus     *function.Bus
	wakeUps *nats.Subscription // of alertrelay
	elapsed atomic.Int64       // nanoseconds since noon
}

// startStaleness runs a site that got the last heartbeat of site-b at noon.
func startStaleness(t *testing.T, heartbeatInterval time.Duration) *stalenessSite {
	t.Helper()
	server := natstest.Start(t, own)
	s := &stalenessSite{T: t, store: storetest.Open(t), bus: natstest.Bus(t, server, own, "test")}
	storetest.AddPeer(t, s.store, own, "site-b", noon)
	s.events() // without the event about the new peer
	var err error
	if s.wakeUps, err = s.bus.Conn().SubscribeSync(subject.Nudge(own, ask.AlertRelay)); err != nil {
		t.Fatal(err)
	}
	if err := s.bus.Conn().Flush(); err != nil {
		t.Fatal(err)
	}
	bus := natstest.Bus(t, server, own, "staleness")
	natstest.Run(t, bus, staleness.New(heartbeatInterval, stalenessThresholds, s.store, bus, slog.New(slog.DiscardHandler),
		func() time.Time { return noon.Add(time.Duration(s.elapsed.Load())) }))
	return s
}

// trigger returns the state of the schedule.
func (s *stalenessSite) trigger() function.TriggerHealth {
	s.Helper()
	h, err := function.Ask(s.Context(), s.bus, own, function.HealthEndpoint("staleness"), struct{}{})
	if err != nil {
		s.Fatal(err)
	}
	i := slices.IndexFunc(h.Triggers, func(t function.TriggerHealth) bool { return t.Kind == "every" })
	if i < 0 {
		s.Fatalf("staleness has no schedule: %+v", h.Triggers)
	}
	return h.Triggers[i]
}

// countWakeUps returns how often staleness has woken alertrelay so far. The server delivers a wake-up before a later
// response of [site.trigger], because both come from the same connection.
func (s *stalenessSite) countWakeUps() int {
	s.Helper()
	n, _, err := s.wakeUps.Pending()
	if err != nil {
		s.Fatal(err)
	}
	return n
}

// check sets the clock and waits for a check that has started since then. It returns how often alertrelay was woken.
func (s *stalenessSite) check(sinceNoon time.Duration) (wakeUps int) {
	s.Helper()
	wakeUpsBefore := s.countWakeUps()
	s.elapsed.Store(int64(sinceNoon))
	before := s.trigger()
	natstest.Eventually(s.T, "a new check has ended", func() bool {
		now := s.trigger()
		return now.Calls > before.Calls+uint64(before.InFlight) && now.InFlight == 0
	})
	if now := s.trigger(); now.Errors != 0 {
		s.Fatalf("the check failed: %s", now.LastError)
	}
	return s.countWakeUps() - wakeUpsBefore
}

// events returns and deletes the changes in the outbox, as kind, old and new status.
func (s *stalenessSite) events() (changes []string) {
	s.Helper()
	for _, e := range storetest.Events(s, storetest.ClearOutbox(s, s.store)) {
		if e.Transition != nil {
			changes = append(changes, string(e.Kind)+" "+e.Transition.From+" "+e.Transition.To)
		}
	}
	slices.Sort(changes)
	return changes
}

func TestMissingHeartbeatsLowerTheStatusInSteps(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		s := startStaleness(t, time.Second)
		for _, step := range []struct {
			name      string
			sinceNoon time.Duration
			want      []string
		}{
			{"before the first threshold", stalenessThresholds.Degraded - time.Second, nil},
			{"after the first threshold", stalenessThresholds.Degraded, []string{
				"link-transition healthy degraded", "site-transition online degraded"}},
			{"without another change", stalenessThresholds.Degraded + time.Second, nil},
			{"after the second threshold", stalenessThresholds.Down, []string{
				"link-transition degraded down", "site-transition degraded offline"}},
		} {
			wakeUps, want := s.check(step.sinceNoon), min(len(step.want), 1)
			if diff := cmp.Diff(step.want, s.events()); diff != "" {
				t.Errorf("%s: events (-want +got):\n%s", step.name, diff)
			}
			if wakeUps != want {
				t.Errorf("%s: alertrelay was woken %d times, want %d", step.name, wakeUps, want)
			}
		}
	})
}

func TestCheckIntervalIsAtMostFiveSeconds(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		if got := startStaleness(t, time.Minute).trigger().Detail; got != "5s" {
			t.Errorf("got the interval %s, want 5s", got)
		}
	})
}
