package store_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestSentviewOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		viewOfPeerStaysUntilReplacedOrHeartbeatsMissing,
		missingViewIsSentAgain,
		concurrentSentViewsDoNotDeadlock,
	)
}

// changesOf returns gossip of a site that contains only the links that changed in the last minute.
func changesOf(site federation.SiteID, sent time.Time, views ...federation.LinkView) federation.Gossip {
	g := dbtest.GossipOf(site, sent)
	g.LinksSince, g.Links = sent.Add(-time.Minute), views
	return g
}

func viewOf(peer federation.SiteID, s federation.LinkStatus, at time.Time) federation.LinkView {
	return federation.LinkView{Peer: peer, Status: s, At: at}
}

func viewOfPeerStaysUntilReplacedOrHeartbeatsMissing(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	sees := func(what string, keeps bool, want *federation.LinkView) {
		t.Helper()
		l := onlyLink(t, s)
		dbtest.Equal(t, what, l.PeerView, want)
		if l.PeerKeeps != keeps {
			t.Errorf("%s: PeerKeeps is %t", what, l.PeerKeeps)
		}
	}
	degraded := viewOf(dbtest.Own.ID, federation.LinkDegraded, dbtest.T0)
	old := dbtest.GossipOf("site-b", dbtest.T0)
	old.Links = []federation.LinkView{degraded}
	dbtest.MustRecordGossip(t, s, old, dbtest.T0)
	sees("gossip with all links", false, &degraded)

	now := dbtest.After(15 * time.Second)
	dbtest.MustRecordGossip(t, s, changesOf("site-b", now, viewOf("site-c", federation.Down, now)), now)
	degraded.At = now
	sees("gossip without the link", true, &degraded)

	now = dbtest.After(30 * time.Second)
	healthy := viewOf(dbtest.Own.ID, federation.Healthy, now)
	dbtest.MustRecordGossip(t, s, changesOf("site-b", now, healthy), now)
	sees("gossip with the link", true, &healthy)

	now = dbtest.After(90 * time.Second) // three heartbeats were missed
	dbtest.MustRecordGossip(t, s, changesOf("site-b", now), now)
	healthy.At = now
	sees("after some missed heartbeats", true, &healthy)
	if r := dbtest.MustRecordGossip(t, s, changesOf("site-b", dbtest.After(time.Minute)), now); !r.Stale {
		t.Error("older gossip was accepted")
	}
	sees("older gossip", true, &healthy)

	shutdown := dbtest.GossipOf("site-b", dbtest.After(100*time.Second))
	shutdown.Leaving = true
	dbtest.MustRecordGossip(t, s, shutdown, dbtest.After(100*time.Second))
	sees("an announced shutdown", true, &healthy)
	now = dbtest.After(120 * time.Second)
	dbtest.MustRecordGossip(t, s, changesOf("site-b", now), now)
	healthy.At = now
	sees("after the return", true, &healthy)

	now = dbtest.After(181 * time.Second)
	dbtest.MustRecordGossip(t, s, changesOf("site-b", now), now)
	sees("after too many missed heartbeats", true, nil)
	dbtest.MustRecordGossip(t, s, changesOf("site-b", dbtest.After(190*time.Second)), dbtest.After(190*time.Second))
	sees("until the link is sent again", true, nil)
	now = dbtest.After(200 * time.Second)
	healthy.At = now
	dbtest.MustRecordGossip(t, s, changesOf("site-b", now, healthy), now)
	sees("after the link was sent again", true, &healthy)

	old.SentAt, old.Links = dbtest.After(210*time.Second), nil
	dbtest.MustRecordGossip(t, s, old, dbtest.After(210*time.Second))
	sees("gossip with all links, but without this one", false, nil)
}

func missingViewIsSentAgain(t *testing.T, f dbtest.Fixture) {
	s, replica := f.Migrated(t), f.Open(t)
	sent := func() map[federation.SiteID]federation.LinkView {
		t.Helper()
		return dbtest.Must(replica.LastSentViews(t.Context()))(t)
	}
	dbtest.Equal(t, "before the first view", sent(), map[federation.SiteID]federation.LinkView{})
	b, c := viewOf("site-b", federation.Healthy, dbtest.T0), viewOf("site-c", federation.Down, dbtest.T0)
	note := func(views ...federation.LinkView) {
		t.Helper()
		if err := s.SaveSentViews(t.Context(), views); err != nil {
			t.Fatal(err)
		}
	}
	note()
	note(c, b)
	dbtest.Equal(t, "sent views", sent(), map[federation.SiteID]federation.LinkView{"site-b": b, "site-c": c})
	c = viewOf("site-c", federation.LinkDegraded, dbtest.After(time.Second))
	note(c)
	dbtest.Equal(t, "after a changed view", sent(), map[federation.SiteID]federation.LinkView{"site-b": b, "site-c": c})

	lacking := changesOf("site-b", dbtest.T0)
	lacking.Lacks = []federation.SiteID{"site-c", "site-d"}
	dbtest.MustRecordGossip(t, s, lacking, dbtest.T0)
	dbtest.Equal(t, "after a request for the views of others", sent(),
		map[federation.SiteID]federation.LinkView{"site-b": b, "site-c": c})
	lacking.SentAt, lacking.Lacks = dbtest.After(time.Second), []federation.SiteID{dbtest.Own.ID}
	dbtest.MustRecordGossip(t, s, lacking, dbtest.After(time.Second))
	dbtest.Equal(t, "after a request for the view of this site", sent(),
		map[federation.SiteID]federation.LinkView{"site-c": c})
	note(b)
	if r := dbtest.MustRecordGossip(t, s, lacking, dbtest.After(2*time.Second)); !r.Stale {
		t.Error("a replay was accepted")
	}
	dbtest.Equal(t, "after a replay of the request", sent(),
		map[federation.SiteID]federation.LinkView{"site-b": b, "site-c": c})
}

// Replicas that store sent views and replicas that record gossip lock the same rows.
func concurrentSentViewsDoNotDeadlock(t *testing.T, f dbtest.Fixture) {
	stores := []*store.Store{f.Migrated(t), f.Open(t)}
	const peers, rounds = 20, 10
	dbtest.AtOnce(t, 8, func(i int) (struct{}, error) {
		s := stores[i%2]
		for round := range rounds {
			at := dbtest.After(time.Duration(round*8+i) * time.Millisecond)
			var views []federation.LinkView
			var gossips []federation.Gossip
			for p := range peers {
				peer := federation.SiteID(fmt.Sprintf("peer-%d", p)) // these IDs do not sort like their numbers
				views = append(views, viewOf(peer, federation.Healthy, at))
				g := changesOf(peer, at)
				g.Lacks = []federation.SiteID{dbtest.Own.ID}
				gossips = append(gossips, g)
			}
			if i%4 < 2 {
				slices.Reverse(views)
				if err := s.SaveSentViews(t.Context(), views); err != nil {
					return struct{}{}, err
				}
				continue
			}
			if _, err := s.RecordGossips(t.Context(), dbtest.Own.ID, gossips, at, dbtest.Ages); err != nil {
				return struct{}{}, err
			}
		}
		return struct{}{}, nil
	})
	if n := len(dbtest.Must(stores[0].LastSentViews(t.Context()))(t)); n != 0 && n != peers {
		t.Errorf("%d of %d views are stored", n, peers)
	}
}
