package linkprobe

import (
	"errors"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestLinkBehindHubTakesStateOfItsPath(t *testing.T) {
	t.Parallel()
	const own, primary, standby, peer = "lyon", "berlin", "london", "oslo"
	const answered, lost, disconnected = federation.Answered, federation.Lost, federation.Disconnected
	st, ctx, now := storetest.Open(t), t.Context(), time.Now()
	p := prober{
		store: st.MeshTables, thresholds: federation.Thresholds{Degraded: time.Hour, Down: 2 * time.Hour},
		bus: natstest.Bus(t, natstest.Start(t, own), own, "linkprobe"), following: new(sync.Mutex),
		log: slog.New(slog.DiscardHandler), now: func() time.Time { return now },
	}
	_, failed := st.RecordOwnHeartbeat(ctx, natstest.Identity(own), now)
	beat := func(site federation.SiteID, ofPeer federation.EchoOutcome) {
		g := federation.Gossip{SiteID: site, SiteName: string(site), SentAt: now, Roster: &federation.RosterState{}}
		g.Reach = &federation.Reach{IsHub: site != peer, Unreached: map[federation.SiteID]federation.EchoOutcome{peer: ofPeer}}
		_, err := st.RecordGossips(ctx, own, []federation.Gossip{g}, now, p.thresholds)
		failed = errors.Join(failed, err)
	}
	echo := func(site federation.SiteID, outcomes ...federation.EchoOutcome) {
		for _, o := range outcomes {
			e := federation.Echo{At: now, PeerAt: now, Outcome: o, Every: 3 * time.Hour}
			_, err := st.RecordEchoes(ctx, own, map[string]federation.Echo{federation.LinkID(own, site): e}, now, p.thresholds)
			failed = errors.Join(failed, err)
		}
	}
	connect := func(hub federation.SiteID) { failed = errors.Join(failed, st.SetHub(ctx, own, hub)) }
	for _, site := range []federation.SiteID{primary, standby, peer} {
		beat(site, "")
		echo(site, answered)
	}
	for _, step := range []struct {
		name string
		do   func()
		want federation.LinkStatus
	}{
		{"all links work", func() { connect(primary) }, federation.Healthy},
		{"the hub stalls", func() { echo(primary, lost, lost) }, federation.LinkDegraded},
		{"it answers again", func() { echo(primary, answered, answered, answered) }, federation.Healthy},
		{"the other hub misses the peer", func() { beat(standby, disconnected) }, federation.Healthy},
		{"the hub misses the peer", func() { beat(standby, ""); beat(primary, disconnected) }, federation.Down},
		{"a newer echo is answered", func() { echo(peer, answered) }, federation.Healthy},
		{"the hub repeats its report", func() { beat(primary, disconnected) }, federation.Healthy},
		{"only the pair loses echoes", func() { echo(peer, lost, lost); beat(primary, "") }, federation.LinkDegraded},
		{"the pair works again", func() { echo(peer, answered, answered, answered) }, federation.Healthy},
		{"the hub is killed", func() { echo(primary, disconnected) }, federation.Down},
		{"the standby has an old report", func() { echo(standby, answered); connect(standby) }, federation.Down},
		{"it reaches the peer", func() { beat(standby, "") }, federation.Healthy},
		{"a report has expired", func() { beat(standby, lost); now = now.Add(time.Hour); beat(peer, "") }, federation.Healthy},
		{"the heartbeat is late", func() { now = now.Add(time.Hour); beat(standby, "") }, federation.LinkDegraded},
	} {
		now = now.Add(time.Second)
		step.do()
		failed = errors.Join(failed, p.followHub(ctx))
		links, err := st.LinksTo(ctx, own, []federation.SiteID{peer})
		if err := errors.Join(failed, err); err != nil {
			t.Fatal(err)
		}
		if got := links[0].At(now, p.thresholds).Status; got != step.want {
			t.Fatalf("%s: the link is %s, want %s", step.name, got, step.want)
		}
	}
}
