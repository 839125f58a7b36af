package e2e_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

func TestAlertReachesEverySiteOnce(t *testing.T) {
	m := start(t, meshtest.Options{Sites: 3})
	raised := m.raise(t, 1, alert("beacon", federation.Critical))
	for _, i := range []int{0, 2} { // from leaf to hub, and from leaf to leaf
		rows := m.arrives(t, i, "beacon")
		if len(rows) != 1 {
			t.Fatalf("site %d has the alert %d times", i, len(rows))
		}
		got := rows[0]
		if got.Source != "federation:site-b" || got.Origin == nil || got.Origin.SiteID != "site-b" ||
			got.Origin.SiteName != "Site B" ||
			got.Origin.AlertID != raised.ID || !got.Origin.RaisedAt.Equal(raised.CreatedAt) || got.ID == raised.ID {
			t.Fatalf("site %d has %+v with origin %+v", i, got, got.Origin)
		}
		if got.Origin.ReceivedAt.Before(raised.CreatedAt) { // the sites have the same clock
			t.Errorf("site %d received it before it was raised", i)
		}
		if got.Title != raised.Title || got.Severity != raised.Severity || !slices.Equal(got.IOCs, raised.IOCs) ||
			got.Status != "new" {
			t.Errorf("site %d has it as %+v", i, got)
		}
	}
	for i := range m.Sites {
		natstest.Eventually(t, "every site sees all three online and its own links healthy", func() bool {
			top := m.topology(t, i)
			for _, s := range top.Sites {
				if s.Status != federation.Online || s.Local != (s.ID == meshtest.SiteID(i)) {
					return false
				}
			}
			for j := range m.Sites {
				if j != i && m.link(t, i, federation.LinkID(meshtest.SiteID(i), meshtest.SiteID(j))) != federation.Healthy {
					return false
				}
			}
			return top.SiteID == meshtest.SiteID(i) && len(top.Sites) == 3
		})
	}
	natstest.Eventually(t, "the link of the contract is healthy", // late echoes degrade it for a moment
		func() bool { return m.link(t, 0, "link-site-a-site-b") == federation.Healthy })
}

func TestGateLimitsSharedSeverities(t *testing.T) {
	for _, c := range []struct {
		least   federation.Severity
		crosses []federation.Severity
	}{
		{"", []federation.Severity{federation.Critical, federation.High}}, // the default
		{federation.Critical, []federation.Severity{federation.Critical}},
		{federation.Low, []federation.Severity{federation.Critical, federation.High, federation.Medium, federation.Low}},
	} {
		name, settings := "at least "+string(c.least), []string{"FEDERATION_FEDERATE_MIN_SEVERITY=" + string(c.least)}
		if c.least == "" {
			name, settings = "by default", nil
		}
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := start(t, meshtest.Options{Settings: settings})
			var last federation.Alert
			for _, s := range federation.Severities() {
				last = m.raise(t, 1, alert("one of severity "+string(s), s))
			}
			m.published(t, 1, last)
			m.raise(t, 1, alert("the marker", federation.Critical))
			m.arrives(t, 0, "the marker")
			for _, s := range federation.Severities() {
				want := 0
				if slices.Contains(c.crosses, s) {
					want = 1
					m.arrives(t, 0, "one of severity "+string(s)) // critical alerts have their own consumer
				}
				if got := len(m.titled(t, 0, "one of severity "+string(s))); got != want {
					t.Errorf("the alert of severity %s is stored %d times at the peer, want %d", s, got, want)
				}
				if got := len(m.titled(t, 1, "one of severity "+string(s))); got != 1 {
					t.Errorf("the alert of severity %s is stored %d times at its site", s, got)
				}
			}
			if got, want := m.shared(t, 1), len(c.crosses)+1; got != want {
				t.Errorf("%d alerts were shared, want %d", got, want)
			}
		})
	}
}

func TestRepeatedAlertIsStoredOnce(t *testing.T) {
	t.Parallel()
	m := start(t, meshtest.Options{})
	n := alert("only once", federation.Critical)
	first, created, _, err := m.api[1].Raise(t.Context(), n)
	if err != nil || !created {
		t.Fatal(created, err)
	}
	again, created, _, err := m.api[1].Raise(t.Context(), n)
	if err != nil || created || again.ID != first.ID {
		t.Errorf("the same alert again: created %v, id %s and not %s, %v", created, again.ID, first.ID, err)
	}
	m.arrives(t, 0, "only once")
	if got := m.shared(t, 1); got != 1 {
		t.Errorf("two posts of one alert shared it %d times", got)
	}

	// Publish a replay and an echo directly to the stream of the origin, with new message IDs.
	bus := m.speaker(t, 1)
	put := func(id string, s federation.SharedAlert) {
		t.Helper()
		data, err := json.Marshal(s)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := bus.Store(t.Context(), []function.Message{{Subject: subject.Alert(federation.Critical), ID: id,
			Payload: data}}); err != nil {
			t.Fatal(err)
		}
	}
	put("replay", federation.Share(first, m.identity(1)))
	put("replay of the replay", federation.Share(first, m.identity(1)))
	altered := federation.Share(first, m.identity(1))
	altered.Title = "the same under another title"
	put("altered replay", altered)
	echo := federation.Share(first, m.identity(0))
	echo.Title = "an echo"
	put("echo", echo)
	forged := federation.Share(first, federation.Identity{ID: "site-z", Name: "Z"})
	forged.Title = "a forgery"
	put("forgery", forged)
	m.raise(t, 1, alert("the marker", federation.Critical))
	m.arrives(t, 0, "the marker")
	for title, want := range map[string]int{"only once": 1, altered.Title: 0, "an echo": 0, "a forgery": 0} {
		if got := len(m.titled(t, 0, title)); got != want {
			t.Errorf("%q is stored %d times, want %d", title, got, want)
		}
	}
	natstest.Eventually(t, "the replays, the echo and the forgery are counted", func() bool {
		text := metrics(t, m.Sites[0].API)
		return strings.Contains(text, `aurora_alerts_received_total{origin="site-b",outcome="replay",site="site-a"} 3`) &&
			strings.Contains(text, `aurora_alerts_received_total{origin="site-b",outcome="echo",site="site-a"} 1`) &&
			strings.Contains(text, `aurora_function_dead_letters_total{function="alertsink",site="site-a",trigger="alerts"} 1`)
	})
}

func TestSiteWithoutFederationExchangesNothing(t *testing.T) {
	t.Parallel()
	m := start(t, meshtest.Options{Prepare: onlyAt(1, "FEDERATION_ENABLED=false")})
	// The peer would receive all gossip that leaves the site.
	listener := m.Sites[0].Bus(t, "site-a", "listener").Conn()
	sub := must(listener.SubscribeSync(subject.Health("site-b")))(t)
	must(0, listener.Flush())(t)
	m.published(t, 1, m.raise(t, 1, alert("kept at home", federation.Critical)))
	m.published(t, 0, m.raise(t, 0, alert("for nobody", federation.Critical)))
	var last time.Time
	beats := 0
	natstest.Eventually(t, "the site has stored three of its own heartbeats", func() bool {
		sites, err := m.api[1].Sites(t.Context(), ask.Page{})
		if err != nil || sites.Total > 1 {
			t.Fatalf("the site knows %d sites, %v", sites.Total, err)
		}
		if sites.Total == 0 { // the first heartbeat adds the site
			return false
		}
		if at := sites.Items[0].LastHeartbeatAt; at != nil && at.After(last) {
			last = *at
			beats++
		}
		return beats >= 3
	})
	// The marker is sent last and therefore arrives last. It is repeated, because it is lost while the leafnode connects.
	marker := m.Sites[1].Bus(t, "site-b", "marker").Conn()
	natstest.Eventually(t, "a message reaches the peer", func() bool {
		must(0, marker.Publish(subject.Health("site-b"), []byte("marker")))(t)
		n, _, err := sub.Pending()
		return must(n, err)(t) > 0
	})
	if msg := must(sub.NextMsg(natstest.Limit))(t); string(msg.Data) != "marker" {
		t.Errorf("gossip left the site: %s", msg.Data)
	}
	if n := m.shared(t, 1); n != 0 {
		t.Errorf("%d alerts are in the stream for the peers", n)
	}
	if m.total(t, 0, "") != 1 || m.total(t, 1, "") != 1 {
		t.Error("the peer received an alert")
	}
}
