// Package demo runs complete sites in one process. Each site has an embedded NATS server with the development
// configuration, a SQLite database and all functions. The first site is the primary; the others connect to it as
// leafnodes. Sites communicate only over the network. The command `auroramesh demo` and the tests of the whole mesh use
// this package.
package demo

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/auroramesh/auroramesh/app/site"
	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// MaxSites is the maximum number of sites. Each site pulls from every other, so the cost grows quadratically.
const MaxSites = 16

// Options configure a demo. If a port is 0, a free port is used.
type Options struct {
	Sites    int    // number of sites; 0 means two, or four with a standby
	DataDir  string // empty means a temporary directory, which Stop deletes
	APIPort  int    // port of the first site's API; each further site uses a port that is 2 higher
	NATSPort int    // port of the first NATS server; each further server uses the next port
	LeafPort int    // port at which the primary accepts leafnodes
	Version  string
	Log      *slog.Logger
	// Names replaces the names Site A, Site B, … and determines the number of sites. See [Options.SiteID] for their IDs.
	Names []string
	// Standby makes the second site a standby, which accepts leafnodes at the port after LeafPort. The further sites
	// connect to it while they cannot reach the primary.
	Standby bool
	// Configure may change the settings of site number i before it starts. It may be nil.
	Configure func(i int, s *settings.Settings)
	// Server may change the options of the NATS server of site number i before it starts. It may be nil.
	Server func(i int, o *server.Options)
	// LeafURL returns the address to which site number i connects instead of the leafnode listener of a hub, for
	// example the address of a proxy. By default the site connects to the listener or, if Lines is set, to a proxy.
	LeafURL func(i int, listener string) string
	// Lines puts a proxy in front of the listener for each leafnode connection. [Demo.Lines] can interrupt the
	// connections.
	Lines bool
	// Now returns the clock of site number i. Default: [time.Now].
	Now func(i int) func() time.Time

	lines *linkproxy.Control
}

// Demo is a set of running sites.
type Demo struct {
	Sites []*Site
	// Lines controls the proxy of each link to a hub. It is nil without [Options.Lines].
	Lines *linkproxy.Control
	temp  string // the temporary directory, if any

	stopWatching func() // nil without a standby
}

// Site is one site of a demo.
type Site struct {
	*site.Site
	Settings settings.Settings
	Environ  map[string]string // the variables from which the settings were read
	API      string            // base URL of the API
	NATS     string            // URL of the NATS server
	Leaf     string            // HOST:PORT of the leafnode listener, empty except for the primary and the standby

	server    atomic.Pointer[server.Server]
	hubs      []string // addresses to which the server connects, that of the primary first
	storeDir  string   // of JetStream
	newServer func() (*server.Server, error)
}

// Start starts the sites and waits until they are ready. After an error it stops the sites that it has started.
func Start(ctx context.Context, o Options) (d *Demo, err error) {
	if len(o.Names) > 0 {
		o.Sites = len(o.Names)
	}
	if o.Sites == 0 {
		o.Sites = 2 * o.hubs()
	}
	minSites := 1
	if o.Standby {
		minSites = 3
	}
	if o.Sites < minSites || o.Sites > MaxSites {
		var wrong fault.Fields
		wrong.Add("--sites", strconv.Itoa(o.Sites), fmt.Sprintf("a whole number from %d to %d", minSites, MaxSites))
		return nil, wrong.Err("the demo cannot start")
	}
	if err := o.checkPorts(); err != nil {
		return nil, err
	}
	d = &Demo{}
	if o.Lines {
		d.Lines = linkproxy.NewControl()
		o.lines = d.Lines
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, d.Stop(context.WithoutCancel(ctx)))
			d = nil
		}
	}()
	if o.DataDir == "" {
		if d.temp, err = os.MkdirTemp("", "auroramesh-demo-"); err != nil {
			return d, fmt.Errorf("creating a directory for the data of the demo: %w", err)
		}
		o.DataDir = d.temp
	}
	for i := range o.Sites {
		s, err := o.start(ctx, i, d.Sites)
		if s != nil {
			d.Sites = append(d.Sites, s)
		}
		if err != nil {
			return d, fmt.Errorf("starting %s: %w", o.SiteID(i), err)
		}
	}
	for _, s := range d.Sites {
		if err := s.Ready(ctx); err != nil {
			return d, err
		}
	}
	if o.LeafURL == nil {
		if err := d.awaitPolicy(ctx); err != nil {
			return d, err
		}
	}
	if d.Lines != nil {
		d.Lines.SetSites(d.ends())
	}
	if o.Standby {
		d.watchHubs(ctx, o.Log)
	}
	return d, nil
}

// awaitPolicy waits until each site has read the log of its publisher, because it holds its alerts before that. It does
// not wait for a publisher outside the demo, nor for a policy that a site cannot get within a few seconds.
func (d *Demo) awaitPolicy(ctx context.Context) error {
	const timeout = 15 * time.Second
	deadline := time.Now().Add(timeout)
	for _, s := range d.Sites {
		if !slices.ContainsFunc(d.Sites, func(p *Site) bool { return p.Settings.SiteID == s.Settings.PolicyPublisher }) {
			continue
		}
		st, err := store.Open(ctx, s.Settings.DatabaseURL)
		if err != nil {
			return err
		}
		holds, err := st.Holds(ctx)
		for err == nil && federation.HoldPolicy.In(holds) && time.Now().Before(deadline) {
			time.Sleep(20 * time.Millisecond)
			holds, err = st.Holds(ctx)
		}
		if err := errors.Join(err, st.Close()); err != nil {
			return err
		}
	}
	return nil
}

// ends returns the sites and their API addresses for [linkproxy.Control.SetSites].
func (d *Demo) ends() []linkproxy.End {
	ends := make([]linkproxy.End, len(d.Sites))
	for i, s := range d.Sites {
		ends[i] = linkproxy.End{Site: string(s.ID().ID), API: s.API}
	}
	return ends
}

// SiteID returns the default ID of site number i: site-a, site-b, …
func SiteID(i int) federation.SiteID { return federation.SiteID("site-" + string(rune('a'+i))) }

// SiteID returns the ID of site number i, which is its name in lower case and with hyphens for spaces.
func (o Options) SiteID(i int) federation.SiteID {
	return federation.SiteID(strings.ReplaceAll(strings.ToLower(o.name(i)), " ", "-"))
}

func (o Options) name(i int) string {
	if i < len(o.Names) {
		return o.Names[i]
	}
	return "Site " + string(rune('A'+i))
}

func (o Options) start(ctx context.Context, i int, started []*Site) (s *Site, err error) {
	dir := filepath.Join(o.DataDir, string(o.SiteID(i)))
	s = &Site{storeDir: filepath.Join(dir, "jetstream")}
	for _, hub := range started[:min(i, o.hubs())] {
		address, err := o.leafURL(i, len(s.hubs), hub.Leaf)
		if err != nil {
			return s, err
		}
		s.hubs = append(s.hubs, address)
	}
	s.newServer = func() (*server.Server, error) { return o.startNATS(i, s) }
	if err := s.StartServer(); err != nil {
		return s, err
	}
	s.NATS = s.Server().ClientURL()
	if i < o.hubs() {
		v, err := s.Server().Varz(nil)
		if err != nil {
			return s, fmt.Errorf("reading the leafnode port of the NATS server: %w", err)
		}
		s.Leaf = net.JoinHostPort("127.0.0.1", strconv.Itoa(v.LeafNode.Port))
	}
	s.Environ = o.environ(i, dir, s.NATS)
	if s.Settings, err = o.settings(i, s.Environ); err != nil {
		return s, err
	}
	if err := o.prepareDatabase(ctx, i, s.Settings.DatabaseURL); err != nil {
		return s, err
	}
	c := site.Config{Settings: s.Settings, Version: o.Version, Log: o.Log}
	if o.Now != nil {
		c.Now = o.Now(i)
	}
	if s.Site, err = site.Start(ctx, c); err != nil {
		return s, err
	}
	s.API = "http://" + s.Addr()
	s.Environ["HTTP_LISTEN"] = s.Addr() // with the port that was chosen if the setting has none
	return s, nil
}

// environ returns the settings of site number i. Variables of this process can change the behaviour of the mesh and the
// destination of the traces, but not the identity and the addresses of a site.
func (o Options) environ(i int, dir, natsURL string) map[string]string {
	port := 0
	if o.APIPort != 0 {
		port = o.APIPort + 2*i
	}
	tier := federation.Secondary
	if i == 0 {
		tier = federation.Primary
	}
	environ := map[string]string{
		"FEDERATION_SITE_ID":      string(o.SiteID(i)),
		"FEDERATION_SITE_NAME":    o.name(i),
		"FEDERATION_SITE_TIER":    string(tier),
		"NATS_URL":                natsURL,
		"DATABASE_URL":            "sqlite:" + filepath.Join(dir, "auroramesh.db"),
		"FEDERATION_IDENTITY_DIR": filepath.Join(dir, "identity"),
		"HTTP_AUTH":               "none",
		"CONSOLE_STYLEGUIDE":      "true",
		"HTTP_LISTEN":             net.JoinHostPort("127.0.0.1", strconv.Itoa(port)),
	}
	if i == 0 { // two sites would read each record twice, and listen at the same port
		environ["SOURCES_FILE"] = os.Getenv("SOURCES_FILE")
	}
	for _, v := range settings.Variables() {
		if _, fixed := environ[v.Name]; fixed || !strings.HasPrefix(v.Name, "FEDERATION_") &&
			!strings.HasPrefix(v.Name, "OTEL_") && !strings.HasPrefix(v.Name, "INGEST_") && v.Name != "NOTIFY_FILE" {
			continue
		}
		if value, ok := os.LookupEnv(v.Name); ok {
			environ[v.Name] = value
		}
	}
	return environ
}

func (o Options) settings(i int, environ map[string]string) (settings.Settings, error) {
	s, err := settings.Load(environ)
	if err == nil && o.Configure != nil {
		o.Configure(i, &s)
	}
	return s, err
}

func (o Options) prepareDatabase(ctx context.Context, i int, dsn string) error {
	st, err := store.Open(ctx, dsn)
	if err != nil {
		return err
	}
	if _, err = st.Migrate(ctx); err == nil {
		err = o.resetHubs(ctx, i, st)
	}
	return errors.Join(err, st.Close())
}

// checkPorts returns an error for each fixed port that is in use, with the flag that changes it.
func (o Options) checkPorts() error {
	type port struct {
		option string
		number int
	}
	var ports []port
	for i := range o.Sites {
		if o.APIPort != 0 {
			ports = append(ports, port{"--api-port", o.APIPort + 2*i})
		}
		if o.NATSPort != 0 {
			ports = append(ports, port{"--nats-port", o.NATSPort + i})
		}
	}
	for i := 0; o.LeafPort != 0 && i < o.hubs(); i++ {
		ports = append(ports, port{"--leaf-port", o.LeafPort + i})
	}
	var wrong fault.Fields
	for _, p := range ports {
		l, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(p.number)))
		if err != nil {
			wrong.Add(p.option, strconv.Itoa(p.number), "a free port: "+reason(err))
			continue
		}
		if err := l.Close(); err != nil {
			return fmt.Errorf("checking the port %d: %w", p.number, err)
		}
	}
	return wrong.Err("the demo cannot start")
}

// reason returns the message of the failed system call, without the address.
func reason(err error) string {
	if op, ok := errors.AsType[*net.OpError](err); ok {
		if sys, ok := errors.AsType[*os.SyscallError](op.Err); ok {
			return sys.Err.Error()
		}
	}
	return err.Error()
}

// Stop stops all sites, the primary last, and deletes temporary data. It may be called more than once.
func (d *Demo) Stop(ctx context.Context) error {
	if d.stopWatching != nil {
		d.stopWatching()
	}
	var failed []error
	for _, s := range slices.Backward(d.Sites) {
		failed = append(failed, s.stop(ctx))
	}
	if d.Lines != nil {
		failed = append(failed, d.Lines.Close())
	}
	if d.temp != "" {
		failed = append(failed, os.RemoveAll(d.temp))
	}
	return errors.Join(failed...)
}

func (s *Site) stop(ctx context.Context) error {
	var err error
	if s.Site != nil {
		err = s.Site.Stop(ctx)
	}
	s.StopServer()
	return err
}
