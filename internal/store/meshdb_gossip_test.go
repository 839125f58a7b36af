package store_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestGossipOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		ownHeartbeatKeepsAgentCounts,
		agentCountsAreStoredBeforeFirstHeartbeat,
		ownHeartbeatBringsSiteBackOnline,
		announcedShutdownTakesSiteAndLinkDown,
		ownSiteIsListedFirst,
		firstGossipCreatesPeer,
		newPeerIsKnownTogetherWithItsLog,
		staleGossipChangesNothing,
		nameOfAnotherSiteIsReplacedByID,
		repeatedHeartbeatIsStale,
		linkIsFoundWithSitesInEitherOrder,
		gossipRestoresSiteAndLink,
		ownGossipIsRejected,
		concurrentGossipKeepsNewest,
		concurrentGossipWaitsForLock,
		concurrentFirstGossipIsReportedOnce,
		silenceDowngradesStatus,
		concurrentDowngradesReportEachChangeOnce,
		newGossipPreventsConcurrentDowngrade,
		silenceIsMeasuredFromClockCorrection,
		downgradeNeverImprovesStatus,
	)
}

// events returns the decoded events in the outbox, by message ID.
func events(t *testing.T, s *store.Store) map[string]federation.Event {
	t.Helper()
	all := map[string]federation.Event{}
	for _, q := range dbtest.Must(s.Outbox(t.Context(), 1000))(t) {
		var e federation.Event
		if err := json.Unmarshal(q.Payload, &e); err != nil {
			t.Fatal(err)
		}
		if want := "aurora.site.site-a.event." + string(e.Kind); q.Subject != want {
			t.Errorf("the subject is %s, want %s", q.Subject, want)
		}
		if _, double := all[q.MsgID]; double {
			t.Errorf("%s is in the outbox twice", q.MsgID)
		}
		all[q.MsgID] = e
	}
	return all
}

func change(kind federation.EventKind, id, from, to string, at time.Time, age float64) meshdb.Change {
	c := meshdb.Change{
		Kind: kind, Transition: federation.Transition{ID: id, From: from, To: to, At: at, HeartbeatAgeSeconds: age},
	}
	if kind == federation.LinkTransition && to != string(federation.Healthy) {
		c.Cause = federation.HeartbeatLate
	}
	return c
}

func ownHeartbeatKeepsAgentCounts(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	want := federation.Site{
		ID: dbtest.Own.ID, Name: dbtest.Own.Name, Tier: dbtest.Own.Tier, Status: federation.Online, Local: true,
		Version: dbtest.Own.Version, Exchange: federation.ExchangeDirect, LastHeartbeatAt: new(dbtest.T0),
		FirstSeenAt: dbtest.T0, HeartbeatSentAt: dbtest.T0, Heartbeats: 1,
	}
	dbtest.Equal(t, "the first heartbeat", dbtest.Must(s.RecordOwnHeartbeat(t.Context(), dbtest.Own, dbtest.T0))(t), want)

	want.AgentsTotal, want.AgentsOnline = 100, 97
	dbtest.Equal(t, "the agents",
		dbtest.Must(s.SetAgents(t.Context(), dbtest.Own, federation.Agents{Total: 100, Online: 97},
			dbtest.After(time.Second)))(t), want)

	renamed := dbtest.Own
	renamed.Name, renamed.Version = "Renamed", "0.2.0"
	want.Name, want.Version, want.LastHeartbeatAt, want.HeartbeatSentAt = "Renamed", "0.2.0",
		new(dbtest.After(15*time.Second)), dbtest.After(15*time.Second)
	want.Heartbeats = 2
	dbtest.Equal(t, "the next heartbeat",
		dbtest.Must(s.RecordOwnHeartbeat(t.Context(), renamed, dbtest.After(15*time.Second)))(t), want)
	dbtest.Equal(t, "the row", dbtest.SiteNamed(t, s, dbtest.Own.ID), want)
	dbtest.Equal(t, "events", events(t, s), map[string]federation.Event{})
}

func agentCountsAreStoredBeforeFirstHeartbeat(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	want := federation.Site{
		ID: dbtest.Own.ID, Name: dbtest.Own.Name, Tier: dbtest.Own.Tier, Status: federation.Offline, Local: true,
		Version: dbtest.Own.Version, Exchange: federation.ExchangeDirect, AgentsTotal: 5, AgentsOnline: 4,
		FirstSeenAt: dbtest.T0,
	}
	dbtest.Equal(t, "the answer",
		dbtest.Must(s.SetAgents(t.Context(), dbtest.Own, federation.Agents{Total: 5, Online: 4}, dbtest.T0))(t), want)
	dbtest.Equal(t, "the row", dbtest.SiteNamed(t, s, dbtest.Own.ID), want)
	dbtest.Equal(t, "a site without a heartbeat is not downgraded",
		dbtest.Must(s.DowngradeSilent(t.Context(), dbtest.Own.ID, dbtest.After(time.Hour), dbtest.Ages))(t),
		[]meshdb.Change(nil))
	got := dbtest.Must(s.RecordOwnHeartbeat(t.Context(), dbtest.Own, dbtest.After(time.Second)))(t)
	if got.AgentsTotal != 5 || got.Status != federation.Online || !got.FirstSeenAt.Equal(dbtest.T0) {
		t.Errorf("after the first heartbeat the site is %+v", got)
	}
}

func ownHeartbeatBringsSiteBackOnline(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	dbtest.Must(s.RecordOwnHeartbeat(t.Context(), dbtest.Own, dbtest.T0))(t)
	dbtest.Must(s.DowngradeSilent(t.Context(), dbtest.Own.ID, dbtest.After(50*time.Second), dbtest.Ages))(t)
	dbtest.ClearOutbox(t, s)
	back := dbtest.After(60 * time.Second)
	dbtest.Must(s.RecordOwnHeartbeat(t.Context(), dbtest.Own, back))(t)
	dbtest.Equal(t, "events", events(t, s), map[string]federation.Event{
		fmt.Sprintf("site-transition.site-a.online.%d", back.UnixMicro()): {
			Kind: federation.SiteTransition, At: back,
			Transition: &federation.Transition{ID: "site-a", From: "degraded", To: "online", At: back},
		},
	})
}

func announcedShutdownTakesSiteAndLinkDown(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	const link = "link-site-a-site-b"
	expect := func(what string, want federation.SiteStatus, reason federation.SiteReason, wantLink federation.LinkStatus,
		cause federation.Cause) {
		t.Helper()
		site := dbtest.SiteNamed(t, s, "site-b")
		l := dbtest.Must(s.Links(t.Context()))(t)[0]
		if site.Status != want || site.Reason != reason || l.Status != wantLink || l.Cause != cause {
			t.Errorf("%s: the site is %s (%s), the link %s (%s)", what, site.Status, site.Reason, l.Status, l.Cause)
		}
		if at := l.At(*l.LastHeartbeatAt, dbtest.Ages); at.Status != wantLink || at.Cause != cause {
			t.Errorf("%s: the API would return the link as %s (%s)", what, at.Status, at.Cause)
		}
	}
	dbtest.MustRecordGossip(t, s, dbtest.GossipOf("site-b", dbtest.T0), dbtest.T0)
	expect("a heartbeat", federation.Online, "", federation.Healthy, "")
	dbtest.ClearOutbox(t, s)

	shutdown := dbtest.GossipOf("site-b", dbtest.After(time.Second))
	shutdown.Leaving = true
	result := dbtest.MustRecordGossip(t, s, shutdown, dbtest.After(time.Second))
	site := meshdb.Change{
		Kind: federation.SiteTransition, Transition: federation.Transition{
			ID: "site-b", From: "online", To: "offline", At: dbtest.After(time.Second), Cause: federation.PeerLeaving,
		},
	}
	linkDown := meshdb.Change{
		Kind: federation.LinkTransition, Transition: federation.Transition{
			ID: link, From: "healthy", To: "down", At: dbtest.After(time.Second), Cause: federation.PeerLeaving,
		},
	}
	dbtest.Equal(t, "changes by the announcement", result.Transitions, []meshdb.Change{site, linkDown})
	expect("an announced shutdown", federation.Offline, federation.Leaving, federation.Down, federation.PeerLeaving)
	if _, ok := events(t,
		s)[fmt.Sprintf("site-transition.site-b.offline.%d", dbtest.After(time.Second).UnixMicro())]; !ok {
		t.Errorf("the event is missing: %v", events(t, s))
	}
	_, _, ts, err := s.LinkHistory(t.Context(), dbtest.Own.ID, link, dbtest.T0, 10)
	if err != nil {
		t.Fatal(err)
	}
	dbtest.Equal(t, "the history", ts, []federation.Transition{linkDown.Transition})

	dbtest.Must(s.RecordEchoes(t.Context(), dbtest.Own.ID,
		map[string]federation.Echo{link: {At: dbtest.After(2 * time.Second), Outcome: federation.Disconnected}},
		dbtest.After(2*time.Second), dbtest.Ages))(t)
	dbtest.Must(s.DowngradeSilent(t.Context(), dbtest.Own.ID, dbtest.After(time.Hour), dbtest.Ages))(t)
	expect("silence after the announcement", federation.Offline, federation.Leaving, federation.Down,
		federation.PeerLeaving)

	dbtest.MustRecordGossip(t, s, dbtest.GossipOf("site-b", dbtest.After(time.Hour)), dbtest.After(time.Hour))
	expect("the next heartbeat", federation.Online, "", federation.Healthy, "")
	if result := dbtest.MustRecordGossip(t, s, shutdown, dbtest.After(time.Hour+time.Second)); !result.Stale {
		t.Errorf("a repeated announcement changes %v", result.Transitions)
	}
	expect("a repeated announcement", federation.Online, "", federation.Healthy, "")

	unknown := dbtest.GossipOf("site-c", dbtest.T0)
	unknown.Leaving = true
	dbtest.MustRecordGossip(t, s, unknown, dbtest.T0)
	if c := dbtest.SiteNamed(t, s, "site-c"); c.Status != federation.Offline || c.Reason != federation.Leaving {
		t.Errorf("an unknown site that announces its shutdown is %s (%s)", c.Status, c.Reason)
	}
	if l := dbtest.Must(s.Links(t.Context()))(t)[1]; l.Status != federation.Down || l.Cause != federation.PeerLeaving {
		t.Errorf("the link to it is %s (%s)", l.Status, l.Cause)
	}
}

func ownSiteIsListedFirst(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	if sites, err := s.Sites(t.Context(), "m"); sites == nil || len(sites) != 0 || err != nil {
		t.Errorf("an empty database has the sites %v, %v", sites, err)
	}
	if own, err := s.OwnSite(t.Context(), "m"); own.ID != "" || err != nil {
		t.Errorf("an empty database has the site %v, %v", own, err)
	}
	// Many collations sort "ab" before "a-c", but the order must be that of the bytes.
	for _, id := range []federation.SiteID{"ab", "z", "a-c", "a1", "0", "m"} {
		dbtest.MustRecordGossip(t, s, dbtest.GossipOf(id, dbtest.T0), dbtest.T0)
	}
	var ids []federation.SiteID
	for _, s := range dbtest.Must(s.Sites(t.Context(), "m"))(t) {
		if s.Local != (s.ID == "m") {
			t.Errorf("local of %s is %v", s.ID, s.Local)
		}
		ids = append(ids, s.ID)
	}
	dbtest.Equal(t, "all", ids, []federation.SiteID{"m", "0", "a-c", "a1", "ab", "z"})
	dbtest.Equal(t, "this site", dbtest.Must(s.OwnSite(t.Context(), "m"))(t).ID, federation.SiteID("m"))
	dbtest.Equal(t, "the peers", dbtest.Must(s.Peers(t.Context(), "m"))(t),
		[]federation.SiteID{"0", "a-c", "a1", "ab", "z"})
	var links []string
	for _, l := range dbtest.Must(s.Links(t.Context()))(t) {
		links = append(links, l.ID)
	}
	dbtest.Equal(t, "links", links, []string{
		"link-0-site-a", "link-a-c-site-a", "link-a1-site-a", "link-ab-site-a", "link-m-site-a", "link-site-a-z",
	})
}

func firstGossipCreatesPeer(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	dbtest.Equal(t, "links of an empty database", dbtest.Must(s.Links(t.Context()))(t), []federation.Link{})
	sent := dbtest.T0.Add(-3 * time.Second)
	dbtest.Equal(t, "the result", dbtest.MustRecordGossip(t, s, dbtest.GossipOf("site-b", sent.Add(999)), dbtest.T0),
		meshdb.GossipResult{FirstSeen: true})
	dbtest.Equal(t, "the site", dbtest.SiteNamed(t, s, "site-b"), federation.Site{
		ID: "site-b", Name: "Peer ü", Tier: federation.Secondary, Status: federation.Online, AgentsTotal: 10, AgentsOnline: 9,
		Version: "0.2.0", Exchange: federation.ExchangeDirect, LastHeartbeatAt: new(dbtest.T0), FirstSeenAt: dbtest.T0,
		HeartbeatSentAt: sent,
	})
	dbtest.Equal(t, "the links", dbtest.Must(s.Links(t.Context()))(t), []federation.Link{firstLink()})
	dbtest.Equal(t, "events", events(t, s), map[string]federation.Event{
		fmt.Sprintf("site-seen.site-b.%d", dbtest.T0.UnixMicro()): {
			Kind: federation.SiteSeen, At: dbtest.T0, SiteID: "site-b",
		},
	})
	dbtest.Equal(t, "the next gossip", dbtest.MustRecordGossip(t, s,
		dbtest.GossipOf("site-b", dbtest.After(12*time.Second)), dbtest.After(15*time.Second)), meshdb.GossipResult{})
}

// firstLink returns the link to site-b after its first heartbeat.
func firstLink() federation.Link {
	l := federation.NewLink("site-a", "site-b", dbtest.T0)
	l.Probe.Reach = &federation.Reach{}
	return l
}

func newPeerIsKnownTogetherWithItsLog(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	g := dbtest.GossipOf("site-b", dbtest.T0)
	g.LogPosition = new(int64(3))
	dbtest.MustRecordGossip(t, s, g, dbtest.T0)
	dbtest.Equal(t, "the readers of the log", dbtest.Must(s.LogReaders(t.Context(), dbtest.Own.ID, ""))(t),
		[]federation.LogReader{{Site: "site-b", Unread: []string{}}})
	if !dbtest.Must(s.RecordLogPositions(t.Context(), map[federation.SiteID]int64{"site-b": 3}))(t) {
		t.Error("the entries of the new peer count as read")
	}
}

func staleGossipChangesNothing(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	dbtest.MustRecordGossip(t, s, dbtest.GossipOf("site-b", dbtest.T0.Add(500)), dbtest.T0)
	dbtest.ClearOutbox(t, s)
	before := dbtest.SiteNamed(t, s, "site-b")
	for name, sent := range map[string]time.Time{
		"an older gossip":               dbtest.T0.Add(-time.Microsecond),
		"a replay":                      dbtest.T0.Add(500),
		"a replay in another time zone": dbtest.T0.Add(500).In(time.FixedZone("east", 3600)),
	} {
		g := dbtest.GossipOf("site-b", sent)
		g.SiteName = "must not be stored"
		dbtest.Equal(t, name, dbtest.MustRecordGossip(t, s, g, dbtest.After(40*time.Second)), meshdb.GossipResult{Stale: true})
	}
	dbtest.Equal(t, "the site", dbtest.SiteNamed(t, s, "site-b"), before)
	dbtest.Equal(t, "the links", dbtest.Must(s.Links(t.Context()))(t), []federation.Link{firstLink()})
	dbtest.Equal(t, "events", events(t, s), map[string]federation.Event{})
}

func nameOfAnotherSiteIsReplacedByID(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	dbtest.Must(s.RecordOwnHeartbeat(t.Context(), dbtest.Own, dbtest.T0))(t)
	for i, c := range []struct {
		site       federation.SiteID
		name, want string
	}{
		{"site-b", "Berlin", "Berlin"}, {"site-m", "Berlin", "site-m"}, {"site-m", "site-b", "site-m"},
		{"site-m", dbtest.Own.Name, "site-m"}, {"site-b", "Berlin", "Berlin"}, {"site-m", "Madrid", "Madrid"},
	} {
		at := dbtest.After(time.Duration(i) * time.Second)
		g := dbtest.GossipOf(c.site, at)
		g.SiteName = c.name
		dbtest.MustRecordGossip(t, s, g, at)
		if got := dbtest.SiteNamed(t, s, c.site).Name; got != c.want {
			t.Errorf("%s with the name %q is shown as %q, want %q", c.site, c.name, got, c.want)
		}
	}
	want := federation.Violation{
		Site: "site-m", Kind: federation.TakenSiteName, Value: string(dbtest.Own.ID), Count: 3,
		At: dbtest.After(3 * time.Second),
	}
	dbtest.Equal(t, "the violations", dbtest.Must(s.Violations(t.Context(), dbtest.T0))(t), []federation.Violation{want})
}

// A hostile primary can record the heartbeats of a site and publish them again after the site has stopped.
func repeatedHeartbeatIsStale(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	sent := func(number int64, at time.Time) federation.Gossip {
		g := dbtest.GossipOf("site-b", at)
		g.Number = number
		return g
	}
	ahead := dbtest.After(time.Hour)
	received := []federation.Gossip{
		sent(0, dbtest.T0),                 // of version 0.1.0
		sent(0, dbtest.After(time.Second)), //
		sent(7, dbtest.After(2*time.Second)),
		sent(8, ahead), // the clock was set wrong
		sent(9, ahead.Add(time.Second)),
		sent(10, dbtest.After(5*time.Second)),         // it was corrected
		sent(11, dbtest.After(6*time.Second)),         //
		sent(3, ahead.Add(time.Minute)),               // the database was restored
		sent(4, ahead.Add(time.Minute+2*time.Second)), //
	}
	for i, g := range received {
		if dbtest.MustRecordGossip(t, s, g, dbtest.After(time.Duration(i)*time.Second)).Stale {
			t.Errorf("heartbeat %d was rejected", i)
		}
	}
	for _, silence := range []time.Duration{time.Minute, time.Hour, 24 * time.Hour} {
		for i, g := range received {
			if !dbtest.MustRecordGossip(t, s, g, dbtest.After(silence)).Stale {
				t.Errorf("heartbeat %d was accepted again after %v", i, silence)
			}
		}
	}
	if dbtest.MustRecordGossip(t, s, sent(5, dbtest.After(25*time.Hour)), dbtest.After(25*time.Hour)).Stale {
		t.Error("the restarted site was rejected")
	}
}

func linkIsFoundWithSitesInEitherOrder(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	for _, peer := range []federation.SiteID{"b-c", "site-b", "site-b-2"} {
		dbtest.MustRecordGossip(t, s, dbtest.GossipOf(peer, dbtest.T0), dbtest.T0)
	}
	for id, want := range map[string]string{
		dbtest.LinkAB: dbtest.LinkAB, "link-site-b-site-a": dbtest.LinkAB, "link-site-b-2-site-a": "link-site-a-site-b-2",
		"link-b-c-site-a": "link-b-c-site-a", "link-site-a-b-c": "link-b-c-site-a",
		"link-site-a-site-c": "", "site-b": "", "": "",
	} {
		l, found, err := s.FindLink(t.Context(), id)
		if err != nil || l.ID != want || found != (want != "") {
			t.Errorf("%q finds %q (%t), want %q: %v", id, l.ID, found, want, err)
		}
	}
}

func gossipRestoresSiteAndLink(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	dbtest.MustRecordGossip(t, s, dbtest.GossipOf("site-b", dbtest.T0), dbtest.T0)
	dbtest.Must(s.DowngradeSilent(t.Context(), dbtest.Own.ID, dbtest.After(5*time.Minute), dbtest.Ages))(t)
	dbtest.ClearOutbox(t, s)
	back := dbtest.After(6 * time.Minute)
	want := []meshdb.Change{
		change(federation.SiteTransition, "site-b", "offline", "online", back, 0),
		change(federation.LinkTransition, "link-site-a-site-b", "down", "healthy", back, 0),
	}
	dbtest.Equal(t, "the result", dbtest.MustRecordGossip(t, s, dbtest.GossipOf("site-b", back), back),
		meshdb.GossipResult{Transitions: want})
	dbtest.Equal(t, "events", events(t, s), map[string]federation.Event{
		fmt.Sprintf("site-transition.site-b.online.%d", back.UnixMicro()): {
			Kind: federation.SiteTransition, At: back, Transition: &want[0].Transition,
		},
		fmt.Sprintf("link-transition.link-site-a-site-b.healthy.%d", back.UnixMicro()): {
			Kind: federation.LinkTransition, At: back, Transition: &want[1].Transition,
		},
	})
	dbtest.Equal(t, "first seen", dbtest.SiteNamed(t, s, "site-b").FirstSeenAt, dbtest.T0)
}

func ownGossipIsRejected(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	_, err := dbtest.RecordGossip(t.Context(), s, dbtest.GossipOf(dbtest.Own.ID, dbtest.T0), dbtest.T0)
	dbtest.IsFault(t, err, fault.Conflict, "site-a")
}

func concurrentGossipKeepsNewest(t *testing.T, f dbtest.Fixture) {
	stores := f.Replicas(t, 3)
	const n = 24
	dbtest.MustRecordGossip(t, stores[0], dbtest.GossipOf("site-b", dbtest.T0), dbtest.T0)
	results := dbtest.AtOnce(t, n, func(i int) (meshdb.GossipResult, error) {
		g := dbtest.GossipOf("site-b", dbtest.After(time.Duration(1+(i*7)%n)*time.Millisecond))
		g.AgentsTotal = 100 + (i*7)%n
		return dbtest.RecordGossip(t.Context(), stores[i%3], g, dbtest.After(time.Second))
	})
	got := dbtest.SiteNamed(t, stores[0], "site-b")
	if got.AgentsTotal != 100+n-1 || !got.HeartbeatSentAt.Equal(dbtest.After(n*time.Millisecond)) {
		t.Errorf("the stored site is %+v", got)
	}
	if !slices.ContainsFunc(results, func(r meshdb.GossipResult) bool { return !r.Stale }) {
		t.Error("every heartbeat was stale")
	}
}

// If two replicas record gossip of the same peer at the same time, the second one waits for the first and then compares
// with its result.
func concurrentGossipWaitsForLock(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	dbtest.MustRecordGossip(t, s, dbtest.GossipOf("site-b", dbtest.T0), dbtest.T0)
	hold, err := dbtest.DB(f.Open(t)).Writer.BeginTx(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := hold.ExecContext(t.Context(), "UPDATE sites SET name = name"); err != nil {
		t.Fatal(err)
	}
	errs := make(chan error)
	for i, sent := range []time.Time{dbtest.After(2 * time.Second), dbtest.After(time.Second)} {
		go func() {
			_, err := dbtest.RecordGossip(t.Context(), s, dbtest.GossipOf("site-b", sent), dbtest.After(3*time.Second))
			errs <- err
		}()
		// In PostgreSQL, wait until the newer heartbeat waits for the lock, so that it is recorded first.
		for waiting := 0; dbtest.DB(s).Dialect.Name == "postgres" && waiting <= i; {
			if err := dbtest.DB(s).Reader.QueryRowContext(t.Context(),
				"SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'").
				Scan(&waiting); err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := hold.Commit(); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if err := <-errs; err != nil {
			t.Fatal(err)
		}
	}
	dbtest.Equal(t, "sent at", dbtest.SiteNamed(t, s, "site-b").HeartbeatSentAt, dbtest.After(2*time.Second))
}

func concurrentFirstGossipIsReportedOnce(t *testing.T, f dbtest.Fixture) {
	stores := f.Replicas(t, 2)
	for round := range 5 {
		peer := federation.SiteID(fmt.Sprint("peer-", round))
		first := 0
		for _, r := range dbtest.AtOnce(t, 6, func(i int) (meshdb.GossipResult, error) {
			return dbtest.RecordGossip(t.Context(), stores[i%2],
				dbtest.GossipOf(peer, dbtest.After(time.Duration(i)*time.Millisecond)), dbtest.After(time.Second))
		}) {
			if r.FirstSeen {
				first++
			}
		}
		dbtest.Equal(t, "first seen", first, 1)
	}
	dbtest.Equal(t, "events", len(events(t, stores[0])), 5)
}

func silenceDowngradesStatus(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	dbtest.Must(s.RecordOwnHeartbeat(t.Context(), dbtest.Own, dbtest.T0))(t)
	dbtest.MustRecordGossip(t, s, dbtest.GossipOf("site-b", dbtest.T0), dbtest.T0)
	dbtest.MustRecordGossip(t, s, dbtest.GossipOf("site-c", dbtest.T0), dbtest.After(30*time.Second))
	dbtest.ClearOutbox(t, s)
	site, link := federation.SiteTransition, federation.LinkTransition
	for _, step := range []struct {
		name string
		at   time.Duration
		want []meshdb.Change
	}{
		{"a microsecond before the threshold nothing changes", 45*time.Second - time.Microsecond, nil},
		{"at the threshold, silent sites and links are degraded", 45 * time.Second, []meshdb.Change{
			change(site, "site-a", "online", "degraded", dbtest.After(45*time.Second), 45),
			change(site, "site-b", "online", "degraded", dbtest.After(45*time.Second), 45),
			change(link, "link-site-a-site-b", "healthy", "degraded", dbtest.After(45*time.Second), 45),
		}},
		{"a second check changes nothing", 45 * time.Second, nil},
		{"later they are down, others directly from healthy", 160 * time.Second, []meshdb.Change{
			change(site, "site-a", "degraded", "offline", dbtest.After(160*time.Second), 160),
			change(site, "site-b", "degraded", "offline", dbtest.After(160*time.Second), 160),
			change(site, "site-c", "online", "offline", dbtest.After(160*time.Second), 130),
			change(link, "link-site-a-site-b", "degraded", "down", dbtest.After(160*time.Second), 160),
			change(link, "link-site-a-site-c", "healthy", "down", dbtest.After(160*time.Second), 130),
		}},
		{"a status that is down stays", time.Hour, nil},
	} {
		dbtest.Equal(t, step.name,
			dbtest.Must(s.DowngradeSilent(t.Context(), dbtest.Own.ID, dbtest.After(step.at), dbtest.Ages))(t), step.want)
		queued := events(t, s)
		dbtest.Equal(t, step.name+": events", len(queued), len(step.want))
		for _, c := range step.want {
			id := fmt.Sprintf("%s.%s.%s.%d", c.Kind, c.ID, c.To, c.At.UnixMicro())
			dbtest.Equal(t, step.name+": "+id, queued[id], federation.Event{Kind: c.Kind, At: c.At, Transition: &c.Transition})
		}
		dbtest.ClearOutbox(t, s)
	}
	dbtest.Equal(t, "site-b", dbtest.SiteNamed(t, s, "site-b").Status, federation.Offline)
	dbtest.Equal(t, "a link", dbtest.Must(s.Links(t.Context()))(t)[0].Status, federation.Down)
}

func concurrentDowngradesReportEachChangeOnce(t *testing.T, f dbtest.Fixture) {
	stores := f.Replicas(t, 3)
	const peers = 8
	for i := range peers {
		dbtest.MustRecordGossip(t, stores[0], dbtest.GossipOf(federation.SiteID(fmt.Sprint("peer-", i)), dbtest.T0),
			dbtest.T0)
	}
	dbtest.ClearOutbox(t, stores[0])
	got := map[string]int{}
	for _, changes := range dbtest.AtOnce(t, 9, func(i int) ([]meshdb.Change, error) {
		return stores[i%3].DowngradeSilent(t.Context(), dbtest.Own.ID, dbtest.After(time.Minute), dbtest.Ages)
	}) {
		for _, c := range changes {
			got[c.ID]++
		}
	}
	dbtest.Equal(t, "changed sites and links", len(got), 2*peers)
	for id, n := range got {
		if n != 1 {
			t.Errorf("%d callers got the change of %s", n, id)
		}
	}
	dbtest.Equal(t, "events", len(events(t, stores[0])), 2*peers)
}

// A site whose heartbeat arrives in time must stay online, in any order of the two calls.
func newGossipPreventsConcurrentDowngrade(t *testing.T, f dbtest.Fixture) {
	stores := f.Replicas(t, 2)
	const peers = 6
	peer := func(i int) federation.SiteID { return federation.SiteID(fmt.Sprint("peer-", i)) }
	for i := range peers {
		dbtest.MustRecordGossip(t, stores[0], dbtest.GossipOf(peer(i), dbtest.T0), dbtest.T0)
	}
	for round := 1; round <= 10; round++ {
		now := dbtest.After(time.Duration(round) * time.Minute)
		dbtest.AtOnce(t, peers+3, func(i int) (any, error) {
			if i < peers {
				return dbtest.RecordGossip(t.Context(), stores[i%2], dbtest.GossipOf(peer(i), now), now)
			}
			return stores[i%2].DowngradeSilent(t.Context(), dbtest.Own.ID, now, dbtest.Ages)
		})
		for i := range peers {
			if got := dbtest.SiteNamed(t, stores[0], peer(i)); got.Status != federation.Online ||
				!got.LastHeartbeatAt.Equal(now) {
				t.Fatalf("round %d: the result is %+v", round, got)
			}
		}
		for _, l := range dbtest.Must(stores[0].Links(t.Context()))(t) {
			if l.Status != federation.Healthy {
				t.Fatalf("round %d: the result is %+v", round, l)
			}
		}
	}
}

func silenceIsMeasuredFromClockCorrection(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	ahead := dbtest.After(time.Hour)
	dbtest.Must(s.RecordOwnHeartbeat(t.Context(), dbtest.Own, ahead))(t)
	dbtest.MustRecordGossip(t, s, dbtest.GossipOf("site-b", ahead), ahead)
	dbtest.MustRecordGossip(t, s, dbtest.GossipOf("site-c", dbtest.T0), dbtest.After(federation.FreshEcho))
	heard := func(what string, b, c time.Time) {
		t.Helper()
		for _, l := range dbtest.Must(s.Links(t.Context()))(t) {
			want := map[string]time.Time{dbtest.LinkAB: b, "link-site-a-site-c": c}[l.ID]
			if site := dbtest.SiteNamed(t, s, l.Peer(dbtest.Own.ID)); !l.LastHeartbeatAt.Equal(want) ||
				!site.LastHeartbeatAt.Equal(want) {
				t.Errorf("%s: %s has its last heartbeat at %v, its site at %v, want %v", what, l.ID, l.LastHeartbeatAt,
					site.LastHeartbeatAt, want)
			}
		}
	}
	dbtest.Equal(t, "the correction changes no status",
		dbtest.Must(s.DowngradeSilent(t.Context(), dbtest.Own.ID, dbtest.T0, dbtest.Ages))(t), []meshdb.Change(nil))
	heard("after the correction", dbtest.T0, dbtest.After(federation.FreshEcho))
	dbtest.Equal(t, "the own site", *dbtest.SiteNamed(t, s, dbtest.Own.ID).LastHeartbeatAt, dbtest.T0)
	if changes := dbtest.Must(s.DowngradeSilent(t.Context(), dbtest.Own.ID, dbtest.After(dbtest.Ages.Down),
		dbtest.Ages))(t); len(changes) != 5 {
		t.Errorf("missing heartbeats after the correction are not detected: %+v", changes)
	}
	if l := dbtest.Must(s.Links(t.Context()))(t)[0]; l.Status != federation.Down || l.Cause != federation.HeartbeatLate {
		t.Errorf("the link is %s (%s)", l.Status, l.Cause)
	}
	now := dbtest.After(dbtest.Ages.Down + time.Second)
	next := dbtest.GossipOf("site-b", now)
	next.Number = 1
	dbtest.MustRecordGossip(t, s, next, now)
	if l := dbtest.Must(s.Links(t.Context()))(t)[0]; l.Status != federation.Healthy || !l.LastHeartbeatAt.Equal(now) {
		t.Errorf("gossip after the correction has no effect: %+v", l)
	}
}

func downgradeNeverImprovesStatus(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	dbtest.MustRecordGossip(t, s, dbtest.GossipOf("site-b", dbtest.T0), dbtest.T0)
	dbtest.Must(s.DowngradeSilent(t.Context(), dbtest.Own.ID, dbtest.After(time.Hour), dbtest.Ages))(t)
	dbtest.Equal(t, "with the clock set back",
		dbtest.Must(s.DowngradeSilent(t.Context(), dbtest.Own.ID, dbtest.After(50*time.Second), dbtest.Ages))(t),
		[]meshdb.Change(nil))
	dbtest.Equal(t, "status", dbtest.SiteNamed(t, s, "site-b").Status, federation.Offline)
}
