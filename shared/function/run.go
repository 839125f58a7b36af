package function

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"uuid"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/nats-io/nats.go/micro"

	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/internal/jsonschema"
	"github.com/auroramesh/auroramesh/shared/stream"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// Running is one running replica of a function. [Start] returns it.
type Running struct {
	id        string // distinguishes the replicas
	fn        Function
	bus       *Bus
	log       *slog.Logger
	metrics   *Metrics
	meters    []*meter
	atWorkers atomic.Int64          // requests that the workers of endpoints have not yet answered
	schemas   *jsonschema.Generator // only during the start
	addr      string                // of the HTTP trigger, empty without one

	changing    sync.Mutex           // guards the next three fields after the start
	service     micro.Service        // nil while the replica stands aside
	extraStats  []*nats.Subscription // see subscribeExtraStats
	memberships []func() error       // see join
	handlers    atomic.Pointer[handlers]

	base     context.Context // ends when the time for draining is over
	cancel   context.CancelFunc
	draining chan struct{} // closed when the function stops accepting work
	loops    sync.WaitGroup
	stopOnce sync.Once
	stopErr  error
}

// Start registers the function on its bus and starts its triggers. It does not wait until they are ready: a trigger
// whose stream or peer is missing keeps trying, and the health endpoint reports it. Start only fails for errors
// that do not go away, such as two triggers with the same name.
func Start(fn Function, bus *Bus, metrics *Metrics, log *slog.Logger) (*Running, error) {
	base, cancel := context.WithCancel(context.Background())
	r := &Running{
		id: uuid.New().String(), fn: fn, bus: bus, metrics: metrics, log: log.With("function", fn.Name),
		base: base, cancel: cancel, draining: make(chan struct{}),
	}
	r.renewHandlers()
	if err := r.start(); err != nil {
		stopped, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		return nil, fmt.Errorf("starting the function %s: %w", fn.Name, errors.Join(err, r.Stop(stopped)))
	}
	return r, nil
}

func (r *Running) start() error {
	triggers := r.triggers()
	for _, t := range triggers {
		m, err := r.newMeter(t)
		if err != nil {
			return err
		}
		r.meters = append(r.meters, m)
	}
	if len(r.fn.Streams) > 0 {
		r.supervise(r.meters[0], r.maintainStreams)
	}
	startTriggers := func(http bool) error {
		for i, m := range r.meters {
			if (m.kind == "http") != http {
				continue
			}
			if err := triggers[i].start(r, m); err != nil {
				return err
			}
		}
		return nil
	}
	if err := startTriggers(true); err != nil { // the metadata of the service has the port that they get
		return err
	}
	if err := r.join(r.addService); err != nil {
		return err
	}
	if err := startTriggers(false); err != nil {
		return err
	}
	r.schemas = nil
	if err := r.join(r.subscribeExtraStats); err != nil {
		return err
	}
	// The server must know the subscriptions before Start returns. If the connection is lost, the client sends them
	// again when it reconnects.
	err := r.bus.nc.FlushTimeout(5 * time.Second)
	if err != nil && !errors.Is(err, nats.ErrTimeout) && r.bus.nc.IsClosed() {
		return fmt.Errorf("registering with NATS: %w", err)
	}
	return nil
}

// triggers returns the triggers of the function and those that the runtime adds: the health endpoint, the wake-ups,
// and an endpoint per Consume that retries a dead letter.
func (r *Running) triggers() []Trigger {
	triggers := []Trigger{Reply(HealthEndpoint(r.fn.Name), r.health, Parallel(1))}
	isWakeable := false
	for _, t := range r.fn.Triggers {
		triggers = append(triggers, t)
		if due, ok := t.(*everyTrigger); ok && due.wakes != nil && !isWakeable {
			triggers, isWakeable = append(triggers, due.wakes...), true
		}
		if c, ok := t.(retriable); ok {
			triggers = append(triggers, c.retryTrigger(r))
		}
	}
	return triggers
}

func (r *Running) newMeter(t Trigger) (*meter, error) {
	m := &meter{function: r.fn.Name, metrics: r.metrics}
	m.trigger, m.kind, m.detail = t.describe(r)
	for _, other := range r.meters {
		if other.trigger == m.trigger {
			return nil, fmt.Errorf("two triggers are named %q", m.trigger)
		}
	}
	if ignored := t.ignoredOptions(); len(ignored) > 0 {
		r.log.Warn("trigger ignores options", "trigger", m.trigger, "kind", m.kind, "options", ignored)
	}
	m.resolve()
	return m, nil
}

// Name returns the name of the function.
func (r *Running) Name() string { return r.fn.Name }

// Addr returns the address of the function's [HTTP] trigger, or "" if it has none.
func (r *Running) Addr() string { return r.addr }

// NotReady returns the first failed check or trigger problem, or nil if the function is ready.
func (r *Running) NotReady(ctx context.Context) error {
	h, err := r.health(ctx, struct{}{})
	if err != nil {
		return err
	}
	for _, c := range h.Checks {
		if c.Error != "" {
			return fmt.Errorf("%s: %s", c.Part, c.Error)
		}
	}
	for _, t := range h.Triggers {
		if t.Trouble != "" {
			return fmt.Errorf("%s: %s", t.Name, t.Trouble)
		}
	}
	return nil
}

// queue returns the queue group that all replicas of the function share.
func (r *Running) queue() string { return string(r.bus.site.ID) + "_" + r.fn.Name }

// queueOf returns the queue group of a trigger for messages. Only one member of a group gets a message, so each further
// trigger on the same subject has its own group.
func (r *Running) queueOf(m *meter) string {
	overlaps := func(other *meter) bool {
		return other.kind == m.kind && (subject.Matches(other.detail, m.detail) || subject.Matches(m.detail, other.detail))
	}
	if r.meters[slices.IndexFunc(r.meters, overlaps)] == m {
		return r.queue()
	}
	return r.queue() + "_" + m.trigger
}

// ServerName returns the cluster name of the connected server, or its own name outside a cluster.
// All functions of one site get the same name.
func ServerName(nc *nats.Conn) string {
	return cmp.Or(nc.ConnectedClusterName(), nc.ConnectedServerName())
}

// maintainStreams creates or updates the streams of the function and returns an error when one of them is deleted.
func (r *Running) maintainStreams(ctx context.Context) error {
	for _, s := range r.fn.Streams {
		if err := r.ensureStream(ctx, s); err != nil {
			return err
		}
	}
	r.meters[0].setTrouble(nil)
	return r.watchStreams(ctx)
}

// ensureStream creates a stream or updates its configuration. Any replica may call it at any time, so it writes
// only if something has changed.
func (r *Running) ensureStream(ctx context.Context, want jetstream.StreamConfig) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	want.Replicas = r.bus.replicas
	s, err := r.bus.js.Stream(ctx, want.Name)
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		s, err = r.bus.js.CreateStream(ctx, want)
		if errors.Is(err, jetstream.ErrStreamNameAlreadyInUse) { // another replica was faster
			s, err = r.bus.js.Stream(ctx, want.Name)
		}
	}
	if err != nil {
		return fmt.Errorf("creating the stream %s: %w", want.Name, err)
	}
	if want.AllowMsgSchedules { // the ticks work with either storage, and the server cannot change it
		want.Storage = s.CachedInfo().Config.Storage
	}
	if merged, changed := stream.Apply(s.CachedInfo().Config, want); changed {
		if _, err := r.bus.js.UpdateStream(ctx, merged); err != nil {
			return fmt.Errorf("updating the stream %s: %w", want.Name, err)
		}
	}
	return nil
}

// streamCheckInterval is the time between two checks that the streams of a function exist, if the server reports
// nothing. After a check without a result, the next one follows after streamRetryInterval.
const streamCheckInterval, streamRetryInterval = 30 * time.Second, 2 * time.Second

// watchStreams returns an error when a stream of the function is missing, which happens if the server loses its
// storage. It ignores changes of the configuration: two replicas of different versions would otherwise keep
// overwriting each other's.
func (r *Running) watchStreams(ctx context.Context) error {
	deleted := make(chan struct{}, 1)
	sub, err := r.bus.nc.Subscribe(subject.DeletedStreams, func(*nats.Msg) {
		select {
		case deleted <- struct{}{}:
		default: // a check is pending
		}
	})
	if err != nil {
		return fmt.Errorf("subscribing to reports of deleted streams: %w", err)
	}
	defer func() { _ = sub.Unsubscribe() }() // fails if the connection is closed
	reconnected := r.bus.nc.StatusChanged(nats.CONNECTED)
	defer r.bus.nc.RemoveStatusListener(reconnected)
	for wait := streamRetryInterval; ; {
		select {
		case <-ctx.Done():
			return nil
		case <-deleted:
		case <-reconnected:
		case <-time.After(wait):
			if wait, err = r.checkStreams(ctx); err != nil {
				return err
			}
			continue
		}
		wait = streamRetryInterval / 2 // the server may still be deleting or loading a stream
	}
}

// checkStreams returns an error if a stream of the function is missing, and otherwise the time until the next check.
func (r *Running) checkStreams(ctx context.Context) (time.Duration, error) {
	for _, s := range r.fn.Streams {
		switch _, err := r.bus.js.Stream(ctx, s.Name); {
		case errors.Is(err, jetstream.ErrStreamNotFound):
			return 0, fmt.Errorf("the stream %s was deleted: %w", s.Name, err)
		case err != nil:
			return streamRetryInterval, nil
		}
	}
	return streamCheckInterval, nil
}

// untilDraining returns a context that also ends when the function starts to drain.
func (r *Running) untilDraining(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		select {
		case <-r.draining:
			cancel()
		case <-ctx.Done():
		}
	}()
	return ctx, cancel
}

// handlerContext returns the context of one handler call. The caller must call done when the handler has returned.
func (o options) handlerContext(r *Running) (ctx context.Context, done context.CancelFunc) {
	if ctx = r.handlers.Load().ctx; o.cancelOnStop {
		return r.untilDraining(ctx)
	}
	return ctx, func() {}
}

// pause waits for d. It returns false as soon as the function drains.
func (r *Running) pause(d time.Duration) bool {
	select {
	case <-r.draining:
		return false
	case <-time.After(d):
		return true
	}
}

// supervise calls work in a loop until the function drains. The pause between two calls doubles from 100 ms to 2 s.
// Meanwhile, the health response shows the last error. The context of each call ends when the function drains.
func (r *Running) supervise(m *meter, work func(context.Context) error) {
	ctx, stop := r.untilDraining(r.base)
	m.setTrouble(errors.New("starting"))
	r.loops.Go(func() {
		defer stop()
		for wait := 100 * time.Millisecond; ; wait = min(2*wait, 2*time.Second) {
			started := time.Now()
			err := work(ctx)
			if ctx.Err() != nil {
				return
			}
			if time.Since(started) > 10*time.Second {
				wait = 100 * time.Millisecond
			}
			if err == nil {
				err = errors.New("the trigger ended")
			}
			m.setTrouble(err)
			m.metrics.restarts.WithLabelValues(m.function, m.trigger).Inc()
			r.log.Log(ctx, retryLogLevel(wait), "trigger failed, restarting it", "trigger", m.trigger, "wait", wait,
				"error", err)
			if !r.pause(wait) {
				return
			}
		}
	})
}

// retryLogLevel returns the log level for a failed attempt, given the pause before the next one. Problems that last
// less than a second are normal at a start, so they are logged only at the debug level.
func retryLogLevel(wait time.Duration) slog.Level {
	if wait < time.Second {
		return slog.LevelDebug
	}
	return slog.LevelWarn
}

// Stop stops accepting work, waits for running handlers until ctx ends, and closes the connection.
// Further calls return the result of the first.
func (r *Running) Stop(ctx context.Context) error {
	r.stopOnce.Do(func() { r.stopErr = r.stop(ctx) })
	return r.stopErr
}

func (r *Running) stop(ctx context.Context) error {
	defer r.cancel()
	release := context.AfterFunc(ctx, r.cancel)
	defer release()
	r.changing.Lock()
	close(r.draining) // from now on, the service does not change
	r.changing.Unlock()

	var failed []error
	if err := r.stopService(ctx); err != nil {
		failed = append(failed, fmt.Errorf("deregistering: %w", err))
	}
	idle := make(chan struct{})
	go func() { r.loops.Wait(); close(idle) }()
	select {
	case <-idle:
	case <-ctx.Done():
	}
	if !r.awaitHandlers(ctx) {
		failed = append(failed, fault.New(fault.Timeout, "the function %s did not finish its work in time", r.fn.Name))
	}
	if r.fn.OnStop != nil && ctx.Err() == nil {
		if err := r.fn.OnStop(ctx); err != nil {
			failed = append(failed, fmt.Errorf("running OnStop of the function %s: %w", r.fn.Name, err))
		}
	}
	// Messages of the handlers may still be in the buffer of the connection.
	if r.bus.nc.IsConnected() {
		if err := r.bus.nc.FlushTimeout(flushTimeout(ctx)); err != nil && ctx.Err() == nil {
			failed = append(failed, fmt.Errorf("sending the last messages: %w", err))
		}
	}
	r.bus.nc.Close()
	return errors.Join(failed...)
}

// flushTimeout returns how long Stop waits for the server to confirm the last messages: until the deadline of ctx, or
// ten seconds if it has none. It is at least one second, even if the deadline has passed, because handlers that were
// cancelled have just rejected their messages.
func flushTimeout(ctx context.Context) time.Duration {
	deadline, ok := ctx.Deadline()
	if !ok {
		return 10 * time.Second
	}
	return max(time.Until(deadline), time.Second)
}

// awaitHandlers waits until no handler runs and all triggers have unsubscribed, which leaves only the inbox of
// the connection. It returns false if ctx ends first. The check cannot see a message that has left its subscription but
// not yet reached its handler. Therefore the function must be idle in three checks in a row.
func (r *Running) awaitHandlers(ctx context.Context) bool {
	for idleChecks := 0; idleChecks < 3; {
		if ctx.Err() != nil {
			return false
		}
		switch {
		case r.inFlight() > 0:
			idleChecks = 0
		case r.bus.nc.IsConnected() && r.bus.nc.NumSubscriptions() > 1:
			idleChecks = 0
			r.bus.js.CleanupPublisher() // removes the subscription for the confirmations of Store, which does not drain
		default:
			idleChecks++
		}
		time.Sleep(time.Millisecond)
	}
	return true
}

func (r *Running) inFlight() (n int) {
	for _, m := range r.meters {
		n += m.health().InFlight
	}
	return n + int(r.atWorkers.Load())
}

// oneLine turns an error text into a valid header value of at most about 500 bytes.
func oneLine(s string) string {
	s = strings.Join(strings.Fields(s), " ")
	if len(s) > 500 {
		s = strings.ToValidUTF8(s[:500], "") + "..."
	}
	return s
}
