//go:build linux

package failover_test

import (
	"crypto/rand"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/internal/mesh/hubdial"
	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestChangesReachAllMachinesWithoutFurtherStep(t *testing.T) {
	g := newLab(t).grownPrimary("--valid", "2m")
	one, two, three := g.cluster[0], g.cluster[1], g.cluster[2]
	first := one.read(filepath.Join(one.dir, "server.crt"))

	madrid := g.newHost("madrid")
	madrid.auroramesh("join", one.auroramesh("invite", "madrid", "--token-only", "--hub", three.address+":7422"))
	g.router.drop(madrid.address, one.address)
	g.router.drop(madrid.address, two.address)
	madrid.serve()
	g.flows(g.api, g.peer.api, madrid.api)
	two.refuses("another machine of this site has the authority", "authority", "revoke", "madrid")
	if out := one.auroramesh("authority", "revoke", "madrid"); strings.Count(out, "is up to date") != 3 ||
		!strings.Contains(out, "Disconnected the leafnode") {
		t.Errorf("the revocation has not reached each server:\n%s", out)
	}

	two.auroramesh("functions", "add", "owner", "--on", "demand")
	g.accept("own function owner", true)
	check(t, expect(nil, g.read(three.dir+"/functions/owner.json") == g.read(two.dir+"/functions/owner.json"),
		"a machine lacks the credentials"))
	list, err := g.api.Functions(t.Context())
	names := one.address + ", " + two.address + ", " + three.address
	check(t, expect(err, slices.ContainsFunc(list.Items, func(f federation.FunctionStatus) bool { return f.Machines == names }),
		"no function runs on %s: %+v", names, list.Items))

	one.auroramesh("invite", "oslo")
	g.accept("site/oslo", true)
	three.end(syscall.SIGTERM)
	one.refuses("no confirmation from "+three.address, "authority", "revoke", "oslo")
	one.refuses("no confirmation from "+three.address, "functions", "remove", "owner", "--yes")
	three.serve()
	g.accept("site/oslo", false)
	g.accept("own function owner", false)

	former := filepath.Join(t.TempDir(), "former.machine")
	check(t, os.Rename(g.fileFor(two), former))
	g.write(one.dir+"/notify.yaml", g.read(one.dir+"/notify.yaml")+"console: https://berlin.example\n")
	g.erasesEverywhere()
	direct := g.client(one.namespace, "127.0.0.1:8000") // the load balancer has a copy of the first certificate
	g.await(func() error {
		list, err := direct.Problems(t.Context())
		_, ok := problems.Find(list.Items, problems.Problem{Site: g.id, Kind: problems.Setup, Subject: "settings"})
		return expect(err, ok, "different targets are no problem: %+v", list.Items)
	})
	g.set()
	two.auroramesh("join", g.fileFor(two))
	two.refuses("older than the settings", "join", former)
	check(t, expect(nil, g.read(two.dir+"/notify.yaml") == g.read(one.dir+"/notify.yaml"), "the targets still differ"))

	old, err := enrol.ParseCertificate([]byte(first))
	check(t, err)
	for _, h := range g.cluster {
		g.await(func() error {
			remote, err := enrol.Dir(g.peer.dir).Remote()
			check(t, err)
			return g.peer.within(func() error {
				served, err := hubdial.Handshake(t.Context(), remote, h.address+":7422")
				return expect(err, err == nil && served.NotAfter.After(old.NotAfter), "%s has its first certificate", h.address)
			})
		})
	}
}

// accept waits until the users of each server contain a text, or lack it.
func (g grown) accept(text string, want bool) {
	g.t.Helper()
	for _, h := range g.cluster {
		g.await(func() error {
			has := strings.Contains(h.read(filepath.Join(h.dir, "sites.conf")), text)
			return expect(nil, has == want, "%s has %q: %t", h.address, text, has)
		})
	}
}

func (g grown) erasesEverywhere() {
	secret := rand.Text()
	r, err := g.api.RaiseRecord(g.t.Context(), federation.NewAlert{Title: secret, Source: "test", Severity: federation.High})
	check(g.t, err)
	awaitFiles := func(want bool) {
		for _, h := range g.cluster {
			// The log of a replica keeps the text until its next snapshot.
			natstest.Within(g.t, 5*time.Minute, fmt.Sprintf("a file of %s has the title: %t", h.address, want), func() bool {
				check(g.t, backoff.Sleep(g.t.Context(), pollPause))
				return h.run("sh", "-c", `grep -rls "$0" "$1" || true`, secret, h.dir) != "" == want
			})
		}
	}
	awaitFiles(true)
	g.cluster[1].auroramesh("erase", "alert", r.Alert.ID, "--reason", "personal data", "--yes")
	awaitFiles(false)
}

func TestMachinesRestartInTurnWithoutRejectedRequestAndAreReplaced(t *testing.T) {
	g := newLab(t).grownPrimary()
	g.rejected = nil
	stop := g.run(loadPause/4, g.api)
	for _, h := range g.cluster {
		h.end(syscall.SIGTERM)
		h.serve()
		g.awaitReady()
	}
	if stop(); g.rejected != nil {
		t.Errorf("of %d requests, these were rejected: %v", g.raised, g.rejected)
	}
	g.arrives(g.api, g.peer.api)

	one, two, three := g.cluster[0], g.cluster[1], g.cluster[2]
	backup := filepath.Join(t.TempDir(), "berlin.tar.gz")
	one.auroramesh("backup", backup)

	// A machine with the same name and an empty disk.
	two.end(syscall.SIGKILL)
	check(t, os.RemoveAll(two.dir))
	g.set(two)
	g.awaitReady()

	// A machine with another name.
	four, five := g.newHost("four"), g.newHost("five")
	three.end(syscall.SIGKILL)
	g.cluster[2] = four
	g.set(four)
	g.awaitReady()
	g.peer.dials(g.cluster...)

	// The machine with the authority, from a backup that is older than the last replacement.
	one.end(syscall.SIGKILL)
	g.flows(g.api, g.peer.api)
	five.auroramesh("restore", backup, "--keep-database")
	g.cluster[0] = five
	g.set()
	five.serve()
	g.awaitReady()
	g.peer.dials(g.cluster...)

	one.refuses("was replaced", "serve")
	two.end(syscall.SIGKILL) // only new machines are left
	madrid := five.invite("madrid", false)
	madrid.serve()
	g.flows(g.client(five.namespace, "127.0.0.1:8000"), g.peer.api, madrid.api)
	one.refuses("another machine of this site has the authority", "invite", "oslo")
}

func TestMachinesOfNewestReleaseAreUpgradedInTurnAndGoBack(t *testing.T) {
	l := newLab(t)
	current := l.program
	var err error
	l.program, err = sitetest.Releases[len(sitetest.Releases)-1].Build()
	check(t, err)
	g := l.grownPrimary()
	for _, h := range g.cluster {
		h.end(syscall.SIGTERM)
		h.program = current
		h.serve()
		g.awaitReady()
		h.end(syscall.SIGKILL) // the others must work with what it has changed
		g.acceptsAndNotifies()
		h.serve()
		g.awaitReady()
	}
	g.cluster[1].end(syscall.SIGKILL)
	rebooted.cause(g, g.cluster[2])()
	g.acceptsAndNotifies()

	for _, h := range g.cluster {
		h.end(syscall.SIGTERM)
	}
	for _, h := range g.cluster {
		h.program = l.program
		h.start("serve")
	}
	g.awaitReady()
	g.acceptsAndNotifies()
}

func TestStandbyOnThreeMachinesServesSitesWithoutOneOfThem(t *testing.T) {
	l := newLab(t)
	berlin := l.newPrimary()
	london, paris, madrid := berlin.invite("london", true, l.database("london")), berlin.invite("paris", false),
		berlin.invite("madrid", false)
	g := grown{traffic: newTraffic(london), cluster: cluster{london, l.newHost("two"), l.newHost("three")}}
	for _, h := range []*host{london, paris, madrid} {
		h.serve()
	}
	advice, err := london.try(g.setArgs()...)
	_, command, ok := strings.Cut(advice, "  auroramesh ")
	check(t, expect(nil, err != nil && ok, "the standby has grown without a certificate for its machines: %s", advice))
	london.auroramesh("join", berlin.auroramesh(append(strings.Fields(command), "--token-only")...))
	g.set(g.cluster[1:]...)
	g.awaitReady()
	paris.dials(append(cluster{berlin}, g.cluster...)...)
	api := g.balance()
	berlin.auroramesh("authority", "revoke", "madrid")
	for _, h := range g.cluster {
		check(t, expect(nil, !strings.Contains(h.read(h.dir+"/sites.conf"), "site/madrid"), "%s accepts madrid", h.address))
	}
	london.end(syscall.SIGKILL)
	g.flows(api, berlin.api, paris.api)
	berlin.end(syscall.SIGKILL)
	g.flows(api, paris.api)
}

func TestWrongMachinesChangeNothing(t *testing.T) {
	l := newLab(t)
	berlin, two, three := l.newHost("berlin"), l.newHost("two"), l.newHost("three")
	berlin.auroramesh("init", "berlin", "--host", berlin.address, "--listen", "0.0.0.0:4222", l.database("berlin"))
	two.auroramesh("init", "oslo")
	files := func() string {
		return berlin.run("sh", "-c", `find "$@" -type f | sort | xargs sha256sum`, "-", berlin.dir, two.home, three.home)
	}
	before, c := files(), cluster{berlin, two, three}
	for text, hosts := range map[string][]string{
		"1, 3 or 5":             {berlin.address, two.address},
		"each machine once":     {berlin.address, two.address, two.address},
		"without a port":        {berlin.address, two.address, three.address + ":6222"},
		"a name that resolves":  {berlin.address, two.address, "three.invalid"},
		"includes this machine": {routerAddress, two.address, three.address},
	} {
		berlin.refuses(text, append([]string{"machines", "set", "--out", berlin.dir}, hosts...)...)
	}
	two.refuses("backup move.tar.gz", c.setArgs()...)
	check(t, expect(nil, files() == before, "a rejected list has changed files"))

	c.set()
	before = files()
	two.refuses("contains the site oslo", "join", c.fileFor(two))
	three.refuses("which is not this one", "join", c.fileFor(two))
	three.refuses("cannot use the database", "join", c.fileFor(three), l.database("other"))
	three.refuses("no backup", "restore", c.fileFor(three))
	check(t, expect(nil, files() == before, "a rejected file has changed files"))
	if content := berlin.run("tar", "tf", c.fileFor(two)); strings.Contains(content, "ca.key") {
		t.Errorf("the file of a machine contains the authority:\n%s", content)
	}

	// The site works while it waits, and a further machine can run only functions.
	berlin.serve()
	check(t, os.MkdirAll(three.dir, 0o700))
	copyFile := func(name string) {
		l.write(filepath.Join(three.dir, name), strings.ReplaceAll(l.read(filepath.Join(berlin.dir, name)), berlin.dir, three.dir))
	}
	for _, name := range []string{"site.env", "ca.crt", "functions.nk"} {
		copyFile(name)
	}
	three.env = append(three.env, "NATS_URL=tls://"+berlin.address+":4222", "FEDERATION_MACHINE=worker",
		"CERTIFICATE_FILES="+three.dir+"/ca.crt")
	three.refuses("lacks the signing key of berlin", "run")
	copyFile("identity.nk")
	three.start("run")
	l.await(func() error {
		list, err := berlin.api.Functions(t.Context())
		return expect(err, slices.ContainsFunc(list.Items, func(f federation.FunctionStatus) bool {
			return f.Name == "gateway" && strings.Contains(f.Machines, "worker")
		}), "the further machine runs no function: %+v", list.Items)
	})
}

func TestSiteRunsAloneAgainIfItsMachinesDoNotForm(t *testing.T) {
	l := newLab(t)
	berlin := l.newHost("berlin")
	berlin.auroramesh("init", "berlin", "--host", berlin.address, l.database("berlin"))
	tr, c := newTraffic(berlin), cluster{berlin, l.newHost("two"), l.newHost("three")}
	berlin.serve()
	tr.flows(berlin.api)
	var blocker net.Listener // the NATS server of the third machine cannot start
	check(t, c[2].within(func() (err error) { blocker, err = net.Listen("tcp", "127.0.0.1:4222"); return err }))
	c.set(c[1])
	c[2].auroramesh("join", c.fileFor(c[2]))
	c[2].refuses("cannot listen", "serve")
	tr.flows(berlin.api)
	berlin.run("grep", "-rq", "load-0-end", berlin.dir+"/jetstream/jetstream")

	check(t, blocker.Close())
	c[1].end(syscall.SIGTERM)
	c.set(c[1:]...)
	c.awaitReady()
	api := c.client(berlin.namespace, "127.0.0.1:8000")
	tr.flows(api)

	berlin.end(syscall.SIGTERM)
	berlin.refuses("stop all its machines", "machines", "set", berlin.address, "--yes")
	c[1].end(syscall.SIGKILL)
	c[2].end(syscall.SIGKILL)
	berlin.auroramesh("machines", "set", berlin.address, "--yes")
	berlin.serve()
	tr.flows(api)
}
