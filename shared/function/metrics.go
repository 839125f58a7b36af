package function

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/identity"
)

// Metrics are the metrics of all functions that run in one process for one site.
type Metrics struct {
	calls       *prometheus.CounterVec
	seconds     *prometheus.HistogramVec
	inFlight    *prometheus.GaugeVec
	refused     *prometheus.CounterVec
	redelivered *prometheus.CounterVec
	dead        *prometheus.CounterVec
	restarts    *prometheus.CounterVec
	interval    *prometheus.GaugeVec
	lastSuccess *prometheus.GaugeVec
	lag         *lag
}

// NewMetrics creates and registers the metrics. Each site in a process needs its own registry.
func NewMetrics(reg prometheus.Registerer) *Metrics {
	counter := func(name, help string, labels ...string) *prometheus.CounterVec {
		labels = append([]string{"function", "trigger"}, labels...)
		return prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, labels)
	}
	m := &Metrics{
		calls: counter("aurora_function_invocations_total",
			"Handler calls by outcome: ok, panic or the error code.", "outcome"),
		seconds: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "aurora_function_duration_seconds", Help: "Duration of a handler call.",
			Buckets: []float64{.0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10},
		}, []string{"function", "trigger"}),
		inFlight: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "aurora_function_in_flight", Help: "Handler calls that are running.",
		}, []string{"function", "trigger"}),
		refused: counter("aurora_function_messages_refused_total",
			"Rejected and dropped messages by reason: an error code, unsigned, bad_signature, wrong_key, misdirected, "+
				"overflow (too many waited), or a reason of the function.", "reason"),
		redelivered: counter("aurora_function_messages_redelivered_total",
			"Messages that were delivered again because an earlier delivery was not acknowledged."),
		dead: counter("aurora_function_dead_letters_total", "Messages that became dead letters."),
		restarts: counter("aurora_function_trigger_restarts_total",
			"Restarts of triggers that lost their stream, consumer or subscription."),
	}
	gauge := func(name, help string) *prometheus.GaugeVec {
		return prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: name, Help: help}, []string{"function", "trigger"})
	}
	m.interval = gauge("aurora_schedule_interval_seconds", "Interval of a schedule.")
	m.lastSuccess = gauge("aurora_schedule_last_success_timestamp_seconds",
		"When this process last ran a schedule without an "+
			"error, in seconds since 1970. Before the first run: when the process started. The replicas share the runs, so "+
			"use max.")
	m.lag = &lag{seen: map[lagKey]pending{}}
	reg.MustRegister(m.calls, m.seconds, m.inFlight, m.refused, m.redelivered, m.dead, m.restarts,
		m.interval, m.lastSuccess,
		m.lag.collector())
	return m
}

// meter calls the handler of one trigger and counts the calls for metrics and health.
type meter struct {
	function, trigger string
	kind, detail      string
	metrics           *Metrics
	running           prometheus.Gauge // this and the next two are set by resolve
	seconds           func() prometheus.Observer
	ok                prometheus.Counter

	requests atomic.Int64 // over HTTP, including rejected ones
	busy     atomic.Int64 // nanoseconds in the handler

	mu       sync.Mutex
	calls    uint64
	errors   uint64
	lastErr  string
	lastAt   time.Time // of the last call
	inFlight int
	trouble  string // why the trigger does not work, or ""
	sources  sourceErrors
	failures failures
}

// resolve looks up the metrics that every call changes, so that a call does not have to. It also creates the counters
// for which an alert rule exists, because Prometheus misses the first increase of a counter that does not start at 0.
func (m *meter) resolve() {
	m.running = m.metrics.inFlight.WithLabelValues(m.function, m.trigger)
	m.seconds = sync.OnceValue(func() prometheus.Observer { // it has many series, and most triggers are rarely called
		return m.metrics.seconds.WithLabelValues(m.function, m.trigger)
	})
	m.ok = m.metrics.calls.WithLabelValues(m.function, m.trigger, outcome(nil))
	m.metrics.calls.WithLabelValues(m.function, m.trigger, outcome(&panicError{}))
	if m.kind == "consume" {
		m.metrics.dead.WithLabelValues(m.function, m.trigger)
	}
}

// call calls a handler with a timeout, turns a panic into an error and counts the call.
func (m *meter) call(ctx context.Context, limit time.Duration, handler func(context.Context) error) (err error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	var inside error
	ctx = context.WithValue(ctx, failureKey{}, &inside)
	m.enter()
	m.running.Inc()
	start := time.Now()
	defer func() {
		m.running.Dec()
		took := time.Since(start)
		m.seconds().Observe(took.Seconds())
		m.busy.Add(int64(took))
		if err == nil {
			m.ok.Inc()
		} else {
			m.metrics.calls.WithLabelValues(m.function, m.trigger, outcome(err)).Inc()
		}
		m.leave(err, inside)
	}()
	return CatchPanic(func() error { return handler(ctx) })
}

// CatchPanic calls f and returns its panic as an error. A handler must use it in each goroutine that it starts, because
// the runtime cannot catch a panic there and the process would end.
func CatchPanic(f func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = &panicError{value: p, stack: string(debug.Stack())}
		}
	}()
	return f()
}

// countCached counts a request that got the cached response.
func (m *meter) countCached() {
	m.seconds().Observe(0)
	m.ok.Inc()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.calls++
	m.lastAt = time.Now()
}

func (m *meter) enter() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.inFlight++
	m.calls++
	m.lastAt = time.Now()
}

func (m *meter) leave(err, inside error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.inFlight--
	m.failures.record(cmp.Or(err, inside), m.kind == "every")
	if err != nil {
		m.errors++
		m.lastErr = err.Error()
	}
}

// countDropped counts a message that the handler ignored with [Drop].
func (m *meter) countDropped(reason dropped) {
	m.metrics.refused.WithLabelValues(m.function, m.trigger, string(reason)).Inc()
}

// reject counts a message that the runtime or the handler rejected.
func (m *meter) reject(err error) {
	reason := string(fault.Of(err).Code)
	if unverified := (*identity.Rejection)(nil); errors.As(err, &unverified) {
		reason = string(unverified.Reason)
	}
	m.metrics.refused.WithLabelValues(m.function, m.trigger, reason).Inc()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.errors++
	m.lastErr = err.Error()
}

// setTrouble records why the trigger does not work. nil means that it works.
func (m *meter) setTrouble(err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.trouble = ""
	if err != nil {
		m.trouble = err.Error()
	}
}

func (m *meter) health() TriggerHealth {
	m.mu.Lock()
	defer m.mu.Unlock()
	h := TriggerHealth{
		Name: m.trigger, Kind: m.kind, Detail: m.detail, Calls: m.calls, Errors: m.errors, LastError: m.lastErr,
		InFlight: m.inFlight, Trouble: m.trouble, Sources: m.sources.all(),
		KeepsFailing: m.failures.continues(m.kind == "every"),
	}
	if !m.lastAt.IsZero() {
		at := m.lastAt.UTC()
		h.LastAt = &at
	}
	return h
}

// panicError is a recovered panic of a handler.
type panicError struct {
	value any
	stack string
}

func (p *panicError) Error() string { return fmt.Sprintf("the handler panicked: %v", p.value) }

// outcome returns the label value for the result of a call.
func outcome(err error) string {
	var p *panicError
	switch {
	case err == nil:
		return "ok"
	case errors.As(err, &p):
		return "panic"
	}
	return string(fault.Of(err).Code)
}
