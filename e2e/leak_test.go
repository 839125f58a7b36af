package e2e_test

import (
	"context"
	"net"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/auroramesh/auroramesh/app/demo"
	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/testlog"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// goroutinesEnd waits until only the ignored goroutines run. goleak alone waits for less than a second, which is too
// short on a busy machine. The limit is below the idle timeouts of connections, which would hide a leak.
func goroutinesEnd(t *testing.T, ignored goleak.Option) {
	t.Helper()
	var left error
	defer func() {
		if left != nil {
			t.Log(left)
		}
	}()
	natstest.Within(t, 15*time.Second, "all goroutines have ended", func() bool {
		left = goleak.Find(ignored)
		return left == nil
	})
}

func TestStoppedDemoLeavesNoGoroutines(t *testing.T) {
	running := goleak.IgnoreCurrent()
	var proxy *linkproxy.Proxy
	o := demo.Options{
		Version: "0.0.1", Log: testlog.Logger(t, "sites"), Configure: quickDemo,
		LeafURL: func(_ int, listener string) string {
			p, err := linkproxy.Listen("127.0.0.1:0", listener)
			if err != nil {
				t.Fatal(err)
			}
			proxy = p
			return p.Addr()
		},
	}
	for _, link := range []linkproxy.Mode{linkproxy.Pass, linkproxy.Cut} {
		ctx, cancel := context.WithTimeout(t.Context(), natstest.Limit)
		d, err := demo.Start(ctx, o)
		if err != nil {
			t.Fatal(err)
		}
		proxy.Set(link)
		for _, s := range d.Sites { // so that work is in progress
			if _, _, _, err := client(t, s.API).Raise(ctx, alert("the last word", federation.Critical)); err != nil {
				t.Error(err)
			}
		}
		for range 2 { // a second stop has no effect
			if err := d.Stop(ctx); err != nil {
				t.Errorf("stopping: %v", err)
			}
		}
		if err := proxy.Close(); err != nil {
			t.Error(err)
		}
		cancel()
		// The goroutines of the NATS servers have ended too, because the demo waits for their shutdown.
		goroutinesEnd(t, running)
	}
}

func TestFailedDemoLeavesNoGoroutines(t *testing.T) {
	running := goleak.IgnoreCurrent()
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	ctx, cancel := context.WithTimeout(t.Context(), natstest.Limit)
	defer cancel()
	d, err := demo.Start(ctx, demo.Options{
		Version: "0.0.1", Log: testlog.Logger(t, "sites"),
		Configure: func(i int, s *settings.Settings) {
			if i == 1 { // the second site fails while the first one runs
				s.HTTPListen = taken.Addr().String()
			}
		},
	})
	if err == nil {
		t.Fatalf("the demo started: %v", d.Sites)
	}
	if !strings.Contains(err.Error(), "starting site-b") || !strings.Contains(err.Error(), "address already in use") {
		t.Errorf("the error is %v", err)
	}
	goroutinesEnd(t, running)
}
