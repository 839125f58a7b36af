package e2e_test

import (
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// proxied starts two sites, and returns them with the line between them.
func proxied(t *testing.T, o meshtest.Options) (mesh, *linkproxy.Proxy) {
	t.Helper()
	m := start(t, o)
	return m, m.Sites[1].Line
}

// only returns the only link that site i knows.
func (m mesh) only(t *testing.T, i int) federation.Link {
	t.Helper()
	links := m.topology(t, i).Links
	if len(links) != 1 {
		return federation.Link{}
	}
	return links[0]
}

// bothSee waits until both sites show the link with a status and one of the causes.
func (m mesh) bothSee(t *testing.T, s federation.LinkStatus, causes ...federation.Cause) {
	t.Helper()
	natstest.Eventually(t, "both sites show the link as "+string(s), func() bool {
		for i := range 2 {
			l := m.only(t, i)
			ok := false
			for _, c := range causes {
				ok = ok || l.Cause == c
			}
			if l.Status != s || !ok {
				return false
			}
		}
		return true
	})
}

func TestInterruptedLinkShowsCauseBeforeHeartbeatIsLate(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	m, proxy := proxied(t, meshtest.Options{})
	m.bothSee(t, federation.Healthy, "")
	proxy.Set(linkproxy.Cut)
	m.bothSee(t, federation.Down, federation.TransportDisconnected)
	proxy.Set(linkproxy.Pass)
	m.bothSee(t, federation.Healthy, "")
	proxy.Set(linkproxy.BlackHole)
	// Soon the servers close the connection, which changes the cause.
	natstest.Eventually(t, "the sites show the lost echoes", func() bool {
		l := m.only(t, 0)
		return l.Status != federation.Healthy &&
			(l.Cause == federation.EchoLost || l.Cause == federation.TransportDisconnected)
	})
	m.bothSee(t, federation.Down, federation.TransportDisconnected)
	proxy.Set(linkproxy.Pass)
	m.bothSee(t, federation.Healthy, "")

	for i := range 2 {
		h, err := m.api[i].LinkHistory(t.Context(), "link-site-a-site-b", 1)
		if err != nil {
			t.Fatal(err)
		}
		downs := 0
		for _, tr := range h.Transitions {
			if tr.To == string(federation.Down) && tr.Cause == federation.TransportDisconnected {
				downs++
			}
		}
		if downs != 2 || h.Availability <= 0 || h.Availability >= 1 || h.DownSeconds <= 0 ||
			h.Transitions[0].To != string(federation.Healthy) {
			t.Errorf("site %d has the history %+v", i, h)
		}
	}
}

func TestWrongClockDegradesLinkButAlertsArrive(t *testing.T) {
	t.Parallel()
	m := start(t, meshtest.Options{Prepare: func(i int, s *meshtest.Site) {
		s.Now = func() time.Time { return time.Now().Add(time.Duration(i) * 10 * time.Minute) }
	}})
	m.bothSee(t, federation.LinkDegraded, federation.ClockSkew)
	if off := *m.only(t, 0).Latency.ClockOffsetMs; off < 590_000 || off > 610_000 {
		t.Errorf("site-a shows a clock offset of %v ms for site-b", off)
	}
	m.raise(t, 1, alert("from the future", federation.Critical))
	m.arrives(t, 0, "from the future")
}

// A secondary stays connected when another secondary is disconnected from the primary, so it learns of this only from
// the gossip of the primary. Scheduled probes are off, so that nothing else updates the link.
func TestSecondaryLearnsFromPrimaryThatAnotherSecondaryIsDisconnected(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	m := start(t, meshtest.Options{Sites: 3})
	const link = "link-site-b-site-c"
	is := func(s federation.LinkStatus, c federation.Cause) func() bool {
		return func() bool {
			for _, l := range m.topology(t, 2).Links {
				if l.ID == link {
					return l.Status == s && l.Cause == c && (s == federation.Down || l.Latency != nil && l.Latency.Echoes >= 3)
				}
			}
			return false
		}
	}
	natstest.Eventually(t, "the link is measured", is(federation.Healthy, ""))
	ticks, err := m.Sites[2].Bus(t, "site-c", "test").JetStream().Stream(t.Context(),
		subject.TickStream("site-c"))
	if err != nil {
		t.Fatal(err)
	}
	if err := ticks.Purge(t.Context(), jetstream.WithPurgeSubject(subject.Schedule("site-c", "linkprobe",
		"probe"))); err != nil {
		t.Fatal(err)
	}
	m.Sites[1].Line.Set(linkproxy.Cut)
	natstest.Eventually(t, "the secondary shows the other one as disconnected",
		is(federation.Down, federation.TransportDisconnected))
	m.Sites[1].Line.Set(linkproxy.Pass)
	natstest.Eventually(t, "the secondary shows the other one as connected", is(federation.Healthy, ""))
}
