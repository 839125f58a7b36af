package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	infra "github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// The sites listen at ports below those that Linux uses for outgoing connections, so that the ports of the primary are
// still free when it restarts.
const firstMeshPort, lastMeshPort = 10_000, 19_999

const (
	startedTogether = 5
	// crowdedSites is the number of sites above which the secondaries run with a lower priority and one processor each.
	// A real primary does not wait for the processor behind all other sites.
	crowdedSites = 7
)

// The Go runtimes of so many processes would spend much processor time on their monitor threads, signals and garbage
// collection. So Linux may delay the timers of crowded secondaries by 20 ms, and they use more memory.
var (
	crowdedSettings = []string{"GOMAXPROCS=1", "GOGC=300", "GODEBUG=asyncpreemptoff=1,gcshrinkstackoff=1"}
	crowdedLauncher = []string{"sh", "-c", `echo 20000000 >/proc/self/timerslack_ns; exec nice "$@"`, "sh"}
)

// servedMesh is a mesh that was set up with the commands init, invite and join. Each site is one process
// of "auroramesh serve".
type servedMesh struct {
	dir        string
	settings   []string         // environment variables of all sites
	settingsOf map[int][]string // further ones, by the index of their site
	databases  []string         // DSN of each site; empty: SQLite
	sites      []*servedSite    // the first is the primary
	proxy      *linkproxy.Proxy // connects the last sites to the primary
	monitor    string           // address of the counters of the primary's NATS server
	nextPort   int
	isDefault  bool // the sites keep the settings of init and join, and so use direct mode
	isTraced   bool // the primary logs the subject of each message that it sends
	crowded    bool // see crowdedSites

	hasStandby   bool             // the second site is the standby
	standbyProxy *linkproxy.Proxy // connects all sites to the standby
}

type servedSite struct {
	id      federation.SiteID
	env     []string
	api     *apiclient.Client
	yields  bool        // see crowdedSites
	process *process    // nil if the site does not run
	isLost  atomic.Bool // the site will not run again
}

// start sets up n sites and waits until they are connected. The last ones, as many as proxied, connect through the
// proxy. Even after an error, the caller must close the mesh.
func (m *servedMesh) start(ctx context.Context, n, proxied int, progress func(string, ...any)) (err error) {
	if m.dir, err = os.MkdirTemp("", "auroramesh-bench-"); err != nil {
		return fmt.Errorf("creating a directory: %w", err)
	}
	m.crowded = n > crowdedSites && m.hasStandby
	m.nextPort = firstMeshPort + os.Getpid()%40*200 // two benchmarks on one machine rarely try the same ports
	if err := m.startPrimary(ctx); err != nil {
		return err
	}
	for i := 1; i < n; i++ {
		if err := m.join(ctx, i >= n-proxied); err != nil {
			return err
		}
		if len(m.sites)%10 == 0 {
			progress("%d sites have joined", len(m.sites))
		}
	}
	// New sites begin in direct mode, which a small machine can bear only for a few of them at a time.
	running, connected := 1, waitForRelayMode
	if m.isDefault {
		connected = waitForLinks
	}
	for some := range slices.Chunk(m.sites[1:], startedTogether) {
		var group errgroup.Group
		for _, s := range some {
			s.yields = m.crowded && s != m.sites[1] // the standby is a hub
			group.Go(func() error { return s.serve(ctx) })
		}
		if err := group.Wait(); err != nil {
			return err
		}
		running += len(some)
		if err := connected(ctx, some, running); err != nil {
			return err
		}
		progress("%d sites are running", running)
	}
	return connected(ctx, m.sites[1:], n)
}

// join invites the next site and sets it up.
func (m *servedMesh) join(ctx context.Context, isProxied bool) error {
	invite, join := []string{"invite", string(servedID(len(m.sites))), "--token-only"}, []string{"join"}
	if isProxied {
		invite = append(invite, "--hub", m.proxy.Addr())
	}
	if m.hasStandby && len(m.sites) == 1 {
		free, err := m.freeAddresses(1)
		if err != nil {
			return err
		}
		if m.standbyProxy, err = linkproxy.Listen("127.0.0.1:0", free[0]); err != nil {
			return err
		}
		host, port, _ := strings.Cut(m.standbyProxy.Addr(), ":")
		invite, join = append(invite, "--standby", "--host", host, "--port", port), append(join, "--leafnode-listen", free[0])
	}
	token, err := m.sites[0].run(ctx, invite...)
	if err == nil {
		_, err = m.create(ctx, append(join, token)...)
	}
	return err
}

func servedID(i int) federation.SiteID { return federation.SiteID(fmt.Sprintf("site-%02d", i+1)) }

func (m *servedMesh) startPrimary(ctx context.Context) error {
	free, err := m.freeAddresses(2)
	if err != nil {
		return err
	}
	leafnodes := free[0]
	m.monitor = free[1]
	if m.proxy, err = linkproxy.Listen("127.0.0.1:0", leafnodes); err != nil {
		return err
	}
	s, err := m.create(ctx, "init", string(servedID(0)), "--host", "127.0.0.1", "--leafnode-listen", leafnodes)
	if err != nil {
		return err
	}
	settings := fmt.Sprintf("http: %q", m.monitor)
	if !m.isDefault {
		settings += "\nAURORA_COMPRESSION: \"off\""
	}
	if m.isTraced {
		settings += "\ntrace: true\nmax_traced_msg_len: 1"
		s.env = append(s.env, "LOG_LEVEL=info", "LOG_FORMAT=json")
	}
	if err := m.configure(s, infra.SiteFile, settings); err != nil {
		return err
	}
	return s.serve(ctx)
}

// create adds the next site with the command init or join.
func (m *servedMesh) create(ctx context.Context, command ...string) (*servedSite, error) {
	free, err := m.freeAddresses(2)
	if err != nil {
		return nil, err
	}
	s := &servedSite{id: servedID(len(m.sites))}
	s.env = append([]string{
		"AURORAMESH_DIR=" + filepath.Join(m.dir, string(s.id)), "LOG_LEVEL=warn", "HTTP_AUTH=none",
	}, slices.Concat(m.settings, m.settingsOf[len(m.sites)])...)
	if !m.isDefault {
		s.env = append(s.env, "FEDERATION_EXCHANGE=hub")
	}
	s.api, err = apiclient.New("http://"+free[1], apiclient.Attempts(20), apiclient.Timeout(time.Minute),
		apiclient.Backoff(100*time.Millisecond, time.Second))
	if err != nil {
		return nil, err
	}
	if len(m.databases) > 0 {
		command = append(command, "--database-url", m.databases[len(m.sites)])
	}
	m.sites = append(m.sites, s)
	_, err = s.run(ctx, append(command, "--listen", free[0], "--http-listen", free[1])...)
	return s, err
}

// configure appends settings to a file of the NATS configuration of a site.
func (m *servedMesh) configure(s *servedSite, file, settings string) error {
	path := filepath.Join(m.dir, string(s.id), file)
	if err := os.WriteFile(path, fmt.Appendf(nil, "%s\n%s\n", readFile(path), settings), 0o600); err != nil {
		return fmt.Errorf("writing the NATS configuration: %w", err)
	}
	return nil
}

// freeAddresses returns n loopback addresses that are not in use.
func (m *servedMesh) freeAddresses(n int) (free []string, err error) {
	for ; len(free) < n; m.nextPort++ {
		if m.nextPort > lastMeshPort {
			return nil, fmt.Errorf("too few ports up to %d are free", lastMeshPort)
		}
		address := net.JoinHostPort("127.0.0.1", strconv.Itoa(m.nextPort))
		if l, err := net.Listen("tcp", address); err == nil && l.Close() == nil {
			free = append(free, address)
		}
	}
	return free, nil
}

// run runs a command for the site and returns its output.
func (s *servedSite) run(ctx context.Context, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, meshTimeout)
	defer cancel()
	p, err := startSelf(ctx, s.env, args...)
	if err != nil {
		return "", err
	}
	out, err := io.ReadAll(p.out)
	if err := errors.Join(err, p.cmd.Wait()); err != nil {
		return "", errors.Join(fmt.Errorf("running %s at %s: %w", args[0], s.id, err), p.stderrError())
	}
	return strings.TrimSpace(string(out)), nil
}

// serve starts the site and waits until it runs. The process is killed when ctx ends.
func (s *servedSite) serve(ctx context.Context) error {
	self, err := os.Executable()
	if err != nil {
		return fmt.Errorf("finding this program: %w", err)
	}
	env, command := s.env, []string{self, "serve"}
	if s.yields {
		env, command = slices.Concat(crowdedSettings, env), slices.Concat(crowdedLauncher, command)
	}
	p, err := startProcess(ctx, env, command[0], command[1:]...)
	if err != nil {
		return err
	}
	s.process = p
	timeout := time.AfterFunc(meshTimeout, func() { _ = p.cmd.Process.Kill() }) // ends the loop
	defer timeout.Stop()
	for line := ""; !strings.Contains(line, "is running"); {
		if line, err = p.out.ReadString('\n'); err != nil {
			s.kill()
			return errors.Join(fmt.Errorf("%s did not start", s.id), p.stderrError())
		}
	}
	return nil
}

// kill ends the site without a shutdown, if it runs.
func (s *servedSite) kill() {
	if s.process != nil {
		_ = s.process.kill() // fails if the process has already ended
		s.process = nil
	}
}

// forEachSite calls do for all sites, for a few at a time, and returns the first error with the log of its site.
func forEachSite(ctx context.Context, sites []*servedSite, do func(context.Context, *servedSite) error) error {
	ctx, cancel := context.WithTimeout(ctx, meshTimeout)
	defer cancel()
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(4)
	for _, s := range sites {
		group.Go(func() error {
			if err := do(ctx, s); err != nil {
				return errors.Join(fmt.Errorf("%s: %w", s.id, err), s.process.stderrError())
			}
			return nil
		})
	}
	return group.Wait()
}

// waitForRelayMode waits until the given secondaries of a mesh of n sites exchange alerts with all other secondaries
// through the primary.
func waitForRelayMode(ctx context.Context, secondaries []*servedSite, n int) error {
	return forEachSite(ctx, secondaries, func(ctx context.Context, s *servedSite) error {
		return waitFor(ctx, time.Second+time.Duration(n)*50*time.Millisecond, func() error {
			all, err := s.api.Deliveries(ctx)
			relayed := slices.DeleteFunc(all.Deliveries, func(d federation.Delivery) bool { return d.PassedBy == "" })
			if want := 2 * (n - 2); err == nil && len(relayed) != want {
				err = fmt.Errorf("%d deliveries use relay mode, want %d", len(relayed), want)
			}
			return err
		})
	})
}

// meshUsage contains the counters of a mesh at one time.
type meshUsage struct {
	at                   time.Time
	primary, secondaries time.Duration // processor time
	messages, bytes      int64         // to and from the primary on all links; bytes counts only payloads
}

func (m *servedMesh) usage(ctx context.Context) (u meshUsage, err error) {
	var counters struct {
		Leafs []struct {
			In       int64 `json:"in_msgs"`
			Out      int64 `json:"out_msgs"`
			InBytes  int64 `json:"in_bytes"`
			OutBytes int64 `json:"out_bytes"`
		} `json:"leafs"`
	}
	if err := readCounters(ctx, "http://"+m.monitor+"/leafz", &counters); err != nil {
		return u, err
	}
	for _, l := range counters.Leafs {
		u.messages += l.In + l.Out
		u.bytes += l.InBytes + l.OutBytes
	}
	u.at = time.Now()
	for _, s := range m.sites[1:] {
		t, err := s.process.cpuTime()
		if err != nil {
			return u, err
		}
		u.secondaries += t
	}
	u.primary, err = m.sites[0].process.cpuTime()
	return u, err
}

// close kills the sites and deletes their data.
func (m *servedMesh) close() (err error) {
	for _, s := range slices.Backward(m.sites) {
		s.kill()
	}
	for _, p := range []*linkproxy.Proxy{m.proxy, m.standbyProxy} {
		if p != nil {
			err = errors.Join(err, p.Close())
		}
	}
	return errors.Join(err, os.RemoveAll(m.dir))
}
