package functions_test

import (
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/functions/reconcile"
	"github.com/auroramesh/auroramesh/functions/retention"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/deliverydb"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

const (
	origin federation.SiteID = "site-a"

	day = 24 * time.Hour
)

var noLog = slog.New(slog.DiscardHandler)

func startRetention(t *testing.T, s *server.Server, site federation.SiteID, st *store.Store, c retention.Config) {
	t.Helper()
	natstest.Run(t, natstest.Bus(t, s, site, "retention"),
		retention.New(c, st, prometheus.NewRegistry(), noLog, time.Now))
}

func startReconcile(t *testing.T, s *server.Server, site federation.SiteID, st *store.Store) {
	t.Helper()
	// The interval is short, because a reconciliation is skipped if the origin answers late.
	c := reconcile.Config{Gate: federation.Gate{MinSeverity: federation.High}, Interval: time.Second, Backfill: day}
	bus := natstest.Bus(t, s, site, "reconcile")
	natstest.Run(t, bus, reconcile.New(c, st, bus, prometheus.NewRegistry(), noLog, time.Now))
}

// closedAlert returns an alert of the site origin that was raised some time ago and has been closed since then.
func closedAlert(title string, age time.Duration) federation.Alert {
	a := federation.NewAlert{Title: title, Severity: federation.High, Source: "test"}.Alert(title, time.Now().Add(-age))
	a.Status = federation.Resolved
	return a
}

// received returns the alert as a peer stores it.
func received(id string, a federation.Alert) federation.Alert {
	r := federation.Share(a, natstest.Identity(origin)).Received(id, a.CreatedAt)
	r.Status = a.Status
	return r
}

func countAlerts(t *testing.T, st *store.Store) int {
	t.Helper()
	page, err := st.ListAlerts(t.Context(), ask.AlertFilter{})
	if err != nil {
		t.Fatal(err)
	}
	return page.Total
}

// Two sites keep closed alerts for an hour, but compare the alerts of the last day.
func TestReconcileFindsNothingMissingAfterRetention(t *testing.T) {
	t.Parallel()
	s := natstest.Start(t, origin)
	from, to := storetest.Open(t), storetest.Open(t)
	storetest.AddPeer(t, from, origin, peer, time.Now())
	storetest.AddPeer(t, to, peer, origin, time.Now())
	for title, age := range map[string]time.Duration{"expired": 30 * time.Hour, "still compared": 90 * time.Minute} {
		a := closedAlert(title, age)
		if _, _, err := from.RaiseAlert(t.Context(), a, nil); err != nil {
			t.Fatal(err)
		}
		if _, err := to.ReceiveAlerts(t.Context(), []federation.Alert{received("peer-"+title, a)}, nil); err != nil {
			t.Fatal(err)
		}
	}
	for site, st := range map[federation.SiteID]*store.Store{origin: from, peer: to} {
		startRetention(t, s, site, st, retention.Config{ClosedAlerts: time.Hour, Compared: day})
		natstest.Eventually(t, string(site)+" has deleted the expired alert",
			func() bool { return countAlerts(t, st) == 1 })
	}
	startReconcile(t, s, origin, from) // first, because the peer sends a request when it starts
	startReconcile(t, s, peer, to)
	var got federation.Reconciliation
	natstest.Eventually(t, "the peer has reconciled", func() bool {
		all, err := to.Reconciliations(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		got = all[deliverydb.PeerDirection{Peer: origin, Direction: federation.Inbound}]
		return !got.At.IsZero()
	})
	if got.Compared != 1 || got.Lost+got.Pending+got.Resent+got.Extra != 0 {
		t.Errorf("the peer found %+v", got)
	}
	if a, b := countAlerts(t, from), countAlerts(t, to); a != 1 || b != 1 {
		t.Errorf("after reconciliation the origin has %d alerts and the peer %d, want 1 each", a, b)
	}
}

func TestOneRunDeletesSeveralBatches(t *testing.T) {
	t.Parallel()
	st := storetest.Open(t)
	alerts := make([]federation.Alert, 1200)
	for i := range alerts {
		alerts[i] = received(fmt.Sprint("id-", i), closedAlert(fmt.Sprint(i), 100*day))
	}
	if _, err := st.ReceiveAlerts(t.Context(), alerts, nil); err != nil {
		t.Fatal(err)
	}
	startRetention(t, natstest.Start(t, peer), peer, st, retention.Config{ClosedAlerts: day})
	natstest.Eventually(t, "all alerts are deleted", func() bool { return countAlerts(t, st) == 0 })
}

func TestMetricIncludesEveryRowKindBeforeFirstRun(t *testing.T) {
	t.Parallel()
	metrics := prometheus.NewRegistry()
	retention.New(retention.Config{}, storetest.Open(t), metrics, noLog, time.Now)
	if families, err := metrics.Gather(); err != nil || len(families) != 3 || len(families[0].GetMetric()) != 14 {
		t.Errorf("got %v, %v, want a metric with 14 kinds, and two with sizes", families, err)
	}
}

func TestRowsWithoutRetentionTimeAreKept(t *testing.T) {
	t.Parallel()
	st := storetest.Open(t)
	if _, _, err := st.RaiseAlert(t.Context(), closedAlert("kept", 1000*day), nil); err != nil {
		t.Fatal(err)
	}
	rejected := deliverydb.RejectedAlert{OriginSite: peer, OriginID: "x", Version: 1, RaisedAt: time.Unix(1, 0),
		At: time.Unix(1, 0)}
	if err := st.SaveRejectedAlerts(t.Context(), rejected); err != nil {
		t.Fatal(err)
	}
	s := natstest.Start(t, origin)
	startRetention(t, s, origin, st, retention.Config{RefusedAlerts: time.Hour})
	bus := natstest.Bus(t, s, origin, "test")
	natstest.Eventually(t, "the first run has ended", func() bool {
		h, err := function.Ask(t.Context(), bus, origin, function.HealthEndpoint("retention"), struct{}{})
		return err == nil && slices.ContainsFunc(h.Triggers, func(t function.TriggerHealth) bool {
			return t.Kind == "every" && t.Calls > 0 && t.InFlight == 0
		})
	})
	left, err := st.RejectedAlerts(t.Context(), peer)
	if n := countAlerts(t, st); err != nil || len(left) != 0 || n != 1 {
		t.Errorf("got %d rejected alerts (%v) and %d alerts, want 0 and 1", len(left), err, n)
	}
}
