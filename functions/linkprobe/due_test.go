package linkprobe

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// secondaryOfLargeMesh returns the prober of site-b, whose peers are site-a and 50 further ones in relay mode.
func secondaryOfLargeMesh(t *testing.T, now func() time.Time) prober {
	t.Helper()
	st, bus := storetest.Open(t), natstest.Bus(t, natstest.Start(t, "site-b"), "site-b", "linkprobe")
	storetest.AddPeer(t, st, "site-b", "site-a", now())
	storetest.AddPeers(t, st, "site-b", 50, now())
	routes, err := st.Routes(t.Context(), bus.Site())
	if err != nil {
		t.Fatal(err)
	}
	for i := range 50 {
		routes.To[storetest.NumberedSite(i)], routes.From[storetest.NumberedSite(i)] = meshdb.RelayedPeer{}, true
	}
	return prober{
		relayedInterval: time.Minute, store: st.MeshTables, bus: bus, now: now, lastFullRound: new(atomic.Int64),
		log: slog.New(slog.DiscardHandler), buffer: &buffer{},
		routes: func(context.Context, federation.Identity) (meshdb.Routes, error) { return routes, nil },
	}
}

func TestLargeMeshLimitsEchoesAndProbesEveryLink(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC)
	p := secondaryOfLargeMesh(t, func() time.Time { return now })
	probed := map[federation.SiteID]bool{}
	for second := range 21 {
		due, _, err := p.due(t.Context())
		limit := 1
		if second%5 == 0 {
			limit += 12
		}
		if err != nil || len(due) > limit || due["site-a"] != time.Second {
			t.Fatalf("second %d: got %v with the error %v, want up to %d peers with site-a", second, due, err, limit)
		}
		echoes := map[string]federation.Echo{}
		for peer := range due { // after one lost echo, a link stays due
			probed[peer] = true
			echoes[federation.LinkID("site-b", peer)] = federation.Echo{At: now, Outcome: federation.Lost}
		}
		if _, err := p.store.RecordEchoes(t.Context(), "site-b", echoes, now, p.thresholds); err != nil {
			t.Fatal(err)
		}
		now = now.Add(time.Second)
	}
	if len(probed) != 51 {
		t.Errorf("%d peers got an echo, want 51", len(probed))
	}
}

func TestRecheckStopsWhenManyEchoesAreLate(t *testing.T) {
	t.Parallel()
	p := secondaryOfLargeMesh(t, time.Now)
	echoes := make(chan *nats.Msg, 51*maxRechecks)
	if _, err := p.bus.Conn().ChanSubscribe(subject.Echo("*"), echoes); err != nil {
		t.Fatal(err)
	}
	if _, err := p.recheck(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := p.bus.Conn().Flush(); err != nil {
		t.Fatal(err)
	}
	if len(echoes) == 0 || len(echoes) > 51 {
		t.Errorf("got %d echoes, want one round for 51 peers", len(echoes))
	}
}

func TestStarvedSitePostponesOnlyEchoesOfWorkingLinks(t *testing.T) {
	t.Parallel()
	const own, hub, working, silent = "lyon", "berlin", "oslo", "rome"
	st, ctx, start, isStarved := storetest.Open(t), t.Context(), time.Now(), false
	now := start
	p := prober{
		store: st.MeshTables, thresholds: federation.Thresholds{Degraded: time.Hour, Down: 2 * time.Hour},
		bus: natstest.Bus(t, natstest.Start(t, own), own, "linkprobe"), following: new(sync.Mutex), routes: st.Routes,
		relayedInterval: 15 * time.Second, buffer: &buffer{}, links: &slowLinks{}, lastFullRound: new(atomic.Int64),
		log: slog.New(slog.DiscardHandler), now: func() time.Time { return now }, isStarved: func() bool { return isStarved },
	}
	_, err := st.RecordOwnHeartbeat(ctx, natstest.Identity(own), now)
	for _, site := range []federation.SiteID{hub, working, silent} {
		g := federation.Gossip{SiteID: site, SiteName: string(site), SentAt: now, Roster: &federation.RosterState{}}
		g.Reach = &federation.Reach{IsHub: site == hub, Unreached: map[federation.SiteID]federation.EchoOutcome{silent: federation.Lost}}
		e := federation.Echo{At: now, PeerAt: now, Outcome: federation.Answered, Every: p.relayedInterval}
		_, errGossip := st.RecordGossips(ctx, own, []federation.Gossip{g}, now, p.thresholds)
		_, errEcho := st.RecordEchoes(ctx, own, map[string]federation.Echo{federation.LinkID(own, site): e}, now, p.thresholds)
		err = errors.Join(err, errGossip, errEcho)
	}
	now = now.Add(time.Second)
	if err := errors.Join(err, st.SetHub(ctx, own, hub), p.followHub(ctx)); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		age                        time.Duration
		isStarved, isDue, isHubDue bool
	}{
		{4 * time.Second, true, false, false}, {5 * time.Second, true, false, true},
		{time.Minute, false, true, true}, {time.Minute, true, false, true}, {121 * time.Second, true, true, true},
	} {
		now, isStarved = start.Add(c.age), c.isStarved
		due, _, err := p.due(ctx)
		if _, isDue := due[working]; err != nil || isDue != c.isDue || (due[hub] > 0) != c.isHubDue ||
			c.age >= time.Minute && due[silent] == 0 {
			t.Errorf("%+v: got %v with the error %v", c, due, err)
		}
	}
}
