package e2e_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/auroramesh/auroramesh/app/demo"
	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/testlog"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// startDemo runs a demo until the test ends. Without further configuration, its sites send a heartbeat each second.
func startDemo(t *testing.T, o demo.Options) *demo.Demo {
	t.Helper()
	o.Version, o.Log = "0.0.1", testlog.Logger(t, "demo")
	if o.Configure == nil {
		o.Configure = quickDemo
	}
	ctx, cancel := context.WithTimeout(t.Context(), natstest.Limit)
	defer cancel()
	d := must(demo.Start(ctx, o))(t)
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), natstest.Limit)
		defer cancel()
		if err := d.Stop(ctx); err != nil {
			t.Errorf("stopping: %v", err)
		}
	})
	return d
}

func quickDemo(_ int, s *settings.Settings) { s.HeartbeatSeconds = 1 }

// The primary keeps the dead connection of site-c. The demo has its own way to keep NATS from mistaking the two
// connections for a loop.
func TestTopologyOfDemoShowsStandbyOnlyWhileItHasOne(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	awaitSites := func(d *demo.Demo, want string) {
		t.Helper()
		for _, at := range d.Sites {
			api := client(t, at.API)
			natstest.Eventually(t, "the topology is "+want, func() bool {
				top, err := api.Topology(t.Context())
				got := map[federation.SiteID]string{}
				for _, s := range top.Sites {
					got[s.ID] = fmt.Sprintf("%s at %s", s.Role, s.Hub)
				}
				return err == nil && got["site-b"]+", "+got["site-c"] == want
			})
		}
	}
	dir := t.TempDir()
	d := startDemo(t, demo.Options{Sites: 3, Standby: true, Lines: true, DataDir: dir, Server: func(i int, o *server.Options) {
		if i == 0 {
			o.PingInterval = time.Hour
		}
	}})
	awaitSites(d, "standby at site-a, secondary at site-a")
	must(d.Lines.Set(t.Context(), "link-site-a-site-c", linkproxy.Setting{Mode: linkproxy.LineBlackHole}))(t)
	awaitSites(d, "standby at site-a, secondary at site-b")
	must(0, d.Stop(t.Context()))(t)
	awaitSites(startDemo(t, demo.Options{DataDir: dir}), "secondary at site-a, secondary at site-a")
}
