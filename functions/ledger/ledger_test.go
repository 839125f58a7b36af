package ledger_test

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/functions/ledger"
	"github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/plaintest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/stream"
	"github.com/auroramesh/auroramesh/shared/subject"
)

func TestMain(m *testing.M) { os.Exit(plaintest.MainWide(m)) }

const (
	own  federation.SiteID = "site-a"
	peer federation.SiteID = "site-b"
)

var (
	gate  = federation.Gate{MinSeverity: federation.High}
	limit = federation.BacklogBound{Messages: 1000, Bytes: 1 << 30}
)

// site is site-a with a running ledger. It knows site-b.
type site struct {
	store *store.Store
	bus   *function.Bus
	reg   *prometheus.Registry
}

func startPrimary(t *testing.T) *server.Server { return natstest.StartHub(t, nats.DevHub) }

// startSecondary starts the server of site-b and waits until it is connected to the primary.
func startSecondary(t *testing.T, primary *server.Server) *server.Server {
	t.Helper()
	s := natstest.StartLeaf(t, nats.DevLeaf, primary)
	natstest.AwaitLeaf(t, primary, s)
	return s
}

func newSite(t *testing.T, s *server.Server, now func() time.Time) site {
	t.Helper()
	st := storetest.Open(t)
	storetest.AddPeer(t, st, own, peer, now())
	return runLedger(t, st, natstest.Bus(t, s, own, "ledger"), now)
}

func runLedger(t *testing.T, st *store.Store, bus *function.Bus, now func() time.Time) site {
	t.Helper()
	s := site{st, bus, prometheus.NewRegistry()}
	natstest.Run(t, bus, ledger.New(gate, limit, st, bus, s.reg, now))
	return s
}

// deliveries returns the deliveries to and from a peer.
func (s site) deliveries(t *testing.T, peer federation.SiteID) (out, in federation.Delivery) {
	t.Helper()
	all, err := function.Ask(t.Context(), s.bus, own, ask.Deliveries, ask.None{})
	if err != nil {
		t.Fatal(err)
	}
	for i := 0; i+1 < len(all.Deliveries); i += 2 {
		out, in = all.Deliveries[i], all.Deliveries[i+1]
		if out.Peer == peer && in.Peer == peer {
			if out.Direction != federation.Outbound || in.Direction != federation.Inbound || all.SiteID != own {
				t.Fatalf("wrong order of the deliveries: %+v", all)
			}
			return out, in
		}
	}
	t.Fatalf("no deliveries for %s: %+v", peer, all)
	return out, in
}

func (s site) outbound(t *testing.T) federation.Delivery {
	t.Helper()
	out, _ := s.deliveries(t, peer)
	return out
}

func (s site) inbound(t *testing.T) federation.Delivery {
	t.Helper()
	_, in := s.deliveries(t, peer)
	return in
}

// state returns the state and the detail of an alert for site-b.
func (s site) state(t *testing.T, id string) string {
	t.Helper()
	all, err := function.Ask(t.Context(), s.bus, own, ask.AlertDeliveries, ask.AlertID{ID: id})
	if err != nil {
		t.Fatal(err)
	}
	for _, d := range all.Deliveries {
		if d.Peer == peer && all.AlertID == id && all.OriginSite == own {
			return strings.TrimSuffix(string(d.State)+": "+d.Detail, ": ")
		}
	}
	t.Fatalf("no delivery of %s to %s: %+v", id, peer, all)
	return ""
}

// raise stores a local alert and the given outbox messages.
func (s site) raise(t *testing.T, id string, severity federation.Severity, at time.Time,
	out ...outboxdb.Outgoing) federation.Alert {
	t.Helper()
	a := federation.NewAlert{Title: id, Severity: severity, Source: "test"}.Alert(id, at)
	if _, _, err := s.store.RaiseAlert(t.Context(), a, out); err != nil {
		t.Fatal(err)
	}
	return a
}

// confirm records that a version of an alert was published.
func (s site) confirm(t *testing.T, q outboxdb.Queued, sequence uint64, at time.Time) {
	t.Helper()
	if _, err := s.store.Published(t.Context(), at, []outboxdb.Confirmed{{Queued: q, Sequence: sequence}}); err != nil {
		t.Fatal(err)
	}
}

func (s site) alerts(t *testing.T) jetstream.Stream {
	t.Helper()
	alerts, err := s.bus.JetStream().Stream(t.Context(), subject.AlertStream(own))
	if err != nil {
		t.Fatal(err)
	}
	return alerts
}

// admit creates the consumer from which a peer pulls the high and critical alerts of an origin.
func admit(t *testing.T, bus *function.Bus, origin, puller federation.SiteID) jetstream.Consumer {
	t.Helper()
	c, err := bus.JetStream().CreateConsumer(t.Context(), subject.AlertStream(origin), jetstream.ConsumerConfig{
		Durable: subject.AlertConsumer(puller), AckPolicy: jetstream.AckExplicitPolicy,
		FilterSubjects: []string{subject.Alert(federation.Critical), subject.Alert(federation.High)},
	})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// publish publishes one alert of each severity.
func publish(t *testing.T, bus *function.Bus, severities ...federation.Severity) {
	t.Helper()
	for _, s := range severities {
		if _, err := bus.JetStream().Publish(t.Context(), subject.Alert(s), []byte("{}")); err != nil {
			t.Fatal(err)
		}
	}
}

func ack(t *testing.T, msgs ...jetstream.Msg) {
	t.Helper()
	for _, m := range msgs {
		if err := m.DoubleAck(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
}

// figures lists the fields of a delivery that are not nil.
func figures(d federation.Delivery) string {
	var parts []string
	if !d.Reachable {
		parts = append(parts, "unreachable")
	}
	for _, f := range []struct {
		name  string
		value *int
	}{
		{"shared", d.Shared}, {"acknowledged", d.Acknowledged}, {"rejected", d.Refused}, {"stored", d.Stored},
		{"pending", d.Pending}, {"redelivered", d.Redelivered},
	} {
		if f.value != nil {
			parts = append(parts, fmt.Sprint(f.name, " ", *f.value))
		}
	}
	if d.OldestPendingSeconds != nil {
		parts = append(parts, fmt.Sprint("oldest ", *d.OldestPendingSeconds, " s"))
	}
	if d.Detail != "" {
		parts = append(parts, d.Detail)
	}
	return strings.Join(parts, ", ")
}

func equal(t *testing.T, what string, got, want any) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("%s (-want +got):\n%s", what, diff)
	}
}

// eventually waits until a delivery has the wanted figures and returns it. A consumer counts a new message shortly
// after the stream has stored it.
func eventually(t *testing.T, what string, read func(*testing.T) federation.Delivery, want string) federation.Delivery {
	t.Helper()
	var d federation.Delivery
	defer func() {
		if t.Failed() {
			t.Logf("%s: got\n%s\nwant\n%s", what, figures(d), want)
		}
	}()
	natstest.Eventually(t, what, func() bool { d = read(t); return figures(d) == want })
	return d
}

// gauges returns the values of all gauges with a prefix, by name without the prefix and labels.
func gauges(t *testing.T, reg *prometheus.Registry, prefix string) map[string]float64 {
	t.Helper()
	families, err := reg.Gather()
	if err != nil {
		t.Fatal(err)
	}
	found := map[string]float64{}
	for _, f := range families {
		name, ok := strings.CutPrefix(f.GetName(), prefix)
		if !ok {
			continue
		}
		for _, m := range f.GetMetric() {
			key := name
			for _, l := range m.GetLabel() {
				key += "/" + l.GetValue()
			}
			found[key] = m.GetGauge().GetValue()
		}
	}
	return found
}

func TestOutboundDeliveryCountsPendingAndAcknowledgedAlerts(t *testing.T) {
	t.Parallel()
	server := startPrimary(t)
	bus := natstest.Bus(t, server, own, "origin")
	var oldest atomic.Pointer[time.Time] // when the oldest pending alert entered the stream
	oldest.Store(new(time.Now()))
	s := newSite(t, server, func() time.Time { return oldest.Load().Add(90 * time.Second) })
	enteredAt := func(sequence uint64) time.Time {
		t.Helper()
		m, err := s.alerts(t).GetMsg(t.Context(), sequence)
		if err != nil {
			t.Fatal(err)
		}
		return m.Time
	}
	equal(t, "before the peer is admitted", figures(s.outbound(t)), "site-b is not admitted yet")

	c := admit(t, bus, own, peer)
	equal(t, "before the first alert", figures(s.outbound(t)),
		"shared 0, acknowledged 0, rejected 0, stored 0, pending 0, redelivered 0")

	publish(t, bus, federation.Low, federation.High, federation.Critical, federation.Medium, federation.High)
	first := enteredAt(2)
	oldest.Store(&first)
	out := eventually(t, "before the first delivery", s.outbound,
		"shared 3, acknowledged 0, rejected 0, stored 0, pending 3, redelivered 0, oldest 90 s")
	if out.OldestPendingAt == nil || !out.OldestPendingAt.Equal(first) {
		t.Errorf("oldest pending alert at %v, want %v", out.OldestPendingAt, first)
	}

	msgs := natstest.Fetch(t, c, 2)
	ack(t, msgs[1])
	equal(t, "after the second is acknowledged", figures(s.outbound(t)),
		"shared 3, acknowledged 1, rejected 0, stored 1, pending 2, redelivered 0, oldest 90 s")

	if err := msgs[0].Nak(); err != nil {
		t.Fatal(err)
	}
	redelivered := natstest.Fetch(t, c, 2)
	equal(t, "after the first is delivered again", figures(s.outbound(t)),
		"shared 3, acknowledged 1, rejected 0, stored 1, pending 2, redelivered 1, oldest 90 s")
	ack(t, redelivered...)
	equal(t, "after all are acknowledged", figures(s.outbound(t)),
		"shared 3, acknowledged 3, rejected 0, stored 3, pending 0, redelivered 0")

	publish(t, bus, federation.High) // directly after the acknowledgement floor
	oldest.Store(new(enteredAt(6)))
	eventually(t, "after one more alert", s.outbound,
		"shared 4, acknowledged 3, rejected 0, stored 3, pending 1, redelivered 0, oldest 90 s")
}

func TestOutboundDeliveryNamesHoldUntilItEnds(t *testing.T) {
	t.Parallel()
	s := newSite(t, startPrimary(t), time.Now)
	admit(t, s.bus, own, peer)
	storetest.AddOlderPeer(t, s.store, own, peer, time.Now())
	out, in := s.deliveries(t, peer)
	equal(t, "hold", out.Hold, federation.HoldOlderPeer)
	equal(t, "detail", out.Detail, "the peer runs version 0.5.0 or older, so alerts wait for its upgrade")
	equal(t, "inbound hold", in.Hold, federation.HoldReason(""))

	storetest.AddPeer(t, s.store, own, peer, time.Now())
	out = s.outbound(t)
	equal(t, "hold and detail after the upgrade", string(out.Hold)+out.Detail, "")

	if _, err := s.store.SetHold(t.Context(), federation.HoldLost, true, time.Now()); err != nil {
		t.Fatal(err)
	}
	equal(t, "hold of the whole site", s.outbound(t).Hold, federation.HoldLost)
}

func TestDeliveriesContainBacklog(t *testing.T) {
	t.Parallel()
	s := newSite(t, startPrimary(t), time.Now)
	publish(t, s.bus, federation.Low, federation.Critical)
	at := time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC)
	if err := s.store.RecordDrop(t.Context(), own, federation.Info, 3, at); err != nil {
		t.Fatal(err)
	}
	d, err := function.Ask(t.Context(), s.bus, own, ask.Deliveries, ask.None{})
	if err != nil {
		t.Fatal(err)
	}
	if d.Backlog.Bytes < 50 || d.Backlog.Bytes > 500 {
		t.Errorf("two alerts take %d bytes, want 50 to 500", d.Backlog.Bytes)
	}
	d.Backlog.Bytes = 0
	equal(t, "backlog", d.Backlog, federation.Backlog{
		Messages: 2, MaxMessages: 1000, MaxBytes: 1 << 30, DroppedAt: &at,
		Dropped: map[federation.Severity]int{federation.Info: 3},
	})
}

func TestGaugesShowOutboundDeliveries(t *testing.T) {
	t.Parallel()
	server := startPrimary(t)
	bus := natstest.Bus(t, server, own, "origin")
	s := newSite(t, server, func() time.Time { return time.Now().Add(time.Hour) })
	c := admit(t, bus, own, peer)
	publish(t, bus, federation.Critical, federation.High)
	ack(t, natstest.Fetch(t, c, 1)[0])
	var got map[string]float64
	natstest.Eventually(t, "the gauges are set", func() bool {
		got = gauges(t, s.reg, "aurora_federation_deliver")
		return got["ies_stored/site-b"] == 1 && got["y_oldest_pending_seconds/site-b"] >= 3600
	})
	got["y_oldest_pending_seconds/site-b"] = 3600 // the clock of the ledger is ahead by an hour
	equal(t, "gauges", got, map[string]float64{
		"ies_pending/site-b": 1, "ies_stored/site-b": 1, "ies_refused/site-b": 0, "y_oldest_pending_seconds/site-b": 3600,
	})
}

func TestGaugesListConsumersAgainOnlyAfterNewAlert(t *testing.T) {
	t.Parallel()
	server := startPrimary(t)
	bus := natstest.Bus(t, server, own, "origin")
	s := newSite(t, server, time.Now)
	storetest.AddPeers(t, s.store, own, 1, time.Now())
	admit(t, bus, own, peer)
	// A scheduled tick would replace that of the test, which then counts as acknowledged before it is handled.
	ticks, err := bus.JetStream().Stream(t.Context(), subject.TickStream(own))
	if err != nil {
		t.Fatal(err)
	}
	if err := ticks.Purge(t.Context(), jetstream.WithPurgeSubject(subject.Schedule(own, "ledger", "measure"))); err != nil {
		t.Fatal(err)
	}
	measure := func() {
		t.Helper()
		tick, err := bus.JetStream().Publish(t.Context(), subject.Tick(own, "ledger", "measure"), nil)
		if err != nil {
			t.Fatal(err)
		}
		natstest.Eventually(t, "the gauges are updated", func() bool {
			c, err := bus.JetStream().Consumer(t.Context(), subject.TickStream(own),
				subject.TickConsumer("ledger", "measure"))
			return err == nil && c.CachedInfo().AckFloor.Stream >= tick.Sequence
		})
	}
	measure()
	lists, err := bus.Conn().SubscribeSync("$JS.API.CONSUMER.LIST." + subject.AlertStream(own))
	if err != nil {
		t.Fatal(err)
	}
	measure()
	if n, _, err := lists.Pending(); err != nil || n != 0 {
		t.Errorf("the consumers of an unchanged stream were listed %d times, %v", n, err)
	}
	publish(t, bus, federation.High)
	measure()
	if n, _, err := lists.Pending(); err != nil || n == 0 {
		t.Errorf("the consumers were not listed after a new alert: %v", err)
	}
}

func TestInboundDeliveryReadsConsumerAtPeer(t *testing.T) {
	primary := startPrimary(t)
	s := newSite(t, primary, time.Now)
	alert := federation.SharedAlert{
		Version: federation.SharedAlertVersion, OriginSite: peer, OriginName: "B", OriginID: "1", RaisedAt: time.Now(),
		NewAlert: federation.NewAlert{Title: "beacon", Severity: federation.High, Source: "edr"},
	}
	received := []federation.Alert{alert.Received("here-1", time.Now())}
	if _, err := s.store.ReceiveAlerts(t.Context(), received, nil); err != nil {
		t.Fatal(err)
	}
	equal(t, "without the peer", figures(s.inbound(t)), "unreachable, stored 1, site-b does not answer")

	remote := natstest.Bus(t, startSecondary(t, primary), peer, "origin")
	if _, err := remote.JetStream().CreateStream(t.Context(), stream.Alerts(peer, stream.Limits{})); err != nil {
		t.Fatal(err)
	}
	eventually(t, "before the peer admits this site", s.inbound, "stored 1, site-b has not admitted this site yet")

	admit(t, remote, peer, own)
	publish(t, remote, federation.High, federation.Low, federation.Critical)
	eventually(t, "with two pending alerts", s.inbound, "stored 1, pending 2, redelivered 0")
}

func TestDeliveriesContainLastReconciliation(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	noon := time.Date(2026, 2, 1, 12, 0, 0, 0, time.UTC)
	s := newSite(t, startPrimary(t), func() time.Time { return noon })
	if out, in := s.deliveries(t, peer); out.Reconciliation != nil || in.Reconciliation != nil {
		t.Errorf("before the first reconciliation: got %+v and %+v, want nil", out.Reconciliation, in.Reconciliation)
	}
	want := federation.Reconciliation{
		At: noon.Add(-12 * time.Second), From: noon.Add(-time.Hour), Until: noon.Add(-time.Minute),
		Compared: 40, Lost: 3, Resent: 2, Duplicated: 1, Extra: 4,
	}
	for _, site := range []federation.SiteID{peer, "site-removed"} {
		if err := s.store.RecordReconciliation(t.Context(), site, federation.Inbound, want); err != nil {
			t.Fatal(err)
		}
	}
	out, in := s.deliveries(t, peer)
	equal(t, "inbound", in.Reconciliation, &want)
	equal(t, "outbound", out.Reconciliation, (*federation.Reconciliation)(nil))
	const prefix = "aurora_federation_reconciliation_"
	natstest.Eventually(t, "the gauges are set", func() bool { return len(gauges(t, s.reg, prefix)) == 5 })
	equal(t, "gauges", gauges(t, s.reg, prefix), map[string]float64{
		"lost/inbound/site-b": 3, "duplicated/inbound/site-b": 1, "extra/inbound/site-b": 4, "compared/inbound/site-b": 40,
		"age_seconds/inbound/site-b": 12,
	})
}

// An unknown figure must not look like 0.
func TestUnknownFiguresAreNullInJSON(t *testing.T) {
	data, err := json.Marshal(federation.Delivery{Peer: peer, Direction: federation.Inbound})
	if err != nil {
		t.Fatal(err)
	}
	equal(t, "JSON", string(data), `{"peer":"site-b","direction":"inbound","reachable":false,"shared":null,`+
		`"acknowledged":null,"refused":null,"stored":null,"pending":null,"oldest_pending_at":null,`+
		`"oldest_pending_seconds":null,"redelivered":null,"reconciliation":null}`)
}

func TestDeliveryAddsUpBothConsumersOfPeer(t *testing.T) {
	t.Parallel()
	server := startPrimary(t)
	bus := natstest.Bus(t, server, own, "origin")
	s := newSite(t, server, time.Now)
	publish(t, bus, federation.High, federation.Critical, federation.High)
	lanes := map[string]jetstream.Consumer{}
	for _, lane := range subject.AlertConsumers(peer) {
		c, err := bus.JetStream().CreateConsumer(t.Context(), subject.AlertStream(own), jetstream.ConsumerConfig{
			Durable: lane.Consumer, AckPolicy: jetstream.AckExplicitPolicy, FilterSubject: subject.Alert(lane.Severities[0]),
		})
		if err != nil {
			t.Fatal(err)
		}
		lanes[lane.Consumer] = c
	}
	for i, severity := range []federation.Severity{federation.High, federation.Critical} {
		a := s.raise(t, string(severity), severity, time.Now())
		published := outboxdb.Queued{Outgoing: outboxdb.Outgoing{AlertID: a.ID, Version: 1}}
		s.confirm(t, published, uint64(i+1), time.Now())
	}
	eventually(t, "before the first delivery", func(t *testing.T) federation.Delivery {
		d := s.outbound(t)
		d.OldestPendingSeconds = nil
		return d
	}, "shared 3, acknowledged 0, rejected 0, stored 0, pending 3, redelivered 0")
	ack(t, natstest.Fetch(t, lanes["site-b_critical"], 1)[0])
	if d := s.outbound(t); *d.Stored != 1 || *d.Pending != 2 || d.OldestPendingAt == nil {
		t.Errorf("after the critical alert is acknowledged: %s", figures(d))
	}
	equal(t, "critical alert", s.state(t, "critical"), "stored")
	if got := s.state(t, "high"); !strings.HasPrefix(got, "queued") {
		t.Errorf("earlier alert of the other lane: %s, want queued", got)
	}
	msgs := natstest.Fetch(t, lanes["site-b"], 2)
	reject(t, msgs[0], "bad")
	ack(t, msgs[1])
	eventually(t, "after a rejection", s.outbound,
		"shared 3, acknowledged 3, rejected 1, stored 2, pending 0, redelivered 0")
}

func TestDeliveriesOfThousandsOfPeersAreComplete(t *testing.T) {
	t.Parallel()
	const peers = 3000 // more than 1 MB of deliveries
	s := newSite(t, startPrimary(t), time.Now)
	storetest.AddPeers(t, s.store, own, peers, time.Now())
	ctx, cancel := context.WithTimeout(t.Context(), natstest.Limit)
	defer cancel()
	d, err := function.Ask(ctx, s.bus, own, ask.Deliveries, ask.None{})
	if err != nil || len(d.Deliveries) != 2*(peers+1) {
		t.Errorf("got %d deliveries and error %v, want %d", len(d.Deliveries), err, 2*(peers+1))
	}
}

func TestRepeatedPublishReturnsFirstSequence(t *testing.T) {
	t.Parallel()
	s := newSite(t, startPrimary(t), time.Now)
	one := function.Message{Subject: subject.Alert(federation.High), ID: "one", Payload: []byte("{}")}
	two := function.Message{Subject: subject.Alert(federation.High), ID: "two", Payload: []byte("{}")}
	got, err := s.bus.Store(t.Context(), []function.Message{one, two, one})
	if err != nil {
		t.Fatal(err)
	}
	equal(t, "sequences", got, []uint64{1, 2, 1})
	got, err = s.bus.Store(t.Context(), []function.Message{{Subject: "subject.without.stream", ID: "three"}, one})
	equal(t, "sequences with a subject that no stream captures", got, []uint64{0, 1})
	if !fault.Is(err, fault.Unavailable) {
		t.Errorf("subject that no stream captures: %v, want the code unavailable", err)
	}
}
