package functions_test

import (
	"cmp"
	"encoding/json"
	"log/slog"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"time"
	"uuid"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/functions/alertsink"
	"github.com/auroramesh/auroramesh/functions/deliverywatch"
	"github.com/auroramesh/auroramesh/functions/internal/extrabeat"
	"github.com/auroramesh/auroramesh/functions/peeradmit"
	"github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/stream"
	"github.com/auroramesh/auroramesh/shared/subject"
)

var ages = federation.Thresholds{Degraded: 24 * time.Hour, Down: 48 * time.Hour}

// allAlerts selects all alerts.
var allAlerts = ask.AlertFilter{Page: ask.Page{Limit: 1}}

// deliveryWatchSite is one of two sites, with its own clock.
type deliveryWatchSite struct {
	id    federation.SiteID
	srv   *server.Server
	store *store.Store
	bus   *function.Bus
	reg   *prometheus.Registry
	clock *atomic.Pointer[time.Time]
}

func (s deliveryWatchSite) now() time.Time { return *s.clock.Load() }

func newDeliveryWatchSite(t *testing.T, srv *server.Server, id, other federation.SiteID) deliveryWatchSite {
	t.Helper()
	st := storetest.Open(t)
	s := deliveryWatchSite{id, srv, st, natstest.Bus(t, srv, id, "test"), prometheus.NewRegistry(), &atomic.Pointer[time.Time]{}}
	s.clock.Store(new(time.Now().UTC()))
	storetest.AddPeer(t, st, id, other, s.now())
	return s
}

// run runs a function at the site.
func (s deliveryWatchSite) run(t *testing.T, fn func(*function.Bus) function.Function) {
	t.Helper()
	bus := natstest.Bus(t, s.srv, s.id, "function")
	natstest.Run(t, bus, fn(bus))
}

// watch runs deliverywatch without its schedule. A delivery is stalled after 30 s without progress.
func (s deliveryWatchSite) watch(t *testing.T) {
	t.Helper()
	log := slog.New(slog.NewTextHandler(t.Output(), nil))
	s.run(t, func(b *function.Bus) function.Function {
		return deliverywatch.New(30*time.Second, ages, stream.Limits{}, s.store, b, s.reg, log, s.now)
	})
	// A scheduled tick would replace the tick of [site.check], which then counts as acknowledged before its check ends.
	ticks, err := s.bus.JetStream().Stream(t.Context(), subject.TickStream(s.id))
	if err != nil {
		t.Fatal(err)
	}
	schedule := subject.Schedule(s.id, "deliverywatch", "look")
	if err := ticks.Purge(t.Context(), jetstream.WithPurgeSubject(schedule)); err != nil {
		t.Fatal(err)
	}
}

// check moves the clock by ten seconds, records an echo with the given outcome, and waits for the next check.
func (s deliveryWatchSite) check(t *testing.T, echo federation.EchoOutcome) {
	t.Helper()
	at := s.now().Add(10 * time.Second)
	s.clock.Store(&at)
	e := federation.Echo{At: at, Outcome: echo, PeerAt: at}
	if _, err := s.store.RecordEchoes(t.Context(), s.id, map[string]federation.Echo{federation.LinkID(own, peer): e}, at,
		ages); err != nil {
		t.Fatal(err)
	}
	ack, err := s.bus.JetStream().Publish(t.Context(), subject.Tick(s.id, "deliverywatch", "look"), nil)
	if err != nil {
		t.Fatal(err)
	}
	natstest.Eventually(t, "the check is done", func() bool {
		c, err := s.bus.JetStream().Consumer(t.Context(), subject.TickStream(s.id),
			subject.TickConsumer("deliverywatch", "look"))
		return err == nil && c.CachedInfo().AckFloor.Stream >= ack.Sequence
	})
}

// share publishes n alerts as the site.
func (s deliveryWatchSite) share(t *testing.T, severity federation.Severity, n int) {
	t.Helper()
	for i := range n {
		data, err := json.Marshal(federation.SharedAlert{
			Version: federation.SharedAlertVersion, OriginSite: s.id, OriginName: "A",
			OriginID: string(severity) + strconv.Itoa(i), RaisedAt: s.now(),
			NewAlert: federation.NewAlert{Title: "beacon " + strconv.Itoa(i), Severity: severity, Source: "edr"},
		})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := s.bus.Store(t.Context(),
			[]function.Message{{Subject: subject.Alert(severity), ID: uuid.New().String(), Payload: data}}); err != nil {
			t.Fatal(err)
		}
	}
	s.awaitConsumers(t, subject.Alert(severity))
}

// awaitConsumers waits until each consumer for a subject has noticed the last message of the stream. The server informs
// them only after it has acknowledged the message.
func (s deliveryWatchSite) awaitConsumers(t *testing.T, subj string) {
	t.Helper()
	natstest.Eventually(t, "the consumers count the alerts", func() bool {
		alerts, err := s.bus.JetStream().Stream(t.Context(), subject.AlertStream(s.id))
		if err != nil {
			t.Fatal(err)
		}
		consumers, err := stream.Consumers(t.Context(), alerts)
		if err != nil {
			t.Fatal(err)
		}
		for _, c := range consumers {
			filters := c.Config.FilterSubjects
			if len(filters) == 0 {
				filters = []string{cmp.Or(c.Config.FilterSubject, ">")}
			}
			matches := slices.ContainsFunc(filters, func(filter string) bool { return subject.Matches(filter, subj) })
			if matches && c.NumPending == 0 && c.Delivered.Stream < alerts.CachedInfo().State.LastSeq {
				return false
			}
		}
		return true
	})
}

func (s deliveryWatchSite) consumer(t *testing.T, name string) jetstream.Consumer {
	t.Helper()
	var c jetstream.Consumer
	natstest.Eventually(t, name+" is admitted", func() (ok bool) {
		var err error
		c, err = s.bus.JetStream().Consumer(t.Context(), subject.AlertStream(s.id), name)
		return err == nil
	})
	return c
}

func (s deliveryWatchSite) link(t *testing.T) (federation.LinkStatus, federation.Cause) {
	t.Helper()
	links, err := s.store.Links(t.Context())
	if err != nil || len(links) != 1 {
		t.Fatalf("the links are %v: %v", links, err)
	}
	l := links[0].At(s.now(), ages)
	if l.Status != links[0].Status || l.Cause != links[0].Cause {
		t.Errorf("the link is stored as %s (%s), but its present status is %s (%s)", links[0].Status, links[0].Cause,
			l.Status, l.Cause)
	}
	return l.Status, l.Cause
}

// counter returns the value of a counter for the peer.
func (s deliveryWatchSite) counter(t *testing.T, name string) int {
	t.Helper()
	families, err := s.reg.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		for _, m := range f.GetMetric() {
			if f.GetName() == name && m.GetLabel()[0].GetValue() == string(peer) {
				return int(m.GetCounter().GetValue())
			}
		}
	}
	return 0
}

// events returns the number of events in the outbox by kind.
func (s deliveryWatchSite) events(t *testing.T) map[string]int {
	t.Helper()
	events := map[string]int{}
	for _, e := range storetest.Events(t, storetest.Outbox(t, s.store)) {
		kind := string(e.Kind)
		if e.Transition != nil {
			kind += " " + e.Transition.To + " " + string(e.Transition.Cause)
		}
		events[kind]++
	}
	return events
}

// hasLink checks the status of the link to the peer.
func (s deliveryWatchSite) hasLink(t *testing.T, what string, status federation.LinkStatus, cause federation.Cause) {
	t.Helper()
	if gotStatus, gotCause := s.link(t); gotStatus != status || gotCause != cause {
		t.Errorf("%s: the link is %s (%s), want %s (%s)", what, gotStatus, gotCause, status, cause)
	}
}

// deliveryWatchMesh starts the NATS servers of two sites, with the configuration for development, and joins them.
func deliveryWatchMesh(t *testing.T) (hub, leaf *server.Server) {
	t.Helper()
	hub = natstest.StartHub(t, nats.DevHub)
	leaf = natstest.StartLeaf(t, nats.DevLeaf, hub)
	natstest.AwaitLeaf(t, hub, leaf)
	return hub, leaf
}

// A process that fetched a batch and was cut off blocks its alerts until the acknowledgement wait ends, which is an
// hour here. Other processes of the peer get nothing in the meantime.
func TestStalledDeliveryIsReportedAndRestarted(t *testing.T) {
	t.Parallel()
	hub, leaf := deliveryWatchMesh(t)
	a, b := newDeliveryWatchSite(t, hub, own, peer), newDeliveryWatchSite(t, leaf, peer, own)
	a.watch(t)
	a.run(t, func(bus *function.Bus) function.Function {
		return peeradmit.New(federation.Gate{MinSeverity: federation.High}, 0, stream.Limits{}, a.store, bus, time.Now)
	})
	a.check(t, federation.Answered)
	c := a.consumer(t, subject.AlertConsumer(peer))
	config := c.CachedInfo().Config
	config.AckWait = time.Hour
	if _, err := a.bus.JetStream().UpdateConsumer(t.Context(), subject.AlertStream(own), config); err != nil {
		t.Fatal(err)
	}
	a.share(t, federation.High, 12)
	held := natstest.Fetch(t, c, 12)
	for _, i := range []int{0, 1, 5} { // the floor is 2
		if err := held[i].DoubleAck(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	a.check(t, federation.Answered)
	for range 2 {
		a.check(t, federation.Answered)
		a.hasLink(t, "before 30 s", federation.Healthy, "")
	}
	equal(t, "events before", a.events(t), map[string]int{"site-seen": 1})
	first, err := c.Info(t.Context())
	if err != nil || first.AckFloor.Stream != 2 || first.NumAckPending != 9 {
		t.Fatalf("the consumer is %+v, %v", first, err)
	}

	a.check(t, federation.Answered)
	a.hasLink(t, "after 30 s", federation.LinkDegraded, federation.DeliveryStalled)
	equal(t, "events", a.events(t), map[string]int{"site-seen": 1, "link-transition degraded delivery_stalled": 1,
		"delivery-repaired": 1})
	equal(t, "stalls", a.counter(t, "aurora_delivery_stalls_total"), 1)
	equal(t, "repairs", a.counter(t, "aurora_delivery_repairs_total"), 1)
	second, err := c.Info(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if second.Created.Equal(first.Created) || second.AckFloor.Stream != 2 || second.NumPending != 10 ||
		second.NumAckPending != 0 {
		t.Errorf("the new consumer is %+v", second)
	}
	equal(t, "filters", second.Config.FilterSubjects, first.Config.FilterSubjects)

	// The delivery is still stalled: the link remains degraded, and the next repair follows after two minutes.
	for range 11 {
		a.check(t, federation.Answered)
	}
	equal(t, "repairs within two minutes", a.counter(t, "aurora_delivery_repairs_total"), 1)
	a.check(t, federation.Answered)
	equal(t, "repairs after two minutes", a.counter(t, "aurora_delivery_repairs_total"), 2)
	a.hasLink(t, "not repaired", federation.LinkDegraded, federation.DeliveryStalled)

	b.run(t, func(bus *function.Bus) function.Function {
		return alertsink.New(b.store, bus, prometheus.NewRegistry(), slog.New(slog.DiscardHandler), time.Now)
	})
	b.eventuallyStores(t, 10)
	natstest.Eventually(t, "the acknowledgements have arrived", func() bool { // they follow the commit
		info, err := c.Info(t.Context())
		return err == nil && info.AckFloor.Stream == 12
	})
	a.check(t, federation.Answered)
	a.hasLink(t, "after all alerts are acknowledged", federation.Healthy, "")
	equal(t, "events after", a.events(t)["link-transition healthy "], 1)
	equal(t, "total stalls", a.counter(t, "aurora_delivery_stalls_total"), 1)
}

// eventuallyStores waits until n alerts of the other site are in the queue.
func (s deliveryWatchSite) eventuallyStores(t *testing.T, n int) {
	t.Helper()
	natstest.Eventually(t, strconv.Itoa(n)+" alerts are stored", func() bool {
		page, err := s.store.ListAlerts(t.Context(), allAlerts)
		if err != nil {
			t.Fatal(err)
		}
		return page.Total == n
	})
}

func TestSinkPullsFromRecreatedConsumer(t *testing.T) {
	t.Parallel()
	hub, leaf := deliveryWatchMesh(t)
	a, b := newDeliveryWatchSite(t, hub, own, peer), newDeliveryWatchSite(t, leaf, peer, own)
	a.watch(t)
	const name = "site-b"
	alerts, err := a.bus.JetStream().Stream(t.Context(), subject.AlertStream(own))
	if err != nil {
		t.Fatal(err)
	}
	c, err := alerts.CreateConsumer(t.Context(), jetstream.ConsumerConfig{Durable: name,
		AckPolicy: jetstream.AckExplicitPolicy, AckWait: time.Hour, MaxAckPending: 5})
	if err != nil {
		t.Fatal(err)
	}
	a.share(t, federation.High, 20)
	natstest.Fetch(t, c, 5)
	b.run(t, func(bus *function.Bus) function.Function {
		return alertsink.New(b.store, bus, prometheus.NewRegistry(), slog.New(slog.DiscardHandler), time.Now)
	})
	natstest.Eventually(t, "the sink has sent a pull request",
		func() bool { info, err := c.Info(t.Context()); return err == nil && info.NumWaiting > 0 })
	for range 4 {
		a.check(t, federation.Answered)
	}
	equal(t, "repairs", a.counter(t, "aurora_delivery_repairs_total"), 1)
	began := time.Now()
	b.eventuallyStores(t, 20)
	t.Logf("the sink stored all alerts after %v", time.Since(began))
}

func TestDeliveryIsNotStalledWhileTheLinkIsDown(t *testing.T) {
	t.Parallel()
	a := newDeliveryWatchSite(t, natstest.Start(t, own), own, peer)
	a.watch(t)
	alerts, err := a.bus.JetStream().Stream(t.Context(), subject.AlertStream(own))
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"site-b", "site-b_critical", "somebody-else"} {
		if _, err := alerts.CreateConsumer(t.Context(), jetstream.ConsumerConfig{Durable: name,
			AckPolicy: jetstream.AckExplicitPolicy}); err != nil {
			t.Fatal(err)
		}
	}
	a.share(t, federation.High, 3)
	for range 6 {
		a.check(t, federation.Disconnected)
	}
	a.hasLink(t, "cut", federation.Down, federation.TransportDisconnected)
	for range 4 { // the link works after three echoes, and fewer than 30 s have passed since the second
		a.check(t, federation.Answered)
	}
	a.hasLink(t, "back", federation.Healthy, "")
	equal(t, "repairs", a.counter(t, "aurora_delivery_repairs_total"), 0)
	a.check(t, federation.Answered)
	a.hasLink(t, "back for 30 s", federation.LinkDegraded, federation.DeliveryStalled)
	equal(t, "repairs of two consumers", a.counter(t, "aurora_delivery_repairs_total"), 2)

	a.check(t, federation.Disconnected)
	a.hasLink(t, "cut again", federation.Down, federation.TransportDisconnected)
	for range 13 {
		a.check(t, federation.Disconnected)
	}
	equal(t, "repairs while the link is down", a.counter(t, "aurora_delivery_repairs_total"), 2)
}

func TestAlertWithoutPullRequestIsReportedToHeartbeat(t *testing.T) {
	t.Parallel()
	a := newDeliveryWatchSite(t, natstest.Start(t, own), own, peer)
	a.watch(t)
	wakeUps, err := a.bus.Conn().SubscribeSync(subject.HandOver(own, ask.Heartbeat, extrabeat.SpreadTrigger))
	if err != nil {
		t.Fatal(err)
	}
	c, err := a.bus.JetStream().CreateConsumer(t.Context(), subject.AlertStream(own),
		jetstream.ConsumerConfig{Durable: subject.AlertConsumer(peer), AckWait: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	check := func(what string, want int) {
		t.Helper()
		a.check(t, federation.Answered)
		if got, _, err := wakeUps.Pending(); err != nil || got != want {
			t.Errorf("%s: got %d wake-ups, %v, want %d", what, got, err, want)
		}
	}
	check("no alert", 0)
	a.share(t, federation.High, 2)
	check("alerts without a request", 1)
	natstest.Fetch(t, c, 1)
	check("the peer works on an alert", 1)
}
