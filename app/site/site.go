// Package site runs one process of a site: it connects to NATS and the database, starts the chosen functions, and stops
// everything in the reverse order. Package serve adds the NATS server and the link to the hub.
package site

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/auroramesh/auroramesh/functions"
	"github.com/auroramesh/auroramesh/functions/gateway"
	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/mesh/certificate"
	"github.com/auroramesh/auroramesh/internal/mesh/keyring"
	"github.com/auroramesh/auroramesh/internal/mesh/linkmetrics"
	"github.com/auroramesh/auroramesh/internal/mesh/machines"
	"github.com/auroramesh/auroramesh/internal/mesh/roster"
	"github.com/auroramesh/auroramesh/internal/mesh/vitals"
	"github.com/auroramesh/auroramesh/internal/recovery/restriction"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/identity"
	"github.com/auroramesh/auroramesh/shared/tracing"
)

// Config describes the process to start.
type Config struct {
	Settings settings.Settings
	Version  string
	// Functions are the names of the functions to run. If it is empty, all functions run.
	Functions []string
	Log       *slog.Logger
	// Now returns the time. Default: [time.Now].
	Now func() time.Time
	// Server is a NATS server in this process. If it is set, the functions connect to it without TCP and TLS, so that
	// they also work with an expired certificate.
	Server nats.InProcessConnProvider
	// HubLags reports whether the hub of the site answers late, so that routine work should wait. It may be nil.
	HubLags func() bool
	// CheckServer checks the JetStream and the leafnode of Server. It may be nil.
	CheckServer func() (streams, hub machines.Check)
	// StepDown ends the leaderships of Server. It is set if CheckServer is.
	StepDown func() error
	// Reread returns the variables that the process would have after a restart. It may be nil.
	Reread func() (map[string]string, error)
}

// Site is a running process of a site.
type Site struct {
	id        federation.Identity
	registry  *prometheus.Registry
	running   []*function.Running
	started   atomic.Pointer[[]*function.Running] // nil until all functions have been started
	cleanup   cleanups
	readiness *machines.Readiness // nil at a site on one machine
	// stopFirst ends what uses the connections of the functions.
	stopFirst cleanups
}

// Start connects to NATS and the database and starts the functions. After an error it stops the functions that it has
// started. ctx limits the wait for both servers. Use [Site.Ready] to wait until the functions are ready.
func Start(ctx context.Context, c Config) (s *Site, err error) {
	if c.Now == nil {
		c.Now = time.Now
	}
	id := c.Settings.Identity(c.Version)
	chosen, err := functions.Choose(c.Settings, c.Functions...)
	if err != nil {
		return nil, err
	}
	log := slog.New(function.LogContextIDs(c.Log.Handler())).With("site", id.ID)
	s = &Site{id: id}
	defer func() {
		if err != nil {
			err = errors.Join(err, s.Stop(context.WithoutCancel(ctx)))
			s = nil
		}
	}()

	registry := prometheus.NewRegistry()
	s.registry = registry
	labelled := prometheus.WrapRegistererWith(prometheus.Labels{"site": string(id.ID)}, registry)
	buildInfo := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "aurora_build_info", Help: "The labels contain the version of the program. The value is always 1.",
		ConstLabels: prometheus.Labels{"version": c.Version, "go_version": runtime.Version()},
	}, func() float64 { return 1 })
	labelled.MustRegister(buildInfo, replicaInfo(machines.Name(c.Settings.Machine), chosen))
	registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	metrics := function.NewMetrics(labelled)

	var st *store.Store
	for _, e := range chosen {
		if !e.Stateless && st == nil {
			if st, err = openStore(ctx, c.Settings, limitsFor(c.Settings, chosen)); err != nil {
				return s, err
			}
			s.cleanup.add("closing the database", func(context.Context) error { return st.Close() })
			if err := backoff.RetryDatabase(ctx, log, st.Readable); err != nil {
				return s, err
			}
			labelled.MustRegister(poolMetrics(st))
		}
	}
	var statuses *machines.Statuses
	if s.readiness = readinessOf(c.Settings, st); s.readiness != nil && machines.Speaks(namesOf(chosen)) {
		statuses = s.readiness.Statuses
	}
	tracer, sendSpans, err := tracing.Open(ctx, c.Settings.TracesEndpoint, id, log)
	if err != nil {
		return s, err
	}
	s.cleanup.add("sending the last spans", sendSpans)
	own, peers, err := identities(ctx, c, chosen, st, log)
	if err != nil {
		return s, err
	}
	if c.Settings.MetricsListen != "" {
		if err := s.serveMetrics(c.Settings.MetricsListen, registry, log); err != nil {
			return s, err
		}
	}

	if c.Settings.ProfileListen != "" {
		if err := s.serveHTTP("PROFILE_LISTEN", c.Settings.ProfileListen, profiles(), log); err != nil {
			return s, err
		}
	}

	opts, url, err := c.connection(ctx)
	if err != nil {
		return s, err
	}
	certs := c.Settings.CertFiles
	if slices.ContainsFunc(chosen, func(e functions.Entry) bool { return e.Name == gateway.Name }) {
		certs += "," + c.Settings.HTTPCert // only the machine of the gateway needs this file
		if cert, key := c.Settings.HTTPCert, c.Settings.HTTPKey; cert != "" {
			if _, err := tls.LoadX509KeyPair(cert, key); err != nil {
				return s, unusableFile("HTTP_TLS_CERT_FILE", cert,
					"the path of a certificate in PEM that fits the key in HTTP_TLS_KEY_FILE", err)
			}
		}
	}
	labelled.MustRegister(certificate.Split(certs))
	var first *function.Bus
	var confirm func(context.Context, func(context.Context) error) error
	links := linkmetrics.New(registry, namesOf(chosen), log)
	links.IsOneOfSeveral = c.Settings.Replicas > 1
	for _, e := range chosen {
		bus, err := function.Connect(ctx, id, e.Name, url, log, slices.Concat(opts, inboxOf(id.ID, e.Name))...)
		if err != nil {
			return s, err
		}
		if old := vitals.ServerVersion(bus.Conn().ConnectedServerVersion()); old != nil {
			bus.Conn().Close()
			return s, fault.New(fault.Unsupported, "%s", old)
		}
		if first == nil && st != nil { // no function may use a restored database before this
			first = bus
			if confirm, err = c.guard(ctx, st, bus, log); err != nil {
				bus.Conn().Close()
				return s, err
			}
		}
		bus.WrapReplies(confirm)
		bus.SetTracer(tracer)
		bus.SetReplicas(c.Settings.Replicas)
		bus.SetMachine(machines.Name(c.Settings.Machine))
		bus.SetHubLag(c.HubLags)
		if st != nil {
			bus.SetKeys(nil, peers)
		}
		if e.Signs {
			bus.SetKeys(own, peers)
		}
		env := functions.Env{Settings: c.Settings, Store: st, Registry: registry, Registerer: labelled,
			Log: log.With("function", e.Name), Now: c.Now, Links: links, Readiness: s.readiness, Statuses: statuses}
		r, err := function.Start(e.New(env, bus), bus, metrics, log)
		if err != nil {
			bus.Conn().Close()
			if e.Name == gateway.Name && errors.Is(err, syscall.EADDRINUSE) {
				err = fmt.Errorf("%w: stop the program that uses this port, or change HTTP_LISTEN", err)
			}
			return s, err
		}
		s.running = append(s.running, r)
		log.Debug("function started", "function", e.Name)
	}
	if first != nil {
		restriction.Wake(ctx, first, log)
		for _, name := range namesOf(chosen) { // the files or the database may have changed while the site was stopped
			if name == roster.Signer || name == roster.Keeper || name == roster.Follower {
				if err := first.Wake(name); err != nil {
					log.WarnContext(ctx, "failed to wake a function", "function", name, "error", err)
				}
			}
		}
		stop, err := links.Serve(first)
		if err != nil {
			return s, err
		}
		s.stopFirst.add("ending the metrics of links", stop)
	}
	if machines.Speaks(namesOf(chosen)) {
		w := &statusWatch{Config: c, bus: first, store: st, log: log, statuses: statuses, chosen: chosen, running: s.running}
		stop, err := w.speak(ctx, own)
		if err != nil {
			return s, err
		}
		s.stopFirst.add("ending the reports of the machine", stop)
	}
	s.started.Store(&s.running)
	return s, nil
}

// identities returns the signing key of the site and the keys of its peers. The signing key is nil if no chosen
// function signs. Without a database, both results are nil.
func identities(ctx context.Context, c Config, chosen []functions.Entry, st *store.Store,
	log *slog.Logger) (*identity.Identity, *keyring.Keyring, error) {
	if st == nil {
		return nil, nil, nil
	}
	peers := keyring.New(federation.SiteID(c.Settings.SiteID), st, log, c.Now)
	if !slices.ContainsFunc(chosen, func(e functions.Entry) bool { return e.Signs }) {
		return nil, peers, nil
	}
	if err := c.checkMayCreateKey(ctx, st, log); err != nil {
		return nil, nil, err
	}
	own, err := identity.Open(c.Settings.IdentityDir)
	if err != nil {
		return nil, nil, fmt.Errorf("FEDERATION_IDENTITY_DIR: %w", err)
	}
	return own, peers, peers.Own(ctx, own.Key())
}

// ID returns the identity of the site.
func (s *Site) ID() federation.Identity { return s.id }

// Addr returns the address of the gateway, or an empty string if the gateway does not run in this process.
func (s *Site) Addr() string {
	for _, r := range s.running {
		if a := r.Addr(); a != "" {
			return a
		}
	}
	return ""
}

// Metrics returns the registry with all metrics of the process.
func (s *Site) Metrics() *prometheus.Registry { return s.registry }

// Ready waits until every function of the process is ready: its triggers run and its checks succeed. If ctx ends first,
// the error names a function that is not ready, and the reason.
func (s *Site) Ready(ctx context.Context) error {
	for _, r := range s.running {
		for {
			why := r.NotReady(ctx)
			if why == nil {
				break
			}
			if backoff.Sleep(ctx, 5*time.Millisecond) != nil {
				return fault.New(fault.Unavailable, "the function %s of %s is not ready: %v", r.Name(), s.id.ID, why)
			}
		}
	}
	return nil
}

// NotReady returns nil if all functions of the process are ready. Otherwise the error names a function that is not
// ready, and the reason.
func (s *Site) NotReady(ctx context.Context) error {
	started := s.started.Load()
	if started == nil {
		return fault.New(fault.Unavailable, "the functions are starting")
	}
	for _, r := range *started {
		if why := r.NotReady(ctx); why != nil {
			return fault.New(fault.Unavailable, "the function %s is not ready: %v", r.Name(), why)
		}
	}
	return nil
}

// Stop stops the gateway first, then the other functions, and finally the heartbeat, which announces the shutdown to
// the peers. Each function may finish its work in progress. It has until the deadline of ctx, or ten seconds if ctx has
// no deadline. Stop may be called more than once. One of several machines first leaves its load balancer.
func (s *Site) Stop(ctx context.Context) error {
	errDrain := s.readiness.Drain(ctx)
	if _, ok := ctx.Deadline(); !ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, 10*time.Second)
		defer cancel()
	}
	failed := []error{errDrain, s.stopFirst.run(ctx)}
	n := len(s.running)
	if n > 0 && s.running[n-1].Addr() != "" { // the gateway: it needs the other functions
		n--
		failed = append(failed, s.running[n].Stop(ctx))
	}
	// The functions sources and invoke need the others for their last results, and heartbeat announces the end.
	turns := map[string]int{"sources": -1, "invoke": -1, "heartbeat": 1}
	results := make([]error, n)
	for turn := -1; turn <= 1; turn++ {
		deadline, _ := ctx.Deadline()
		if turn < 0 { // the others need the rest of the time
			deadline = time.Now().Add(time.Until(deadline) * 2 / 3)
		}
		ctx, cancel := context.WithDeadline(ctx, deadline)
		var wg sync.WaitGroup
		for i, r := range s.running[:n] {
			if turns[r.Name()] == turn {
				wg.Go(func() { results[i] = r.Stop(ctx) })
			}
		}
		wg.Wait()
		cancel()
	}
	failed = append(failed, results...)
	failed = append(failed, s.cleanup.run(ctx))
	return errors.Join(failed...)
}
