package function_test

import (
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"syscall"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/function"
)

func TestHTTPDisconnectsClientThatReadsNothing(t *testing.T) {
	written := make(chan error, 1)
	handler := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, err := w.Write(make([]byte, 250<<10)) // by default, this fits into the buffers of the system
		written <- errors.Join(err, http.NewResponseController(w).Flush())
	})
	fn := function.Function{Name: "pages", Triggers: []function.Trigger{
		function.HTTP("127.0.0.1:0", handler, function.ResponseTimeout(100*time.Millisecond)),
	}}
	r, err := function.Start(fn, natstest.Bus(t, natstest.Start(t, site), site, fn.Name),
		function.NewMetrics(prometheus.NewRegistry()), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { stop(t, r) })
	client, err := net.Dial("tcp", r.Addr())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = client.Close() }) // the server has closed the connection
	if tcp, ok := client.(*net.TCPConn); !ok || tcp.SetReadBuffer(4096) != nil {
		t.Fatal("the read buffer cannot be set")
	}
	if _, err := io.WriteString(client, "GET / HTTP/1.1\r\nHost: localhost\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	select {
	case err := <-written:
		if err == nil {
			t.Error("the whole response was written")
		}
	case <-time.After(natstest.Limit):
		t.Fatal("the handler still waits for the client")
	}
	if n, err := io.Copy(io.Discard, client); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("the client received %d bytes and then the error %v, want a reset connection", n, err)
	}
}
