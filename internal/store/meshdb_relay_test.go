package store_test

import (
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestRelayOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		exchangeModeOfSiteIsStored,
		relayedPeersAreStored,
		routesFollowHeartbeats,
		forwardingPeersAreStored,
	)
}

func exchangeModeOfSiteIsStored(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	ctx := t.Context()
	g := dbtest.GossipOf("site-b", dbtest.T0)
	g.Exchange, g.PassesFor = federation.ExchangeHub, []federation.SiteID{"site-a", "site-c"}
	if r := dbtest.MustRecordGossip(t, s, g, dbtest.T0); r.Exchanged {
		t.Error("the first gossip counts as a change of the exchange mode")
	}
	site := dbtest.SiteNamed(t, s, "site-b")
	dbtest.Equal(t, "exchange mode", site.Exchange, federation.ExchangeHub)
	dbtest.Equal(t, "sites for which it forwards", site.PassesFor, g.PassesFor)
	g.SentAt = dbtest.After(time.Second)
	if r := dbtest.MustRecordGossip(t, s, g, dbtest.After(time.Second)); r.Exchanged || r.Rerouted {
		t.Error("the same exchange mode counts as a change")
	}
	older := dbtest.GossipOf("site-b", dbtest.After(2*time.Second))
	older.Links = []federation.LinkView{{Peer: dbtest.Own.ID, Status: federation.Healthy, At: dbtest.T0, Relayed: true}}
	if r := dbtest.MustRecordGossip(t, s, older, dbtest.After(2*time.Second)); !r.Exchanged || !r.Rerouted {
		t.Error("another exchange mode or route does not count as a change")
	}
	dbtest.Equal(t, "exchange mode of a site that sends none", dbtest.SiteNamed(t, s, "site-b").Exchange,
		federation.ExchangeDirect)

	byHub, direct := dbtest.Own, dbtest.Own
	byHub.Exchange = federation.ExchangeHub
	dbtest.MustRecordGossip(t, s, dbtest.GossipOf("site-c", dbtest.T0), dbtest.T0)
	dbtest.Equal(t, "peers from which a site in relay mode pulls", dbtest.Must(s.Routes(ctx, byHub))(t).PullsFrom(),
		[]federation.SiteID{"site-c"})
	dbtest.Equal(t, "peers from which a site in direct mode pulls", dbtest.Must(s.Routes(ctx, direct))(t).PullsFrom(),
		[]federation.SiteID{"site-b", "site-c"})
}

func relayedPeersAreStored(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	ctx := t.Context()
	p := meshdb.RelayedPeer{Peer: "site-b", Since: dbtest.T0, Sequence: 7, Direct: true}
	want := map[federation.SiteID]meshdb.RelayedPeer{"site-b": p}
	later := p
	later.Sequence, later.Since = 9, dbtest.After(time.Minute)
	for _, p := range []meshdb.RelayedPeer{p, later} { // another replica
		if err := s.StartRelaying(ctx, p); err != nil {
			t.Fatal(err)
		}
	}
	dbtest.Equal(t, "at the start of relaying", dbtest.Must(s.Routes(ctx, dbtest.Own))(t).To, want)
	if err := s.FinishDirect(ctx, "site-b"); err != nil {
		t.Fatal(err)
	}
	p.Direct = false
	dbtest.Equal(t, "after the direct alerts", dbtest.Must(s.Routes(ctx, dbtest.Own))(t).To,
		map[federation.SiteID]meshdb.RelayedPeer{"site-b": p})
	if err := s.StopRelaying(ctx, "site-b"); err != nil {
		t.Fatal(err)
	}
	dbtest.Equal(t, "after relaying", dbtest.Must(s.Routes(ctx, dbtest.Own))(t).To,
		map[federation.SiteID]meshdb.RelayedPeer{})
}

func routesFollowHeartbeats(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	me := dbtest.Own
	me.Tier, me.Exchange = federation.Secondary, federation.ExchangeHub
	for id, tier := range map[federation.SiteID]federation.Tier{
		"site-b": federation.Secondary, "site-c": federation.Secondary, "site-h": federation.Primary,
	} {
		g := dbtest.GossipOf(id, dbtest.T0)
		g.Tier, g.SharedAt = tier, dbtest.After(time.Minute)
		g.Links = []federation.LinkView{{Peer: me.ID, Status: federation.Healthy, At: dbtest.T0, Relayed: id == "site-c"}}
		dbtest.MustRecordGossip(t, s, g, dbtest.T0)
	}
	p := meshdb.RelayedPeer{Peer: "site-b", Since: dbtest.T0, Sequence: 7}
	if err := s.StartRelaying(t.Context(), p); err != nil {
		t.Fatal(err)
	}
	to := map[federation.SiteID]meshdb.RelayedPeer{"site-b": p}
	sites, err := s.Sites(t.Context(), me.ID)
	if err != nil {
		t.Fatal(err)
	}
	dbtest.Equal(t, "in relay mode", dbtest.Must(s.Routes(t.Context(), me))(t), meshdb.Routes{
		Sites: sites, Primary: "site-h", To: to, From: map[federation.SiteID]bool{"site-c": true},
	})
	me.Exchange = federation.ExchangeDirect
	dbtest.Equal(t, "in direct mode", dbtest.Must(s.Routes(t.Context(), me))(t), meshdb.Routes{
		Sites: sites, To: to, From: map[federation.SiteID]bool{},
	})
	dbtest.Equal(t, "time of the newest shared alert", dbtest.SiteNamed(t, s, "site-c").SharedAt,
		dbtest.After(time.Minute))
}

func forwardingPeersAreStored(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	ctx := t.Context()
	for _, p := range []federation.SiteID{"site-c", "site-b", "site-b"} {
		if err := s.SetForwarding(ctx, p, true, dbtest.T0); err != nil {
			t.Fatal(err)
		}
	}
	dbtest.Equal(t, "forwarding peers", dbtest.Must(s.Routes(ctx, dbtest.Own))(t).ForwardsFor,
		[]federation.SiteID{"site-b", "site-c"})
	if err := s.SetForwarding(ctx, "site-b", false, dbtest.T0); err != nil {
		t.Fatal(err)
	}
	dbtest.Equal(t, "after a change", dbtest.Must(s.Routes(ctx, dbtest.Own))(t).ForwardsFor, []federation.SiteID{"site-c"})
}
