package ledger_test

import (
	"log/slog"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/functions/reconcile"
	"github.com/auroramesh/auroramesh/internal/store/deliverydb"
	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// primary is the site that forwards alerts from site-a to site-b. It does not run.
const primary federation.SiteID = "site-h"

// newRelayedSite returns a site with a running ledger whose alerts the primary forwards to site-b.
func newRelayedSite(t *testing.T, s *server.Server, now func() time.Time) site {
	t.Helper()
	st := storetest.Open(t)
	gossip := federation.Gossip{
		Version: federation.GossipVersion, SiteName: "peer", SentAt: now(), IntervalSeconds: 15,
		Exchange: federation.ExchangeHub, Reach: &federation.Reach{},
	}
	fromPrimary, fromPeer := gossip, gossip
	fromPrimary.SiteID, fromPrimary.Tier = primary, federation.Primary
	fromPeer.SiteID, fromPeer.Tier = peer, federation.Secondary
	fromPeer.Links = []federation.LinkView{{Peer: own, Status: federation.Healthy, At: now(), Relayed: true}}
	ages := federation.Thresholds{Degraded: time.Minute, Down: time.Hour}
	for _, g := range []federation.Gossip{fromPeer, fromPrimary} {
		if _, err := st.RecordGossips(t.Context(), own, []federation.Gossip{g}, now(), ages); err != nil {
			t.Fatal(err)
		}
	}
	if err := st.StartRelaying(t.Context(), meshdb.RelayedPeer{Peer: peer, Since: now()}); err != nil {
		t.Fatal(err)
	}
	id := natstest.Identity(own)
	id.Tier, id.Exchange = federation.Secondary, federation.ExchangeHub
	bus, err := function.NewBus(natstest.Bus(t, s, own, "ledger").Conn(), id)
	if err != nil {
		t.Fatal(err)
	}
	bus.SetKeys(natstest.Key(t, own), natstest.Keys{})
	return runLedger(t, st, bus, now)
}

// reconciled stores the result of a reconciliation of this site's alerts with site-b.
func (s site) reconciled(t *testing.T, r federation.Reconciliation) {
	t.Helper()
	if err := s.store.RecordReconciliation(t.Context(), peer, federation.Outbound, r); err != nil {
		t.Fatal(err)
	}
}

func TestOnlyReconciliationProvesRelayedDelivery(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	noon := time.Date(2026, 2, 1, 12, 0, 0, 0, time.UTC)
	s := newRelayedSite(t, startPrimary(t), func() time.Time { return noon })
	out, in := s.deliveries(t, peer)
	equal(t, "outbound before the first reconciliation", figures(out), "no reconciliation with site-b yet")
	equal(t, "inbound without the primary", figures(in), "unreachable, stored 0, site-h does not answer")
	if out.PassedBy != primary || in.PassedBy != primary || out.ProvedUntil != nil {
		t.Errorf("forwarded by %q and %q, proved until %v; want %s and nil", out.PassedBy, in.PassedBy, out.ProvedUntil,
			primary)
	}

	// The primary has acknowledged everything in the stream, which proves nothing.
	publish(t, s.bus, federation.High, federation.Critical)
	admit(t, s.bus, own, primary)
	s.raise(t, "proved", federation.High, noon.Add(-time.Minute))
	r := federation.Reconciliation{
		At: noon.Add(-20 * time.Second), From: noon.Add(-2 * time.Hour), Until: noon.Add(-30 * time.Second),
		Compared: 40, Refused: 3,
	}
	s.reconciled(t, r)
	out = s.outbound(t)
	equal(t, "nothing missing", figures(out), "shared 40, acknowledged 40, rejected 3, stored 37, pending 0")
	if out.ProvedUntil == nil || !out.ProvedUntil.Equal(r.Until) {
		t.Errorf("proved until %v, want %v", out.ProvedUntil, r.Until)
	}
	s.raise(t, "newer", federation.Critical, noon.Add(-12*time.Second))
	s.raise(t, "not shared", federation.Low, noon.Add(-11*time.Second))
	s.raise(t, "raised while the clock was ahead", federation.High, noon.Add(10*time.Minute))
	equal(t, "one raised since", figures(s.outbound(t)),
		"shared 41, acknowledged 40, rejected 3, stored 37, pending 1, oldest 12 s")

	r.Lost, r.Pending = 2, 5
	s.reconciled(t, r)
	equal(t, "seven missing", figures(s.outbound(t)),
		"shared 41, acknowledged 33, rejected 3, stored 30, pending 8, oldest 30 s")
	natstest.Eventually(t, "the gauges show it", func() bool {
		got := gauges(t, s.reg, "aurora_federation_deliver")
		return got["y_unproved_seconds/site-b"] == 30 && got["y_oldest_pending_seconds/site-b"] == 30 &&
			got["ies_pending/site-b"] == 8 && got["ies_stored/site-b"] == 30
	})
	r.At, r.Until, r.Lost, r.Pending = noon.Add(-time.Second), noon.Add(-11*time.Second), 0, 1
	s.reconciled(t, r)
	equal(t, "one still missing", figures(s.outbound(t)),
		"shared 40, acknowledged 39, rejected 3, stored 36, pending 1, oldest 30 s")
	r.Pending = 0
	s.reconciled(t, r)
	equal(t, "nothing missing any more", figures(s.outbound(t)),
		"shared 40, acknowledged 40, rejected 3, stored 37, pending 0")

	if err := s.store.StopRelaying(t.Context(), peer); err != nil {
		t.Fatal(err)
	}
	equal(t, "in direct mode", figures(s.outbound(t)), "site-b is not admitted yet")
	natstest.Eventually(t, "the gauge of relay mode is removed", func() bool {
		_, exists := gauges(t, s.reg, "aurora_federation_deliver")["y_unproved_seconds/site-b"]
		return !exists
	})
}

// publishAt publishes a message for an alert and records its publication at a time.
func (s site) publishAt(t *testing.T, a federation.Alert, at time.Time) {
	t.Helper()
	published, err := s.bus.JetStream().Publish(t.Context(), subject.Alert(a.Severity), []byte("{}"))
	if err != nil {
		t.Fatal(err)
	}
	s.confirm(t, outboxdb.Queued{Outgoing: outboxdb.Outgoing{AlertID: a.ID, Version: a.Version}}, published.Sequence, at)
}

func TestReconciliationProvesRelayedDeliveryWhilePeerIsOffline(t *testing.T) {
	t.Parallel()
	s := newRelayedSite(t, startPrimary(t), time.Now)
	raised := time.Now().UTC().Add(-time.Minute)
	a := s.raise(t, "a", federation.High, raised)
	s.raise(t, "low", federation.Low, raised)
	const notProved = "queued: site-h forwards it; site-b does not answer, and no reconciliation proves the delivery"
	equal(t, "without a record", s.state(t, "a"), notRecorded)
	equal(t, "below the gate", s.state(t, "low"), "kept: severity low is below the minimum high")
	s.publishAt(t, a, time.Now())
	equal(t, "before the first reconciliation", s.state(t, "a"), notProved)
	r := federation.Reconciliation{
		At: time.Now(), From: raised.Add(-time.Hour), Until: raised.Add(30 * time.Second), Compared: 1,
	}
	s.reconciled(t, r)
	equal(t, "reconciled before it was published", s.state(t, "a"), notProved)
	r.At, r.Until = time.Now(), time.Now()
	s.reconciled(t, r)
	equal(t, "reconciled", s.state(t, "a"), "stored: proved by the last reconciliation; site-b does not answer now")
	r.At, r.Lost = time.Now(), 1
	s.reconciled(t, r)
	equal(t, "reconciled with one lost", s.state(t, "a"), notProved)
}

// The primary may have an alert that the peer does not have yet, so only the answer of the peer proves the delivery.
func TestRelayedAlertIsConfirmedByPeer(t *testing.T) {
	t.Parallel()
	server := startPrimary(t)
	s := newRelayedSite(t, server, time.Now)
	raised := time.Now().UTC().Add(-time.Minute)
	a := s.raise(t, "a", federation.High, raised)
	s.publishAt(t, a, time.Now())

	peerBus, peerStore := natstest.Bus(t, startSecondary(t, server), peer, "reconcile"), storetest.Open(t)
	storetest.AddPeer(t, peerStore, peer, own, time.Now())
	config := reconcile.Config{Gate: gate, Interval: time.Hour, Backfill: time.Hour}
	natstest.Run(t, peerBus, reconcile.New(config, peerStore, peerBus, prometheus.NewRegistry(),
		slog.New(slog.DiscardHandler), time.Now))
	const forwarding = "queued: site-h forwards it; site-b does not have it yet"
	// The ledger waits only two seconds for the peer, so a busy machine can need another request.
	await := func(what, id, want string) {
		t.Helper()
		natstest.Eventually(t, what+": "+want, func() bool { return s.state(t, id) == want })
	}
	await("the peer answers", "a", forwarding)

	deleted := s.raise(t, "deleted", federation.High, raised)
	s.publishAt(t, deleted, raised)
	alerts := s.alerts(t)
	if err := alerts.DeleteMsg(t.Context(), alerts.CachedInfo().State.LastSeq); err != nil {
		t.Fatal(err)
	}
	await("deleted from the stream", deleted.ID, "unknown: no longer in the stream, and site-b does not "+
		"have it: it deleted the alert, or reconciliation will send it again")

	received := federation.Share(a, natstest.Identity(own)).Received("there", time.Now())
	if _, err := peerStore.ReceiveAlerts(t.Context(), []federation.Alert{received}, nil); err != nil {
		t.Fatal(err)
	}
	await("stored at the peer", "a", "stored: confirmed by site-b")
	updated, err := s.store.UpdateAlert(t.Context(), "", a.ID, federation.AlertPatch{Status: federation.Triaged}, time.Now(),
		func(_, _ federation.Alert) ([]outboxdb.Outgoing, error) { return nil, nil })
	if err != nil {
		t.Fatal(err)
	}
	await("older version at the peer", "a", forwarding)
	if err := peerStore.SaveRejectedAlerts(t.Context(), deliverydb.RejectedAlert{
		OriginSite: own, OriginID: a.ID, Version: updated.Version, Rule: deliverydb.RuleDeadLetter, Reason: "not wanted",
		RaisedAt: a.CreatedAt, At: time.Now(),
	}); err != nil {
		t.Fatal(err)
	}
	await("newer version rejected", "a", "refused: not wanted")

	unknown := natstest.Bus(t, server, "site-x", "test")
	_, err = function.Ask(t.Context(), unknown, peer, ask.ReconcileHeld("site-x"), ask.AlertIDs{IDs: []string{"a"}})
	if !fault.Is(err, fault.NotFound) {
		t.Errorf("question of an unknown site: %v, want the code not_found", err)
	}
}
