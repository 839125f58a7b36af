package federation_test

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// star returns the view of the secondary site-b. The primary site-a and the secondary site-c use relay mode too.
func star() federation.Mesh {
	plain := federation.Gate{MinSeverity: federation.High}
	return federation.Mesh{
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
func announcedShutdown(ago time.Duration) func(*federation.Mesh) {
	return func(m *federation.Mesh) {
		at := noon.Add(-ago)
		m.Sites[1].Status, m.Sites[1].Reason, m.Sites[1].LastHeartbeatAt = federation.Offline, federation.Leaving, &at
	}
}

// under restricts all gates by a policy.
func under(s federation.GateSetting) func(*federation.Mesh) {
	return func(m *federation.Mesh) {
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
		change func(*federation.Mesh)
		want   bool
	}{
		"all in relay mode":                           {func(*federation.Mesh) {}, true},
		"local site in direct mode":                   {func(m *federation.Mesh) { m.Own.Exchange = federation.ExchangeDirect }, false},
		"local site without a mode":                   {func(m *federation.Mesh) { m.Own.Exchange = "" }, false},
		"primary in direct mode":                      {func(m *federation.Mesh) { m.Sites[1].Exchange = federation.ExchangeDirect }, false},
		"peer in direct mode":                         {func(m *federation.Mesh) { m.Sites[2].Exchange = federation.ExchangeDirect }, false},
		"peer with an unknown mode":                   {func(m *federation.Mesh) { m.Sites[2].Exchange = "ring" }, false},
		"primary does not forward for the local site": {func(m *federation.Mesh) { m.Sites[1].PassesFor = []federation.SiteID{"site-c"} }, false},
		"primary does not forward for the peer":       {func(m *federation.Mesh) { m.Sites[1].PassesFor = []federation.SiteID{"site-b"} }, false},
		"primary degraded":                            {func(m *federation.Mesh) { m.Sites[1].Status = federation.SiteDegraded }, true},
		"primary offline":                             {func(m *federation.Mesh) { m.Sites[1].Status = federation.Offline }, false},
		"primary announced its shutdown just now":     {announcedShutdown(29 * time.Second), true},
		"primary announced its shutdown long ago":     {announcedShutdown(30 * time.Second), false},
		"primary offline without announcement":        {func(m *federation.Mesh) { announcedShutdown(time.Second)(m); m.Sites[1].Reason = "" }, false},
		"peer offline":                                {func(m *federation.Mesh) { m.Sites[2].Status = federation.Offline }, true},
		"no primary":                                  {func(m *federation.Mesh) { m.Sites[1].Tier = federation.Secondary }, false},
		"two primaries":                               {func(m *federation.Mesh) { m.Sites[2].Tier = federation.Primary }, false},
		"local site is a primary too":                 {func(m *federation.Mesh) { m.Own.Tier = federation.Primary }, false},
		"peer with a stricter gate":                   {func(m *federation.Mesh) { m.Gates.Peers["site-c"] = narrow }, false},
		"policy with a minimum severity":              {under(federation.GateSetting{MinSeverity: federation.Critical}), true},
		"policy that selects sources":                 {under(federation.GateSetting{ExceptSources: []string{"lab"}}), false},
		"policy that removes IOCs":                    {under(federation.GateSetting{StripIOCs: []federation.IOCType{federation.IP}}), false},
		"peer with a more permissive gate":            {func(m *federation.Mesh) { m.Gates.Peers["site-c"] = wide }, false},
		"primary with its own gate":                   {func(m *federation.Mesh) { m.Gates.Peers["site-a"] = wide }, false},
		"another peer with its own gate":              {func(m *federation.Mesh) { m.Gates.Peers["site-d"] = narrow }, true},
		"unknown peer":                                {func(m *federation.Mesh) { m.Sites = m.Sites[:2] }, false},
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
	hub := func() federation.Mesh {
		m := star()
		m.Own = federation.Identity{ID: "site-a", Tier: federation.Primary, Exchange: federation.ExchangeHub}
		return m
	}
	for name, c := range map[string]struct {
		change func(*federation.Mesh)
		want   bool
	}{
		"both in relay mode":                    {func(*federation.Mesh) {}, true},
		"peer in direct mode":                   {func(m *federation.Mesh) { m.Sites[2].Exchange = federation.ExchangeDirect }, false},
		"primary in direct mode":                {func(m *federation.Mesh) { m.Own.Exchange = federation.ExchangeDirect }, false},
		"local site is a secondary":             {func(m *federation.Mesh) { m.Own.Tier = federation.Secondary }, false},
		"another primary":                       {func(m *federation.Mesh) { m.Sites[0].Tier = federation.Primary }, false},
		"unknown peer":                          {func(m *federation.Mesh) { m.Sites = m.Sites[:2] }, false},
		"stored mode of the local site differs": {func(m *federation.Mesh) { m.Sites[1].Exchange = federation.ExchangeDirect }, true},
		"older peer": {func(m *federation.Mesh) {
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

// The primary must not forward an alert that the gate of a peer rejects.
func TestPrimaryMayForwardOnlyToPeersWithDefaultGate(t *testing.T) {
	t.Parallel()
	m := star()
	high := federation.NewAlert{Title: "x", Severity: federation.High, Source: "edr", TLP: federation.TLPClear}.Alert("1", noon)
	low := federation.NewAlert{Title: "x", Severity: federation.Low, Source: "edr", TLP: federation.TLPClear}.Alert("1", noon)
	if r := m.Gates.Relay(high); !r.Admits("site-a", "site-c") || r.Except != nil {
		t.Errorf("with the same gate for all: %+v", r)
	}
	m.Gates.Peers["site-d"] = federation.Gate{MinSeverity: federation.Low}
	m.Gates.Peers["site-0"] = federation.Gate{MinSeverity: federation.Critical}
	r := m.Gates.Relay(high)
	if diff := cmp.Diff(&federation.Relay{Except: []federation.SiteID{"site-0", "site-d"}}, r); diff != "" {
		t.Errorf("peers with a gate of their own (-want +got):\n%s", diff)
	}
	if !r.Admits("site-a", "site-c") || r.Admits("site-a", "site-d") {
		t.Errorf("the alert is forwarded to %v", r)
	}
	if got := m.Gates.Relay(low); got != nil || got.Admits("site-a", "site-c") {
		t.Errorf("an alert that the default gate rejects may be forwarded: %+v", got)
	}
	m.Gates.Peers["site-a"] = federation.Gate{MinSeverity: federation.Info}
	if r := m.Gates.Relay(high); r.Admits("site-a", "site-c") {
		t.Errorf("an alert from a gate specific to the primary may be forwarded: %+v", r)
	}
}
