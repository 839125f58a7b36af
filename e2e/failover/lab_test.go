//go:build linux

package failover_test

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/internal/testkit/postgrestest"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
	"github.com/auroramesh/auroramesh/internal/testkit/testlog"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/identity"
)

// routerAddress is the address of PostgreSQL, the load balancer and the target of notifications.
const routerAddress = "10.1.0.1"

// lab is a network of machines, each in its own namespace.
type lab struct {
	t       testing.TB
	program string // of new hosts
	router  namespace
	hosts   int
	// withOwnDisk names the hosts that get a file system that a test can fill.
	withOwnDisk []string
}

func newLab(t testing.TB) *lab {
	if test, ok := t.(*testing.T); ok {
		if os.Getenv("AURORAMESH_FAULTS") == "" {
			t.Skip("SKIPPED, set AURORAMESH_FAULTS=1: it needs root, PostgreSQL, HAProxy and some minutes")
		}
		test.Parallel()
	}
	l := &lab{t: t, program: sitetest.Program(t), router: newNamespace(t)}
	l.router.run("sh", "-c", "echo 1 > /proc/sys/net/ipv4/ip_forward")
	l.router.ip("address add %s/32 dev lo", routerAddress)
	pg := postgrestest.NewCluster(t)
	l.write(filepath.Join(pg.Data(), "pg_hba.conf"), "local all all trust\nhost all all all trust\n")
	server := pg.Cluster.Server("fsync=off", "listen_addresses=*")
	server.SysProcAttr.Pdeathsig = syscall.SIGQUIT
	check(t, l.router.within(server.Start))
	t.Cleanup(func() { check(t, errors.Join(server.Process.Signal(syscall.SIGQUIT), server.Wait())) })
	check(t, pg.Await(t.Context()))
	return l
}

// database creates a database, and returns the flag for it.
func (l *lab) database(name string) string {
	l.router.run("createdb", "--host", routerAddress, "--username", "postgres", name)
	return "--database-url=postgres://postgres@" + routerAddress + "/" + name + "?sslmode=disable"
}

func (l *lab) read(path string) string {
	l.t.Helper()
	text, err := os.ReadFile(path)
	check(l.t, err)
	return string(text)
}

func (l *lab) write(path, text string) { check(l.t, os.WriteFile(path, []byte(text), 0o600)) }

func (l *lab) await(try func() error) {
	l.t.Helper()
	check(l.t, await(try))
}

// host is a machine.
type host struct {
	*lab
	namespace
	program, address, home, dir, logFile string
	// api is for a site whose API listens on loopback.
	api     *apiclient.Client
	process *exec.Cmd // or nil
	// moreTargets are lines for the file that [newTraffic] writes.
	moreTargets string
}

func (l *lab) newHost(name string) *host {
	l.hosts++
	h := &host{lab: l, program: l.program, home: l.t.TempDir(), logFile: testlog.Open(l.t, name).Name()}
	if slices.Contains(l.withOwnDisk, name) {
		check(l.t, syscall.Mount("tmpfs", h.home, "tmpfs", 0, wholeDisk))
		l.t.Cleanup(func() { check(l.t, syscall.Unmount(h.home, syscall.MNT_DETACH)) })
	}
	h.namespace, h.address = l.router.attach(l.hosts)
	h.dir = filepath.Join(h.home, "site")
	h.api = clientThrough(h.namespace, &http.Transport{DialContext: h.dial}, func(r *httputil.ProxyRequest) {
		r.SetURL(&url.URL{Scheme: "http", Host: "127.0.0.1:8000"})
		if key, err := identity.Load(h.dir); err == nil { // without a site, the request fails anyway
			r.Out.Header.Set("Authorization", "Bearer "+key.OwnerToken(time.Now()))
		}
	})
	h.env = append(h.env, "HOME="+h.home, "AURORAMESH_DIR="+h.dir)
	l.t.Cleanup(func() { h.end(syscall.SIGKILL) })
	return h
}

func (h *host) auroramesh(args ...string) string {
	h.t.Helper()
	return h.run(append([]string{h.program}, args...)...)
}

func (h *host) try(args ...string) (string, error) {
	out, err := h.command(append([]string{"timeout", "2m", h.program}, args...)...).CombinedOutput()
	return string(out), err
}

// refuses runs a command that must fail with the text.
func (h *host) refuses(text string, args ...string) {
	h.t.Helper()
	if out, err := h.try(args...); err == nil || !strings.Contains(out, text) {
		h.t.Errorf("%s ends with %v, want an error with %q:\n%s", args, err, text, out)
	}
}

func (h *host) start(command string) {
	log, err := os.OpenFile(h.logFile, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	check(h.t, err)
	h.process = h.command(h.program, command)
	h.process.Stdout, h.process.Stderr = log, log
	h.process.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	check(h.t, errors.Join(h.process.Start(), log.Close()))
}

// serve starts the site, and waits for its functions.
func (h *host) serve() {
	h.t.Helper()
	h.start("serve")
	before := h.starts()
	h.await(func() error { return expect(nil, h.starts() > before, "%s has not started", h.logFile) })
}

func (h *host) starts() int { return strings.Count(h.read(h.logFile), " is running.") }

func (h *host) signal(s syscall.Signal) { check(h.t, h.process.Process.Signal(s)) }

// end sends a signal to a running site, and waits for its end.
func (h *host) end(s syscall.Signal) {
	if h.process == nil {
		return
	}
	h.signal(s)
	if err := h.process.Wait(); h.process.ProcessState.Exited() && (err != nil || s == syscall.SIGKILL) {
		h.t.Errorf("%s has ended with %v", h.logFile, err)
	}
	h.process = nil
}

// invite lets a new site join this primary, without starting it.
func (h *host) invite(id string, isStandby bool, joinFlags ...string) *host {
	other, args := h.newHost(id), []string{"invite", id, "--token-only"}
	if isStandby {
		args = append(args, "--standby", "--host", other.address)
	}
	other.auroramesh(append([]string{"join", h.auroramesh(args...)}, joinFlags...)...)
	return other
}

// dials waits until the site has the addresses of exactly these hubs.
func (h *host) dials(hubs ...*host) {
	h.t.Helper()
	h.await(func() error {
		line := regexp.MustCompile(`AURORA_HUBS.*`).FindString(h.read(filepath.Join(h.dir, "site.conf")))
		lacks := slices.ContainsFunc(hubs, func(hub *host) bool { return !strings.Contains(line, hub.address) })
		return expect(nil, !lacks && strings.Count(line, "tls://") == len(hubs), "%s has %s", h.logFile, line)
	})
}

// cluster is a site on several machines. The first one runs the commands.
type cluster []*host

func (c cluster) setArgs() []string {
	args := []string{"machines", "set", "--out", c[0].home, "--http-listen", "0.0.0.0:8000"}
	for _, h := range c {
		args = append(args, h.address)
	}
	return args
}

func (c cluster) fileFor(h *host) string { return filepath.Join(c[0].home, h.address+".machine") }

// set runs the commands of the manual, and starts the added machines.
func (c cluster) set(added ...*host) {
	c[0].t.Helper()
	c[0].auroramesh(c.setArgs()...)
	for _, h := range added {
		h.auroramesh("join", c.fileFor(h))
		h.start("serve")
	}
}

func (c cluster) awaitReady() {
	c[0].t.Helper()
	c[0].await(func() error {
		out, err := c[0].try("machines")
		return expect(nil, err == nil && strings.Count(out, " ready") == len(c), "the machines are not ready:\n%s", out)
	})
}

// balance starts HAProxy with the shipped configuration, and returns a client that sends each request once.
func (c cluster) balance() *apiclient.Client {
	first := c[0]
	s, err := enrol.Dir(first.dir).Read()
	check(first.t, err)
	dir, ca := first.t.TempDir(), first.read(filepath.Join(first.dir, "ca.crt"))
	first.write(dir+"/console.pem", first.read(s.CertFile)+first.read(s.KeyFile))
	first.write(dir+"/ca.crt", ca)
	first.write(dir+"/haproxy.cfg", strings.NewReplacer("/etc/haproxy", dir, "SITE_ID", string(s.ID),
		"one.example.org", c[0].address,
		"two.example.org", c[1].address, "three.example.org", c[2].address).Replace(first.read("../../infra/haproxy/haproxy.cfg")))
	start(first.t, first.router.command("/usr/sbin/haproxy", "-f", dir+"/haproxy.cfg"), 0)
	api := c.client(first.router, "127.0.0.1:443")
	first.await(func() error { _, err := api.Topology(first.t.Context()); return err })
	return api
}

// client returns a client with a new key for an API with TLS. The commands of the machines also get this key.
func (c cluster) client(from namespace, address string) *apiclient.Client {
	var key struct {
		Secret string `json:"secret"`
	}
	check(c[0].t, json.Unmarshal([]byte(c[0].auroramesh("api-key", "create", "--name", rand.Text(), "--scope", "admin",
		"--json")), &key))
	for _, h := range c {
		h.env = append(h.env, "AURORAMESH_API_KEY="+key.Secret)
	}
	return clientThrough(from, c[0].transport(from), func(r *httputil.ProxyRequest) {
		r.SetURL(&url.URL{Scheme: "https", Host: address})
		r.Out.Header.Set("Authorization", "Bearer "+key.Secret)
	})
}

func (h *host) transport(from namespace) *http.Transport {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(h.read(filepath.Join(h.dir, "ca.crt"))))
	return &http.Transport{DialContext: from.dial, TLSClientConfig: &tls.Config{RootCAs: roots}, MaxIdleConnsPerHost: 16}
}
