package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	infra "github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

const (
	simulatedSites = 1000
	gossipInterval = 15 * time.Second
	// calmTime is the time without alerts and link changes after which a site pulls from its peers less often.
	calmTime = 35 * time.Second
)

// gossip measures a real primary with many simulated sites.
var gossip = Workload{
	Name: "gossip", Unit: core, Goals: []Goal{atMost(15), memoryAtMost(150)},
	Does: fmt.Sprintf("all functions of a primary, while %d sites gossip every 15 s, answer its echoes and are "+
		"pulled from; memory is that of the functions", simulatedSites),
	Baseline: "an empty subscriber of the same gossip",
	prepare: func(ctx context.Context, b *testbed) (sides, error) {
		g, err := b.startGossip(ctx, b.scaled(simulatedSites))
		return sides{
			own:      func(ctx context.Context) (Sample, error) { return g.measurePrimary(ctx, b) },
			baseline: func(ctx context.Context) (Sample, error) { return g.measureSubscriber(ctx, b.idleWindow()) },
			end:      g.close,
		}, err
	},
}

// gossipTest is a primary with many simulated sites. The NATS server, the functions of the primary and a subscriber
// that ignores all gossip are separate processes. The simulated sites run in this process.
type gossipTest struct {
	dir                           string
	server, functions, subscriber *process
	bus                           *function.Bus // connection to the NATS server of the primary
	sites                         []*simulatedSite
	stop                          context.CancelFunc // stops the gossip of the simulated sites
	gossiping                     sync.WaitGroup
}

// startGossip starts the primary and n simulated sites, and waits until their links are healthy. Even with an error,
// the caller must close the test.
func (b *testbed) startGossip(ctx context.Context, n int) (g *gossipTest, err error) {
	g = &gossipTest{}
	gossiping, stop := context.WithCancel(context.WithoutCancel(ctx))
	g.stop = stop
	if err := b.startPostgres(ctx); err != nil {
		return g, err
	}
	dsn, err := b.createDatabase(ctx, "gossip")
	if err != nil {
		return g, err
	}
	if g.dir, err = os.MkdirTemp("", "auroramesh-bench-"); err != nil {
		return g, fmt.Errorf("creating a directory: %w", err)
	}
	config := filepath.Join(g.dir, "hub.conf")
	if err := os.WriteFile(config, []byte(gossipConfig(g.dir, n)), 0o600); err != nil {
		return g, fmt.Errorf("writing the configuration of the primary: %w", err)
	}
	var where addresses
	if g.server, where, err = startWorker(ctx, nil, serverWorker, config); err != nil {
		return g, err
	}
	url := where.Client
	if g.subscriber, _, err = startWorker(ctx, nil, subscriberWorker, url); err != nil {
		return g, err
	}
	if g.functions, _, err = startWorker(ctx, []string{
		"FEDERATION_SITE_ID=" + string(primary), "FEDERATION_SITE_TIER=primary", "NATS_URL=" + url, "DATABASE_URL=" + dsn,
		"HTTP_LISTEN=127.0.0.1:0", "HTTP_AUTH=none", "FEDERATION_IDENTITY_DIR=" + filepath.Join(g.dir, "identity"),
		"FEDERATION_RECONCILE_INTERVAL_SECONDS=3600",
	}, siteWorker, filepath.Join(cmp.Or(b.Profiles, g.dir), "gossip-functions")); err != nil {
		return g, err
	}
	site := federation.Identity{ID: primary, Name: string(primary), Tier: federation.Primary, Version: b.Version}
	if g.bus, err = function.Connect(ctx, site, "bench", url, b.Log); err != nil {
		return g, err
	}
	for i := range n {
		s, err := simulateSite(url, numberedSite(i))
		if err != nil {
			return g, fmt.Errorf("simulating %s: %w", numberedSite(i), err)
		}
		g.sites = append(g.sites, s)
		g.gossiping.Go(func() { s.gossip(gossiping, gossipInterval*time.Duration(i)/time.Duration(n)) })
	}
	if err := g.waitUntilHealthy(ctx); err != nil || b.Scale < smallScale {
		return g, err
	}
	return g, backoff.Sleep(ctx, calmTime)
}

// gossipConfig returns the configuration of a NATS server to which n sites connect as clients with the permissions of a
// leafnode. The clients cost this server as much as n leafnodes would.
func gossipConfig(dir string, n int) string {
	list := func(subjects []string) string {
		quoted := make([]string, len(subjects))
		for i, s := range subjects {
			quoted[i] = strconv.Quote(s)
		}
		return strings.Join(quoted, ", ")
	}
	var users strings.Builder
	for i := range n {
		publish, subscribe := infra.Permissions(numberedSite(i))
		fmt.Fprintf(&users, "      { user: %q, permissions: { publish: { allow: [%s] }, subscribe: { allow: [%s] } } }\n",
			numberedSite(i), list(publish), list(subscribe))
	}
	return fmt.Sprintf(`server_name: %s
listen: "127.0.0.1:-1"
http: "127.0.0.1:-1"
jetstream { domain: %s, store_dir: %q }
accounts { AURORA { jetstream: enabled
    users: [
      { user: aurora }
%s    ]
} }
no_auth_user: aurora
authorization { timeout: 60 }
`, primary, subject.Domain(primary), filepath.Join(dir, "jetstream"), users.String())
}

// waitUntilHealthy waits until the primary reports all links as healthy.
func (g *gossipTest) waitUntilHealthy(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	return waitFor(ctx, 500*time.Millisecond, func() error {
		healthy, err := g.healthyLinks(ctx)
		if err == nil && healthy != len(g.sites) {
			err = fmt.Errorf("%d of %d links are healthy", healthy, len(g.sites))
		}
		return err
	})
}

// healthyLinks returns how many links the primary reports as healthy.
func (g *gossipTest) healthyLinks(ctx context.Context) (n int, err error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	t, err := function.Ask(ctx, g.bus, primary, ask.Topology, ask.None{})
	if err != nil {
		return 0, fmt.Errorf("requesting the topology: %w", err)
	}
	for _, l := range t.Links {
		if l.Status == federation.Healthy {
			n++
		}
	}
	return n, nil
}

// measurePrimary returns the processor time and memory of the functions during two heartbeat intervals, in which each
// periodic task runs at least once.
func (g *gossipTest) measurePrimary(ctx context.Context, b *testbed) (s Sample, err error) {
	if b.Profiles != "" {
		if err := g.functions.toggleProfile(); err != nil {
			return s, err
		}
		defer func() { err = errors.Join(err, g.functions.toggleProfile()) }()
	}
	window := 2 * b.idleWindow()
	serverBefore, err := g.server.cpuTime()
	if err != nil {
		return s, err
	}
	postgresBefore := b.postgresCPUTime()
	if s.Value, err = g.functions.cpuShare(ctx, window); err != nil {
		return s, err
	}
	postgres := b.postgresCPUTime() - postgresBefore
	serverAfter, err := g.server.cpuTime()
	if err != nil {
		return s, err
	}
	if s.Memory, err = g.functions.residentMemory(); err != nil {
		return s, err
	}
	healthy, err := g.healthyLinks(ctx)
	s.More = map[string]float64{
		"sites": float64(len(g.sites)), "healthy links": float64(healthy),
		"NATS server (% of a core)": 100 * float64(serverAfter-serverBefore) / float64(window),
		"PostgreSQL (% of a core)":  100 * float64(postgres) / float64(window),
	}
	return s, err
}

func (g *gossipTest) measureSubscriber(ctx context.Context, window time.Duration) (s Sample, err error) {
	if s.Value, err = g.subscriber.cpuShare(ctx, window); err != nil {
		return s, err
	}
	s.Memory, err = g.subscriber.residentMemory()
	return s, err
}

func (g *gossipTest) close() error {
	g.stop()
	g.gossiping.Wait()
	for _, s := range g.sites {
		s.nc.Close()
	}
	if g.bus != nil {
		g.bus.Conn().Close()
	}
	return errors.Join(g.functions.stop(), g.subscriber.stop(), g.server.stop(), os.RemoveAll(g.dir))
}
