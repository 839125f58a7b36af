package function_test

import (
	"context"
	"log/slog"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/simtime"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/stream"
	"github.com/auroramesh/auroramesh/shared/subject"
)

func TestScheduleCallsOneReplicaPerInterval(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		s := natstest.Start(t, site)
		ticks := make(chan time.Time, 100)
		began := time.Now()
		for range 3 {
			start(t, s, function.Function{Name: "clock", Triggers: []function.Trigger{
				function.Every(time.Second, func(context.Context) error { ticks <- time.Now(); return nil }),
			}})
		}
		<-ticks // the first tick comes at once
		last := <-ticks
		var gaps []time.Duration
		for range 5 {
			next := <-ticks
			gaps, last = append(gaps, next.Sub(last)), next
		}
		// A busy machine delays some ticks, but it makes none come early and does not change the median.
		if took := last.Sub(began); took < 4*time.Second {
			t.Errorf("six intervals of a second took %v", took)
		}
		if slices.Sort(gaps); gaps[len(gaps)/2] > 1600*time.Millisecond {
			t.Errorf("intervals of a second took %v", gaps)
		}
	})
}

func TestScheduleIsReplacedOnlyWhenIntervalChangesOrLastTickIsUnknown(t *testing.T) {
	t.Parallel()
	s := natstest.Start(t, site)
	fn := func(d time.Duration) function.Function {
		return function.Function{Name: "clock", Triggers: []function.Trigger{function.Every(d,
			func(context.Context) error { return nil })}}
	}
	b := natstest.Bus(t, s, site, "reader")
	schedule := func() *jetstream.RawStreamMsg {
		st, err := b.JetStream().Stream(ctx(t), subject.TickStream(site))
		if err != nil {
			t.Fatal(err)
		}
		m, err := st.GetLastMsgForSubject(ctx(t), subject.Schedule(site, "clock", "every"))
		if err != nil {
			t.Fatal(err)
		}
		return m
	}
	r, _ := start(t, s, fn(time.Hour))
	ready(t, r)
	first := schedule()
	r, _ = start(t, s, fn(time.Hour))
	ready(t, r)
	if again := schedule(); again.Sequence != first.Sequence {
		t.Error("a second replica restarted the interval")
	}
	if _, err := b.JetStream().Publish(ctx(t), subject.Tick(site, "clock", "every"), []byte("extra")); err != nil {
		t.Fatal(err)
	}
	r, _ = start(t, s, fn(time.Hour))
	ready(t, r)
	if again := schedule(); again.Sequence == first.Sequence {
		t.Error("the schedule was kept although an extra tick hides when it is due")
	}
	r, _ = start(t, s, fn(2*time.Hour))
	ready(t, r)
	if got := schedule().Header.Get("Nats-Schedule"); got != "@every 2h0m0s" {
		t.Errorf("the schedule is %q", got)
	}
}

func TestDeletedTickStreamIsRestored(t *testing.T) {
	t.Parallel()
	s := natstest.Start(t, site)
	var ticks atomic.Int64
	r, _ := start(t, s, function.Function{Name: "clock", Triggers: []function.Trigger{
		function.Every(time.Second, func(context.Context) error { ticks.Add(1); return nil }),
	}})
	ready(t, r)
	b := natstest.Bus(t, s, site, "operator")
	if err := b.JetStream().DeleteStream(ctx(t), subject.TickStream(site)); err != nil {
		t.Fatal(err)
	}
	before := ticks.Load()
	natstest.Eventually(t, "it ticks again", func() bool { return ticks.Load() > before+1 })
}

func TestTickIsRedeliveredOnlyIfItsReplicaDies(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		s := natstest.Start(t, site)
		started := make(chan string, 10)
		fn := func(name string, until <-chan struct{}) function.Function {
			return function.Function{Name: "clock", Triggers: []function.Trigger{
				function.Every(time.Hour, func(ctx context.Context) error {
					started <- name
					select {
					case <-until:
					case <-ctx.Done():
					}
					return nil
				}, function.Timeout(30*time.Second)),
			}}
		}
		// The first replica loses its connection while it handles a tick.
		bus := natstest.Bus(t, s, site, "clock")
		killed, err := function.Start(fn("killed", nil), bus, function.NewMetrics(prometheus.NewRegistry()),
			slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		if got := <-started; got != "killed" {
			t.Fatal(got)
		}
		bus.Conn().Close()
		over, cancel := context.WithCancel(context.Background())
		cancel()
		if err := killed.Stop(over); err == nil {
			t.Error("a replica without a connection stopped without an error")
		}

		release := make(chan struct{})
		for range 2 {
			start(t, s, fn("second", release))
		}
		select {
		case <-started:
		case <-time.After(natstest.Limit):
			t.Fatal("no other replica got the tick")
		}
		// The second replica runs, so it keeps its tick for as long as the handler takes.
		select {
		case <-started:
			t.Error("another replica got a tick that is still handled")
		case <-time.After(7 * time.Second):
		}
		close(release)
	})
}

// countTicks starts a function with a schedule and returns the number of its calls.
func countTicks(t *testing.T, s *server.Server, interval time.Duration) *atomic.Int64 {
	t.Helper()
	var ticks atomic.Int64
	start(t, s, function.Function{Name: "clock", Triggers: []function.Trigger{
		function.Every(interval, func(context.Context) error { ticks.Add(1); return nil }),
	}})
	natstest.Eventually(t, "the first tick arrives", func() bool { return ticks.Load() > 0 })
	return &ticks
}

func TestShortScheduleAvoidsDiskAndResumesAfterServerRestart(t *testing.T) {
	t.Parallel()
	options := server.Options{ServerName: string(site), JetStreamDomain: subject.Domain(site), StoreDir: t.TempDir()}
	options.Cluster.Name = "site-a-unique" // as at a site that has joined a mesh
	s := natstest.StartOptions(t, options.Clone())
	ticks := countTicks(t, s, 59*time.Second)
	st, err := natstest.Bus(t, s, site, "operator").JetStream().Stream(ctx(t), subject.TickStream(site))
	if err != nil {
		t.Fatal(err)
	}
	c, err := st.Consumer(ctx(t), subject.TickConsumer("clock", "every"))
	if err != nil {
		t.Fatal(err)
	}
	if st.CachedInfo().Config.PersistMode != jetstream.AsyncPersistMode || !c.CachedInfo().Config.MemoryStorage {
		t.Errorf("each tick is written to the disk: %+v, %+v", st.CachedInfo().Config, c.CachedInfo().Config)
	}

	addr, ok := s.Addr().(*net.TCPAddr)
	if !ok {
		t.Fatalf("the server listens at %v", s.Addr())
	}
	options.Port = addr.Port
	s.Shutdown()
	s.WaitForShutdown()
	natstest.StartOptions(t, &options)
	natstest.Within(t, 50*time.Second, "the stored tick arrives", func() bool { return ticks.Load() > 1 })
}

func TestScheduleUsesStreamAndConsumerOfReleasedVersion(t *testing.T) {
	t.Parallel()
	s := natstest.Start(t, site)
	st, err := natstest.Bus(t, s, site, "released").JetStream().CreateStream(ctx(t), stream.Ticks(site))
	if err != nil {
		t.Fatal(err)
	}
	released := jetstream.ConsumerConfig{
		Durable: subject.TickConsumer("clock", "every"), FilterSubject: subject.Tick(site, "clock", "every"),
		AckPolicy: jetstream.AckExplicitPolicy, DeliverPolicy: jetstream.DeliverNewPolicy,
	}
	if _, err := st.CreateConsumer(ctx(t), released); err != nil {
		t.Fatal(err)
	}
	countTicks(t, s, time.Second)
	if _, err := st.CreateOrUpdateConsumer(ctx(t), released); err != nil {
		t.Errorf("a replica of the released version cannot start: %v", err)
	}
}

func TestScheduledCallIsRepeatedOnlyIfNATSHadNoResponder(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		s := natstest.Start(t, site)
		fail := func(name string, err error) *atomic.Int64 {
			var calls atomic.Int64
			start(t, s, function.Function{Name: name, Triggers: []function.Trigger{
				function.Every(time.Hour, func(context.Context) error { calls.Add(1); return err }),
			}})
			return &calls
		}
		unheard, late := fail("unheard", nats.ErrNoResponders), fail("late", nats.ErrTimeout)
		time.Sleep(time.Minute) //nolint:forbidigo // the clock is simulated
		if unheard.Load() != 3 || late.Load() != 1 {
			t.Errorf("got %d calls without a responder and %d with a timeout, want 3 and 1", unheard.Load(), late.Load())
		}
	})
}
