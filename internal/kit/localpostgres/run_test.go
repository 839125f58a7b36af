package localpostgres

import (
	"context"
	"errors"
	"os"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/testkit/plaintest"
	"github.com/auroramesh/auroramesh/internal/testkit/testprogram"
)

// newCluster returns a new cluster, or skips the test if PostgreSQL is not installed.
func newCluster(t *testing.T) Cluster {
	t.Helper()
	c, err := NewCluster()
	if errors.Is(err, ErrNotInstalled) {
		testprogram.Missing(t, "postgres", err)
	}
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// A server that is still starting ignores some signals.
func TestStopEndsServerDuringStart(t *testing.T) {
	plaintest.Long(t)
	for _, delay := range []time.Duration{0, time.Millisecond, 5 * time.Millisecond, 20 * time.Millisecond,
		100 * time.Millisecond} {
		r, err := newCluster(t).run([]string{"fsync=off"})
		if err != nil {
			t.Fatal(err)
		}
		<-time.After(delay)
		stopped := make(chan error, 1)
		go func() { stopped <- r.Stop() }()
		select {
		case err := <-stopped:
			if err != nil {
				t.Errorf("stop after %s: %v", delay, err)
			}
		case <-time.After(30 * time.Second):
			t.Fatalf("the server did not stop within 30 s, %s after its start", delay)
		}
		if _, err := os.Stat(r.Dir()); !os.IsNotExist(err) {
			t.Errorf("stop after %s did not delete %s: %v", delay, r.Dir(), err)
		}
	}
}

func TestCancelledContextStartsNoServer(t *testing.T) {
	if err := newCluster(t).Remove(); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if r, err := Run(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, %v", r, err)
	}
}

func TestStopRemovesDataThatOnlyRootMayRemove(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("the server runs as another user only if the test runs as root")
	}
	dir, err := os.MkdirTemp("", "") // unlike t.TempDir, other users may enter it
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("TMPDIR", dir)
	r, err := newCluster(t).run([]string{"fsync=off"})
	if err != nil {
		t.Fatal(err)
	}
	if err := r.Stop(); err != nil {
		t.Error(err)
	}
	if _, err := os.Stat(r.Dir()); !os.IsNotExist(err) {
		t.Errorf("%s still exists: %v", r.Dir(), err)
	}
}
