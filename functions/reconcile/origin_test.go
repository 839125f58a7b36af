package reconcile_test

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/internal/sharing/digest"
	"github.com/auroramesh/auroramesh/internal/sharing/outbox/outboxtest"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/stream"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// originSite is an origin that answers reconciliations, with connections of the origin and of its peer.
type originSite struct {
	*testing.T
	store *store.Store
	own   *function.Bus
	peer  *function.Bus
}

func newOrigin(t *testing.T) originSite { return newOriginAt(t, time.Now) }

// newOriginAt is newOrigin with a clock.
func newOriginAt(t *testing.T, now func() time.Time) originSite {
	s := natstest.Start(t, origin)
	o := originSite{t, newStore(t, origin, peer), natstest.Bus(t, s, origin, "test"), natstest.Bus(t, s, peer, "test")}
	startAt(t, now, s, origin, o.store, rarely)
	return o
}

// compare sends the compare request of a peer that has stored the given alerts. It returns the IDs of the alerts that
// the origin reports as missing, and the whole answer.
func (o originSite) compare(stored ...federation.Held) (missing []string, a ask.CompareAnswer) {
	o.Helper()
	now := time.Now()
	q := ask.CompareQuestion{
		Span: federation.Span{After: federation.Mark{At: now.Add(-100 * time.Hour)}, Until: now},
		Page: federation.HeldPage{Held: stored},
	}
	for _, h := range stored {
		if h.Refused {
			q.Refused = append(q.Refused, h.ID)
		}
	}
	a, err := function.Ask(o.Context(), o.peer, origin, ask.ReconcileCompare(peer), q)
	if err != nil {
		o.Fatal(err)
	}
	for _, h := range a.Missing {
		missing = append(missing, h.ID)
	}
	return missing, a
}

// expect sends the compare request of a peer without alerts. It checks the number of pending alerts and the IDs of the
// missing ones.
func (o originSite) expect(what string, pending int, missing ...string) {
	o.Helper()
	got, a := o.compare()
	if !slices.Equal(got, missing) || a.Pending != pending {
		o.Errorf("%s: missing %v and %d pending, want %v and %d", what, got, a.Pending, missing, pending)
	}
}

// share stores an alert in the outbox and publishes it like the function alertrelay.
func (o originSite) share(id string, ago time.Duration) {
	o.Helper()
	o.queue(id, ago)
	outboxtest.Publish(o, o.store, o.own)
}

func (o originSite) queue(id string, ago time.Duration) {
	o.Helper()
	message := outboxdb.Outgoing{Subject: subject.Alert(federation.High), MsgID: id, Payload: []byte("{}")}
	raise(o.T, o.store, id, federation.High, ago, message)
}

func (o originSite) createStream() jetstream.Stream {
	o.Helper()
	s, err := o.own.JetStream().CreateStream(o.Context(), stream.Alerts(origin, stream.Limits{}))
	if err != nil {
		o.Fatal(err)
	}
	return s
}

// admit creates the consumer of a site.
func (o originSite) admit(s jetstream.Stream, site federation.SiteID) jetstream.Consumer {
	o.Helper()
	c, err := s.CreateConsumer(o.Context(), jetstream.ConsumerConfig{
		Durable: subject.AlertConsumer(site), AckPolicy: jetstream.AckExplicitPolicy,
	})
	if err != nil {
		o.Fatal(err)
	}
	return c
}

func (o originSite) ack(m jetstream.Msg) {
	o.Helper()
	if err := m.DoubleAck(o.Context()); err != nil {
		o.Fatal(err)
	}
}

func TestAlertInOutboxOrStreamIsPendingUntilAcknowledged(t *testing.T) {
	t.Parallel()
	o := newOrigin(t)
	s := o.createStream()
	raise(t, o.store, "never queued", federation.High, 3*time.Minute)
	o.expect("without a message", 0, "never queued")
	o.queue("sent", 2*time.Minute)
	o.expect("in the outbox", 1, "never queued")
	outboxtest.Publish(o, o.store, o.own)
	o.expect("in the stream, peer not admitted", 1, "never queued")
	c := o.admit(s, peer)
	o.expect("not delivered", 1, "never queued")
	msg := natstest.Fetch(t, c, 1)[0]
	o.expect("not acknowledged", 1, "never queued")
	o.ack(msg)
	o.expect("acknowledged, but not stored", 0, "never queued", "sent")

	o.share("purged", time.Minute)
	o.expect("in the stream", 1, "never queued", "sent")
	if err := s.Purge(t.Context()); err != nil {
		t.Fatal(err)
	}
	o.expect("deleted from the stream", 0, "never queued", "sent", "purged")

	o.share("old stream", 30*time.Second)
	natstest.DeleteStream(t, o.own.JetStream(), subject.AlertStream(origin))
	o.expect("without a stream", 0, "never queued", "sent", "purged", "old stream")
	o.createStream()
	for i := range 5 { // uses the sequence of the lost alert again
		data := []byte(strconv.Itoa(i))
		if _, err := o.own.JetStream().Publish(t.Context(), subject.Alert(federation.Critical), data); err != nil {
			t.Fatal(err)
		}
	}
	o.expect("in a new stream", 0, "never queued", "sent", "purged", "old stream")
}

func TestRelayedAlertIsPendingUntilEveryPullerAcknowledgesIt(t *testing.T) {
	t.Parallel()
	o := newOrigin(t)
	s := o.createStream()
	gossip := []federation.Gossip{primaryGossip()}
	if _, err := o.store.RecordGossips(t.Context(), origin, gossip, time.Now(), ages); err != nil {
		t.Fatal(err)
	}
	o.share("sent", time.Minute)
	relayed, direct := o.admit(s, primary), o.admit(s, peer)
	o.ack(natstest.Fetch(t, direct, 1)[0])
	o.expect("in direct mode", 0, "sent")
	starting := meshdb.RelayedPeer{Peer: peer, Since: time.Now(), Direct: true}
	if err := o.store.StartRelaying(t.Context(), starting); err != nil {
		t.Fatal(err)
	}
	o.expect("while relay mode starts", 1)
	err := errors.Join(o.store.FinishDirect(t.Context(), peer), s.DeleteConsumer(t.Context(), subject.AlertConsumer(peer)))
	if err != nil {
		t.Fatal(err)
	}
	o.expect("in relay mode", 1)
	o.ack(natstest.Fetch(t, relayed, 1)[0])
	o.expect("acknowledged by the primary", 0, "sent")

	if _, err := function.Ask(t.Context(), o.peer, origin, ask.ReconcileResend(peer),
		ask.AlertIDs{IDs: []string{"sent"}}); err != nil {
		t.Fatal(err)
	}
	queued := storetest.Outbox(t, o.store)
	i := slices.IndexFunc(queued, func(q outboxdb.Queued) bool { return q.AlertID == "sent" })
	if want := "aurora.alerts.federation.high.via.site-b"; i < 0 || queued[i].Subject != want {
		t.Errorf("the outbox has %+v, want the alert under %s", queued, want)
	}
}

func TestCompareFindsDifferencesWithinBackfillPeriod(t *testing.T) {
	t.Parallel()
	// The clock of the origin stands still, because it compares an alert as soon as the alert is ten seconds old.
	began := time.Now()
	o := newOriginAt(t, func() time.Time { return began })
	a := raise(t, o.store, "a", federation.Critical, time.Hour)
	b := raise(t, o.store, "b", federation.High, time.Since(began)+time.Minute)
	low := raise(t, o.store, "low", federation.Low, time.Since(began)+time.Minute)
	raise(t, o.store, "old", federation.Critical, 26*time.Hour)
	raise(t, o.store, "just raised", federation.Critical, time.Since(began)+time.Second)
	o.expect("peer without alerts", 0, "a", "b")
	older := b.Held()
	patch := federation.AlertPatch{Status: federation.Triaged}
	b, err := o.store.UpdateAlert(t.Context(), "", b.ID, patch, time.Now(), nil)
	if err != nil {
		t.Fatal(err)
	}
	extra := federation.Held{ID: "x", Version: 1, RaisedAt: a.CreatedAt.Add(time.Second)}
	if missing, got := o.compare(a.Held(), extra, older); !slices.Equal(missing, []string{"b"}) || got.Extra != 1 {
		t.Errorf("peer with an older version and an extra alert: %+v, want b missing and 1 extra", got)
	}
	if missing, got := o.compare(a.Held(), b.Held()); len(missing) != 0 || got.Extra != 0 || got.Upto != nil {
		t.Errorf("peer with all alerts: %+v, want no difference", got)
	}
	newer, rejected := b.Held(), extra
	newer.Version++
	rejected.Refused = true
	if missing, got := o.compare(a.Held(), rejected, newer, low.Held()); len(missing) != 0 || got.Extra != 1 ||
		!slices.Equal(got.Lost, []string{"b"}) {
		t.Errorf("peer with a newer version, a rejected alert and one that the gate no longer admits: %+v, want b as lost", got)
	}

	answerTo := func(stored ...federation.Held) ask.DigestAnswer {
		t.Helper()
		q := ask.DigestQuestion{From: time.Now().Add(-100 * time.Hour), Until: time.Now(), Digests: federation.Digests{}}
		for _, h := range stored {
			digest.Add(q.Digests, h)
		}
		got, err := function.Ask(t.Context(), o.peer, origin, ask.ReconcileDigest(peer), q)
		if err != nil {
			t.Fatal(err)
		}
		return got
	}
	got := answerTo(a.Held(), b.Held())
	if got.Compared != 2 || len(got.Hours) != 0 || got.From.Before(time.Now().Add(-26*time.Hour)) {
		t.Errorf("digests of a peer with all alerts: %+v, want no difference in the last 24 hours", got)
	}
	beforePeriod := federation.Held{ID: "y", Version: 1, RaisedAt: time.Now().Add(-50 * time.Hour)}
	got = answerTo(a.Held(), older, beforePeriod)
	if want := []int64{digest.HourOf(b.CreatedAt)}; !slices.Equal(got.Hours, want) {
		t.Errorf("digests of a peer with an older version: the hours %v differ, want %v", got.Hours, want)
	}
}

func TestResendSendsNoExcludedAlertAndNoOldClosedOne(t *testing.T) {
	t.Parallel()
	o := newOrigin(t)
	raise(t, o.store, "shared", federation.High, time.Minute)
	raise(t, o.store, "low", federation.Low, time.Minute)
	raiseClosed(t, o.store, "old", federation.High, 26*time.Hour)
	ids := ask.AlertIDs{IDs: []string{"shared", "low", "old", "unknown", "shared"}}
	for _, want := range []int{1, 0} { // the second request comes too soon
		got, err := function.Ask(t.Context(), o.peer, origin, ask.ReconcileResend(peer), ids)
		if err != nil || got.Resent != want {
			t.Fatalf("resent %d alerts with error %v, want %d", got.Resent, err, want)
		}
	}
	queued := storetest.Outbox(t, o.store)
	if len(queued) != 2 { // the first is the event that the peer was seen
		t.Fatalf("the outbox has %+v, want 2 messages", queued)
	}
	q := queued[1]
	if q.Subject != "aurora.alerts.federation.high.to.site-b" || q.Peer != peer || q.AlertID != "shared" ||
		q.Version != 1 || q.Priority >= 0 || q.MsgID == federation.SharedMsgID(origin, "shared", 1) {
		t.Errorf("got the message %+v, want a copy for the peer after new alerts", q)
	}
	o.expect("after the request", 1)
}

func TestReconcileRejectsRequestNotSignedByPeer(t *testing.T) {
	t.Parallel()
	o := newOrigin(t)
	now := time.Now()
	question := ask.DigestQuestion{From: now.Add(-time.Hour), Until: now}
	unsigned := ask.ReconcileDigest(peer)
	unsigned.Asker = nil
	for name, c := range map[string]struct {
		bus      *function.Bus
		endpoint ask.Endpoint[ask.DigestQuestion, ask.DigestAnswer]
		want     string // part of the error; empty if the request is valid
	}{
		"other key": {newBus(t, o.peer, natstest.Identity(peer), "site-x"), ask.ReconcileDigest(peer),
			"it is signed with the key"},
		"no signature": {o.peer, unsigned, "is not signed"},
		"own key":      {o.peer, ask.ReconcileDigest(peer), ""},
	} {
		_, err := function.Ask(t.Context(), c.bus, origin, c.endpoint, question)
		if c.want == "" && err != nil {
			t.Errorf("%s: %v, want no error", name, err)
		}
		if c.want != "" && (!fault.Is(err, fault.Forbidden) || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: %v, want the code forbidden and %q", name, err, c.want)
		}
	}
}

func TestReconcileRejectsForgedOrReplayedAnswer(t *testing.T) {
	t.Parallel()
	now := time.Now()
	question := ask.DigestQuestion{From: now, Until: now}
	// rejects checks that asker rejects m if another site sends it as the answer of the origin.
	rejects := func(asker, other *function.Bus, m *nats.Msg) {
		t.Helper()
		sub, err := other.Conn().Subscribe(subject.Reconcile(origin, peer, "digest"), func(request *nats.Msg) {
			answer := &nats.Msg{Subject: request.Reply, Header: m.Header, Data: m.Data}
			if err := other.Conn().PublishMsg(answer); err != nil {
				t.Error(err)
			}
		})
		if err := errors.Join(err, other.Conn().Flush()); err != nil {
			t.Fatal(err)
		}
		got, err := function.Ask(t.Context(), asker, origin, ask.ReconcileDigest(peer), question)
		if !fault.Is(err, fault.Forbidden) {
			t.Errorf("got the answer %+v and error %v, want the code forbidden", got, err)
		}
		if err := errors.Join(sub.Unsubscribe(), other.Conn().Flush()); err != nil {
			t.Fatal(err)
		}
	}
	s := natstest.Start(t, origin)
	asker, other := natstest.Bus(t, s, peer, "test"), natstest.Bus(t, s, "site-x", "other")
	rejects(asker, other, &nats.Msg{Data: []byte(`{"hours":[]}`)})

	start(t, s, origin, newStore(t, origin, peer), rarely)
	inbox, err := other.Conn().SubscribeSync(subject.Inbox(peer) + ".>")
	if err := errors.Join(err, other.Conn().Flush()); err != nil { // the answer uses another connection
		t.Fatal(err)
	}
	if _, err := function.Ask(t.Context(), asker, origin, ask.ReconcileDigest(peer), question); err != nil {
		t.Fatalf("answer of the origin: %v", err)
	}
	recorded, err := inbox.NextMsg(natstest.Limit)
	if err != nil {
		t.Fatal(err)
	}
	// The recorded answer has a valid signature, but belongs to another request.
	separate := natstest.Start(t, "site-c")
	rejects(natstest.Bus(t, separate, peer, "test"), natstest.Bus(t, separate, "site-x", "other"), recorded)
}

func TestReconcileRejectsUnknownSite(t *testing.T) {
	t.Parallel()
	s := natstest.Start(t, origin)
	o := originSite{T: t, store: newStore(t, origin, peer)}
	start(t, s, origin, o.store, rarely)
	raise(t, o.store, "shared", federation.High, time.Minute)
	now := time.Now()
	span := federation.Span{After: federation.Mark{At: now}, Until: now}
	for _, site := range []federation.SiteID{"site-x", origin} {
		bus := natstest.Bus(t, s, site, "other")
		_, digest := function.Ask(t.Context(), bus, origin, ask.ReconcileDigest(site),
			ask.DigestQuestion{From: now, Until: now})
		_, compare := function.Ask(t.Context(), bus, origin, ask.ReconcileCompare(site), ask.CompareQuestion{Span: span})
		_, resend := function.Ask(t.Context(), bus, origin, ask.ReconcileResend(site), ask.AlertIDs{IDs: []string{"shared"}})
		_, conclude := function.Ask(t.Context(), bus, origin, ask.ReconcileConclude(site),
			federation.Reconciliation{At: now, From: now, Until: now})
		for _, err := range []error{digest, compare, resend, conclude} {
			if !fault.Is(err, fault.NotFound) {
				t.Errorf("request of %s: %v, want the code not_found", site, err)
			}
		}
	}
	if got := queuedAlerts(t, o.store); len(got) != 0 {
		t.Errorf("the outbox has %v, want no alerts", got)
	}
}

func TestReconciliationResultUsesLocalClock(t *testing.T) {
	t.Parallel()
	o := newOrigin(t)
	now := time.Now().UTC().Truncate(time.Microsecond)
	sent := federation.Reconciliation{At: now.Add(time.Hour), From: now.Add(-time.Hour), Until: now, Compared: 7, Lost: 1}
	if _, err := function.Ask(t.Context(), o.peer, origin, ask.ReconcileConclude(peer), sent); err != nil {
		t.Fatal(err)
	}
	got, found := lastResult(t, o.store, peer, federation.Outbound)
	if !found || got.Compared != 7 || got.Lost != 1 || !got.From.Equal(sent.From) ||
		time.Since(got.At).Abs() > time.Minute {
		t.Errorf("stored %+v, want the result %+v with the local time", got, sent)
	}
}

func TestOlderPeerReconcilesOnlyRetractionsUntilItsUpgrade(t *testing.T) {
	t.Parallel()
	o := newOrigin(t)
	raise(t, o.store, "held", federation.High, time.Minute)
	raise(t, o.store, "retracted", federation.High, time.Minute)
	first, err := o.store.Alert(t.Context(), "retracted")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := o.store.UpdateAlert(t.Context(), origin, "retracted", federation.AlertPatch{Retraction: "no"}, time.Now(), nil); err != nil {
		t.Fatal(err)
	}
	conclude := func() error {
		now := time.Now()
		_, err := function.Ask(t.Context(), o.peer, origin, ask.ReconcileConclude(peer),
			federation.Reconciliation{At: now, From: now.Add(-time.Hour), Until: now})
		return err
	}

	storetest.AddOlderPeer(t, o.store, origin, peer, time.Now())
	if missing, answer := o.compare(first.Held()); !slices.Equal(missing, []string{"retracted"}) || answer.Pending != 1 {
		t.Errorf("missing %v and %d pending, want the retraction and 1", missing, answer.Pending)
	}
	for id, want := range map[string]int{"held": 0, "retracted": 1} {
		got, err := function.Ask(t.Context(), o.peer, origin, ask.ReconcileResend(peer), ask.AlertIDs{IDs: []string{id}})
		if err != nil || got.Resent != want {
			t.Errorf("%s: resent %d alerts with the error %v, want %d", id, got.Resent, err, want)
		}
	}
	if err := conclude(); !fault.Is(err, fault.Unavailable) {
		t.Errorf("the last step gives %v, want a rejection", err)
	}

	storetest.AddPeer(t, o.store, origin, peer, time.Now().Add(time.Second))
	if missing, _ := o.compare(first.Held()); !slices.Equal(missing, []string{"held"}) {
		t.Errorf("after the upgrade, %v are missing, want the held alert", missing)
	}
	if err := conclude(); err != nil {
		t.Error(err)
	}
}
