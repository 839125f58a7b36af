package store_test

import (
	"slices"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/logsync"
	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/internal/store/upkeep"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestOlderPeersOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		holdFollowsLastHeartbeatOfPeer,
		olderPeerReadsOnlyErasuresUntilItsUpgrade,
		olderPeerGetsForwardedEntriesAfterItsUpgrade,
	)
}

func holdFollowsLastHeartbeatOfPeer(t *testing.T, f dbtest.Fixture) {
	s, own, at := f.Migrated(t), dbtest.Own.ID, dbtest.T0
	hear := func(peer federation.SiteID, isOlder, isLeaving bool) meshdb.GossipResult {
		at = at.Add(time.Second)
		g := dbtest.GossipOf(peer, at)
		g.SiteName, g.Leaving = string(peer), isLeaving
		if isOlder {
			g.Reach = nil
		}
		return dbtest.MustRecordGossip(t, s, g, at)
	}
	gates := func(d federation.Direction) federation.Gates {
		return dbtest.Must(s.Gates(t.Context(), own, d, dbtest.EveryGate))(t)
	}
	hear("a-older", true, false) // the first site of its link
	hear("site-b", true, false)
	hear("site-c", false, true)
	dbtest.Must(s.SetGate(t.Context(), "site-b", federation.Outbound, federation.GateSetting{MinSeverity: federation.High}, at))(t)
	out := gates(federation.Outbound)
	dbtest.Equal(t, "holds", []federation.HoldReason{out.Default.Hold, out.For("a-older").Hold, out.For("site-b").Hold, out.For("site-c").Hold},
		[]federation.HoldReason{"", federation.HoldOlderPeer, federation.HoldOlderPeer, ""})
	dbtest.Equal(t, "gate of the peer", out.For("site-b").MinSeverity, federation.High)
	dbtest.Equal(t, "inbound hold", gates(federation.Inbound).For("site-b").Hold, federation.HoldReason(""))

	alert := dbtest.AlertOf(t, "Ransomware", at)
	receivers := func() (peers []federation.SiteID) {
		for _, r := range out.Routes(alert) {
			peers = append(peers, r.Peer)
		}
		return peers
	}
	dbtest.Equal(t, "routes of an alert", receivers(), []federation.SiteID{""})
	alert.SharedSeverity, alert.TLP = federation.High, federation.TLPRed
	dbtest.Equal(t, "routes of a stricter label", receivers(), []federation.SiteID{"", "a-older", "site-b"})

	dbtest.Equal(t, "the upgrade changes the routes", hear("site-b", false, false).Exchanged, true)
	dbtest.Equal(t, "the next heartbeat changes the routes", hear("site-b", false, false).Exchanged, false)
	dbtest.Equal(t, "hold after the upgrade", gates(federation.Outbound).For("site-b").Hold, federation.HoldReason(""))
}

func olderPeerReadsOnlyErasuresUntilItsUpgrade(t *testing.T, f dbtest.Fixture) {
	m, ctx := newLostMesh(t, f, 4), t.Context()
	origin := m.sites[lostOrigin]
	kept := m.raise("kept", federation.High, "edr", federation.TLPAmber).ID
	erased := m.raise("erased", federation.High, "edr", federation.TLPAmber).ID
	m.pull("paris")
	m.read(lostOrigin, "paris", true)
	m.note(lostOrigin, kept, false)
	watched := dbtest.WatchedFor(insider, "")
	watched.Site = lostOrigin
	dbtest.Must(origin.AddIndicators(ctx, lostOrigin, []federation.Indicator{watched}, m.now()))(t)
	dbtest.Must(origin.Erase(ctx, lostOrigin, upkeep.NewErasure{Target: federation.EraseAlert, ID: erased}, m.now()))(t)

	var after int64
	read := func(hold federation.HoldReason) (kinds []federation.EntryKind) {
		gate := dbtest.EveryGate
		gate.Hold = hold
		for more := true; more; {
			page := dbtest.Must(origin.EntriesFor(ctx, lostOrigin, "paris", logsync.EntriesRequest{After: after}, gate, m.now(), 4000, signEntry))(t)
			for _, e := range page.Entries {
				kinds = append(kinds, e.Kind)
			}
			after, more = page.Upto, page.More
		}
		slices.Sort(kinds)
		return kinds
	}
	dbtest.Equal(t, "during the hold", read(federation.HoldOlderPeer), []federation.EntryKind{federation.EntryErasure})
	readers := dbtest.Must(origin.AlertReaders(ctx, lostOrigin, kept, m.gates(lostOrigin)))(t)
	if i := slices.IndexFunc(readers, func(r federation.LogReader) bool { return r.Site == "paris" }); i < 0 || len(readers[i].Unread) != 1 {
		t.Errorf("the readers are %+v, want that paris lacks the note", readers)
	}
	dbtest.Equal(t, "after the upgrade", read(""),
		[]federation.EntryKind{federation.EntryErasure, federation.EntryIndicator, federation.EntryNote})
	dbtest.Equal(t, "later", read(""), []federation.EntryKind(nil))
}

func olderPeerGetsForwardedEntriesAfterItsUpgrade(t *testing.T, f dbtest.Fixture) {
	m := newLostMesh(t, f, 4)
	m.eachPair(func(site, peer federation.SiteID) { m.read(site, peer, true) })
	watched := dbtest.WatchedFor(insider, "")
	watched.Site = lostOrigin
	dbtest.Must(m.sites[lostOrigin].AddIndicators(t.Context(), lostOrigin, []federation.Indicator{watched}, m.now()))(t)
	m.read("frankfurt", lostOrigin, true)
	m.loseOrigin()

	g := dbtest.GossipOf("paris", m.now())
	g.Reach = nil
	dbtest.Must(m.sites["frankfurt"].RecordGossips(t.Context(), "frankfurt", []federation.Gossip{g}, m.now(), dbtest.Ages))(t)
	dbtest.Equal(t, "entries during the hold", m.read("paris", "frankfurt", true), 0)
	g = dbtest.GossipOf("paris", m.now())
	dbtest.Must(m.sites["frankfurt"].RecordGossips(t.Context(), "frankfurt", []federation.Gossip{g}, m.now(), dbtest.Ages))(t)
	m.read("paris", "frankfurt", true) // the hub learns of the upgrade
	m.read("paris", "frankfurt", true)
	dbtest.Equal(t, "indicators after the upgrade", len(dbtest.Must(m.sites["paris"].ActiveIndicators(t.Context(), []string{insider}, m.now()))(t)), 1)
}
