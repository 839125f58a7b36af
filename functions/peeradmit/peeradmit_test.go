package peeradmit_test

import (
	"context"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/functions/peeradmit"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/stream"
	"github.com/auroramesh/auroramesh/shared/subject"
)

const (
	own  federation.SiteID = "site-a"
	peer federation.SiteID = "site-b"
)

// admit runs peeradmit with a gate whose minimum severity is lowest, until the consumers of the peer have the right
// filters.
func admit(t *testing.T, s *server.Server, lowest federation.Severity) {
	t.Helper()
	now := time.Now()
	st := storetest.Open(t)
	storetest.AddPeer(t, st, own, peer, now)
	gate := federation.Gate{MinSeverity: lowest}
	bus := natstest.Bus(t, s, own, "peeradmit")
	r, err := function.Start(peeradmit.New(gate, 0, stream.Limits{}, st, bus, time.Now), bus,
		function.NewMetrics(prometheus.NewRegistry()), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	asker := natstest.Bus(t, s, own, "test")
	natstest.Eventually(t, "the peer is admitted", func() bool {
		// The event admits the peer at once; the next sweep may be 15 s away.
		if err := asker.Publish(t.Context(), subject.Event(own, federation.SiteSeen),
			federation.Event{Kind: federation.SiteSeen, SiteID: peer, At: now}); err != nil {
			t.Fatal(err)
		}
		for _, lane := range subject.AlertConsumers(peer) {
			c, err := asker.JetStream().Consumer(t.Context(), subject.AlertStream(own), lane.Consumer)
			if err != nil || !cmp.Equal(stream.Filter(c.CachedInfo().Config), filter(gate, lane)) {
				return false
			}
		}
		return true
	})
	ctx, cancel := context.WithTimeout(context.Background(), natstest.Limit)
	defer cancel()
	if err := r.Stop(ctx); err != nil {
		t.Error(err)
	}
}

func filter(gate federation.Gate, lane subject.Lane) []string {
	var all []string
	for _, s := range lane.Severities {
		all = append(all, subject.AlertTo(s, peer))
		if gate.Decide(s, federation.TLPClear, "test").Admitted {
			all = append(all, subject.Alert(s))
		}
	}
	return all
}

// publish creates the alert stream of the own site if necessary and publishes one alert for each given severity.
func publish(t *testing.T, js jetstream.JetStream, severities ...federation.Severity) {
	t.Helper()
	if _, err := js.CreateOrUpdateStream(t.Context(), stream.Alerts(own, stream.Limits{})); err != nil {
		t.Fatal(err)
	}
	for _, s := range severities {
		if _, err := js.Publish(t.Context(), subject.Alert(s), nil); err != nil {
			t.Fatal(err)
		}
	}
}

// fetchAll returns the sequences of the n alerts that a consumer delivers. The test fails if it has more.
func fetchAll(t *testing.T, js jetstream.JetStream, consumer string, n int) []uint64 {
	t.Helper()
	c, err := js.Consumer(t.Context(), subject.AlertStream(own), consumer)
	if err != nil {
		t.Fatal(err)
	}
	var sequences []uint64
	for range n {
		m, err := c.Next(jetstream.FetchMaxWait(10 * time.Second))
		if err != nil {
			t.Fatalf("after %v: %v", sequences, err)
		}
		meta, err := m.Metadata()
		if err != nil {
			t.Fatal(err)
		}
		if err := m.DoubleAck(t.Context()); err != nil {
			t.Fatal(err)
		}
		sequences = append(sequences, meta.Sequence.Stream)
	}
	info, err := c.Info(t.Context())
	if err != nil || info.NumPending+uint64(info.NumAckPending) > 0 {
		t.Errorf("%s has %d more alerts: %v", consumer, info.NumPending, err)
	}
	return sequences
}

func equal(t *testing.T, what string, got, want any) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("%s (-want +got):\n%s", what, diff)
	}
}

func TestNewPeerGetsCriticalAndOtherAlertsSeparately(t *testing.T) {
	t.Parallel()
	s := natstest.Start(t, own)
	js := natstest.Bus(t, s, own, "origin").JetStream()
	publish(t, js, federation.Critical, federation.Low, federation.High, federation.Critical)
	admit(t, s, federation.High)
	equal(t, "critical", fetchAll(t, js, "site-b_critical", 2), []uint64{1, 4})
	equal(t, "others", fetchAll(t, js, "site-b", 1), []uint64{3})

	// The gate becomes stricter and then less strict again: no alert is delivered twice or left out.
	admit(t, s, federation.Critical)
	publish(t, js, federation.Critical, federation.High)
	equal(t, "critical with a strict gate", fetchAll(t, js, "site-b_critical", 1), []uint64{5})
	equal(t, "others with a strict gate", fetchAll(t, js, "site-b", 0), []uint64(nil))
	admit(t, s, federation.High)
	equal(t, "others after the gate was relaxed", fetchAll(t, js, "site-b", 1), []uint64{6})
}

func TestPeerGetsEachAlertOnceAfterItsConsumerIsSplit(t *testing.T) {
	t.Parallel()
	s := natstest.Start(t, own)
	js := natstest.Bus(t, s, own, "origin").JetStream()
	publish(t, js, federation.Critical, federation.High, federation.Critical, federation.High)
	if _, err := js.CreateConsumer(t.Context(), subject.AlertStream(own), jetstream.ConsumerConfig{
		Durable: "site-b", AckPolicy: jetstream.AckExplicitPolicy,
		FilterSubjects: []string{subject.Alert(federation.Critical), subject.Alert(federation.High)},
		AckWait:        15 * time.Second, MaxAckPending: 10_000, MaxDeliver: -1,
	}); err != nil {
		t.Fatal(err)
	}
	c, err := js.Consumer(t.Context(), subject.AlertStream(own), "site-b")
	if err != nil {
		t.Fatal(err)
	}
	for range 2 {
		m, err := c.Next(jetstream.FetchMaxWait(10 * time.Second))
		if err != nil {
			t.Fatal(err)
		}
		if err := m.DoubleAck(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	admit(t, s, federation.High)
	equal(t, "critical", fetchAll(t, js, "site-b_critical", 1), []uint64{3})
	equal(t, "others", fetchAll(t, js, "site-b", 1), []uint64{4})
}

// The other lane no longer has critical alerts, so its position says nothing about them.
func TestRecreatedCriticalConsumerStartsAtBeginningOfStream(t *testing.T) {
	t.Parallel()
	s := natstest.Start(t, own)
	js := natstest.Bus(t, s, own, "origin").JetStream()
	publish(t, js, federation.Critical, federation.High)
	admit(t, s, federation.High)
	equal(t, "others", fetchAll(t, js, "site-b", 1), []uint64{2})
	if err := js.DeleteConsumer(t.Context(), subject.AlertStream(own), "site-b_critical"); err != nil {
		t.Fatal(err)
	}
	admit(t, s, federation.High)
	equal(t, "critical", fetchAll(t, js, "site-b_critical", 1), []uint64{1})
}

// A change of a gate is confirmed if this request succeeds. The peer would then still pull with its old filter.
func TestRequestFailsWhileFiltersCannotChange(t *testing.T) {
	t.Parallel()
	st, s := storetest.Open(t), natstest.Start(t, own)
	storetest.AddPeer(t, st, own, peer, time.Now())
	bus := natstest.Bus(t, s, own, "peeradmit")
	natstest.Run(t, bus, peeradmit.New(federation.Gate{MinSeverity: federation.High}, 0, stream.Limits{}, st, bus, time.Now))
	for _, holds := range []bool{false, true} {
		if _, err := st.SetHold(t.Context(), federation.HoldUnchecked, holds, time.Now()); err != nil {
			t.Fatal(err)
		}
		natstest.Eventually(t, fmt.Sprint("the request fails: ", holds), func() bool {
			_, err := function.Ask(t.Context(), bus, own, ask.AdmitPeers, ask.None{})
			return holds && fault.Is(err, fault.Unavailable) || !holds && err == nil
		})
	}
}
