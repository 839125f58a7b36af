package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/app/demo"
	infra "github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// deployment is a group of sites that run like deployed sites. Each site has one process with the NATS server and one
// with all functions. The first site is the primary. The leafnode connections of the other sites go through proxies.
type deployment struct {
	testbed *testbed
	dir     string
	sites   []*deployedSite
}

type deployedSite struct {
	federation.Identity
	config, dsn       string           // path of the NATS configuration, and DSN of the database
	settings          []string         // additional environment variables of the functions
	proxy             *linkproxy.Proxy // proxy to the primary; nil for the primary itself
	addresses         addresses        // addresses of the NATS server
	server, functions *process
	bus               *function.Bus
}

// deploy starts n sites and waits until all links are healthy. The map dsns contains the DSNs of migrated databases by
// site. Sites that are not in the map use SQLite. The settings are environment variables in addition to the required
// ones; in them, "{site}" stands for the ID of the site. Even after an error, the caller must close the deployment.
func (b *testbed) deploy(
	ctx context.Context, n int, dsns map[federation.SiteID]string, settings ...string,
) (d *deployment, err error) {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	d = &deployment{testbed: b}
	if d.dir, err = os.MkdirTemp("", "auroramesh-bench-"); err != nil {
		return d, fmt.Errorf("creating a directory: %w", err)
	}
	for i := range n {
		if err := d.add(ctx, demo.SiteID(i), dsns[demo.SiteID(i)], settings); err != nil {
			return d, fmt.Errorf("starting %s: %w", demo.SiteID(i), err)
		}
	}
	return d, d.waitUntilHealthy(ctx)
}

// add configures a site and starts it.
func (d *deployment) add(ctx context.Context, id federation.SiteID, dsn string, settings []string) (err error) {
	s := &deployedSite{dsn: dsn, Identity: federation.Identity{
		ID: id, Name: string(id), Tier: federation.Primary, Version: d.testbed.Version,
	}}
	for _, setting := range settings {
		s.settings = append(s.settings, strings.ReplaceAll(setting, "{site}", string(id)))
	}
	d.sites = append(d.sites, s)
	dir := filepath.Join(d.dir, string(id))
	if err := os.Mkdir(dir, 0o700); err != nil {
		return fmt.Errorf("creating a directory: %w", err)
	}
	text, leafnodeAddress := infra.DevHub, "127.0.0.1:-1"
	if len(d.sites) > 1 {
		if s.proxy, err = linkproxy.Listen("127.0.0.1:0", d.sites[0].addresses.Leaf); err != nil {
			return err
		}
		s.Tier, text, leafnodeAddress = federation.Secondary, infra.DevLeaf, s.proxy.Addr()
	}
	text = strings.NewReplacer(
		"127.0.0.1:4222", "127.0.0.1:-1", "127.0.0.1:4223", "127.0.0.1:-1", "127.0.0.1:7422", leafnodeAddress,
		"data/site-a/jetstream", dir, "data/site-b/jetstream", dir,
		"server_name: site-b", "server_name: "+string(id), "domain: site-b", "domain: "+string(id),
	).Replace(text)
	if d.testbed.SyncAlways {
		text = strings.Replace(text, "jetstream {", "jetstream {\n  sync_interval: always", 1)
	}
	s.config = filepath.Join(dir, "nats.conf")
	if err := os.WriteFile(s.config, []byte(text), 0o600); err != nil {
		return fmt.Errorf("writing the NATS configuration: %w", err)
	}
	if s.dsn == "" {
		s.dsn = "sqlite:" + filepath.Join(dir, "site.db")
		if err := migrate(ctx, s.dsn); err != nil {
			return err
		}
	}
	return d.start(ctx, s)
}

// start starts the processes of a site. They run until close is called, even if ctx ends earlier.
func (d *deployment) start(ctx context.Context, s *deployedSite) (err error) {
	ctx = context.WithoutCancel(ctx)
	if s.server, s.addresses, err = startWorker(ctx, nil, serverWorker, s.config); err != nil {
		return err
	}
	if s.functions, err = startSelf(ctx, append([]string{
		"FEDERATION_SITE_ID=" + string(s.ID), "FEDERATION_SITE_TIER=" + string(s.Tier), "NATS_URL=" + s.addresses.Client,
		"DATABASE_URL=" + s.dsn, "HTTP_LISTEN=127.0.0.1:0", "FEDERATION_IDENTITY_DIR=" + s.identityDir(), "LOG_LEVEL=error",
		"HTTP_AUTH=none",
	}, s.settings...), "run"); err != nil {
		return err
	}
	if s.bus != nil {
		s.bus.Conn().Close()
	}
	s.bus, err = function.Connect(ctx, s.Identity, "bench", s.addresses.Client, d.testbed.Log)
	return err
}

func (s *deployedSite) identityDir() string { return filepath.Join(filepath.Dir(s.config), "identity") }

// forEachProcess calls do for both processes of the site.
func (s *deployedSite) forEachProcess(do func(*process) error) error {
	return errors.Join(do(s.server), do(s.functions))
}

// links returns the links in the topology of the site.
func (s *deployedSite) links(ctx context.Context) ([]federation.Link, error) {
	topology, err := function.Ask(ctx, s.bus, s.ID, ask.Topology, ask.None{})
	return topology.Links, err
}

// waitUntilHealthy waits until every site reports all its links as healthy.
func (d *deployment) waitUntilHealthy(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, detectTimeout)
	defer cancel()
	for _, s := range d.sites {
		if err := waitFor(ctx, 50*time.Millisecond, func() error {
			links, err := s.links(ctx)
			unhealthy := func(l federation.Link) bool { return l.Status != federation.Healthy }
			if err == nil && (len(links) != len(d.sites)-1 || slices.ContainsFunc(links, unhealthy)) {
				err = fmt.Errorf("%s does not report all links as healthy", s.ID)
			}
			return err
		}); err != nil {
			return err
		}
	}
	return nil
}

// last returns the site that fails in a test.
func (d *deployment) last() *deployedSite { return d.sites[len(d.sites)-1] }

// others returns the sites that detect the failure.
func (d *deployment) others() []*deployedSite { return d.sites[:len(d.sites)-1] }

// waitForStatus waits until each of the other sites has reported its link to the last site with one of the statuses.
func (d *deployment) waitForStatus(ctx context.Context, statuses ...federation.LinkStatus) error {
	for _, s := range d.others() {
		id := federation.LinkID(s.ID, d.last().ID)
		if err := waitFor(ctx, 10*time.Millisecond, func() error {
			links, err := s.links(ctx)
			l, found := federation.FindLink(links, id)
			if err == nil && (!found || !slices.Contains(statuses, l.Status)) {
				err = fmt.Errorf("%s has not detected the failure of %s", s.ID, d.last().ID)
			}
			return err
		}); err != nil {
			return err
		}
	}
	return nil
}

func (d *deployment) close() error {
	var failed []error
	for _, s := range slices.Backward(d.sites) {
		if s.bus != nil {
			s.bus.Conn().Close()
		}
		failed = append(failed, s.functions.stop(), s.server.stop())
		if s.proxy != nil {
			failed = append(failed, s.proxy.Close())
		}
	}
	return errors.Join(append(failed, os.RemoveAll(d.dir))...)
}
