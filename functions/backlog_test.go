package functions_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/functions/backlog"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/stream"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// backlogSite is an origin with an alert stream. The function does not run yet.
type backlogSite struct {
	store  *store.Store
	bus    *function.Bus
	alerts jetstream.Stream
	reg    *prometheus.Registry
}

func newBacklogSite(t *testing.T) backlogSite {
	t.Helper()
	s := natstest.Start(t, own)
	st := storetest.Open(t)
	bus := natstest.Bus(t, s, own, "backlog")
	alerts, err := bus.JetStream().CreateStream(t.Context(), stream.Alerts(own, stream.Limits{}))
	if err != nil {
		t.Fatal(err)
	}
	return backlogSite{st, bus, alerts, prometheus.NewRegistry()}
}

// start runs the function.
func (s backlogSite) start(t *testing.T, bound federation.BacklogBound) {
	t.Helper()
	natstest.Run(t, s.bus, backlog.New(bound, s.store, s.bus, s.reg, slog.New(slog.NewTextHandler(t.Output(), nil)),
		time.Now))
}

// share publishes n alerts.
func (s backlogSite) share(t *testing.T, subj string, n, size int) {
	t.Helper()
	for range n {
		if _, err := s.bus.JetStream().Publish(t.Context(), subj, make([]byte, size)); err != nil {
			t.Fatal(err)
		}
	}
}

// addPeer creates the consumer of a peer.
func (s backlogSite) addPeer(t *testing.T, name string, filters ...string) jetstream.Consumer {
	t.Helper()
	c, err := s.alerts.CreateConsumer(t.Context(), jetstream.ConsumerConfig{Durable: name,
		AckPolicy: jetstream.AckExplicitPolicy, FilterSubjects: filters})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// acknowledge fetches and acknowledges the next n alerts of a consumer.
func acknowledge(t *testing.T, c jetstream.Consumer, n int) (subjects []string) {
	t.Helper()
	for _, m := range natstest.Fetch(t, c, n) {
		if err := m.DoubleAck(t.Context()); err != nil {
			t.Fatal(err)
		}
		subjects = append(subjects, strings.TrimPrefix(m.Subject(), "aurora.alerts.federation."))
	}
	return subjects
}

// held returns the number of alerts in the stream by subject.
func (s backlogSite) held(t *testing.T) map[string]int {
	t.Helper()
	info, err := s.alerts.Info(t.Context(), jetstream.WithSubjectFilter(subject.AllAlerts))
	if err != nil {
		t.Fatal(err)
	}
	held := map[string]int{}
	for subj, n := range info.State.Subjects {
		held[strings.TrimPrefix(subj, "aurora.alerts.federation.")] = int(n)
	}
	return held
}

func (s backlogSite) eventuallyHolds(t *testing.T, want map[string]int) {
	t.Helper()
	var got map[string]int
	natstest.Eventually(t, fmt.Sprintf("the backlog holds %v", want),
		func() bool { got = s.held(t); return cmp.Equal(want, got) })
}

func (s backlogSite) dropped(t *testing.T) map[federation.Severity]int {
	t.Helper()
	dropped, _, err := s.store.BacklogDrops(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return dropped
}

// droppedMetric returns the metric of dropped alerts by severity.
func (s backlogSite) droppedMetric(t *testing.T) map[federation.Severity]int {
	t.Helper()
	families, err := s.reg.Gather()
	if err != nil {
		t.Fatal(err)
	}
	counted := map[federation.Severity]int{}
	for _, f := range families {
		for _, m := range f.GetMetric() {
			if f.GetName() == "aurora_backlog_dropped_total" {
				counted[federation.Severity(m.GetLabel()[0].GetValue())] = int(m.GetCounter().GetValue())
			}
		}
	}
	return counted
}

func TestOldestAlertsOfLowestSeverityAreDroppedFirst(t *testing.T) {
	t.Parallel()
	s := newBacklogSite(t)
	b := s.addPeer(t, "site-b")
	// site-c gets only critical alerts, and acknowledges none.
	critical := s.addPeer(t, "site-c_critical", subject.AlertsOf(federation.Critical)...)
	s.share(t, subject.Alert(federation.Critical), 40, 0)
	s.share(t, subject.Alert(federation.Info), 10, 0)
	s.share(t, subject.Alert(federation.Low), 15, 0)
	s.share(t, subject.Alert(federation.Low)+".to.site-b", 10, 0)
	s.share(t, subject.Alert(federation.Low), 5, 0)
	s.share(t, subject.Alert(federation.High), 50, 0)
	s.start(t, federation.BacklogBound{Messages: 100})
	// The excess is 30: all 10 info alerts, and the oldest 20 low ones, including copies for a single peer.
	s.eventuallyHolds(t, map[string]int{"critical": 40, "low.to.site-b": 5, "low": 5, "high": 50})
	want := map[federation.Severity]int{federation.Info: 10, federation.Low: 20}
	natstest.Eventually(t, "the dropped alerts are recorded", func() bool { return cmp.Equal(want, s.dropped(t)) })
	equal(t, "metric", s.droppedMetric(t), map[federation.Severity]int{
		federation.Critical: 0, federation.High: 0, federation.Medium: 0, federation.Low: 20, federation.Info: 10})
	events := map[federation.Severity]int{}
	for _, e := range storetest.Events(t, storetest.Outbox(t, s.store)) {
		if e.Kind != federation.BacklogDropped {
			t.Fatalf("the outbox holds the event %+v", e)
		}
		events[e.Dropped.Severity] += e.Dropped.Dropped
	}
	equal(t, "events", events, want)

	// The peers get the remaining alerts.
	equal(t, "the first for site-b", acknowledge(t, b, 40)[39], "critical")
	equal(t, "the next for site-b", acknowledge(t, b, 10)[0], "low.to.site-b")
	acknowledge(t, b, 50)
	acknowledge(t, critical, 40)
	for _, c := range []jetstream.Consumer{b, critical} {
		info, err := c.Info(t.Context())
		if err != nil || info.NumPending != 0 || info.NumAckPending != 0 {
			t.Errorf("%s has %d pending and %d unacknowledged alerts: %v", info.Name, info.NumPending, info.NumAckPending, err)
		}
	}
}

func TestAcknowledgedAlertsAreDeletedFirst(t *testing.T) {
	t.Parallel()
	s := newBacklogSite(t)
	b, c := s.addPeer(t, "site-b"), s.addPeer(t, "site-c", subject.Alert(federation.High),
		subject.Alert(federation.Critical))
	idle := s.addPeer(t, "site-c_critical", subject.Alert(federation.Critical)) // gets nothing until the end
	s.share(t, subject.Alert(federation.High), 60, 0)
	s.share(t, subject.Alert(federation.Info), 60, 0)
	acknowledge(t, b, 30)
	acknowledge(t, c, 25)
	s.start(t, federation.BacklogBound{Messages: 100})
	// The excess is 20, and both peers have the first 25.
	s.eventuallyHolds(t, map[string]int{"high": 40, "info": 60})
	equal(t, "dropped", s.dropped(t), map[federation.Severity]int{})

	s.share(t, subject.Alert(federation.Critical), 15, 0)
	// Both peers have 5 more; the other 10 are the oldest info alerts.
	s.eventuallyHolds(t, map[string]int{"high": 35, "info": 50, "critical": 15})
	natstest.Eventually(t, "the dropped alerts are recorded",
		func() bool { return cmp.Equal(map[federation.Severity]int{federation.Info: 10}, s.dropped(t)) })
	acknowledge(t, idle, 15)
	equal(t, "the first for site-c", acknowledge(t, c, 35+15)[0], "high")
}

func TestThousandsOfAcknowledgedAlertsAreDeleted(t *testing.T) {
	t.Parallel()
	s := newBacklogSite(t)
	const n = 21_000
	for range n {
		if _, err := s.bus.JetStream().PublishAsync(subject.Alert(federation.Info), nil,
			jetstream.WithStallWait(30*time.Second)); err != nil {
			t.Fatal(err)
		}
	}
	<-s.bus.JetStream().PublishAsyncComplete()
	s.share(t, subject.Alert(federation.Info), 100, 0)
	c, err := s.alerts.CreateConsumer(t.Context(), jetstream.ConsumerConfig{Durable: "site-b",
		AckPolicy: jetstream.AckExplicitPolicy, DeliverPolicy: jetstream.DeliverByStartSequencePolicy, OptStartSeq: n})
	if err != nil {
		t.Fatal(err)
	}
	acknowledge(t, c, 1)
	s.start(t, federation.BacklogBound{Messages: 100})
	s.eventuallyHolds(t, map[string]int{"info": 100})
	equal(t, "dropped", s.dropped(t), map[federation.Severity]int{})
}

func TestUnacknowledgedAlertsCanBeDropped(t *testing.T) {
	t.Parallel()
	s := newBacklogSite(t)
	c, err := s.alerts.CreateConsumer(t.Context(), jetstream.ConsumerConfig{Durable: "site-b",
		AckPolicy: jetstream.AckExplicitPolicy, AckWait: time.Second})
	if err != nil {
		t.Fatal(err)
	}
	s.share(t, subject.Alert(federation.Critical), 5, 0)
	s.share(t, subject.Alert(federation.Info), 200, 0)
	s.addPeer(t, "site-c") // acknowledges nothing, so no alert is acknowledged by every peer
	acknowledge(t, c, 2)
	// On a busy machine, a request can end early, or get some alerts twice instead of the last ones.
	natstest.Eventually(t, "all alerts are delivered", func() bool {
		batch, err := c.FetchNoWait(203)
		if err != nil {
			t.Fatal(err)
		}
		for range batch.Messages() { // without acknowledging them
		}
		info, err := c.Info(t.Context())
		return err == nil && info.NumAckPending == 203
	})
	s.start(t, federation.BacklogBound{Messages: 100})
	s.eventuallyHolds(t, map[string]int{"critical": 5, "info": 95})
	received := map[uint64]bool{} // by sequence, because an alert can arrive twice here too
	natstest.Eventually(t, "nothing is pending", func() bool {
		batch, err := c.FetchNoWait(203)
		if err != nil {
			t.Fatal(err)
		}
		for m := range batch.Messages() {
			meta, err := m.Metadata()
			if err := errors.Join(err, m.DoubleAck(t.Context())); err != nil {
				t.Fatal(err)
			}
			received[meta.Sequence.Stream] = true
		}
		info, err := c.Info(t.Context())
		return err == nil && info.NumAckPending == 0 && info.NumPending == 0
	})
	equal(t, "received alerts", len(received), 98)
}

func TestBacklogIsLimitedInBytes(t *testing.T) {
	t.Parallel()
	s := newBacklogSite(t)
	s.share(t, subject.Alert(federation.Critical), 10, 100_000)
	s.share(t, subject.Alert(federation.Medium), 20, 50_000)
	s.start(t, federation.BacklogBound{Bytes: 1_520_000})
	// The excess is half a megabyte: 10 alerts of 50 kB.
	s.eventuallyHolds(t, map[string]int{"critical": 10, "medium": 10})
	natstest.Eventually(t, "the dropped alerts are recorded",
		func() bool { return cmp.Equal(map[federation.Severity]int{federation.Medium: 10}, s.dropped(t)) })
}

func TestFloodOfInfoAlertsDropsNoCriticalAlert(t *testing.T) {
	t.Parallel()
	s := newBacklogSite(t)
	s.addPeer(t, "site-b")
	s.start(t, federation.BacklogBound{Messages: 500})
	var critical, info atomic.Int64
	publish := func(severity federation.Severity, n *atomic.Int64, more func() bool) {
		for more() && !t.Failed() {
			if _, err := s.bus.JetStream().Publish(t.Context(), subject.Alert(severity), []byte("{}")); err != nil {
				t.Error(err)
				return
			}
			n.Add(1)
		}
	}
	flood := make(chan struct{})
	go func() {
		defer close(flood)
		publish(federation.Info, &info,
			func() bool { return len(s.dropped(t)) == 0 || info.Load() < 3000 || critical.Load() < 400 })
	}()
	publish(federation.Critical, &critical, func() bool { return critical.Load() < 400 })
	<-flood
	natstest.Eventually(t, "the backlog is within its limit", func() bool { return s.held(t)["info"] <= 100 })
	held := s.held(t)
	equal(t, "critical", held["critical"], 400)
	natstest.Eventually(t, "every dropped alert is recorded", func() bool {
		return cmp.Equal(map[federation.Severity]int{federation.Info: int(info.Load()) - s.held(t)["info"]}, s.dropped(t))
	})
}

func TestNothingIsDeletedWithinTheLimit(t *testing.T) {
	t.Parallel()
	s := newBacklogSite(t)
	b := s.addPeer(t, "site-b")
	s.share(t, subject.Alert(federation.Info), 100, 0)
	acknowledge(t, b, 50)
	s.start(t, federation.BacklogBound{Messages: 100, Bytes: 1 << 20})
	natstest.Eventually(t, "the backlog is measured", func() bool {
		families, err := s.reg.Gather()
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range families {
			if f.GetName() == "aurora_backlog_messages" {
				return f.GetMetric()[0].GetGauge().GetValue() == 100
			}
		}
		return false
	})
	equal(t, "held", s.held(t), map[string]int{"info": 100})
}

func TestBacklogDeletesOnlyAlertsAboveItsAge(t *testing.T) {
	t.Parallel()
	s := newBacklogSite(t)
	s.share(t, subject.Alert(federation.Critical), 3, 10)
	later := time.Now().Add(time.Hour)
	s.share(t, subject.Alert(federation.High), 2, 10)
	bound := federation.BacklogBound{Messages: 100, Bytes: 1 << 20, Age: time.Hour}
	acknowledge(t, s.addPeer(t, "peer"), 1)
	natstest.Run(t, s.bus, backlog.New(bound, s.store, s.bus, s.reg, noLog, func() time.Time { return later }))
	s.eventuallyHolds(t, map[string]int{"high": 2})
	natstest.Eventually(t, "the alerts that the peer lacks count as dropped", func() bool {
		return cmp.Equal(s.dropped(t), map[federation.Severity]int{federation.Critical: 2})
	})
}

// writerFunc is a function as an io.Writer.
type writerFunc func(line []byte)

func (f writerFunc) Write(line []byte) (int, error) {
	f(line)
	return len(line), nil
}

func TestDroppedAlertsAreRecordedIfTheRunEnds(t *testing.T) {
	t.Parallel()
	s := newBacklogSite(t)
	s.share(t, subject.Alert(federation.Info), 30, 0)
	deleted, ended := make(chan struct{}), make(chan struct{})
	log := slog.New(slog.NewTextHandler(writerFunc(func([]byte) { // the warning comes between deletion and count
		close(deleted)
		<-ended
	}), &slog.HandlerOptions{Level: slog.LevelWarn}))
	f := backlog.New(federation.BacklogBound{Messages: 10}, s.store, s.bus, s.reg, log, time.Now)
	r, err := function.Start(f, s.bus, function.NewMetrics(s.reg), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	<-deleted
	expired, cancel := context.WithCancel(t.Context())
	cancel()
	t.Log("stopped without patience:", r.Stop(expired))
	close(ended)
	natstest.Eventually(t, "the dropped alerts are recorded", func() bool { return s.dropped(t)[federation.Info] == 20 })
}
