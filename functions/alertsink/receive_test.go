package alertsink_test

import (
	"database/sql"
	"encoding/json"
	"fmt"
	"log/slog"
	"path/filepath"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/functions/alertsink"
	"github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/deliverydb"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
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

var raisedAt = time.Date(2026, 7, 1, 12, 0, 0, 0, time.UTC)

// mesh is two joined sites: own runs alertsink, and peer shares alerts.
type mesh struct {
	*testing.T
	store    *store.Store  // of own
	database string        // path of its file
	peer     *function.Bus // publishes as the peer
	consumer jetstream.Consumer
	metrics  *prometheus.Registry
}

func start(t *testing.T) mesh {
	t.Helper()
	t.Parallel()
	hub := natstest.StartHub(t, nats.DevHub)
	leaf := natstest.StartLeaf(t, nats.DevLeaf, hub)
	natstest.AwaitLeaf(t, hub, leaf)
	m := mesh{T: t, database: filepath.Join(t.TempDir(), "site.db"), peer: natstest.Bus(t, leaf, peer, "test"),
		metrics: prometheus.NewRegistry()}
	m.store = storetest.OpenAt(t, m.database)
	storetest.AddPeer(t, m.store, own, peer, time.Now())
	alerts, err := m.peer.JetStream().CreateStream(t.Context(), stream.Alerts(peer, stream.Limits{}))
	if err != nil {
		t.Fatal(err)
	}
	for _, lane := range subject.AlertConsumers(own) {
		config := jetstream.ConsumerConfig{Durable: lane.Consumer, AckPolicy: jetstream.AckExplicitPolicy}
		for _, severity := range lane.Severities {
			config.FilterSubjects = append(config.FilterSubjects, subject.Alert(severity))
		}
		c, err := alerts.CreateConsumer(t.Context(), config)
		if err != nil {
			t.Fatal(err)
		}
		if lane.Consumer == subject.AlertConsumer(own) {
			m.consumer = c
		}
	}
	bus := natstest.Bus(t, hub, own, "alertsink")
	natstest.RunWithMetrics(t, bus, alertsink.New(m.store, bus, m.metrics, slog.New(slog.DiscardHandler), time.Now),
		m.metrics)
	return m
}

// alert returns a version of an alert that the peer raised.
func alert(id string, version int, severity federation.Severity) federation.SharedAlert {
	return federation.SharedAlert{
		Version: federation.SharedAlertVersion, OriginSite: peer, OriginName: "B", OriginID: id, AlertVersion: version,
		RaisedAt: raisedAt,
		NewAlert: federation.NewAlert{
			Title: fmt.Sprintf("%s, version %d", id, version), Severity: severity, Source: "edr", TLP: federation.TLPGreen,
		},
	}
}

// share publishes alerts as the peer, all in the lane of high alerts, and waits until the sink is done with them.
func (m mesh) share(alerts ...federation.SharedAlert) {
	m.Helper()
	last := m.publish(alerts...)
	natstest.Eventually(m.T, "all alerts are acknowledged or rejected", func() bool {
		return m.info().AckFloor.Stream >= last
	})
}

// publish returns the sequence of the last message.
func (m mesh) publish(alerts ...federation.SharedAlert) uint64 {
	m.Helper()
	messages := make([]function.Message, len(alerts))
	for i, a := range alerts {
		payload, err := json.Marshal(a)
		if err != nil {
			m.Fatal(err)
		}
		messages[i] = function.Message{Subject: subject.Alert(federation.High),
			ID: fmt.Sprint(m.info().Delivered.Stream, "/", i), Payload: payload}
	}
	sequences, err := m.peer.Store(m.Context(), messages)
	if err != nil {
		m.Fatal(err)
	}
	return sequences[len(sequences)-1]
}

func (m mesh) info() *jetstream.ConsumerInfo {
	m.Helper()
	info, err := m.consumer.Info(m.Context())
	if err != nil {
		m.Fatal(err)
	}
	return info
}

// titles returns the titles of the given alerts of the peer that are stored.
func (m mesh) titles(ids ...string) (titles []string) {
	m.Helper()
	for _, id := range ids {
		a, err := m.store.AlertByOrigin(m.Context(), peer, id)
		if fault.Is(err, fault.NotFound) {
			continue
		}
		if err != nil {
			m.Fatal(err)
		}
		titles = append(titles, a.Title)
	}
	return titles
}

// counts returns the values of a metric other than 0 by the value of a label.
func (m mesh) counts(metric, label string) map[string]int {
	m.Helper()
	families, err := m.metrics.Gather()
	if err != nil {
		m.Fatal(err)
	}
	counts := map[string]int{}
	for _, f := range families {
		if f.GetName() != metric {
			continue
		}
		for _, series := range f.GetMetric() {
			n := int(series.GetCounter().GetValue() + series.GetGauge().GetValue())
			for _, l := range series.GetLabel() {
				if l.GetName() == label && n != 0 {
					counts[l.GetValue()] += n
				}
			}
		}
	}
	return counts
}

func (m mesh) equal(what string, got, want any) {
	m.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		m.Errorf("%s (-want +got):\n%s", what, diff)
	}
}

func TestSinkKeepsNewestVersionOfAlert(t *testing.T) {
	m := start(t)
	m.share(alert("one", 1, federation.High), alert("two", 1, federation.High))
	m.equal("alerts", m.titles("one", "two"), []string{"one, version 1", "two, version 1"})
	m.share(alert("one", 2, federation.Low))
	m.share(alert("one", 1, federation.High)) // a replay
	m.equal("alerts", m.titles("one", "two"), []string{"one, version 2", "two, version 1"})
	m.equal("outcomes", m.counts("aurora_alerts_received_total", "outcome"),
		map[string]int{"stored": 2, "updated": 1, "replay": 1})

	events := map[federation.EventKind]int{}
	for _, e := range storetest.Events(t, storetest.Outbox(t, m.store)) {
		events[e.Kind]++
	}
	m.equal("updated events", events[federation.AlertUpdated], 1)
	if events[federation.AlertStored]+events[federation.AlertsStored] == 0 {
		t.Errorf("no event about the new alerts: %v", events)
	}
}

func TestAlertShowsSiteIDIfOriginUsesNameOfAnotherSite(t *testing.T) {
	m := start(t)
	m.share(alert("before", 1, federation.High))
	v := federation.Violation{Site: peer, Kind: federation.TakenSiteName, Value: "site-c", Count: 1, At: time.Now()}
	if err := m.store.RecordViolations(t.Context(), []federation.Violation{v}); err != nil {
		t.Fatal(err)
	}
	m.share(alert("after", 1, federation.High))
	for id, want := range map[string]string{"before": "B", "after": string(peer)} {
		a, err := m.store.AlertByOrigin(t.Context(), peer, id)
		if err != nil {
			t.Fatal(err)
		}
		m.equal("origin of the alert "+id, a.Origin.SiteName, want)
	}
}

func TestSinkDropsAlertsOfItsOwnSite(t *testing.T) {
	m := start(t)
	echo := alert("echo", 1, federation.High)
	echo.OriginSite = own
	m.share(echo, alert("one", 1, federation.High))
	m.equal("alerts", m.titles("echo", "one"), []string{"one, version 1"})
	if _, err := m.store.AlertByOrigin(t.Context(), own, "echo"); !fault.Is(err, fault.NotFound) {
		t.Errorf("the echo is stored: %v", err)
	}
	m.equal("outcomes", m.counts("aurora_alerts_received_total", "outcome"), map[string]int{"stored": 1, "echo": 1})
	m.equal("dead letters", m.counts("aurora_function_dead_letters_total", "trigger"), map[string]int{})
}

func TestInboundGateAppliesToNewAlertsButNotToUpdates(t *testing.T) {
	m := start(t)
	m.share(alert("known", 1, federation.High))
	if _, err := m.store.SetGate(t.Context(), peer, federation.Inbound,
		federation.GateSetting{MinSeverity: federation.High}, time.Now()); err != nil {
		t.Fatal(err)
	}
	m.share(alert("low", 1, federation.Low), alert("high", 1, federation.High), alert("known", 2, federation.Low))
	m.equal("alerts", m.titles("low", "high", "known"), []string{"high, version 1", "known, version 2"})
	m.equal("outcomes", m.counts("aurora_alerts_received_total", "outcome"),
		map[string]int{"stored": 2, "updated": 1, "refused": 1})
	m.equal("dead letters", m.counts("aurora_function_dead_letters_total", "trigger"), map[string]int{})
	rejected, err := m.store.RejectedAlerts(t.Context(), peer)
	if err != nil || len(rejected) != 1 || rejected[0].OriginID != "low" || rejected[0].Rule == deliverydb.RuleDeadLetter ||
		!rejected[0].RaisedAt.Equal(raisedAt) {
		t.Errorf("rejected alerts: %+v, %v", rejected, err)
	}
}

func TestInvalidAlertsBecomeDeadLetters(t *testing.T) {
	m := start(t)
	invalid, foreign := alert("invalid", 3, "awful"), alert("foreign", 1, federation.High)
	foreign.OriginSite = "site-c" // but signed by site-b
	m.share(alert("before", 1, federation.High), invalid, foreign, alert("after", 1, federation.High))
	m.equal("alerts", m.titles("before", "invalid", "foreign", "after"), []string{"before, version 1", "after, version 1"})
	m.equal("dead letters", m.counts("aurora_function_dead_letters_total", "trigger"), map[string]int{"alerts": 2})
	// The foreign alert is not recorded: site-b must not decide what site-a accepts from site-c.
	rejected, err := m.store.RejectedAlerts(t.Context(), peer)
	if err != nil || len(rejected) != 1 || rejected[0].OriginID != "invalid" || rejected[0].Version != 3 ||
		rejected[0].Rule != deliverydb.RuleDeadLetter {
		t.Errorf("rejected alerts of %s: %+v, %v", peer, rejected, err)
	}
	if rejected, err = m.store.RejectedAlerts(t.Context(), "site-c"); err != nil || len(rejected) != 0 {
		t.Errorf("rejected alerts of site-c: %+v, %v", rejected, err)
	}
}

func TestBatchIsAcknowledgedAfterTheCommit(t *testing.T) {
	m := start(t)
	db, err := sql.Open("sqlite", m.database)
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := db.Close(); err != nil {
			t.Error(err)
		}
	}()
	db.SetMaxOpenConns(1)
	if _, err := db.ExecContext(t.Context(), "BEGIN IMMEDIATE"); err != nil { // the sink cannot write until this ends
		t.Fatal(err)
	}
	m.publish(alert("one", 1, federation.High))
	natstest.Eventually(t, "the sink stores the alert",
		func() bool { return m.counts("aurora_function_in_flight", "trigger")["alerts"] == 1 })
	if info := m.info(); info.NumAckPending != 1 || info.AckFloor.Stream != 0 {
		t.Errorf("before the commit %d alerts are unacknowledged, and the floor is %d", info.NumAckPending,
			info.AckFloor.Stream)
	}
	if _, err := db.ExecContext(t.Context(), "ROLLBACK"); err != nil {
		t.Fatal(err)
	}
	natstest.Eventually(t, "the alert is acknowledged", func() bool { return m.info().AckFloor.Stream == 1 })
	m.equal("alerts", m.titles("one"), []string{"one, version 1"})
}
