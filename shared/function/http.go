package function

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/certfile"
	"github.com/auroramesh/auroramesh/internal/kit/systemd"
)

// HTTP serves HTTP requests at an address, e.g. "127.0.0.1:8000". The runtime owns the listener and the server. A
// handler that sends a long response must end it when the channel of [Draining] is closed. It must also set the
// deadline of each write with [http.ResponseController]. Otherwise, [ResponseTimeout] ends the response.
func HTTP(listen string, handler http.Handler, opts ...Option) Trigger {
	return &httpTrigger{listen: listen, handler: handler, options: newOptions("http", opts, "TLS", "ResponseTimeout")}
}

type httpTrigger struct {
	options
	listen  string
	handler http.Handler
}

func (t *httpTrigger) describe(*Running) (name, kind, detail string) {
	return t.name, "http", t.listen
}

func (t *httpTrigger) start(r *Running, m *meter) error {
	var secure *tls.Config
	if t.certFile != "" {
		files, err := certfile.Open(t.certFile, t.keyFile, r.log)
		if err != nil {
			return err
		}
		secure = files.Config()
	}
	l, err := systemd.Listen(t.listen)
	if err != nil {
		return fmt.Errorf("listening for HTTP: %w", err)
	}
	r.addr = l.Addr().String()
	m.detail = r.addr
	handler := r.traceHTTP(t.handler)
	srv := &http.Server{
		Handler: http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
			m.requests.Add(1)
			handler.ServeHTTP(w, req)
		}),
		TLSConfig:         secure,
		ReadHeaderTimeout: 5 * time.Second,
		ReadTimeout:       30 * time.Second,
		WriteTimeout:      t.responseTimeout,
		IdleTimeout:       2 * time.Minute,
		MaxHeaderBytes:    32 << 10,
		ErrorLog:          slog.NewLogLogger(r.log.Handler(), slog.LevelDebug),
		BaseContext: func(net.Listener) context.Context {
			return context.WithValue(r.base, drainingKey{}, (<-chan struct{})(r.draining))
		},
	}
	r.loops.Go(func() {
		serve := srv.Serve
		if secure != nil {
			serve = func(l net.Listener) error { return srv.ServeTLS(l, "", "") }
		}
		if err := serve(clientListener{l}); !errors.Is(err, http.ErrServerClosed) {
			m.setTrouble(fmt.Errorf("serving HTTP: %w", err))
			r.log.Error("HTTP server failed", "listen", t.listen, "error", err)
		}
	})
	r.loops.Go(func() {
		<-r.draining
		// r.base ends when the time for draining is over. Close then ends the remaining requests.
		if err := srv.Shutdown(r.base); err != nil {
			r.log.Warn("HTTP requests cancelled after the drain timeout", "error", errors.Join(err, srv.Close()))
		}
	})
	return nil
}

type drainingKey struct{}

// Draining returns a channel that is closed when the function that serves the HTTP request of ctx stops. Endless
// responses, such as event streams, must end then. If ctx does not belong to an HTTP request, the channel is nil.
func Draining(ctx context.Context) <-chan struct{} {
	c, _ := ctx.Value(drainingKey{}).(<-chan struct{})
	return c
}
