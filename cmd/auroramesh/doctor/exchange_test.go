package doctor

import (
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// The examined site is site-b, and site-a is the primary.
func TestExchangeCheckReportsWhyPrimaryDoesNotForward(t *testing.T) {
	t.Parallel()
	const direct, hub, primary, secondary = federation.ExchangeDirect, federation.ExchangeHub, federation.Primary,
		federation.Secondary
	passes := []federation.SiteID{"site-b", "site-c"}
	site := func(id federation.SiteID, tier federation.Tier, e federation.Exchange,
		passes ...federation.SiteID) federation.Gossip {
		return federation.Gossip{
			SiteID: id, Tier: tier, Exchange: e, PassesFor: passes, SoftwareVersion: "0.0.9", Reach: &federation.Reach{},
		}
	}
	left := site("site-a", primary, direct)
	left.Leaving = true
	type peers = []federation.Gossip
	for name, c := range map[string]struct {
		set      string          // FEDERATION_EXCHANGE; empty: hub
		tier     federation.Tier // empty: secondary
		primary  string          // FEDERATION_PRIMARY
		peers    peers
		gates    []federation.SiteID // peers with their own gate here
		want     string              // empty: no finding
		solution string
	}{
		"healthy": {peers: peers{site("site-a", primary, hub, passes...),
			site("site-c", secondary, hub)}},
		"the site itself exchanges directly": {set: "direct", peers: peers{site("site-a", primary, direct)}},
		"a peer exchanges directly": {peers: peers{site("site-a", primary, hub, "site-b"),
			site("site-c", secondary, direct)}},
		"a peer has a gate of its own": {peers: peers{site("site-a", primary, hub, passes...),
			site("site-c", secondary, hub)}, gates: []federation.SiteID{"site-c"}},
		"no peer was ever heard": {},
		"the primary has left":   {peers: peers{left, site("site-c", secondary, hub)}},
		"the primary says direct": {peers: peers{site("site-a", primary, direct)},
			want: `the primary site-a (version "0.0.9") exchanges directly`, solution: "At site-a, set FEDERATION_EXCHANGE=hub"},
		"no primary": {peers: peers{site("site-c", secondary, hub)}, want: "no peer is a primary",
			solution: "FEDERATION_SITE_TIER=primary"},
		"several primaries": {peers: peers{site("site-a", primary, hub, passes...),
			site("site-c", primary, hub)}, want: "several primaries (site-a, site-c)",
			solution: "FEDERATION_SITE_TIER=secondary at all others"},
		"the primary has a gate of its own": {peers: peers{site("site-a", primary, hub, passes...)},
			gates: []federation.SiteID{"site-a"}, want: "site-a has its own outbound gate here",
			solution: "auroramesh gates reset site-a"},
		"the primary does not forward yet": {peers: peers{site("site-a", primary, hub, "site-c")},
			want: "site-a does not forward the alerts of this site yet", solution: "run auroramesh doctor at site-a"},
		"a primary among secondaries": {tier: primary, peers: peers{site("site-c", secondary, direct)}},
		"a primary with another": {tier: primary, peers: peers{site("site-a", primary, hub)},
			want: "there are other primaries (site-a)", solution: "FEDERATION_SITE_TIER=secondary at all others"},
		"the settings name another primary": {tier: primary, primary: "site-a", want: "but FEDERATION_PRIMARY is site-a",
			solution: "FEDERATION_SITE_TIER=secondary"},
		"two primaries that exchange directly": {set: "direct", tier: primary, peers: peers{site("site-a", primary, direct)}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			env := map[string]string{"FEDERATION_SITE_ID": "site-b", "FEDERATION_SITE_TIER": "secondary",
				"FEDERATION_EXCHANGE": "hub", "FEDERATION_PRIMARY": c.primary}
			if c.set != "" {
				env["FEDERATION_EXCHANGE"] = c.set
			}
			if c.tier != "" {
				env["FEDERATION_SITE_TIER"] = string(c.tier)
			}
			p, now := &probe{Config: config(load(t, env)), store: storetest.Open(t)}, time.Now()
			if _, err := p.store.RecordOwnHeartbeat(t.Context(), p.Settings.Identity(p.Version), now); err != nil {
				t.Fatal(err)
			}
			for _, g := range c.peers {
				g.Version, g.SiteName, g.SentAt, g.IntervalSeconds = federation.GossipVersion, string(g.SiteID), now, 15
				if _, err := p.store.RecordGossips(t.Context(), "site-b", []federation.Gossip{g}, now,
					p.Settings.Thresholds()); err != nil {
					t.Fatal(err)
				}
			}
			for _, peer := range c.gates {
				if _, err := p.store.SetGate(t.Context(), peer, federation.Outbound,
					federation.GateSetting{Sources: []string{"edr"}}, now); err != nil {
					t.Fatal(err)
				}
			}
			got := p.registered(t.Context(), "exchange")
			if (c.want == "") != (len(got) == 0) || len(got) > 1 || len(got) == 1 &&
				(!strings.Contains(got[0].Problem, c.want) || !strings.Contains(got[0].Solution, c.solution)) {
				t.Errorf("the findings are %+v, want %q", got, c.want)
			}
		})
	}
}

func TestExchangeCheckReportsRunningModeThatDiffersFromSettings(t *testing.T) {
	t.Parallel()
	for running, set := range map[federation.Exchange]string{federation.ExchangeDirect: "hub",
		federation.ExchangeHub: "direct"} {
		p := &probe{Config: config(load(t, map[string]string{"FEDERATION_EXCHANGE": set})), store: storetest.Open(t)}
		own := p.Settings.Identity(p.Version)
		own.Exchange = running
		if _, err := p.store.RecordOwnHeartbeat(t.Context(), own, time.Now()); err != nil {
			t.Fatal(err)
		}
		if got := p.registered(t.Context(), "exchange"); len(got) != 1 ||
			!strings.Contains(got[0].Problem, "FEDERATION_EXCHANGE is "+set+" in these settings") ||
			!strings.Contains(got[0].Problem, "the running functions use "+string(running)) {
			t.Errorf("with the setting %s and functions that use %s, the findings are %+v", set, running, got)
		}
		p.Now = func() time.Time { return time.Now().Add(time.Hour) }
		if got := p.registered(t.Context(), "exchange"); len(got) != 0 { // no function runs, which another check reports
			t.Errorf("an hour after the last heartbeat, the findings are %+v", got)
		}
		p.Settings.Enabled = false
		p.Now = time.Now
		if got := p.registered(t.Context(), "exchange"); len(got) != 0 {
			t.Errorf("without federation, the findings are %+v", got)
		}
	}
}
