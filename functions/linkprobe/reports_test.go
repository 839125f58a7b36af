package linkprobe_test

import (
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	conf "github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/mesh/authority"
	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// startPrimary starts the server of site-a. If password is set, leafnodes need it.
func startPrimary(t *testing.T, password string) *server.Server {
	t.Helper()
	return natstest.StartHub(t, conf.DevHub, func(o *server.Options) {
		if password != "" {
			o.LeafNode.Username, o.LeafNode.Password = "leaf", password
		}
	})
}

// startSecondary starts the server of a site that connects to the primary with a password.
func startSecondary(t *testing.T, site federation.SiteID, primary *server.Server, password string) *server.Server {
	t.Helper()
	return natstest.StartLeaf(t, conf.DevLeaf, primary, func(o *server.Options) {
		o.ServerName, o.JetStreamDomain = string(site), subject.Domain(site)
		o.LeafNode.Remotes[0].URLs[0].User = url.UserPassword("leaf", password)
	})
}

func TestLeafnodeReportChangesLinkBeforeNextTick(t *testing.T) {
	t.Parallel()
	primary := startPrimary(t, "")
	vars, err := primary.Varz(nil)
	if err != nil {
		t.Fatal(err)
	}
	line := natstest.LinkProxy(t, net.JoinHostPort("127.0.0.1", strconv.Itoa(vars.LeafNode.Port)))
	secondary := natstest.StartLeaf(t, conf.DevLeaf, primary, func(o *server.Options) {
		o.LeafNode.Remotes[0].URLs[0].Host = line.Addr()
	})
	a := start(t, primary, "site-a", "site-b")
	start(t, secondary, "site-b", "site-a")
	answered := func() bool { return a.link(t, "site-b").Probe.State == federation.Answered }
	natstest.Eventually(t, "the peer answers", answered)
	deleteTicks(t, natstest.Bus(t, primary, "site-a", "test"))

	set := func(m linkproxy.Mode, leafnodes int) {
		t.Helper()
		line.Set(m)
		natstest.Eventually(t, "the primary has noticed", func() bool { return primary.NumLeafNodes() == leafnodes })
	}
	// A busy machine can lose all echoes after a report. So the line changes again after 5 s without success.
	until := func(what string, change func(), ok func() bool) {
		t.Helper()
		change()
		last := time.Now()
		natstest.Eventually(t, what, func() bool {
			if time.Since(last) > 5*time.Second {
				change()
				last = time.Now()
			}
			return ok()
		})
	}
	until("the link is down", func() { set(linkproxy.Pass, 1); set(linkproxy.Cut, 0) }, func() bool {
		l := a.link(t, "site-b")
		return l.Status == federation.Down && l.Cause == federation.TransportDisconnected
	})
	until("the link is healthy", func() { set(linkproxy.Cut, 0); set(linkproxy.Pass, 1) }, func() bool {
		return answered() && a.link(t, "site-b").Status == federation.Healthy
	})
}

func TestLinkCauseIsRejectionUntilLeafnodeIsAccepted(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	primary := startPrimary(t, "right")
	a := start(t, primary, "site-a", "site-b")
	a.awaitLink(t, "site-b", federation.Down, federation.TransportDisconnected)

	// stays checks the link after further echoes for a time.
	stays := func(d time.Duration, status federation.LinkStatus, cause federation.Cause) {
		t.Helper()
		last := a.link(t, "site-b").Probe.At
		natstest.Eventually(t, "there are further echoes", func() bool {
			return a.link(t, "site-b").Probe.At.After(last.Add(d))
		})
		if l := a.link(t, "site-b"); l.Status != status || l.Cause != cause {
			t.Errorf("after further echoes the link is %s (%s), want %s (%s)", l.Status, l.Cause, status, cause)
		}
	}
	rejected := startSecondary(t, "site-b", primary, "wrong")
	a.awaitLink(t, "site-b", federation.Down, federation.AuthRefused)
	stays(3*time.Second, federation.Down, federation.AuthRefused)
	rejected.Shutdown()
	rejected.WaitForShutdown()

	start(t, startSecondary(t, "site-b", primary, "right"), "site-b", "site-a")
	a.awaitLink(t, "site-b", federation.Healthy, "")

	startSecondary(t, "site-b", primary, "wrong") // has the name of the connected site
	stays(2*time.Second, federation.Healthy, "")
}

// A secondary has no connection to the rejected site, so the primary tells it the name and nothing else.
func TestPrimaryReportsRejectedSiteToOtherSites(t *testing.T) {
	t.Parallel()
	primary := startPrimary(t, "right")
	secondary := startSecondary(t, "site-c", primary, "right")
	start(t, primary, "site-a", "site-b")
	c := start(t, secondary, "site-c", "site-b")
	reports, err := natstest.Bus(t, secondary, "site-c", "test").Conn().SubscribeSync(subject.AllRefused)
	if err != nil {
		t.Fatal(err)
	}
	natstest.Eventually(t, "the peer is disconnected", func() bool {
		return c.link(t, "site-b").Cause == federation.TransportDisconnected
	})
	startSecondary(t, "site-b", primary, "wrong")
	c.awaitLink(t, "site-b", federation.Down, federation.AuthRefused)
	m, err := reports.NextMsg(natstest.Limit)
	if err != nil {
		t.Fatal(err)
	}
	want := `{"client":{"kind":"Leafnode","name":"site-b"}}`
	if m.Subject != subject.RefusedSite("site-b") || string(m.Data) != want {
		t.Errorf("got the report %s under %s, want %s", m.Data, m.Subject, want)
	}
}

// reportedSite is site-a without ticks, so it sends echoes only after reports. Its peers are disconnected at first.
type reportedSite struct {
	site
	server *server.Server
	bus    *function.Bus
}

func newReportedSite(t *testing.T, peers ...federation.SiteID) reportedSite {
	t.Helper()
	s := natstest.Start(t, "site-a")
	r := reportedSite{start(t, s, "site-a", peers...), s, natstest.Bus(t, s, "site-a", "test")}
	for _, peer := range peers {
		r.awaitOutcome(t, peer, federation.Disconnected)
	}
	deleteTicks(t, r.bus)
	return r
}

func (s reportedSite) awaitOutcome(t *testing.T, peer federation.SiteID, want federation.EchoOutcome) {
	t.Helper()
	natstest.Eventually(t, string(peer)+" is "+string(want), func() bool { return s.link(t, peer).Probe.State == want })
}

// report publishes a report like the server.
func (s reportedSite) report(t *testing.T, subj, kind, name string) {
	t.Helper()
	if err := s.bus.Conn().Publish(subj, fmt.Appendf(nil, `{"client":{"kind":%q,"name":%q}}`, kind, name)); err != nil {
		t.Fatal(err)
	}
}

// After a restart of a primary, the server reports every leafnode. If linkprobe handled each report separately, it
// would send echoes to a disconnected site for half a second per report.
func TestThousandReportsDoNotDelayNextOne(t *testing.T) {
	t.Parallel()
	s := newReportedSite(t, "site-b")
	for range 1000 {
		s.report(t, subject.Connected, "Leafnode", "relay-1")
	}
	s.report(t, subject.Connected, "Client", "last")
	natstest.Eventually(t, "the last report is handled", func() bool {
		families, err := s.reg.Gather()
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range families {
			if f.GetName() == "aurora_function_messages_refused_total" {
				return true
			}
		}
		return false
	})
}

// linkprobe stops without finishing these echoes, because the regular echoes of another replica continue.
func TestStopCancelsEchoesCausedByReports(t *testing.T) {
	t.Parallel()
	s := newReportedSite(t, "site-b")
	echoes := make(chan struct{}, 10_000)
	onEcho(t, s.server, "site-b", func(*nats.Msg) { echoes <- struct{}{} })
	for range 1000 {
		s.report(t, subject.Connected, "Leafnode", "relay-1")
		s.report(t, subject.RefusedSite("site-b"), "Leafnode", "site-b")
	}
	<-echoes
	s.stop()
}

func TestReportAtPrimaryProbesOnlyReportedSite(t *testing.T) {
	t.Parallel()
	s := newReportedSite(t, "site-b", "site-c")
	var echoes atomic.Int64
	onEcho(t, s.server, "site-b", func(*nats.Msg) { echoes.Add(1) })
	onEcho(t, s.server, "site-c", answer(t))
	s.report(t, subject.Connected, "Leafnode", "site-c")
	s.awaitOutcome(t, "site-c", federation.Answered)
	if n := echoes.Load(); n > 1 { // a regular one may have been on its way
		t.Errorf("sent %d echoes to the other site, want none", n)
	}
}

func TestTakenServerNameAndExceededPermissionsAreRecorded(t *testing.T) {
	t.Parallel()
	s := newReportedSite(t, "site-b")
	for _, r := range []struct{ name, site, reason string }{
		{"site-b", "site-b", "Client Closed"},
		{"site-m-2", "site-m", ""}, // a cluster
		{"site-b", "site-m", ""},
		{"site-m", "site-m", "Protocol Violation"},
	} {
		body := fmt.Appendf(nil, `{"client":{"kind":"Leafnode","name":%q,"user":%q},"reason":%q}`, r.name,
			authority.User(federation.SiteID(r.site), "1"), r.reason)
		if err := s.bus.Conn().Publish(subject.Disconnected, body); err != nil {
			t.Fatal(err)
		}
	}
	var got []federation.Violation
	natstest.Eventually(t, "both violations are recorded", func() bool {
		var err error
		if got, err = s.store.Violations(t.Context(), time.Time{}); err != nil {
			t.Fatal(err)
		}
		return len(got) >= 2
	})
	for i := range got {
		got[i].At = time.Time{}
	}
	want := []federation.Violation{{Site: "site-m", Kind: federation.ExceededPermissions, Count: 1},
		{Site: "site-m", Kind: federation.TakenServerName, Value: "site-b", Count: 1}}
	if !slices.Equal(got, want) {
		t.Errorf("got the violations %+v, want %+v", got, want)
	}
}
