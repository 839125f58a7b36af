package reconcile_test

import (
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/stream"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// primary is the site that forwards alerts in relay mode. Only its NATS server runs.
const primary federation.SiteID = "site-h"

var ages = federation.Thresholds{Degraded: time.Minute, Down: time.Hour}

// primaryGossip returns a heartbeat of the primary.
func primaryGossip() federation.Gossip {
	return federation.Gossip{
		Version: federation.GossipVersion, SiteID: primary, SiteName: "H", Tier: federation.Primary, SentAt: time.Now(),
		IntervalSeconds: 15, Exchange: federation.ExchangeHub, Reach: &federation.Reach{},
	}
}

// relayedPair is an origin and a receiver that gets its alerts from the primary.
type relayedPair struct {
	*testing.T
	origin, receiver *store.Store
	receiverBus      *function.Bus
	primaryBus       *function.Bus
	lanes            []jetstream.Consumer // of the receiver at the primary
}

// newRelayedPair starts both sites. last is the previous reconciliation, if there is one.
func newRelayedPair(t *testing.T, last ...federation.Reconciliation) relayedPair {
	t.Helper()
	return newRelayedPairAt(t, time.Now, last...)
}

// newRelayedPairAt is newRelayedPair with a clock for both sites.
func newRelayedPairAt(t *testing.T, now func() time.Time, last ...federation.Reconciliation) relayedPair {
	t.Helper()
	top, secondary := startServers(t)
	primaryServer := natstest.StartLeaf(t, nats.DevLeaf, top, func(o *server.Options) {
		o.ServerName, o.JetStreamDomain = string(primary), subject.Domain(primary)
	})
	p := relayedPair{
		T: t, origin: newStore(t, origin, peer), receiver: newStore(t, peer, primary),
		primaryBus: natstest.Bus(t, primaryServer, primary, "test"),
	}
	alerts, err := p.primaryBus.JetStream().CreateStream(t.Context(), stream.Alerts(primary, stream.Limits{}))
	if err != nil {
		t.Fatal(err)
	}
	for _, lane := range subject.AlertConsumers(peer) {
		c, err := alerts.CreateConsumer(t.Context(), jetstream.ConsumerConfig{
			Durable: lane.Consumer, AckPolicy: jetstream.AckExplicitPolicy,
			FilterSubject: subject.AlertFrom(lane.Severities[0], origin),
		})
		if err != nil {
			t.Fatal(err)
		}
		p.lanes = append(p.lanes, c)
	}
	p.receiveGossip(time.Time{})
	for _, r := range last {
		if err := p.receiver.RecordReconciliation(t.Context(), origin, federation.Inbound, r); err != nil {
			t.Fatal(err)
		}
	}
	awaitReachable(t, secondary, peer, origin)
	awaitReachable(t, secondary, peer, primary)
	startAt(t, now, top, origin, p.origin, rarely)
	p.receiverBus = startAt(t, now, secondary, peer, p.receiver, often)
	return p
}

// receiveGossip stores heartbeats of the origin and of the primary at the receiver. They say that the primary forwards
// the origin's alerts, and when the newest of them was raised.
func (p relayedPair) receiveGossip(newest time.Time) {
	p.Helper()
	fromPrimary := primaryGossip()
	fromPrimary.PassesFor = []federation.SiteID{origin, peer}
	fromOrigin := primaryGossip()
	fromOrigin.SiteID, fromOrigin.SiteName, fromOrigin.Tier = origin, "A", federation.Secondary
	fromOrigin.SharedAt = newest
	fromOrigin.Links = []federation.LinkView{{Peer: peer, Status: federation.Healthy, At: time.Now(), Relayed: true}}
	for _, g := range []federation.Gossip{fromOrigin, fromPrimary} {
		if _, err := p.receiver.RecordGossips(p.Context(), peer, []federation.Gossip{g}, time.Now(), ages); err != nil {
			p.Fatal(err)
		}
	}
}

// last returns the last reconciliation at the receiver.
func (p relayedPair) last() federation.Reconciliation {
	p.Helper()
	r, _ := lastResult(p.T, p.receiver, origin, federation.Inbound)
	return r
}

// awaitTicks waits until site-b has finished n more frequent reconciliations.
func awaitTicks(t *testing.T, bus *function.Bus, n uint64) {
	t.Helper()
	finished := func() uint64 {
		c, err := bus.JetStream().Consumer(t.Context(), subject.TickStream(peer), subject.TickConsumer("reconcile", "recent"))
		if err != nil {
			t.Fatal(err)
		}
		return c.CachedInfo().AckFloor.Consumer
	}
	before := finished()
	natstest.Eventually(t, "some ticks are handled", func() bool { return finished() >= before+n })
}

func TestNewAlertOfRelayedOriginCausesOneReconciliation(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	// A full reconciliation is due at a fixed time every ten minutes, so the clock starts just after this time.
	const interval = 10 * time.Minute
	passed := time.Duration(time.Now().Add(federation.Shift(peer, origin, interval)).UnixNano()) % interval
	now := func() time.Time { return time.Now().Add(-passed) }
	p := newRelayedPairAt(t, now)
	natstest.Eventually(t, "the first reconciliation is done", func() bool { return !p.last().At.IsZero() })
	first := p.last()
	if first.Until.Sub(first.From) < 23*time.Hour {
		t.Errorf("the first reconciliation covers %s to %s, want the whole backfill period", first.From, first.Until)
	}
	awaitTicks(t, p.receiverBus, 3)
	if at := p.last().At; !at.Equal(first.At) {
		t.Errorf("reconciled again without new alerts, %s after the first time", at.Sub(first.At))
	}
	raised := now()
	p.receiveGossip(raised)
	natstest.Eventually(t, "the new alert is reconciled", func() bool { return p.last().Until.After(raised) })
	second := p.last()
	if second.Until.Sub(second.From) > 3*time.Hour {
		t.Errorf("the second reconciliation covers %s to %s, want the last two hours", second.From, second.Until)
	}
	awaitTicks(t, p.receiverBus, 3)
	if at := p.last().At; !at.Equal(second.At) {
		t.Errorf("reconciled again without new alerts, %s after the second time", at.Sub(second.At))
	}
}

func TestRelayedOriginIsFullyReconciledEveryTenMinutes(t *testing.T) {
	t.Parallel()
	last := federation.Reconciliation{
		At: time.Now().Add(-10 * time.Minute), From: time.Now().Add(-2 * time.Hour), Until: time.Now().Add(-11 * time.Minute),
	}
	p := newRelayedPair(t, last)
	natstest.Eventually(t, "it is reconciled without new alerts", func() bool {
		return p.last().At.After(last.At.Add(time.Minute))
	})
	if r := p.last(); r.Until.Sub(r.From) < 23*time.Hour {
		t.Errorf("the reconciliation covers %s to %s, want the whole backfill period", r.From, r.Until)
	}
}

func TestAlertIsPendingWhilePrimaryHasAlertsForReceiver(t *testing.T) {
	t.Parallel()
	p := newRelayedPair(t)
	subj := subject.AlertFrom(federation.Critical, origin)
	if _, err := p.primaryBus.JetStream().Publish(t.Context(), subj, []byte("{}")); err != nil {
		t.Fatal(err)
	}
	raise(t, p.origin, "missing", federation.Critical, time.Minute)
	p.receiveGossip(time.Now())
	natstest.Eventually(t, "the alert is pending", func() bool { return p.last().Pending == 1 })
	awaitTicks(t, p.receiverBus, 2)
	if r := p.last(); r.Lost != 0 || r.Pending != 1 {
		t.Errorf("while the primary has an alert for the receiver: %+v, want one pending", r)
	}
	if resent := queuedAlerts(t, p.origin); len(resent) != 0 {
		t.Errorf("sent %v again, want nothing", resent)
	}
	for _, m := range natstest.Fetch(t, p.lanes[0], 1) {
		if err := m.DoubleAck(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	natstest.Eventually(t, "the alert is sent again", func() bool { return len(queuedAlerts(t, p.origin)) == 1 })
}
