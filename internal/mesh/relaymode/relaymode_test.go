package relaymode_test

import (
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/mesh/relaymode"
	"github.com/auroramesh/auroramesh/shared/federation"
)

var noon = time.Date(2026, 2, 1, 12, 0, 0, 0, time.UTC)

// star returns the view of the secondary site-b. The primary site-a and the secondary site-c use relay mode too.
func star() relaymode.Mesh {
	plain := federation.Gate{MinSeverity: federation.High}
	return relaymode.Mesh{
		Own: federation.Identity{ID: "site-b", Tier: federation.Secondary, Exchange: federation.ExchangeHub},
		Sites: []federation.Site{
			{ID: "site-b", Tier: federation.Secondary, Exchange: federation.ExchangeHub, Status: federation.Online},
			{ID: "site-a", Tier: federation.Primary, Exchange: federation.ExchangeHub, Status: federation.Online, PassesFor: []federation.SiteID{"site-b", "site-c"}},
			{ID: "site-c", Tier: federation.Secondary, Exchange: federation.ExchangeHub, Status: federation.Online},
		},
		Gates: federation.Gates{Default: plain, Peers: map[federation.SiteID]federation.Gate{"site-a": plain, "site-c": plain}},
		At:    noon, Patience: 30 * time.Second,
	}
}

// announcedShutdown changes the primary to offline after an announced shutdown some time ago.
func announcedShutdown(ago time.Duration) func(*relaymode.Mesh) {
	return func(m *relaymode.Mesh) {
		at := noon.Add(-ago)
		m.Sites[1].Status, m.Sites[1].Reason, m.Sites[1].LastHeartbeatAt = federation.Offline, federation.Leaving, &at
	}
}

// under restricts all gates by a policy.
func under(s federation.GateSetting) func(*relaymode.Mesh) {
	return func(m *relaymode.Mesh) {
		p := &federation.PolicyGate{Number: 1, GateSetting: s}
		m.Gates.Default = m.Gates.Default.Under(p)
		for peer, g := range m.Gates.Peers {
			m.Gates.Peers[peer] = g.Under(p)
		}
	}
}

func TestRelayingNeedsRelayModeOnlinePrimaryAndDefaultGates(t *testing.T) {
	t.Parallel()
	wide, narrow := federation.Gate{MinSeverity: federation.Low}, federation.Gate{MinSeverity: federation.High, Sources: []string{"edr"}}
	for name, c := range map[string]struct {
		change func(*relaymode.Mesh)
		want   bool
	}{
		"all in relay mode":                           {func(*relaymode.Mesh) {}, true},
		"local site in direct mode":                   {func(m *relaymode.Mesh) { m.Own.Exchange = federation.ExchangeDirect }, false},
		"local site without a mode":                   {func(m *relaymode.Mesh) { m.Own.Exchange = "" }, false},
		"primary in direct mode":                      {func(m *relaymode.Mesh) { m.Sites[1].Exchange = federation.ExchangeDirect }, false},
		"peer in direct mode":                         {func(m *relaymode.Mesh) { m.Sites[2].Exchange = federation.ExchangeDirect }, false},
		"peer with an unknown mode":                   {func(m *relaymode.Mesh) { m.Sites[2].Exchange = "ring" }, false},
		"primary does not forward for the local site": {func(m *relaymode.Mesh) { m.Sites[1].PassesFor = []federation.SiteID{"site-c"} }, false},
		"primary does not forward for the peer":       {func(m *relaymode.Mesh) { m.Sites[1].PassesFor = []federation.SiteID{"site-b"} }, false},
		"primary degraded":                            {func(m *relaymode.Mesh) { m.Sites[1].Status = federation.SiteDegraded }, true},
		"primary offline":                             {func(m *relaymode.Mesh) { m.Sites[1].Status = federation.Offline }, false},
		"primary announced its shutdown just now":     {announcedShutdown(29 * time.Second), true},
		"primary announced its shutdown long ago":     {announcedShutdown(30 * time.Second), false},
		"primary offline without announcement":        {func(m *relaymode.Mesh) { announcedShutdown(time.Second)(m); m.Sites[1].Reason = "" }, false},
		"peer offline":                                {func(m *relaymode.Mesh) { m.Sites[2].Status = federation.Offline }, true},
		"no primary":                                  {func(m *relaymode.Mesh) { m.Sites[1].Tier = federation.Secondary }, false},
		"two primaries":                               {func(m *relaymode.Mesh) { m.Sites[2].Tier = federation.Primary }, false},
		"local site is a primary too":                 {func(m *relaymode.Mesh) { m.Own.Tier = federation.Primary }, false},
		"peer with a stricter gate":                   {func(m *relaymode.Mesh) { m.Gates.Peers["site-c"] = narrow }, false},
		"policy with a minimum severity":              {under(federation.GateSetting{MinSeverity: federation.Critical}), true},
		"policy that selects sources":                 {under(federation.GateSetting{ExceptSources: []string{"lab"}}), false},
		"policy that removes IOCs":                    {under(federation.GateSetting{StripIOCs: []federation.IOCType{federation.IP}}), false},
		"peer with a more permissive gate":            {func(m *relaymode.Mesh) { m.Gates.Peers["site-c"] = wide }, false},
		"primary with its own gate":                   {func(m *relaymode.Mesh) { m.Gates.Peers["site-a"] = wide }, false},
		"another peer with its own gate":              {func(m *relaymode.Mesh) { m.Gates.Peers["site-d"] = narrow }, true},
		"unknown peer":                                {func(m *relaymode.Mesh) { m.Sites = m.Sites[:2] }, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := star()
			c.change(&m)
			if got := m.Relayed("site-c"); got != c.want {
				t.Errorf("site-c is relayed: %v", got)
			}
			if m.Relayed("site-a") || m.Relayed("site-b") {
				t.Error("the primary or the local site is relayed")
			}
		})
	}
}

func TestPrimaryForwardsOnlyForSitesInRelayMode(t *testing.T) {
	t.Parallel()
	hub := func() relaymode.Mesh {
		m := star()
		m.Own = federation.Identity{ID: "site-a", Tier: federation.Primary, Exchange: federation.ExchangeHub}
		return m
	}
	for name, c := range map[string]struct {
		change func(*relaymode.Mesh)
		want   bool
	}{
		"both in relay mode":                    {func(*relaymode.Mesh) {}, true},
		"peer in direct mode":                   {func(m *relaymode.Mesh) { m.Sites[2].Exchange = federation.ExchangeDirect }, false},
		"primary in direct mode":                {func(m *relaymode.Mesh) { m.Own.Exchange = federation.ExchangeDirect }, false},
		"local site is a secondary":             {func(m *relaymode.Mesh) { m.Own.Tier = federation.Secondary }, false},
		"another primary":                       {func(m *relaymode.Mesh) { m.Sites[0].Tier = federation.Primary }, false},
		"unknown peer":                          {func(m *relaymode.Mesh) { m.Sites = m.Sites[:2] }, false},
		"stored mode of the local site differs": {func(m *relaymode.Mesh) { m.Sites[1].Exchange = federation.ExchangeDirect }, true},
		"older peer": {func(m *relaymode.Mesh) {
			m.Gates.Peers = map[federation.SiteID]federation.Gate{"site-c": {Hold: federation.HoldOlderPeer}}
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := hub()
			c.change(&m)
			if got := m.Forwards("site-c"); got != c.want {
				t.Errorf("forwards for site-c: %v", got)
			}
			if m.Forwards("site-a") {
				t.Error("the primary forwards for itself")
			}
		})
	}
}
