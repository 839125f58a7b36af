package store_test

import (
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestEchoOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		echoesChangeLinkStatus,
		newCauseIsRecordedAsTransition,
		newCauseIsReportedOnce,
		oneWayFailureIsVisibleInViewOfPeer,
	)
}

func onlyLink(t *testing.T, s *store.Store) federation.Link {
	t.Helper()
	links := dbtest.Must(s.Links(t.Context()))(t)
	if len(links) != 1 {
		t.Fatalf("there are %d links", len(links))
	}
	return links[0]
}

func echoesChangeLinkStatus(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	dbtest.MustRecordGossip(t, s, dbtest.GossipOf("site-b", dbtest.T0), dbtest.T0)
	at := dbtest.T0
	step := func(o federation.EchoOutcome, want federation.LinkStatus, cause federation.Cause, changes int) {
		t.Helper()
		at = at.Add(time.Second)
		if got := dbtest.Echoed(t, s, o, at); len(got) != changes {
			t.Errorf("after %s there are the changes %+v, want %d", o, got, changes)
		}
		if l := onlyLink(t, s); l.Status != want || l.Cause != cause {
			t.Errorf("after %s the link is %s (%s), want %s (%s)", o, l.Status, l.Cause, want, cause)
		}
	}
	step(federation.Answered, federation.Healthy, "", 0)
	step(federation.Lost, federation.Healthy, "", 0)
	step(federation.Lost, federation.LinkDegraded, federation.EchoLost, 1)

	// A heartbeat still arrives, so only one direction has failed. The link must stay degraded.
	if got := dbtest.MustRecordGossip(t, s, dbtest.GossipOf("site-b", at),
		at.Add(time.Millisecond)); len(got.Transitions) != 0 {
		t.Errorf("a heartbeat has changed the status of the link: %+v", got.Transitions)
	}
	step(federation.Disconnected, federation.Down, federation.TransportDisconnected, 1)
	step(federation.Answered, federation.Down, federation.TransportDisconnected, 0)
	step(federation.Answered, federation.Down, federation.TransportDisconnected, 0)
	step(federation.Answered, federation.Healthy, "", 1)

	l := onlyLink(t, s).At(at, dbtest.Ages)
	if l.Latency == nil || l.Latency.Echoes != 3 || *l.Latency.MedianMs != 3 || len(l.Probe.Trips) != 7 {
		// the latency includes only the echoes since the peer is reachable again
		t.Errorf("the latency is %+v", l.Latency)
	}
	before, known, ts, err := s.LinkHistory(t.Context(), dbtest.Own.ID, dbtest.LinkAB, dbtest.T0.Add(4*time.Second), 10)
	if err != nil || before != federation.LinkDegraded || !known.Equal(dbtest.T0) || len(ts) != 2 {
		t.Errorf("the history from the second change is %s, %v, %+v: %v", before, known, ts, err)
	}
	before, _, ts, err = s.LinkHistory(t.Context(), dbtest.Own.ID, dbtest.LinkAB, dbtest.T0, 1)
	if err != nil || before != federation.Down || len(ts) != 1 || ts[0].To != string(federation.Healthy) {
		t.Errorf("the newest change is %s, %+v: %v", before, ts, err)
	}
	before, _, ts, err = s.LinkHistory(t.Context(), dbtest.Own.ID, dbtest.LinkAB, at.Add(time.Hour), 10)
	if err != nil || before != federation.Healthy || len(ts) != 0 {
		t.Errorf("the history after all changes is %s, %+v: %v", before, ts, err)
	}
	_, _, _, err = s.LinkHistory(t.Context(), dbtest.Own.ID, "link-site-a-unknown", dbtest.T0, 10)
	dbtest.IsFault(t, err, fault.NotFound, "there is no link")

	var causes []federation.Cause
	for _, e := range events(t, s) {
		if e.Transition != nil && e.Transition.ID == dbtest.LinkAB {
			causes = append(causes, e.Transition.Cause)
		}
	}
	if len(causes) != 3 {
		t.Errorf("the causes in the events are %v", causes)
	}

	// Without new echoes, only the heartbeat counts.
	step(federation.Disconnected, federation.Down, federation.TransportDisconnected, 1)
	later := at.Add(20 * time.Second)
	dbtest.MustRecordGossip(t, s, dbtest.GossipOf("site-b", later), later)
	if l := onlyLink(t, s); l.Status != federation.Healthy || l.Cause != "" {
		t.Errorf("with an old echo the link is %s (%s)", l.Status, l.Cause)
	}
}

// A new cause is a transition, even if the status stays the same. A repeated cause is not.
func newCauseIsRecordedAsTransition(t *testing.T, f dbtest.Fixture) {
	const d, down = string(federation.LinkDegraded), string(federation.Down)
	s := f.Migrated(t)
	dbtest.MustRecordGossip(t, s, dbtest.GossipOf("site-b", dbtest.T0), dbtest.T0)
	at := dbtest.T0
	var reported []federation.Transition
	found := func(changes []meshdb.Change) {
		for _, c := range changes {
			if c.Kind == federation.LinkTransition {
				reported = append(reported, federation.Transition{From: c.From, To: c.To, Cause: c.Cause})
			}
		}
	}
	echo := func(outcomes ...federation.EchoOutcome) {
		t.Helper()
		for _, o := range outcomes {
			at = at.Add(time.Second)
			found(dbtest.Echoed(t, s, o, at))
		}
	}
	echo(federation.Disconnected, federation.Disconnected, federation.Refused, federation.Refused, federation.Disconnected)
	found(dbtest.MustRecordGossip(t, s,
		federation.Gossip{SiteID: "site-b", SiteName: "B", Tier: "secondary", SentAt: at, Leaving: true}, at).Transitions)
	echo(federation.Disconnected, federation.Lost)
	at = at.Add(time.Second)
	// the site has returned, but its leafnode is disconnected
	found(dbtest.MustRecordGossip(t, s, dbtest.GossipOf("site-b", at), at).Transitions)
	echo(federation.Answered, federation.Answered, federation.Answered)
	at = at.Add(dbtest.Ages.Degraded)
	echo(federation.Lost, federation.Lost, federation.Lost)
	at = at.Add(federation.FreshEcho + time.Second) // no new echoes
	for range 2 {
		found(dbtest.Must(s.DowngradeSilent(t.Context(), dbtest.Own.ID, at, dbtest.Ages))(t))
	}
	want := []federation.Transition{
		{From: "healthy", To: down, Cause: federation.TransportDisconnected},
		{From: down, To: down, Cause: federation.AuthRefused},
		{From: down, To: down, Cause: federation.PeerLeaving},
		{From: down, To: down, Cause: federation.AuthRefused},
		{From: down, To: "healthy"},
		{From: "healthy", To: d, Cause: federation.HeartbeatLate},
		{From: d, To: d, Cause: federation.EchoLost},
		{From: d, To: d, Cause: federation.HeartbeatLate},
	}
	dbtest.Equal(t, "reported transitions", reported, want)
	_, _, ts, err := s.LinkHistory(t.Context(), dbtest.Own.ID, dbtest.LinkAB, dbtest.T0, 100)
	stored := make([]federation.Transition, len(ts))
	for i, tr := range ts {
		stored[i] = federation.Transition{From: tr.From, To: tr.To, Cause: tr.Cause}
	}
	dbtest.Equal(t, "stored transitions", stored, want)
	published := 0
	for _, e := range events(t, s) {
		if e.Kind == federation.LinkTransition {
			published++
		}
	}
	if err != nil || published != len(want) {
		t.Errorf("%d events, want %d: %v", published, len(want), err)
	}
}

// If several replicas check at the same time, only one reports the new cause.
func newCauseIsReportedOnce(t *testing.T, f dbtest.Fixture) {
	stores := f.Replicas(t, 2)
	dbtest.MustRecordGossip(t, stores[0], dbtest.GossipOf("site-b", dbtest.T0), dbtest.T0)
	for i := range 3 {
		dbtest.Echoed(t, stores[0], federation.Lost, dbtest.After(dbtest.Ages.Degraded+time.Duration(i)*time.Second))
	}
	reported := 0
	for _, changes := range dbtest.AtOnce(t, 8, func(i int) ([]meshdb.Change, error) {
		return stores[i%2].DowngradeSilent(t.Context(), dbtest.Own.ID, dbtest.After(dbtest.Ages.Degraded+time.Minute),
			dbtest.Ages)
	}) {
		for _, c := range changes {
			if c.Kind == federation.LinkTransition {
				reported++
			}
		}
	}
	dbtest.Equal(t, "reported changes", reported, 1)
}

func oneWayFailureIsVisibleInViewOfPeer(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	g := dbtest.GossipOf("site-b", dbtest.T0)
	lost := federation.LinkView{
		Peer: dbtest.Own.ID, Status: federation.LinkDegraded, Cause: federation.EchoLost, At: dbtest.T0,
	}
	g.Links = []federation.LinkView{{Peer: "site-c", Status: federation.Healthy, At: dbtest.T0}, lost}
	dbtest.MustRecordGossip(t, s, g, dbtest.T0)
	l := onlyLink(t, s)
	if l.Status != federation.Healthy || l.PeerView == nil {
		t.Fatalf("the link is %+v", l)
	}
	dbtest.Equal(t, "view of the peer", *l.PeerView, lost)
}
