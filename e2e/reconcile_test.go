package e2e_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/functions"
	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// comparing makes a site reconcile as often as it may.
var comparing = []string{"FEDERATION_RECONCILE_INTERVAL_SECONDS=5"}

// purge waits until the stream of site i contains n alerts and then deletes them. Without waiting, alerts that arrive
// later would stay in the stream.
func (m mesh) purge(t *testing.T, i, n int) {
	t.Helper()
	natstest.Eventually(t, "all alerts are in the stream", func() bool { return m.shared(t, i) == n })
	site := m.Sites[i].ID
	s, err := m.reader(t, i).JetStream().Stream(t.Context(), subject.AlertStream(site))
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Purge(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// resent returns the number of alerts that site i has sent again.
func (m mesh) resent(t *testing.T, i int) (n int) {
	t.Helper()
	for _, v := range regexp.MustCompile(`(?m)^aurora_alerts_resent_total\{.*\} (\d+)$`).FindAllStringSubmatch(metrics(t,
		m.Sites[i].API), -1) {
		one, err := strconv.Atoi(v[1])
		if err != nil {
			t.Fatal(err)
		}
		n += one
	}
	return n
}

// clean waits for a reconciliation of all n alerts of site i that starts after a given time and finds none missing. It
// returns the time of that reconciliation.
func (m mesh) clean(t *testing.T, i, n int, after time.Time) (at time.Time) {
	t.Helper()
	natstest.Eventually(t, "a reconciliation finds nothing missing", func() bool {
		out, _ := deliveries(t, m.api[i])
		_, in := deliveries(t, m.api[1-i])
		for _, d := range []federation.Delivery{out, in} {
			r := d.Reconciliation
			if r == nil || !r.At.After(after) || r.Compared != n || r.Lost != 0 || r.Pending != 0 || r.Duplicated != 0 ||
				r.Extra != 0 {
				return false
			}
			at = r.At
		}
		return true
	})
	return at
}

// The stream loses new alerts and new versions while the link is interrupted. Reconciliation must send all of them
// again, but no alert that the peer has.
func TestAlertsLostByStreamAreSentAgainOnce(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	m, proxy := proxied(t, meshtest.Options{Settings: comparing})
	known := m.raise(t, 0, alert("known", federation.High))
	there := m.arrives(t, 1, "known")[0]

	proxy.Set(linkproxy.Cut)
	m.change(t, 0, known.ID, federation.AlertPatch{Status: federation.Escalated})
	for n := range 20 {
		m.raise(t, 0, alert(fmt.Sprintf("cut off %d", n), federation.Critical))
	}
	m.purge(t, 0, 22)
	healed := time.Now()
	proxy.Set(linkproxy.Pass)

	natstest.Eventually(t, "all alerts have arrived", func() bool { return m.total(t, 1, "federation:site-a") == 21 })
	if a := m.at(t, 1, there.ID, 2); a.Origin.Status != federation.Escalated {
		t.Errorf("the newest version is %+v", a)
	}
	at := m.clean(t, 0, 21, healed)
	if n := m.resent(t, 0); n != 21 {
		t.Errorf("%d alerts were sent again, want 21", n)
	}
	if n := m.total(t, 1, "federation:site-a"); n != 21 {
		t.Errorf("the peer has %d", n)
	}

	before := m.shared(t, 0)
	m.clean(t, 0, 21, at)
	if n, shared := m.resent(t, 0), m.shared(t, 0); n != 21 || shared != before {
		t.Errorf("without losses, %d alerts were sent again, and the stream contains %d, not %d", n, shared, before)
	}
}

func TestNewSiteReceivesAlertsDeletedFromStream(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	sites := newMesh(t, meshtest.Options{Settings: comparing})
	phase(t, "two sites", sites, func(t *testing.T, before mesh) {
		for n := range 3 {
			before.raise(t, 0, alert(fmt.Sprintf("early %d", n), federation.High))
		}
		before.raise(t, 0, alert("not for them", federation.Low))
		before.arrives(t, 1, "early 2")
		before.purge(t, 0, 3)
	})
	sites.Options.Sites = 3
	m := startSites(t, sites)
	natstest.Eventually(t, "the third site has the alerts", func() bool { return m.total(t, 2, "federation:site-a") == 3 })
	if n := m.total(t, 1, "federation:site-a"); n != 3 {
		t.Errorf("the second has %d", n)
	}
	if n := m.resent(t, 0); n != 3 {
		t.Errorf("%d alerts were sent again, want 3", n)
	}
}

func TestPeerReceivesAlertsAfterStreamsOfOriginAreLost(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	m, proxy := proxied(t, meshtest.Options{Settings: comparing})
	// The functions run apart from the NATS server, so that they outlive its data.
	onlyServer := []string{"--without", strings.Join(functions.Names(), ",")}
	m.Sites[1].Stop()
	m.Sites[1].Serve(onlyServer...)
	running := m.Sites[1].StartFunctions(functions.Names()...)
	defer meshtest.StopFunctions(t, running) // before the last start of their server ends
	m.Sites[1].API = "http://" + running.Addr()
	m.api[1] = client(t, m.Sites[1].API)
	m.raise(t, 1, alert("before", federation.High))
	m.arrives(t, 0, "before")
	proxy.Set(linkproxy.Cut)
	var last federation.Alert
	for n := range 5 {
		last = m.raise(t, 1, alert(fmt.Sprintf("on the lost disk %d", n), federation.High))
	}
	m.published(t, 1, last)
	m.Sites[1].Stop()
	must(0, os.RemoveAll(filepath.Join(m.Sites[1].Dir, "jetstream")))(t)
	m.Sites[1].Serve(onlyServer...)
	lost := time.Now()
	bus := m.Sites[1].Bus(t, "site-b", "reader")
	natstest.Eventually(t, "the streams exist again", func() bool {
		for _, name := range []string{subject.AlertStream("site-b"), subject.EventStream("site-b"),
			subject.TickStream("site-b"), subject.DeadLetterStream("site-b")} {
			if _, err := bus.JetStream().Stream(t.Context(), name); err != nil {
				return false
			}
		}
		return true
	})
	proxy.Set(linkproxy.Pass)
	m.raise(t, 1, alert("after", federation.High))
	natstest.Eventually(t, "all alerts have arrived", func() bool { return m.total(t, 0, "federation:site-b") == 7 })
	m.clean(t, 1, 7, lost)
	if n := m.total(t, 0, "federation:site-b"); n != 7 {
		t.Errorf("the peer has %d", n)
	}
	natstest.Eventually(t, "the heartbeats continue", func() bool {
		for _, s := range m.topology(t, 1).Sites {
			if s.LastHeartbeatAt == nil || s.LastHeartbeatAt.Before(lost) {
				return false
			}
		}
		return m.link(t, 0, "link-site-a-site-b") == federation.Healthy
	})
}

// Gates also apply to reconciled alerts: the origin removes the same IOC types, and an alert that the receiver has
// rejected is sent again only if the gate of the receiver admits it.
func TestGatesApplyToReconciledAlerts(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	m, proxy := proxied(t, meshtest.Options{Settings: comparing})
	m.setGate(t, 0, "site-b", federation.Outbound, federation.GateSetting{StripIOCs: []federation.IOCType{federation.IP}})
	m.setGate(t, 1, "site-a", federation.Inbound, federation.GateSetting{ExceptSources: []string{"honeypot"}})
	m.raise(t, 0, from("edr", "known", federation.High))
	m.arrives(t, 1, "known")

	proxy.Set(linkproxy.Cut)
	m.raise(t, 0, from("honeypot", "unwanted", federation.High))
	m.raise(t, 0, from("edr", "lost", federation.Critical))
	m.purge(t, 0, 6) // each alert has a copy for all peers and one for site-b
	proxy.Set(linkproxy.Pass)

	lost := m.arrives(t, 1, "lost")[0]
	if len(lost.IOCs) != 1 || lost.IOCs[0].Type != federation.Domain {
		t.Errorf("the alert was sent again with the IOCs %v", lost.IOCs)
	}
	refusals := func(i int) (r *federation.Reconciliation) {
		if i == 0 {
			out, _ := deliveries(t, m.api[0])
			return out.Reconciliation
		}
		_, in := deliveries(t, m.api[1])
		return in.Reconciliation
	}
	natstest.Eventually(t, "both sites show one rejected and no missing alert", func() bool {
		for i := range 2 {
			if r := refusals(i); r == nil || r.Compared != 3 || r.Refused != 1 || r.Lost != 0 || r.Pending != 0 {
				return false
			}
		}
		return true
	})
	if sent := m.resent(t, 0); sent != 2 {
		t.Errorf("%d alerts were sent again, want both once", sent)
	}

	if _, err := m.api[1].ResetGate(t.Context(), ask.GateOf{Peer: "site-a", Direction: federation.Inbound}); err != nil {
		t.Fatal(err)
	}
	// The same version was just sent again, so the next attempt is 30 s later.
	natstest.Eventually(t, "the rejected alert has arrived", func() bool { return len(m.titled(t, 1, "unwanted")) == 1 })
	natstest.Eventually(t, "the ledger shows no rejected alert", func() bool {
		out, _ := deliveries(t, m.api[0])
		return out.Reconciliation.Refused == 0 && equals(out.Refused, 0)
	})
}
