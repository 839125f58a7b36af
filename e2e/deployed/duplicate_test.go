//go:build linux

package deployed_test

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/linkproxy"
	"github.com/auroramesh/auroramesh/shared/natstest"
)

// clone restores a backup of the running site on another machine, as a person who tests the backup would.
func (m *machine) clone() *machine {
	m.t.Helper()
	m.awaitLink("is established", func(l federation.Link) bool { return l.Latency != nil && l.Latency.Echoes > 15 })
	copied := newMachine(m.t, m.id)
	copied.run("restore", m.backUp())
	copied.replaceIn("site.conf", m.nats, copied.nats)
	copied.replaceIn("site.env", m.nats, copied.nats, m.http, copied.http)
	return copied
}

func TestCopyOfRunningSiteLeavesLinkToFirstMachine(t *testing.T) {
	t.Parallel()
	a := newMachine(t, "site-a")
	a.init()
	a.serve()
	b := a.add("site-b")
	copied := b.clone()
	copied.serve()
	copied.explains(federation.ConnectionDuplicateSite, "machine runs this site")
	a.explains(federation.ConnectionDuplicatePeer, "machines have connected as site-b")
	copied.serving.Signal(t, syscall.SIGHUP) // it dials without asking
	copied.logs(copied.serving, "keeping_link=false", 1)
	for i := range 20 {
		a.raise(fmt.Sprint("alert ", i))
	}
	b.has(20)
	copied.has(0)

	b.stop()
	copied.serving.Signal(t, syscall.SIGHUP)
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
			berlin.init()
			berlin.serve()
			london, rome := berlin.addStandby("london"), berlin.add("rome")
			copied, hub := rome.clone(), berlin
			if c.atStandby {
				hub = london
			}
			line := natstest.LinkProxy(t, hub.leafnodes)
			replaced := berlin.leafnodes + `", "tls://` + london.leafnodes
			if c.isFar {
				replaced = berlin.leafnodes
				line.Delay(150 * time.Millisecond)
			}
			copied.replaceIn("site.conf", replaced, line.Addr())
			stopLoad := func() int { return 0 }
			if c.isCutOff {
				line.Set(linkproxy.Cut)
			} else {
				stopLoad = raiseSteadily(t, berlin)
			}
			copied.serve("--without", "hubs")
			line.Set(linkproxy.Pass)
			copied.explains(federation.ConnectionDuplicateSite, "machine runs this site")
			hub.prints("rome runs on two machines", "topology")
			exchange("afterwards", stopLoad()+3, berlin, london, rome)
			copied.has(0)
			if log := copied.log(); !c.isCutOff && strings.Contains(log, "to=healthy") {
				t.Errorf("the copy was connected:\n%s", log)
			}
			if log := rome.log(); !c.isCutOff && strings.Contains(log, "another machine") {
				t.Errorf("the original has lost its link:\n%s", log)
			}
		})
	}
}
