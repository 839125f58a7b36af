package hubdial

import (
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
)

// pingsUntilClosed returns the number of pings that a server sends to a connection that answers none.
func pingsUntilClosed(t *testing.T, srv *server.Server) int {
	t.Helper()
	conn, err := net.Dial("tcp", srv.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	errDeadline := conn.SetDeadline(time.Now().Add(natstest.Limit))
	text, err := io.ReadAll(conn)
	if err := errors.Join(errDeadline, err); err != nil {
		t.Fatal(err)
	}
	return strings.Count(string(text), "PING\r\n")
}

func TestServerAcceptsMoreUnansweredPingsOnlyWhileDelayed(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "nats.conf")
	if err := os.WriteFile(file, []byte(`listen: "127.0.0.1:-1", ping_interval: "20ms", ping_max: 2`), 0o600); err != nil {
		t.Fatal(err)
	}
	opts, err := server.ProcessConfigFile(file)
	if err != nil {
		t.Fatal(err)
	}
	srv := natstest.StartPlain(t, opts)
	var isDelayed atomic.Bool
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		if err := ExtendPings(t.Context(), srv, isDelayed.Load); err != nil {
			t.Error(err)
		}
	})
	expect := func(when string, want int) {
		t.Helper()
		natstest.Eventually(t, "the limit "+when, func() bool { return pingsUntilClosed(t, srv) == want })
	}
	expect("at the start", 2)
	isDelayed.Store(true)
	expect("during a delay", extendedPings)
	if err := srv.Reload(); err != nil {
		t.Fatal(err)
	}
	expect("after a reload", extendedPings)
	isDelayed.Store(false)
	expect("after the delay", 2)
}
