//go:build linux

package monitoring_test

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/auroramesh/auroramesh/app/demo"
	"github.com/auroramesh/auroramesh/app/site"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/postgrestest"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
	"github.com/auroramesh/auroramesh/internal/testkit/testlog"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// siteOptions returns the options of two sites that use PostgreSQL.
func siteOptions(t *testing.T) demo.Options {
	t.Helper()
	databases := []string{postgrestest.Start(t), postgrestest.Start(t)}
	targets := failingTarget(t)
	return demo.Options{Configure: func(i int, s *settings.Settings) {
		if i == 0 {
			s.NotifyFile = targets
		}
		s.HeartbeatSeconds, s.DegradedSeconds, s.DownSeconds, s.ReconcileSeconds, s.StalledSeconds = 1, 600, 1200, 5, 5
		s.DatabaseURL = databases[i]
	}}
}

// failingTarget returns a file with a target that fails. It is notified only of alerts with the word "undeliverable".
func failingTarget(t *testing.T) (path string) {
	t.Helper()
	chat := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusServiceUnavailable)
	}))
	t.Cleanup(chat.Close)
	path = filepath.Join(t.TempDir(), "notify.yaml")
	text := "targets: {chat: {kind: slack, url: '" + chat.URL + "', group_for: 1s, alerts: {query: undeliverable}}}"
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

var siteFaults = []fault{
	{
		name: "a table is locked", cause: lockKeys,
		alerts: []alert{{"AuroraDatabasePoolFull", siteB}},
	},
	{
		name: "a function stops, and another is slow", cause: func(t *testing.T, p *pair) func() {
			stopSecondProcess(t)
			nc := natstest.Bus(t, p.demo.Sites[0].Server(), siteA, "client").Conn()
			for range 11_000 {
				if err := nc.Publish("assets", []byte("{}")); err != nil {
					t.Fatal(err)
				}
			}
			if err := nc.Flush(); err != nil {
				t.Fatal(err)
			}
			return nil
		},
		alerts: []alert{{"AuroraFunctionGone", siteB}, {"AuroraConsumerLags", siteA}},
	},
	{
		name: "an own function has no replica", cause: func(t *testing.T, p *pair) func() {
			f := federation.OwnFunction{Name: "owner", On: []federation.FunctionTrigger{federation.OnDemand}}
			bus := natstest.Bus(t, p.demo.Sites[0].Server(), siteA, "client")
			if _, err := function.Ask(t.Context(), bus, siteA, ask.SaveFunction, ask.FunctionDefinition{OwnFunction: f}); err != nil {
				t.Fatal(err)
			}
			return nil
		},
		alerts: []alert{{"AuroraOwnFunctionFails", siteA}},
	},
	{
		name: "a target of notifications is down", cause: func(t *testing.T, p *pair) func() {
			p.raise(t, 0, 1, "undeliverable", federation.Low)
			return nil
		},
		alerts: []alert{{"AuroraNotificationsFail", siteA}},
	},
	{
		name: "the file of targets becomes invalid", cause: func(t *testing.T, p *pair) func() {
			if err := os.WriteFile(p.Sites[0].Settings.NotifyFile, []byte("targets: ["), 0o600); err != nil {
				t.Fatal(err)
			}
			return nil
		},
		alerts: []alert{{"AuroraSiteProblem", siteA}},
	},
	{
		name: "a sensor sends records without a known format", cause: func(t *testing.T, p *pair) func() {
			response, err := http.Post(p.Sites[0].API+"/api/v1/ingest", "application/json", strings.NewReader(`{"door":7}`))
			if err != nil {
				t.Fatal(err)
			}
			response.Body.Close()
			return nil
		},
		alerts: []alert{{"AuroraSourceFails", siteA}},
	},
	{
		name: "a handler panics", cause: func(t *testing.T, p *pair) func() {
			if _, err := function.Ask(t.Context(), natstest.Bus(t, p.demo.Sites[0].Server(), siteA, "client"), siteA, broken, ask.None{}); err == nil {
				t.Error("the handler that panics succeeded")
			}
			return nil
		},
		alerts: []alert{{"AuroraFunctionPanics", siteA}},
	},
	{
		name: "a peer sends an invalid alert", cause: func(t *testing.T, p *pair) func() {
			js := natstest.Bus(t, p.demo.Sites[1].Server(), siteB, "client").JetStream()
			if _, err := js.Publish(t.Context(), subject.Alert(federation.High), []byte("{")); err != nil {
				t.Fatal(err)
			}
			return nil
		},
		alerts: []alert{{"AuroraDeadLetters", siteA}},
	},
	{
		name: "a site cannot store alerts", cause: lockAlerts,
		alerts: []alert{{"AuroraDeliveryStalls", siteA}, {"AuroraDeliveriesOld", siteA}},
	},
	{
		name: "a database rejects some writes", cause: rejectWrites,
		alerts: []alert{{"AuroraOutboxOld", siteB}, {"AuroraReconciliationOld", siteB}},
	},
	{
		name: "a table is missing", cause: renameSites,
		alerts: []alert{{"AuroraAPIFails", siteB}, {"AuroraScheduleStopped", siteB}, {"AuroraFunctionFails", siteB}},
	},
	{
		name: "a database is down", cause: stopDatabase,
		alerts: []alert{{"AuroraComponentDown", siteB}},
	},
	{
		name: "JetStream is down", cause: func(t *testing.T, p *pair) func() {
			if err := p.demo.Sites[0].Server().DisableJetStream(); err != nil {
				t.Fatal(err)
			}
			p.raise(t, 0, 1, "not published", federation.High)
			return nil
		},
		alerts: []alert{{"AuroraComponentDown", siteA}},
	},
	{
		name: "a site is down", cause: stopSite,
		alerts: []alert{{"AuroraMetricsMissing", siteB}},
	},
}

func stopSite(t *testing.T, p *pair) func() {
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	_ = p.demo.Sites[1].Stop(ctx) // it cannot end its work without the database
	return nil
}

// execute runs statements as the administrator of the database server of site i.
func (p *pair) execute(t *testing.T, i int, statements ...string) {
	t.Helper()
	dsn, err := url.Parse(p.Sites[i].Settings.DatabaseURL)
	if err != nil {
		t.Fatal(err)
	}
	database := strings.TrimPrefix(dsn.Path, "/")
	dsn.Path = "/postgres"
	conn, err := pgx.Connect(t.Context(), dsn.String())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close(t.Context()) }()
	for _, s := range statements {
		if _, err := conn.Exec(t.Context(), strings.ReplaceAll(s, "DATABASE_NAME", database)); err != nil {
			t.Fatal(err)
		}
	}
}

func stopDatabase(t *testing.T, p *pair) func() {
	p.execute(t, 1, "ALTER DATABASE DATABASE_NAME ALLOW_CONNECTIONS false",
		"SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = 'DATABASE_NAME'")
	return p.requestSites(t)
}

// change runs statements in the database of site B.
func (p *pair) change(t *testing.T, statements string) {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), p.Sites[1].Settings.DatabaseURL)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close(t.Context()) }()
	if _, err := conn.Exec(t.Context(), statements); err != nil {
		t.Fatal(err)
	}
}

// rejectWrites keeps site B from emptying its outbox and from recording reconciliations.
func rejectWrites(t *testing.T, p *pair) func() {
	p.change(t, "CREATE FUNCTION reject() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE $$rejected$$; END'")
	p.change(t, "CREATE TRIGGER reject BEFORE DELETE ON outbox EXECUTE FUNCTION reject()")
	p.change(t, "CREATE TRIGGER reject BEFORE INSERT OR UPDATE ON reconciliations EXECUTE FUNCTION reject()")
	p.raise(t, 1, 1, "stays in the outbox", federation.High)
	return func() {
		p.change(t, "DROP TRIGGER reject ON outbox")
		p.change(t, "DROP TRIGGER reject ON reconciliations")
	}
}

// renameSites hides the table of sites at site B while a client requests them.
func renameSites(t *testing.T, p *pair) func() {
	p.change(t, "ALTER TABLE sites RENAME TO hidden")
	stop := p.requestSites(t)
	return func() {
		stop()
		p.change(t, "ALTER TABLE hidden RENAME TO sites")
	}
}

// requestSites requests the sites from the API of site B until stop is called.
func (p *pair) requestSites(t *testing.T) (stop func()) {
	return repeat(t, func(ctx context.Context) {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, p.Sites[1].API+"/api/v1/sites", nil)
		if err != nil {
			t.Error(err)
			return
		}
		if res, err := http.DefaultClient.Do(req); err == nil {
			res.Body.Close()
		}
	})
}

// repeat calls f many times per second until the returned function is called.
func repeat(t *testing.T, f func(context.Context)) (stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		for ctx.Err() == nil {
			f(ctx)
			<-time.After(50 * time.Millisecond)
		}
	}()
	stop = func() { cancel(); <-done }
	t.Cleanup(stop)
	return stop
}

// lockKeys locks the API keys of site B while eight clients request them.
func lockKeys(t *testing.T, p *pair) func() {
	unlock := p.lock(t, "api_keys IN ACCESS EXCLUSIVE MODE")
	bus := natstest.Bus(t, p.demo.Sites[1].Server(), siteB, "client")
	ends := []func(){unlock}
	for range 8 {
		ends = append(ends, repeat(t, func(ctx context.Context) {
			ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
			defer cancel()
			_, _ = function.Ask(ctx, bus, siteB, ask.ListKeys, ask.Page{}) // fails when the time for the lock is over
		}))
	}
	return func() {
		for _, end := range ends {
			end()
		}
	}
}

// lockAlerts locks the alerts of site B twice, as a long maintenance does, while site A raises alerts.
func lockAlerts(t *testing.T, p *pair) func() {
	lock := func(title string) func() {
		unlock := p.lock(t, "alerts IN SHARE MODE")
		p.raise(t, 0, 1, title, federation.High)
		p.raise(t, 0, 1, title+" and critical", federation.Critical) // critical alerts have a delivery of their own
		return unlock
	}
	unlock := lock("first")
	p.wait(t, "both deliveries have stalled", `sum(aurora_delivery_stalls_total{site="site-a"}) >= 2`)
	unlock()
	p.wait(t, "the deliveries have recovered", `aurora_link_status{site="site-a",status="healthy"} == 1`)
	return lock("second")
}

// lock locks a table of site B until unlock is called.
func (p *pair) lock(t *testing.T, table string) (unlock func()) {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), p.Sites[1].Settings.DatabaseURL)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := conn.Exec(t.Context(), "BEGIN; LOCK TABLE "+table); err != nil {
		t.Fatal(err)
	}
	unlock = func() { _ = conn.Close(context.WithoutCancel(t.Context())) }
	t.Cleanup(unlock)
	return unlock
}

// broken is an endpoint whose handler panics.
var broken = ask.Endpoint[ask.None, ask.None]{Function: "enrich", Name: "broken", Doc: "panics"}

// stopSecondProcess stops the process that siteProcesses has started.
var stopSecondProcess func(t *testing.T)

// siteProcesses runs two further processes. The first runs a second replica of the function access at site B, with two
// connections to the database. The second runs a function that somebody has added to site A: one handler panics, and the
// other needs an hour per message.
func siteProcesses(t *testing.T, d *demo.Demo) []target {
	t.Helper()
	a, s := d.Sites[0], d.Sites[1].Settings
	s.MetricsListen, s.DatabaseMaxOpen = sitetest.FreeAddress(t), 2
	second, err := site.Start(t.Context(), site.Config{Settings: s, Version: "0.0.1", Functions: []string{"access"}, Log: testlog.Logger(t, "sites")})
	if err != nil {
		t.Fatal(err)
	}
	stopSecondProcess = func(t *testing.T) {
		t.Helper()
		if err := second.Stop(context.WithoutCancel(t.Context())); err != nil {
			t.Error(err)
		}
	}

	bus := natstest.Bus(t, a.Server(), siteA, broken.Function)
	if _, err := bus.JetStream().CreateStream(t.Context(), jetstream.StreamConfig{Name: "ASSETS", Subjects: []string{"assets"}}); err != nil {
		t.Fatal(err)
	}
	if _, err := bus.JetStream().CreateConsumer(t.Context(), "ASSETS", jetstream.ConsumerConfig{Durable: "enrich",
		AckPolicy: jetstream.AckExplicitPolicy}); err != nil {
		t.Fatal(err)
	}
	reg := prometheus.NewRegistry()
	r, err := function.Start(function.Function{Name: broken.Function, Triggers: []function.Trigger{
		function.Reply(broken, func(context.Context, ask.None) (ask.None, error) { panic("no such asset") }),
		function.Consume(function.Source{Site: siteA, Stream: "ASSETS", Consumer: "enrich"}, func(ctx context.Context, _ []ask.None) error {
			select {
			case <-ctx.Done():
			case <-time.After(time.Hour):
			}
			return errors.New("too slow")
		}, function.Batch(1, 0), function.Timeout(time.Second), function.Attempts(1000)),
	}}, bus, function.NewMetrics(prometheus.WrapRegistererWith(prometheus.Labels{"site": siteA}, reg)), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(t.Context()), time.Second)
		defer cancel()
		_ = r.Stop(ctx) // its slow handler may still run
	})
	metrics := httptest.NewServer(promhttp.HandlerFor(reg, promhttp.HandlerOpts{}))
	t.Cleanup(metrics.Close)
	return []target{
		{[]string{s.MetricsListen}, map[string]string{"site": siteB, "function": "access"}},
		{[]string{strings.TrimPrefix(metrics.URL, "http://")}, map[string]string{"site": siteA, "function": broken.Function}},
	}
}
