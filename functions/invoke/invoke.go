// Package invoke calls the own functions of a site and stores their results; see docs/connect/functions.md.
//
// It reads the events of the site, and stores one call per event and own function before it acknowledges them
// (events.go). Each replica has a worker per own function (worker.go), but only the worker that has claimed the
// function makes calls (call.go). So the limits of a function hold for the whole site, and a slow function delays no
// other. A result is stored in the transaction that ends its call (save.go).
package invoke

import (
	"context"
	"log/slog"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/internal/recovery"
	"github.com/auroramesh/auroramesh/internal/recovery/clock"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/stream"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// callsTrigger is the name of the trigger that makes the calls. Dead letters name it.
const callsTrigger = "calls"

// New returns the invoke function for the site to which bus is connected. A new own function cannot have one of the
// names in builtIn.
func New(builtIn []string, st *store.Store, bus *function.Bus, reg prometheus.Registerer, log *slog.Logger,
	now func() time.Time) function.Function {
	v := invoker{builtIn: builtIn, store: tablesOf(st), bus: bus, site: bus.Site().ID, log: log, now: now}
	v.recovery, v.clock = recovery.New(st, bus, log, now), clock.New(st, now)
	reg.MustRegister(v.metrics())
	return function.Function{
		Name:        ask.Invoke,
		Description: "Sends events to the own functions of the site, and stores their results.",
		Streams:     []jetstream.StreamConfig{stream.Events(v.site)},
		Triggers: []function.Trigger{
			function.Reply(ask.OwnFunctions, v.list),
			function.Reply(ask.SaveFunction, v.save, function.Parallel(1)),
			function.Reply(ask.RemoveFunction, v.remove, function.Parallel(1)),
			function.Reply(ask.CallFunction, v.demand),
			function.Reply(ask.GetFunctionCall, v.result),
			function.Reply(ask.SampleFunctionEvent, v.sample, function.Parallel(1)),
			function.Reply(ask.ReplayFunction, v.replay, function.Parallel(1)),
			function.Reply(function.RetryEndpoint(ask.Invoke, callsTrigger), v.retry, function.Parallel(1)),
			function.ConsumeEach(v.source, 10*time.Second, v.collect, function.Named("events"), function.Batch(100, 0),
				function.Relisted(subject.InvokeDefinitions(v.site))),
			function.Every(listInterval, v.recoverCalls, function.Named("recovery"), function.Routine(),
				function.CancelOnStop()),
			function.Background(v.supervise, function.Named(callsTrigger)),
		},
		Checks: []function.Check{{Part: "database", Run: st.Ready}},
	}
}

type invoker struct {
	builtIn []string
	store   tables
	bus     *function.Bus
	site    federation.SiteID
	log     *slog.Logger
	now     func() time.Time

	recovery recovery.Site
	clock    clock.Clock
}

// announce sends a message to all replicas. It may be lost, because they also read the database at intervals.
func (v invoker) announce(ctx context.Context, subj, name string) {
	if err := v.bus.Conn().Publish(subj, []byte(name)); err != nil {
		v.log.DebugContext(ctx, "failed to wake the replicas", "subject", subj, "error", err)
	}
}
