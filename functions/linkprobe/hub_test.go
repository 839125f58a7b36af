package linkprobe_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	conf "github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/simtime"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// storeInStar returns the database of a site whose peers are connected to site-a, except for site-g, which names
// no hub.
func storeInStar(t *testing.T, own federation.SiteID) *store.Store {
	t.Helper()
	st := storetest.Open(t)
	storetest.AddPeer(t, st, own, "site-g", time.Now())
	if _, err := st.RecordOwnHeartbeat(t.Context(), natstest.Identity(own), time.Now()); err != nil {
		t.Fatal(err)
	}
	for _, id := range []federation.SiteID{"site-a", "site-b", "site-c", "site-d", "site-e"} {
		g := federation.Gossip{SiteID: id, SiteName: string(id), SentAt: time.Now(), Reach: &federation.Reach{}}
		if id != "site-a" {
			g.Hub = "site-a"
		}
		var err error
		if id == own {
			err = st.SetHub(t.Context(), own, g.Hub)
		} else {
			_, err = st.RecordGossips(t.Context(), own, []federation.Gossip{g}, time.Now(), ages)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	for range 8 {
		echoes := map[string]federation.Echo{}
		for _, peer := range []federation.SiteID{"site-a", "site-c", "site-d", "site-g"} {
			echoes[federation.LinkID(own, peer)] = federation.Echo{At: time.Now(), Outcome: federation.Answered, PeerAt: time.Now()}
		}
		if _, err := st.RecordEchoes(t.Context(), own, echoes, time.Now(), ages); err != nil {
			t.Fatal(err)
		}
	}
	return st
}

// It is not parallel, because the tests with thousands of peers make echoes late.
func TestSiteWithRareEchoesFindsSilentPeerWhileItsHubIsStopped(t *testing.T) {
	natstest.Long(t)
	hub := natstest.StartHub(t, conf.DevHub)
	leaf := natstest.StartLeaf(t, conf.DevLeaf, hub)
	natstest.AwaitLeaf(t, hub, leaf)
	var silent atomic.Value
	for _, peer := range []string{"site-c", "site-d", "site-e", "site-g"} {
		onEcho(t, hub, peer, func(msg *nats.Msg) {
			if silent.Load() != msg.Subject {
				if err := msg.Respond([]byte(`{"at":"` + time.Now().Format(time.RFC3339Nano) + `"}`)); err != nil {
					t.Log(err) // an echo can outlast the connection
				}
			}
		})
	}
	const never = 1000 * time.Hour
	a := startWith(t, hub, "site-a", storeInStar(t, "site-a"), never)
	b := startWith(t, leaf, "site-b", storeInStar(t, "site-b"), never)
	natstest.Eventually(t, "site-b relies on its hub", func() bool {
		return b.link(t, "site-c").Probe.EverySeconds > 0 && b.link(t, "site-d").Probe.EverySeconds > 0
	})
	for _, l := range []federation.Link{b.link(t, "site-a"), b.link(t, "site-g"), a.link(t, "site-c")} {
		if l.Probe.EverySeconds != 0 {
			t.Errorf("%s gets an echo every %d s, want one per second", l.ID, l.Probe.EverySeconds)
		}
	}
	a.stop()
	silent.Store(subject.Echo("site-d"))
	b.awaitLink(t, "site-d", federation.LinkDegraded, federation.EchoLost)
	b.awaitLink(t, "site-c", federation.Healthy, "")
}

func TestFaultBetweenOnlyTwoSitesIsFound(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		s, st := natstest.Start(t, "site-b"), storeInStar(t, "site-b")
		hub := federation.Gossip{
			SiteID: "site-a", SiteName: "site-a", Number: 1, Roster: &federation.RosterState{}, Reach: &federation.Reach{IsHub: true},
		}
		if _, err := st.RecordGossips(t.Context(), "site-b", []federation.Gossip{hub}, time.Now(), ages); err != nil {
			t.Fatal(err)
		}
		var isSilent atomic.Bool
		for _, peer := range []string{"site-a", "site-c", "site-d", "site-e", "site-g"} {
			onEcho(t, s, peer, func(msg *nats.Msg) {
				if peer == "site-c" && isSilent.Load() {
					return
				}
				if err := msg.Respond([]byte(`{"at":"` + time.Now().Format(time.RFC3339Nano) + `"}`)); err != nil {
					t.Error(err)
				}
			})
		}
		b := startWith(t, s, "site-b", st, 15*time.Second)
		natstest.Eventually(t, "site-b relies on its hub", func() bool { return b.link(t, "site-c").Probe.EverySeconds > 0 })
		isSilent.Store(true)
		b.awaitLink(t, "site-c", federation.LinkDegraded, federation.EchoLost)
		if l := b.link(t, "site-d"); l.Status != federation.Healthy || l.Probe.EverySeconds == 0 {
			t.Errorf("another link is %s, with an echo every %d s", l.Status, l.Probe.EverySeconds)
		}
		isSilent.Store(false)
		b.awaitLink(t, "site-c", federation.Healthy, "")
	})
}
