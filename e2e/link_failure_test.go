package e2e_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// transitions records the status changes in the event stream of a site.
type transitions struct {
	mu  sync.Mutex
	all []federation.Transition
}

func (tr *transitions) follow(t *testing.T, c *apiclient.Client) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	t.Cleanup(func() { cancel(); <-done })
	go func() {
		defer close(done)
		err := c.Events(ctx, "0", func(_ string, e federation.Event) error { // starts with the first event
			if e.Transition != nil {
				tr.mu.Lock()
				defer tr.mu.Unlock()
				tr.all = append(tr.all, *e.Transition)
			}
			return nil
		})
		if ctx.Err() == nil {
			t.Errorf("the event stream ended: %v", err)
		}
	}()
}

func (tr *transitions) find(id, from, to string) (found []federation.Transition) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	for _, s := range tr.all {
		if s.ID == id && s.From == from && s.To == to {
			found = append(found, s)
		}
	}
	return found
}

// eachOnce checks that no transition of a site is published twice: each one starts at the status that the previous one
// has reached. It does not count them, because late heartbeats on a busy machine cause further transitions.
func (tr *transitions) eachOnce(t *testing.T, site string) {
	t.Helper()
	tr.mu.Lock()
	defer tr.mu.Unlock()
	at := string(federation.Online)
	for _, s := range tr.all {
		if s.ID != site {
			continue
		}
		if s.From != at || s.To == at {
			t.Errorf("%s changes from %s to %s, but was %s", site, s.From, s.To, at)
		}
		at = s.To
	}
}

// chained checks that the transitions of a link lead from healthy to down and back without a gap, each with its cause.
// A change of only the cause is a transition too.
func (tr *transitions) chained(t *testing.T, link string) {
	t.Helper()
	natstest.Eventually(t, "the transitions of "+link+" are complete", func() bool {
		tr.mu.Lock()
		defer tr.mu.Unlock()
		at, cause, down := string(federation.Healthy), federation.Cause(""), false
		for _, s := range tr.all {
			if s.ID != link {
				continue
			}
			if s.From != at {
				t.Fatalf("a transition from %s follows one to %s", s.From, at)
			}
			if s.To == at && s.Cause == cause {
				t.Fatalf("a transition to %s with the cause %q changes nothing", s.To, s.Cause)
			}
			if (s.To == string(federation.Healthy)) != (s.Cause == "") {
				t.Fatalf("the transition to %s has the cause %q", s.To, s.Cause)
			}
			at, cause, down = s.To, s.Cause, down || s.To == string(federation.Down)
		}
		return down && at == string(federation.Healthy)
	})
}

func TestSitesExchangeMissedAlertsAfterLinkFailure(t *testing.T) {
	t.Parallel()
	for name, mode := range map[string]linkproxy.Mode{"cut": linkproxy.Cut, "black hole": linkproxy.BlackHole} {
		t.Run(name, func(t *testing.T) {
			t.Parallel() // the tests mostly wait
			silence(t, mode)
		})
	}
}

// The ages of the last heartbeat at which a peer is degraded and offline in [silence].
const degradedSeconds, downSeconds = 4, 8

// silentPeer returns the status of the only peer of site i. It checks that neither the peer nor the link to it has a
// better status than the age of the last heartbeat allows.
func (m mesh) silentPeer(t *testing.T, i int, link string) federation.SiteStatus {
	t.Helper()
	topology := m.topology(t, i)
	peer := topology.Sites[slices.IndexFunc(topology.Sites, func(s federation.Site) bool { return s.ID == meshtest.SiteID(1-i) })]
	age := topology.GeneratedAt.Sub(*peer.LastHeartbeatAt).Seconds()
	if age >= degradedSeconds && peer.Status == federation.Online || age >= downSeconds && peer.Status != federation.Offline {
		t.Fatalf("site %d shows its peer as %s after %v s", i, peer.Status, age)
	}
	if peer.Status != federation.Online && m.link(t, i, link) == federation.Healthy {
		t.Fatalf("site %d shows its peer as %s, but the link as healthy", i, peer.Status)
	}
	return peer.Status
}

func silence(t *testing.T, mode linkproxy.Mode) {
	m, proxy := proxied(t, meshtest.Options{Settings: []string{
		fmt.Sprint("FEDERATION_DEGRADED_AFTER_SECONDS=", degradedSeconds), fmt.Sprint("FEDERATION_DOWN_AFTER_SECONDS=", downSeconds),
	}})
	const link = "link-site-a-site-b"
	natstest.Eventually(t, "the link is healthy, and each site lists the other", func() bool {
		return m.link(t, 0, link) == federation.Healthy && m.link(t, 1, link) == federation.Healthy &&
			m.status(t, 0, "site-b") == federation.Online && m.status(t, 1, "site-a") == federation.Online
	})
	var published [2]transitions
	for i := range published {
		published[i].follow(t, m.api[i])
	}

	proxy.Set(mode)
	raised := 0
	// The requests can miss the short status degraded. The published transitions prove below that both sites had it.
	natstest.Eventually(t, "the peer is offline", func() bool {
		for i := range 2 { // local alerts must be accepted all the time
			m.raise(t, i, alert(fmt.Sprintf("alone %d", raised), federation.High))
		}
		raised++
		atA, atB := m.silentPeer(t, 0, link), m.silentPeer(t, 1, link)
		return atA == federation.Offline && atB == federation.Offline
	})
	// A request shows the current status immediately, but the transition is published at the next check. Do not restore
	// the link before that.
	natstest.Eventually(t, "both sites have published that the other one is offline", func() bool {
		for i := range published {
			if m.link(t, i, link) != federation.Down ||
				len(published[i].find(string(meshtest.SiteID(1-i)), "degraded", "offline")) == 0 {
				return false
			}
		}
		return true
	})
	for i := range 2 {
		if got := m.total(t, i, ""); got != raised {
			t.Fatalf("without the link site %d has %d alerts, but accepted %d", i, got, raised)
		}
		if got := m.status(t, i, meshtest.SiteID(i)); got != federation.Online {
			t.Errorf("site %d shows itself as %s", i, got)
		}
	}

	proxy.Set(linkproxy.Pass)
	natstest.Eventually(t, "the link is healthy again", func() bool {
		return m.link(t, 0, link) == federation.Healthy && m.link(t, 1, link) == federation.Healthy &&
			m.status(t, 0, "site-b") == federation.Online && m.status(t, 1, "site-a") == federation.Online
	})
	for i := range 2 {
		natstest.Eventually(t, "no alert is missing", func() bool {
			return m.total(t, i, "federation:"+string(meshtest.SiteID(1-i))) >= raised
		})
	}
	for i := range 2 { // a repeated alert would arrive before the markers
		m.raise(t, 1-i, alert("the marker", federation.High))
		natstest.Eventually(t, "the marker has arrived", func() bool {
			return len(m.titled(t, i, "the marker")) == i+1
		})
		times := map[string]int{}
		for _, a := range every(t, m.api[i], "") {
			times[a.Title]++
		}
		for n := range raised {
			if got := times[fmt.Sprintf("alone %d", n)]; got != 2 {
				t.Fatalf("site %d has alert %d %d times, want its own one and the one of the peer", i, n, got)
			}
		}
	}
	for i := range published {
		peer := string(meshtest.SiteID(1 - i))
		for _, c := range []struct {
			id, from, to string
			least        float64 // age of the last heartbeat
		}{
			{peer, "online", "degraded", degradedSeconds}, {peer, "degraded", "offline", downSeconds},
			{peer, "offline", "online", 0},
		} {
			natstest.Eventually(t, fmt.Sprintf("site %d publishes that %s changes from %s to %s", i, c.id, c.from, c.to),
				func() bool { return len(published[i].find(c.id, c.from, c.to)) > 0 })
			for _, s := range published[i].find(c.id, c.from, c.to) {
				if age := s.HeartbeatAgeSeconds; age < c.least {
					t.Errorf("site %d: %s went from %s to %s at the age of %v s", i, c.id, c.from, c.to, age)
				}
			}
		}
		published[i].eachOnce(t, peer)
		published[i].chained(t, link)
	}
}
