//go:build linux

package deployed_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// clone restores a backup of the running site on another machine, as a person who tests the backup would.
func (m *machine) clone() *machine {
	m.t.Helper()
	m.awaitLink("is established", func(l federation.Link) bool { return l.Latency != nil && l.Latency.Echoes > 15 })
	copied := newMachine(m.t, m.id)
	copied.Run("restore", m.backUp())
	copied.ReplaceIn("site.conf", m.NATSAddress, copied.NATSAddress)
	copied.ReplaceIn("site.env", m.NATSAddress, copied.NATSAddress, m.HTTPAddress, copied.HTTPAddress)
	return copied
}

func TestCopyOfRunningSiteLeavesLinkToFirstMachine(t *testing.T) {
	t.Parallel()
	a := newMachine(t, "site-a")
	a.Init()
	a.Serve()
	b := a.add("site-b")
	copied := b.clone()
	copied.Serve()
	copied.explains(federation.ConnectionDuplicateSite, "machine runs this site")
	a.explains(federation.ConnectionDuplicatePeer, "machines have connected as site-b")
	copied.Reload() // it dials without asking
	natstest.Eventually(t, "the copy gives up the link", func() bool { return strings.Contains(copied.Log(), "keeping_link=false") })
	for i := range 20 {
		a.raise(fmt.Sprint("alert ", i))
	}
	b.has(20)
	copied.has(0)

	b.Stop()
	copied.Reload()
	copied.awaitLink("works", func(l federation.Link) bool { return l.Status == federation.Healthy })
}

func TestCopyIsFoundAtEitherHub(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name                       string
		atStandby, isCutOff, isFar bool
	}{
		{name: "at the primary"},
		{name: "at the standby", atStandby: true},
		{name: "at a far primary with a near standby", isFar: true},
		{name: "later at the primary", isCutOff: true},
		{name: "later at the standby", atStandby: true, isCutOff: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			berlin := newMachine(t, "berlin")
			berlin.Init()
			berlin.Serve()
			london, rome := berlin.addStandby("london"), berlin.add("rome")
			copied, hub := rome.clone(), berlin
			if c.atStandby {
				hub = london
			}
			line := natstest.LinkProxy(t, hub.LeafnodeAddress)
			replaced := berlin.LeafnodeAddress + `", "tls://` + london.LeafnodeAddress
			if c.isFar {
				replaced = berlin.LeafnodeAddress
				line.Delay(150 * time.Millisecond)
			}
			copied.ReplaceIn("site.conf", replaced, line.Addr())
			stopLoad := func() int { return 0 }
			if c.isCutOff {
				line.Set(linkproxy.Cut)
			} else {
				stopLoad = raiseSteadily(t, berlin)
			}
			// A copy that connects first gives up soon, and takes an alert only now and then.
			if log := copied.Serve("--without", "hubs"); !c.isCutOff && !strings.Contains(log, "starting without a link") {
				t.Errorf("the copy has not found the original before its start:\n%s", log)
			}
			line.Set(linkproxy.Pass)
			copied.explains(federation.ConnectionDuplicateSite, "machine runs this site")
			hub.prints("rome runs on two machines", "topology")
			exchange("afterwards", stopLoad()+3, berlin, london, rome)
			copied.has(0)
			if log := copied.Log(); !c.isCutOff && strings.Contains(log, "to=healthy") {
				t.Errorf("the copy was connected:\n%s", log)
			}
			if log := rome.Log(); !c.isCutOff && strings.Contains(log, "another machine") {
				t.Errorf("the original has lost its link:\n%s", log)
			}
		})
	}
}
