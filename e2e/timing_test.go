package e2e_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"testing"
	"time"
	"uuid"

	"github.com/auroramesh/auroramesh/app/demo"
	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// The tests of this file fail if the product takes too long. They need an idle machine, so they run one after another in
// a step of their own: AURORAMESH_TIMING=1 go test -run TestTime ./e2e

// timed skips a test that compares a duration with a limit, unless such tests are enabled.
func timed(t *testing.T) {
	t.Helper()
	if os.Getenv("AURORAMESH_TIMING") == "" {
		t.Skip("SKIPPED, NEEDS AN IDLE MACHINE: set AURORAMESH_TIMING=1")
	}
}

func TestTimeForAlertToReachEverySiteIsLimited(t *testing.T) {
	timed(t)
	m := start(t, meshtest.Options{Sites: 3})
	raised := m.raise(t, 1, alert("beacon", federation.Critical))
	for _, i := range []int{0, 2} {
		got := m.arrives(t, i, "beacon")[0]
		if took := got.Origin.ReceivedAt.Sub(raised.CreatedAt); took > 2*time.Second {
			t.Errorf("site %d received the alert after %v", i, took)
		}
	}
}

func TestTimeToStartAndStopDemoIsLimited(t *testing.T) {
	timed(t)
	for _, mode := range []linkproxy.LineMode{linkproxy.LinePass, linkproxy.LineCut} {
		begun := time.Now()
		d := startDemo(t, demo.Options{Lines: true})
		if took := time.Since(begun); took > 3*time.Second {
			t.Errorf("the start took %v", took)
		}
		must(d.Lines.Set(t.Context(), "link-site-a-site-b", linkproxy.Setting{Mode: mode}))(t)
		must(client(t, d.Sites[1].API).RaiseRecord(t.Context(), alert("last", federation.Critical)))(t)
		begun = time.Now()
		if err := d.Stop(context.Background()); err != nil {
			t.Error(err)
		}
		if took := time.Since(begun); took > 5*time.Second {
			t.Errorf("with the link in mode %v the stop took %v", mode, took)
		}
	}
}

// Alerts that were in transit when the link failed wait for an acknowledgement that cannot come.
func TestTimeForAlertsInTransitToArriveAfterCutIsLimited(t *testing.T) {
	timed(t)
	m, proxy := proxied(t, meshtest.Options{})
	severities := []federation.Severity{federation.Critical, federation.High}
	for _, s := range severities {
		m.raise(t, 0, alert("first "+string(s), s))
		m.arrives(t, 1, "first "+string(s))
	}
	proxy.Set(linkproxy.BlackHole) // the origin still has the pull request of the peer, so it sends the alerts
	for i := range 20 {
		m.raise(t, 0, alert(fmt.Sprint("in transit ", i), severities[i%2]))
	}
	natstest.Eventually(t, "the alerts are in the stream", func() bool { return m.shared(t, 0) == 22 })
	proxy.Set(linkproxy.Cut)
	proxy.Set(linkproxy.Pass)
	natstest.Within(t, 10*time.Second, "the alerts are at the peer",
		func() bool { return m.total(t, 1, "federation:site-a") == 22 })
}

// The expected latency is measured over a plain connection with the same delay, because on a busy machine it exceeds
// the configured 40 ms.
func TestTimeOfEchoMatchesDelayOfLink(t *testing.T) {
	timed(t)
	m, proxy := proxied(t, meshtest.Options{})
	m.bothSee(t, federation.Healthy, "")
	before := [2]float64{1e9, 1e9} // the fastest echo of each site without the delay, in milliseconds
	natstest.Eventually(t, "each site has eight echoes", func() bool {
		enough := true
		for i := range before {
			l := m.only(t, i).Latency
			if l != nil && l.LastMs != nil {
				before[i] = min(before[i], *l.LastMs)
			}
			enough = enough && l != nil && l.Echoes >= 8
		}
		return enough
	})
	proxy.Delay(20 * time.Millisecond) // in each direction
	roundTrip := delayedConnection(t, 20*time.Millisecond)
	var trips []float64
	expected := 0.0 // the median of trips
	sees := func(i int, l *federation.Latency) bool {
		return l != nil && l.LastMs != nil && *l.LastMs >= 40 && *l.LastMs <= expected+before[i]+2
	}
	var own, peers [2]bool // whether the site, and its peer in its view of the link, showed the expected latency
	natstest.Eventually(t, "both sites show the latency of their own echoes and of those of the peer", func() bool {
		trips = append(trips, roundTrip())
		slices.Sort(trips)
		expected = trips[len(trips)/2]
		for i := range 2 {
			l := m.only(t, i)
			own[i] = own[i] || sees(i, l.Latency)
			v := l.PeerView
			peers[i] = peers[i] || v != nil && v.Peer == meshtest.SiteID(i) && sees(1-i, v.Latency)
		}
		return own[0] && own[1] && peers[0] && peers[1]
	})
	for i, ms := range before {
		if ms > 20 {
			t.Errorf("without the delay the fastest echo of site %d took %v ms", i, ms)
		}
	}
	if l := m.only(t, 0); l.Status != federation.Healthy || *l.Latency.ClockOffsetMs < -40 ||
		*l.Latency.ClockOffsetMs > 40 {
		t.Errorf("the link is %s, the clock offset %v ms", l.Status, *l.Latency.ClockOffsetMs)
	}
}

// delayedConnection opens a connection to an echo server through a proxy with a delay in each direction. The returned
// function measures one round trip, in milliseconds.
func delayedConnection(t *testing.T, delay time.Duration) (roundTrip func() float64) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		c, err := l.Accept()
		if err != nil {
			return
		}
		_, _ = io.Copy(c, c) // until the connection is closed
		_ = c.Close()
	}()
	p := natstest.LinkProxy(t, l.Addr().String())
	p.Delay(delay)
	c, err := net.Dial("tcp", p.Addr())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return func() float64 {
		start := time.Now()
		b := []byte{1}
		if _, err := c.Write(b); err != nil {
			t.Fatal(err)
		}
		if _, err := io.ReadFull(c, b); err != nil {
			t.Fatal(err)
		}
		return float64(time.Since(start)) / 1e6
	}
}

// The sites have the default settings. The alerts that are raised before the fault show that all pulls have begun.
func TestTimeToFailOverIsLimited(t *testing.T) {
	timed(t)
	for _, mode := range []federation.Exchange{federation.ExchangeDirect, federation.ExchangeHub} {
		for _, f := range []struct {
			name  string
			limit time.Duration
			begin func(mesh)
		}{
			{"killed", 10 * time.Second, func(m mesh) { m.Sites[0].Kill() }},
			{"stopped", 10 * time.Second, func(m mesh) { m.Sites[0].Stop() }},
			{"silent", 20 * time.Second, func(m mesh) {
				for _, s := range m.Sites[1:] {
					s.Line.Set(linkproxy.BlackHole)
				}
			}},
			{"one line silent", 20 * time.Second, func(m mesh) { m.Sites[2].Line.Set(linkproxy.BlackHole) }},
		} {
			t.Run(string(mode)+"/"+f.name, func(t *testing.T) {
				m := startSites(t, meshtest.New(t, meshtest.Options{
					Sites: 4, Standby: true, Settings: []string{"FEDERATION_EXCHANGE=" + string(mode)},
					Prepare: func(i int, s *meshtest.Site) { s.OwnProcess = i == 0 },
				}))
				m.relayed(t, mode == federation.ExchangeHub)
				m.workTogether(t, "before")
				f.begin(m)
				begun := time.Now()
				m.workTogether(t, "after")
				if took := time.Since(begun); took > f.limit {
					t.Errorf("the failover took %v, want at most %v", took, f.limit)
				}
			})
		}
	}
}

// workTogether sends alerts between three secondary sites, and a note, a hand-over and a search from site-c to site-d.
// It waits until all have arrived.
func (m mesh) workTogether(t *testing.T, title string) {
	t.Helper()
	const c, d = 2, 3
	ctx, begun, id := t.Context(), time.Now(), uuid.New().String()
	await := func(what string, arrived func() bool) {
		t.Helper()
		natstest.Eventually(t, what, arrived)
		t.Logf("%s: %s within %.1f s", title, what, time.Since(begun).Seconds())
	}
	_, opened := m.api[c].OpenCase(ctx, ask.NewCase{ID: id, Title: title})
	_, offered := m.api[c].AppendToCase(ctx, id, ask.CaseInput{Kind: federation.EntryOffered, Offer: &federation.OfferBody{
		To: "site-d", Assessment: "one host", LastAction: "isolated", NextStep: "memory image", Blockers: "none"}})
	_, noted := m.api[c].AppendToCase(ctx, id, ask.CaseInput{Kind: federation.EntryNote, Text: title})
	if err := errors.Join(opened, offered, noted); err != nil {
		t.Fatal(err)
	}
	for i := 1; i <= d; i++ {
		m.raise(t, i, alert(title, federation.Critical))
	}
	await("note and hand-over", func() bool {
		got, err := m.api[d].Case(ctx, id)
		return err == nil && got.Offer != nil &&
			slices.ContainsFunc(got.Entries, func(e ask.TimelineEntry) bool { return e.Kind == federation.EntryNote })
	})
	await("search", func() bool {
		got, err := m.api[c].Search(ctx, ask.SearchQuery{Value: "192.0.2.7", Site: "site-d"})
		return err == nil && len(got.Items) == 1 && got.Items[0].Match != ""
	})
	await("alerts", func() bool {
		return !slices.ContainsFunc([]int{1, c, d}, func(i int) bool { return len(m.titled(t, i, title)) != 3 })
	})
}
