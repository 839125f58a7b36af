package site_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/auroramesh/auroramesh/app/site"
	"github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/mesh/authority"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// enrolledTimeout limits each wait for enrolled sites, for a busy machine.
const enrolledTimeout = 30 * time.Second

// startEnrolledSites runs the primary site-a and the secondary site-b from the directories that their authority writes.
func startEnrolledSites(t *testing.T) (a, b *apiclient.Client) {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	startServer := func(file string) *server.Server {
		options, err := server.ProcessConfigFile(file)
		check(err)
		return natstest.StartOptions(t, options)
	}
	dir := filepath.Join(t.TempDir(), "sites")
	layout := enrol.Layout{ClientListen: "127.0.0.1:0", HTTPListen: "127.0.0.1:0", Days: 90}
	primary, secondary := layout, layout
	primary.LeafnodeListen = "127.0.0.1:0"
	dirA, err := enrol.Init(dir, "site-a", primary, time.Now())
	check(err)
	hub := startServer(filepath.Join(dirA, nats.HubFile))
	vars, err := hub.Varz(nil)
	check(err)

	secondary.Hubs = []string{net.JoinHostPort("127.0.0.1", fmt.Sprint(vars.LeafNode.Port))}
	issuer, err := authority.Open(dir)
	check(err)
	dirB, err := enrol.Enrol(issuer, "site-b", secondary, time.Now())
	check(err)
	_, err = enrol.Apply(t.Context(), issuer, "site-a", hub.ClientURL(), time.Now())
	check(err)
	check(issuer.Close())
	leaf := startServer(filepath.Join(dirB, nats.LeafFile))
	natstest.Within(t, enrolledTimeout, "site-b has joined", func() bool { return hub.NumLeafNodes() > 0 })
	return startFromDirectory(t, dirA, hub.ClientURL()), startFromDirectory(t, dirB, leaf.ClientURL())
}

// startFromDirectory starts all functions of a site with the settings in its directory.
func startFromDirectory(t *testing.T, dir, url string) *apiclient.Client {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, "site.env"))
	if err != nil {
		t.Fatal(err)
	}
	env := map[string]string{"FEDERATION_HEARTBEAT_INTERVAL_SECONDS": "1"}
	for line := range strings.Lines(string(text)) {
		if name, value, ok := strings.Cut(strings.TrimSpace(line), "="); ok {
			env[name] = value
		}
	}
	env["NATS_URL"] = url
	env["HTTP_AUTH"] = "none"
	s, err := settings.Load(env)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), enrolledTimeout)
	defer cancel()
	st, err := site.OpenStore(ctx, s)
	if err != nil {
		t.Fatal(err)
	}
	_, err = st.Migrate(ctx)
	if err := errors.Join(err, st.Close()); err != nil {
		t.Fatal(err)
	}
	running, err := site.Start(ctx, site.Config{Settings: s, Version: "0.0.1", Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := running.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	})
	if err := running.Ready(ctx); err != nil {
		t.Fatal(err)
	}
	c, err := apiclient.New("http://" + running.Addr())
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// Alerts cross between two enrolled sites in both directions, each is acknowledged, and the link is healthy.
func TestEnrolledSitesExchangeAlerts(t *testing.T) {
	t.Parallel()
	a, b := startEnrolledSites(t)
	for _, severity := range []federation.Severity{federation.High,
		federation.Critical} { // each severity has its own consumer
		for source, way := range map[string][2]*apiclient.Client{"federation:site-a": {a, b}, "federation:site-b": {b, a}} {
			if _, _, _, err := way[0].Raise(t.Context(), federation.NewAlert{Title: string(severity) + " " + source,
				Severity: severity, Source: "test"}); err != nil {
				t.Fatal(err)
			}
			natstest.Within(t, enrolledTimeout, "the alert has arrived with the source "+source, func() bool {
				page, err := way[1].Alerts(t.Context(), ask.AlertFilter{Source: source, Severity: severity})
				return err == nil && page.Total == 1
			})
		}
	}
	for name, c := range map[string]*apiclient.Client{"site-a": a, "site-b": b} {
		natstest.Within(t, enrolledTimeout, "the peer of "+name+" has acknowledged all alerts", func() bool {
			d, err := c.Deliveries(t.Context())
			if err != nil {
				return false
			}
			for _, d := range d.Deliveries {
				if d.Direction == federation.Outbound {
					return d.Stored != nil && *d.Stored == 2 && d.Pending != nil && *d.Pending == 0
				}
			}
			return false
		})
		natstest.Within(t, enrolledTimeout, name+" sees a healthy link", func() bool {
			top, err := c.Topology(t.Context())
			return err == nil && len(top.Links) == 1 && top.Links[0].Status == federation.Healthy
		})
	}
}
