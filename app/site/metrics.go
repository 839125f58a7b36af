package site

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/auroramesh/auroramesh/functions"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/shared/metric"
)

// poolMetrics returns the metrics of the connections to the database.
func poolMetrics(st *store.Store) prometheus.Collector {
	return metric.Read(func(_ context.Context, put metric.Put) error {
		s := st.Stats()
		put("aurora_database_connections", float64(s.InUse), "in_use")
		put("aurora_database_connections", float64(s.Idle), "idle")
		put("aurora_database_max_connections", float64(s.MaxOpenConnections))
		put("aurora_database_waits_total", float64(s.WaitCount))
		put("aurora_database_wait_seconds_total", s.WaitDuration.Seconds())
		return nil
	},
		metric.Figure{Name: "aurora_database_connections",
			Help: "Connections of this process to the database, in use or idle.", Labels: []string{"state"}},
		metric.Figure{
			Name: "aurora_database_max_connections", Help: "Maximum number of connections of this process to the database.",
		},
		metric.Figure{Name: "aurora_database_waits_total",
			Help:    "Number of statements that had to wait for a free connection.",
			Counter: true},
		metric.Figure{Name: "aurora_database_wait_seconds_total",
			Help: "Total time that statements have waited for a free connection.", Counter: true},
	)
}

// serveMetrics serves /metrics, /health/live and /health/ready at an address.
func (s *Site) serveMetrics(listen string, reg prometheus.Gatherer, log *slog.Logger) error {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(reg, promhttp.HandlerOpts{}))
	mux.HandleFunc("GET /health/live", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") })
	mux.HandleFunc("GET /health/ready", func(w http.ResponseWriter, r *http.Request) {
		if err := s.NotReady(r.Context()); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintln(w, "ok")
	})
	return s.serveHTTP("METRICS_LISTEN", listen, mux, log)
}

// serveHTTP serves a handler at the address in a setting until the site stops.
func (s *Site) serveHTTP(setting, listen string, handler http.Handler, log *slog.Logger) error {
	l, err := net.Listen("tcp", listen)
	if err != nil {
		return fmt.Errorf("%s: %w", setting, err)
	}
	requests, cancel := context.WithCancel(context.Background())
	srv := &http.Server{
		Handler: handler, ReadHeaderTimeout: 5 * time.Second,
		BaseContext: func(net.Listener) context.Context { return requests },
	}
	srv.RegisterOnShutdown(cancel) // a running profile would delay the stop
	done := make(chan struct{})
	go func() {
		defer close(done)
		if err := srv.Serve(l); !errors.Is(err, http.ErrServerClosed) {
			log.Error("failed to serve HTTP", "setting", setting, "error", err)
		}
	}()
	s.cleanup.add("closing "+setting, func(ctx context.Context) error {
		err := srv.Shutdown(ctx)
		<-done
		return err
	})
	return nil
}

func namesOf(chosen []functions.Entry) []string {
	names := make([]string, len(chosen))
	for i, e := range chosen {
		names[i] = e.Name
	}
	return names
}
