package function

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/kit/natsreload"
	"github.com/auroramesh/auroramesh/shared/stream"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// Every calls the handler once per interval, at one of the replicas. The NATS server keeps the schedule and sends a
// message (tick) per interval, so the number of replicas does not matter. After a downtime, there is one tick and not
// one for each missed interval. The shortest interval is one second. If the handler fails because NATS had no
// responder, it is called again up to twice.
func Every(interval time.Duration, handler func(context.Context) error, opts ...Option) Trigger {
	o := newOptions("every", opts, "Timeout", "CancelOnStop", "Routine")
	return &everyTrigger{options: o, interval: interval, handler: handler}
}

type everyTrigger struct {
	options
	interval time.Duration
	handler  func(context.Context) error
}

func (t *everyTrigger) describe(*Running) (name, kind, detail string) {
	return t.name, "every", t.interval.String()
}

func (t *everyTrigger) start(r *Running, m *meter) error {
	if t.interval < time.Second {
		return fmt.Errorf("invalid interval %[2]s of the trigger %[1]s: use at least 1s", t.name, t.interval)
	}
	m.metrics.interval.WithLabelValues(m.function, m.trigger).Set(t.interval.Seconds())
	m.metrics.lastSuccess.WithLabelValues(m.function, m.trigger).SetToCurrentTime()
	r.supervise(m, func(ctx context.Context) error {
		timer := t.newSuspendedTimer(r)
		stopCounting, err := timer.countExtraTicks(subject.Tick(r.bus.site.ID, r.fn.Name, t.name))
		if err != nil {
			return err
		}
		defer stopCounting()
		c, err := t.provision(ctx, r)
		if err != nil {
			return err
		}
		ctx, stop := context.WithCancel(ctx)
		defer stop()
		var hasTicked atomic.Bool
		r.loops.Go(func() { t.keepSchedule(ctx, r, &hasTicked) })
		return r.pull(ctx, m, pulling{
			origin: r.bus.site.ID, consumer: c, links: &linkEvents{}, batch: 1, answered: func() {},
			local: t.pace(),
			open: func(msgs []*delivery) func() {
				hasTicked.Store(true)
				return func() { t.tick(r, m, timer, msgs[0]) }
			},
		})
	})
	return nil
}

// isFrequent reports whether the schedule shows within seconds that the server hangs. Each site has such a schedule.
func (t *everyTrigger) isFrequent() bool { return t.interval <= 2*time.Second }

func (t *everyTrigger) pace() pace {
	if t.isFrequent() {
		return frequentPace
	}
	return localPace
}

// keepSchedule publishes the schedule again if it is lost or the clock was set back, until ctx ends. Any other message
// on its subject replaces a schedule, and a peer can direct an answer of the server there.
func (t *everyTrigger) keepSchedule(ctx context.Context, r *Running, hasTicked *atomic.Bool) {
	var stall tickStall
	for checked := time.Now(); backoff.Sleep(ctx, backoff.Aligned(tickWait)) == nil; {
		now := time.Now()
		elapsed := now.Sub(checked) // by the monotonic clock, which Round removes
		isSetBack := now.Round(0).Sub(checked.Round(0)) < elapsed-tickWait
		if !isSetBack && elapsed < t.interval+tickWait/2 {
			continue
		}
		if isSetBack || !hasTicked.Swap(false) {
			err := t.schedule(ctx, r)
			if err == nil && t.isFrequent() && r.bus.hasSingleServer() {
				err = stall.check(ctx, r, t.name)
			}
			if err != nil {
				r.log.Debug("failed to check a schedule", "trigger", t.name, "error", err) // the pull reports an outage
				continue
			}
		}
		checked = now
	}
}

// tick calls the handler once. It acknowledges the tick even if the handler fails, because the next tick follows.
func (t *everyTrigger) tick(r *Running, m *meter, timer *suspendedTimer, msg *delivery) {
	base, done := t.handlerContext(r)
	defer done()
	isExtra := len(msg.msg.Data) > 0
	if timer.skips() && !isExtra {
		m.metrics.lastSuccess.WithLabelValues(m.function, m.trigger).SetToCurrentTime()
	} else if !isExtra && t.routine.skips(time.Now(), t.interval, r.bus) {
		r.log.Debug("scheduled call postponed during an overload", "trigger", t.name)
	} else if err := m.call(base, t.timeout, t.run); err != nil {
		r.log.Log(base, failureLevel(base, err), "scheduled call failed", "trigger", t.name, "error", err,
			"stack", stack(err))
	} else {
		m.metrics.lastSuccess.WithLabelValues(m.function, m.trigger).SetToCurrentTime()
	}
	if err := msg.ack(); err != nil {
		r.log.Debug("failed to acknowledge a tick", "trigger", t.name, "error", err)
	}
}

// tickWait is the acknowledgement deadline of a tick. A replica extends it while the handler runs; if the replica
// dies, another one gets the tick after this time.
const tickWait = 5 * time.Second

// provision creates the stream, the schedule and the consumer that the replicas share.
//
// A lost tick costs nothing, because the next one follows. A single server therefore does not sync ticks, and keeps the
// consumers of short intervals in memory: they would cause most disk writes of an idle site. A cluster keeps all of it
// on the disk: a restarted server has lost a log in memory, and its vote then counts only if all servers vote.
func (t *everyTrigger) provision(ctx context.Context, r *Running) (jetstream.Consumer, error) {
	site := r.bus.site.ID
	isSingle := r.bus.hasSingleServer()
	if err := r.ensureTicks(ctx, isSingle); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	config := jetstream.ConsumerConfig{
		Durable:       subject.TickConsumer(r.fn.Name, t.name),
		Description:   "ticks of " + r.fn.Name + ", shared by its replicas",
		FilterSubject: subject.Tick(site, r.fn.Name, t.name),
		AckPolicy:     jetstream.AckExplicitPolicy,
		AckWait:       tickWait,
		MaxAckPending: 1, // calls do not overlap, even if one takes longer than the interval
		MaxDeliver:    3, // another replica gets the tick of one that dies
		DeliverPolicy: jetstream.DeliverNewPolicy,
	}
	switch c, err := r.bus.js.Consumer(ctx, subject.TickStream(site), config.Durable); {
	case err == nil && c.CachedInfo().Config.MemoryStorage && isWhole(c.CachedInfo().Cluster):
		if err := r.bus.js.DeleteConsumer(ctx, subject.TickStream(site), config.Durable); err != nil {
			return nil, fmt.Errorf("replacing the consumer for ticks: %w", err)
		}
	case err == nil: // the server cannot change the storage
		config.MemoryStorage = c.CachedInfo().Config.MemoryStorage
	case errors.Is(err, jetstream.ErrConsumerNotFound):
		config.MemoryStorage = isSingle && t.interval <= time.Minute
	default:
		return nil, fmt.Errorf("finding the consumer for ticks: %w", err)
	}
	if config.MemoryStorage { // a restarted server sends an overdue tick before the consumer exists again
		config.DeliverPolicy = jetstream.DeliverAllPolicy
	}
	c, err := r.bus.js.CreateOrUpdateConsumer(ctx, subject.TickStream(site), config)
	if err != nil {
		return nil, fmt.Errorf("creating the consumer for ticks: %w", err)
	}
	return c, t.schedule(ctx, r)
}

// hasSingleServer reports whether the site has one NATS server. The cluster name does not show this, because a single
// server can have one too.
func (b *Bus) hasSingleServer() bool { return b.replicas <= 1 && len(b.nc.Servers()) == 1 }

// isWhole reports whether a stream or consumer has replicas, and all answer. Only then is it certain that the
// cluster can create it again.
func isWhole(c *jetstream.ClusterInfo) bool {
	isBehind := func(p *jetstream.PeerInfo) bool { return p.Offline || p.Active > tickWait }
	return c != nil && len(c.Replicas) > 0 && !slices.ContainsFunc(c.Replicas, isBehind)
}

// ensureTicks creates or updates the stream of ticks. If the site needs replicas, it replaces a stream that is not
// synced, which cannot get any, and one in memory.
func (r *Running) ensureTicks(ctx context.Context, isSingle bool) error {
	want := stream.Ticks(r.bus.site.ID)
	if isSingle {
		want.PersistMode = jetstream.AsyncPersistMode
	}
	if r.bus.replicas <= 1 {
		return r.ensureStream(ctx, want)
	}
	ctx, cancel := context.WithTimeout(ctx, tickWait)
	defer cancel()
	if s, err := r.bus.js.Stream(ctx, want.Name); err == nil { // ensureStream reports an error
		info := s.CachedInfo()
		isInMemory := info.Config.Storage == jetstream.MemoryStorage && isWhole(info.Cluster)
		if isInMemory || info.Config.PersistMode == jetstream.AsyncPersistMode {
			if err := r.bus.js.DeleteStream(ctx, want.Name); err != nil {
				return fmt.Errorf("replacing the stream %s: %w", want.Name, err)
			}
		}
	}
	return r.ensureStream(ctx, want)
}

// schedule publishes the schedule if it is missing, has another interval, or is due later than its interval allows.
// Publishing restarts the interval, so a replica must not publish at every start. If several replicas publish at the
// same time, the server accepts only the first, because the message has an expected sequence.
func (t *everyTrigger) schedule(ctx context.Context, r *Running) error {
	site := r.bus.site.ID
	s, err := r.bus.js.Stream(ctx, subject.TickStream(site))
	if err != nil {
		return fmt.Errorf("finding the stream of ticks: %w", err)
	}
	subj := subject.Schedule(site, r.fn.Name, t.name)
	var last uint64
	switch msg, err := s.GetLastMsgForSubject(ctx, subj); {
	case err == nil && msg.Header.Get("Nats-Schedule") == "@every "+t.interval.String():
		tick, err := s.GetLastMsgForSubject(ctx, subject.Tick(site, r.fn.Name, t.name))
		if err != nil && !errors.Is(err, jetstream.ErrMsgNotFound) {
			return fmt.Errorf("reading the last tick: %w", err)
		}
		future := s.CachedInfo().TimeStamp.Add(tickWait)
		// A tick with a payload is from a function, and hides the time of the server's last one.
		if !msg.Time.After(future) && (err != nil || !tick.Time.After(future) && len(tick.Data) == 0) {
			return nil
		}
		last = msg.Sequence
	case err == nil:
		last = msg.Sequence
	case !errors.Is(err, jetstream.ErrMsgNotFound):
		return fmt.Errorf("reading the schedule: %w", err)
	}
	_, err = r.bus.js.Publish(ctx, subj, nil,
		jetstream.WithScheduleEvery(t.interval),
		jetstream.WithScheduleTarget(subject.Tick(site, r.fn.Name, t.name)),
		jetstream.WithExpectLastSequencePerSubject(last))
	var wrong *jetstream.APIError
	if errors.As(err, &wrong) && (wrong.ErrorCode == jetstream.JSErrCodeStreamWrongLastSequence ||
		wrong.ErrorCode == jetstream.JSErrCodeStreamWrongLastSequenceConstant) { // the second one comes from a cluster
		return nil // another replica was faster
	}
	if err != nil {
		return fmt.Errorf("publishing the schedule: %w", err)
	}
	// The server sends the first tick of a new schedule only after one interval.
	if _, err := r.bus.js.Publish(ctx, subject.Tick(site, r.fn.Name, t.name), nil); err != nil {
		return fmt.Errorf("publishing the first tick: %w", err)
	}
	return nil
}

func (t *everyTrigger) run(ctx context.Context) error { return natsreload.Retry(ctx, t.handler) }
