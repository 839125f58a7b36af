//go:build linux

package faults_test

import (
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// The test loses an alert and an event by fetching them without an acknowledgement.
func TestMessagesLostWhileClockWasAheadAreRedelivered(t *testing.T) {
	t.Parallel()
	p := wanted(t)
	if !settableClock(nil) {
		t.Skip("SKIPPED, NO CLOCK CAN BE SET on this architecture")
	}
	const origin, peer = "site-a", "site-b"
	m, ctx := up(t, options{programs: p, seed: 1, sites: 2, without: []string{"reconcile"}}), t.Context()
	from, to := m.site(origin), m.site(peer)
	m.exchangeAlerts(from, to)
	nc, err := from.connect()
	m.fatal(err)
	defer nc.Close()
	js, err := jetstream.New(nc)
	m.fatal(err)
	await := func(what, stream, name string, done func(*jetstream.ConsumerInfo) bool) (c jetstream.Consumer) {
		t.Helper()
		natstest.Within(t, settling, what, func() bool {
			c, err = js.Consumer(ctx, stream, name)
			return err == nil && done(c.CachedInfo())
		})
		return c
	}
	m.fatal(each(to.sinks, (*program).kill))
	alerts := await("the peer does not pull", subject.AlertStream(origin), subject.AlertConsumer(peer),
		func(c *jetstream.ConsumerInfo) bool { return c.NumWaiting == 0 })
	events, err := js.CreateConsumer(ctx, subject.EventStream(origin), jetstream.ConsumerConfig{
		Durable: "reader", AckWait: 5 * time.Second, MaxAckPending: 1,
	})
	m.fatal(err)

	correctClock, err := clockStep(time.Hour)(ctx, m, from, nil)
	m.fatal(err)
	await("the schedules run with the wrong clock", subject.TickStream(origin),
		subject.TickConsumer("deliverywatch", "look"), func(c *jetstream.ConsumerInfo) bool {
			return c.NumAckPending == 0 && c.Delivered.Last != nil && c.Delivered.Last.After(time.Now())
		})
	alert := m.load.next(origin)
	alert.Severity, alert.TLP = federation.High, federation.TLPAmber
	_, _, _, err = from.api.Raise(ctx, alert)
	m.fatal(err)
	natstest.Fetch(t, alerts, 1)
	natstest.Fetch(t, events, 1)
	m.fatal(correctClock())

	corrected := time.Now()
	m.fatal(each(to.sinks, start))
	after := await("the peer has acknowledged the alert", subject.AlertStream(origin), subject.AlertConsumer(peer),
		func(c *jetstream.ConsumerInfo) bool { return c.NumPending == 0 && c.NumAckPending == 0 })
	t.Logf("the alert arrived %.1f s after the correction", time.Since(corrected).Seconds())
	if !after.CachedInfo().Created.Equal(alerts.CachedInfo().Created) {
		t.Error("the delivery stalled until its consumer was recreated")
	}
	if _, err := events.Next(); err != nil {
		t.Errorf("the event was not redelivered: %v", err)
	}
	if !m.settle(0, time.Minute).Right {
		t.Error("alerts were lost, duplicated or changed")
	}
}
