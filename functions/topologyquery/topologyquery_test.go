package topologyquery_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/functions/topologyquery"
	"github.com/auroramesh/auroramesh/internal/mesh/health"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/stream"
	"github.com/auroramesh/auroramesh/shared/subject"
)

const own, peer federation.SiteID = "site-a", "site-b"

func TestTopologyLargerThanOneMessageIsComplete(t *testing.T) {
	const peers = 3500 // twice as many as fit into one message
	s := natstest.Start(t, own)
	st := storetest.Open(t)
	thresholds := federation.Thresholds{Degraded: time.Minute, Down: time.Hour}
	now := time.Now()
	storetest.AddPeers(t, st, own, peers, now)
	bus := natstest.Bus(t, s, own, "topologyquery")
	natstest.Run(t, bus, topologyquery.New(thresholds, checksOf(t, st, bus), st, bus, prometheus.NewRegistry(),
		func() time.Time { return now }))
	client := natstest.Bus(t, s, own, "test")
	ctx, cancel := context.WithTimeout(t.Context(), natstest.Limit)
	defer cancel()

	for range 2 { // the second request asks for several messages from the start
		top, err := function.Ask(ctx, client, own, ask.Topology, ask.None{})
		if err != nil {
			t.Fatal(err)
		}
		if len(top.Sites) != peers || len(top.Links) != peers {
			t.Fatalf("got %d sites and %d links, want %d each", len(top.Sites), len(top.Links), peers)
		}
		for i, site := range top.Sites {
			if site.ID != storetest.NumberedSite(i) || site.Status != federation.Online {
				t.Fatalf("site %d is %s with the status %s", i, site.ID, site.Status)
			}
		}
		for _, l := range top.Links {
			if l.Status != federation.Healthy {
				t.Fatalf("%s is %s", l.ID, l.Status)
			}
		}
	}

	listed := map[federation.SiteID]bool{}
	for p := (ask.Page{Limit: ask.MaxLimit}); ; {
		page, err := function.Ask(ctx, client, own, ask.Sites, p)
		if err != nil || page.Total != peers {
			t.Fatalf("page after %q: got a total of %d, want %d: %v", p.After, page.Total, peers, err)
		}
		for _, site := range page.Items {
			if listed[site.ID] {
				t.Errorf("%s is on two pages", site.ID)
			}
			listed[site.ID] = true
		}
		if p.After = page.Next; p.After == "" {
			break
		}
	}
	if len(listed) != peers {
		t.Errorf("the pages have %d of %d sites", len(listed), peers)
	}
}

func TestMetricsContainTimeOfLastViolation(t *testing.T) {
	t.Parallel()
	st, reg := storetest.Open(t), prometheus.NewRegistry()
	v := federation.Violation{Site: "site-m", Kind: federation.TakenServerName, Value: "site-b", Count: 1,
		At: time.Unix(1_800_000_000, 0)}
	if err := st.RecordViolations(t.Context(), []federation.Violation{v}); err != nil {
		t.Fatal(err)
	}
	bus := natstest.Bus(t, natstest.Start(t, own), own, "topologyquery")
	natstest.Run(t, bus, topologyquery.New(federation.Thresholds{}, checksOf(t, st, bus), st, bus, reg, time.Now))
	// A scrape omits the metrics that it cannot read within a second.
	natstest.Eventually(t, "a scrape contains the metric", func() bool {
		families, err := reg.Gather()
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range families {
			if f.GetName() != "aurora_site_violation_timestamp_seconds" {
				continue
			}
			if m := f.GetMetric()[0]; m.GetGauge().GetValue() != 1_800_000_000 || m.GetLabel()[0].GetValue() != "site-m" {
				t.Errorf("got %v", m)
			}
			return true
		}
		return false
	})
}

func TestForgettingSiteDeletesItsConsumers(t *testing.T) {
	t.Parallel()
	server, st := natstest.Start(t, own), storetest.Open(t)
	bus := natstest.Bus(t, server, own, "topologyquery")
	alerts, err := bus.JetStream().CreateStream(t.Context(), stream.Alerts(own, stream.Limits{}))
	if err != nil {
		t.Fatal(err)
	}
	for _, peer := range []federation.SiteID{"site-b", "site-c"} {
		storetest.AddPeer(t, st, own, peer, time.Now())
		_, err := alerts.CreateConsumer(t.Context(), jetstream.ConsumerConfig{Durable: subject.AlertConsumer(peer)})
		if err != nil {
			t.Fatal(err)
		}
	}
	thresholds := federation.Thresholds{Degraded: time.Minute, Down: time.Hour}
	natstest.Run(t, bus, topologyquery.New(thresholds, checksOf(t, st, bus), st, bus, prometheus.NewRegistry(), time.Now))
	was, err := function.Ask(t.Context(), bus, own, ask.ForgetSite, ask.SiteQuery{Site: "site-b"})
	if err != nil || was.ID != "site-b" || was.Status != federation.Online {
		t.Fatalf("got %+v with error %v", was, err)
	}
	var left []string
	for name := range alerts.ConsumerNames(t.Context()).Name() {
		left = append(left, name)
	}
	if !slices.Equal(left, []string{"site-c"}) {
		t.Errorf("the consumers are %v, want site-c", left)
	}
}

// checksOf returns the checks of a site with the default settings.
func checksOf(t *testing.T, st *store.Store, bus *function.Bus) *health.Site {
	t.Helper()
	s, err := settings.Load(map[string]string{"FEDERATION_SITE_ID": string(own)})
	if err != nil {
		t.Fatal(err)
	}
	return &health.Site{Settings: s, Store: st, Bus: bus, Now: time.Now}
}
