package function

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	sitepace "github.com/auroramesh/auroramesh/internal/mesh/pace"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Source is a durable consumer of a stream, at this site or at a peer.
type Source struct {
	Site     federation.SiteID
	Stream   string
	Consumer string
}

// String returns site/stream/consumer.
func (s Source) String() string { return string(s.Site) + "/" + s.Stream + "/" + s.Consumer }

type sourceKey struct{}

type originKey struct{}

// OriginOf returns the site that wrote the message for which [OnDeadLetter] is called.
func OriginOf(ctx context.Context) federation.SiteID {
	s, _ := ctx.Value(originKey{}).(federation.SiteID)
	return s
}

// SourceOf returns the source of the messages that a [Consume] handler got.
func SourceOf(ctx context.Context) Source {
	s, _ := ctx.Value(sourceKey{}).(Source)
	return s
}

// ConsumeEach calls the handler with the messages of several durable consumers, which must exist. The parameter sources
// is called to list these consumers. The call is repeated after each rescan interval, so that messages of a new peer
// arrive within that time. The handler gets up to [Batch] messages of one source. When it returns nil, all of them are
// acknowledged.
//
// The sources are listed earlier after the start, after a failure, and with [Relisted]. So rescan can be long.
//
// If a batch fails, the handler gets its messages one by one, so that one bad message does not block the others:
//
//   - A message that cannot be decoded becomes a dead letter immediately.
//   - A message that fails alone becomes a dead letter after [Attempts] calls.
//   - After an Unavailable or Timeout error, a message is delivered again without a limit, because the message is not
//     the cause of the error.
//
// [RetryEndpoint] calls the handler again for a dead letter.
func ConsumeEach[M any](sources func(context.Context) ([]Source, error), rescan time.Duration,
	handler func(context.Context, []M) error, opts ...Option) Trigger {
	o := newOptions("consume", opts, "Timeout", "Batch", "Lingering", "Attempts", "OnDeadLetter", "VerifiedOrigin",
		"Calm", "ConfirmedByGossip", "Relisted", "AsFallback")
	return &consumeTrigger[M]{
		options: o, sources: sources, rescan: rescan, handler: handler, relist: make(chan struct{}, 1),
		firstRetry: minSourceRetry, firstRescan: time.Second,
	}
}

// Rejected is the error with which a [Consume] handler rejects some messages of a batch and accepts the others. It maps
// the indexes of the rejected messages to the reasons. The server of the source gets the reason, and no dead letter is
// written. The other messages are acknowledged.
type Rejected map[int]string

// Error implements error.
func (r Rejected) Error() string { return fmt.Sprintf("%d messages of the batch rejected", len(r)) }

// Consume is [ConsumeEach] for one source.
func Consume[M any](source Source, handler func(context.Context, []M) error, opts ...Option) Trigger {
	sources := func(context.Context) ([]Source, error) { return []Source{source}, nil }
	return ConsumeEach(sources, time.Minute, handler, opts...)
}

type consumeTrigger[M any] struct {
	options
	sources  func(context.Context) ([]Source, error)
	rescan   time.Duration
	handler  func(context.Context, []M) error
	links    linkEvents
	arrivals arrivals
	failures failureCounter
	outage   outage
	relist   chan struct{} // has a value if the sources must be listed immediately

	confirmations confirmations
	firstRetry    time.Duration // pause after the first failure of a source
	firstRescan   time.Duration // pause while streams may still be missing; it doubles up to rescan
}

func (t *consumeTrigger[M]) describe(*Running) (name, kind, detail string) {
	return t.name, "consume", fmt.Sprintf("in batches of %d", t.batch)
}

func (t *consumeTrigger[M]) start(r *Running, m *meter) error {
	if err := t.requireKeyring(r); err != nil {
		return err
	}
	r.supervise(m, func(ctx context.Context) error {
		if err := r.ensureDeadLetters(ctx); err != nil {
			return err
		}
		stop, err := t.listen(ctx, r)
		defer stop()
		if err != nil {
			return fmt.Errorf("subscribing to events of the peers: %w", err)
		}
		return t.pullAll(ctx, r, m)
	})
	return nil
}

// pullAll runs one pull per source until ctx ends. If the sources cannot be listed, the running pulls continue.
func (t *consumeTrigger[M]) pullAll(ctx context.Context, r *Running, m *meter) error {
	pulls := map[Source]context.CancelFunc{}
	defer func() {
		for _, stop := range pulls {
			stop()
		}
	}()
	timer := t.newSuspendedTimer(r)
	listed := true              // false after a logged failure to list the sources
	for quiet := 0; ; quiet++ { // listings since the start, a failure or the loss of a source
		sources, err := t.sources(ctx)
		if err != nil && ctx.Err() == nil {
			quiet = 0
			m.setTrouble(fmt.Errorf("listing the sources: %w", err))
			if down := isTemporary(err) && t.outage.begins(r, t.name, err); listed && !down {
				r.log.Warn("failed to list sources, retrying", "trigger", t.name, "error", err)
				listed = false
			}
		}
		if err == nil {
			if !listed {
				r.log.Info("sources can be listed again", "trigger", t.name)
			}
			listed = true
			m.setTrouble(nil)
			t.confirmations.setSources(sources)
			wanted := map[Source]bool{}
			for _, s := range sources {
				wanted[s] = true
				if pulls[s] == nil {
					source, stop := context.WithCancel(ctx)
					pulls[s] = stop
					r.loops.Go(func() { t.consume(source, r, m, s, nil, t.firstRetry) })
				}
			}
			for s, stop := range pulls {
				if !wanted[s] {
					stop()
					delete(pulls, s)
					quiet = 0
				}
			}
		}
		skips := func() bool { return err == nil && timer.skips() }
		if !t.awaitListing(ctx, backoff.Delay(quiet, t.firstRescan, t.rescan), skips) {
			return nil
		}
	}
}

// After each failure of a source, the pause before the next attempt doubles, from minSourceRetry up to maxSourceRetry.
// It grows with the number of sites, which report the end of most failures.
const (
	minSourceRetry, maxSourceRetry = 100 * time.Millisecond, 2 * time.Second
)

// consume pulls from one source until ctx ends. known is its consumer at the last attempt, or nil. The last parameter
// is the pause after the next failure.
func (t *consumeTrigger[M]) consume(ctx context.Context, r *Running, m *meter, s Source, known jetstream.Consumer,
	wait time.Duration) {
	if !t.outage.wait(ctx) {
		return
	}
	state, arrived := t.confirmations.of(s), t.arrivals.of(s.Site).next()
	// A link that has just returned explains the failure, so the consumer needs no further request.
	for known == nil || time.Since(state.returned.last()) > time.Second {
		c, err := t.findConsumer(ctx, r, s)
		if err == nil {
			known = c
			break
		}
		if errors.Is(err, jetstream.ErrConsumerNotFound) || errors.Is(err, jetstream.ErrStreamNotFound) {
			known = nil
		}
		if !t.pauseAfter(ctx, r, m, s, wait, arrived, err) {
			return
		}
		wait, arrived = min(2*wait, maxSourceRetry), t.arrivals.of(s.Site).next()
	}
	// The pull gets a new goroutine, because the stack of this one has grown to twice the size that a pull needs.
	// A primary has thousands of idle pulls.
	r.loops.Go(func() {
		started := time.Now()
		err := t.attach(ctx, r, m, s, known)
		if time.Since(started) > 10*time.Second {
			wait = t.firstRetry
		}
		if t.pauseAfter(ctx, r, m, s, wait, arrived, err) {
			r.loops.Go(func() { t.consume(ctx, r, m, s, known, min(2*wait, maxSourceRetry)) })
		}
	})
}

// pauseAfter records the error of a source, if there is one, and waits until wait has passed or arrived is closed. It
// returns false if ctx ends.
func (t *consumeTrigger[M]) pauseAfter(ctx context.Context, r *Running, m *meter, s Source, wait time.Duration,
	arrived <-chan struct{}, err error) bool {
	if ctx.Err() != nil {
		m.sources.over(r, t.name, s)
		return false
	}
	if err != nil {
		m.metrics.restarts.WithLabelValues(m.function, m.trigger).Inc()
		m.sources.note(r, t.name, s, err)
		if s.Site == r.bus.site.ID { // the listing creates a lost consumer again
			t.listSoon()
		}
	}
	c := t.confirmations.of(s)
	if wait = c.timeout(wait); errors.Is(err, nats.ErrNoResponders) && c.peers() > 1 { // until the link returns
		wait += min(sitepace.Spread(c.peers()), federation.MaxPullsInterval)
	}
	select {
	case <-ctx.Done():
	case <-c.doubted.next():
	case <-arrived:
	case <-time.After(backoff.Jitter(wait)):
	}
	return ctx.Err() == nil
}

func (t *consumeTrigger[M]) findConsumer(ctx context.Context, r *Running, s Source) (jetstream.Consumer, error) {
	js, err := r.bus.JetStreamOf(s.Site)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, t.confirmations.of(s).timeout(2*time.Second))
	defer cancel()
	c, err := js.Consumer(ctx, s.Stream, s.Consumer)
	if err != nil {
		return nil, fmt.Errorf("finding the consumer %s: %w", s, err)
	}
	return c, nil
}

// attach pulls from the consumer of a source until ctx ends, the consumer is lost or an outage begins.
func (t *consumeTrigger[M]) attach(ctx context.Context, r *Running, m *meter, s Source, c jetstream.Consumer) error {
	ctx, stop := t.outage.during(ctx)
	defer stop()
	p := pulling{
		origin: s.Site, consumer: c, links: &t.links, batch: t.batch, linger: t.linger,
		answered: func() { m.sources.over(r, t.name, s) },
		arrived:  func() { t.arrivals.record(s.Site) },
		open:     func(msgs []*delivery) func() { return t.handOver(r, m, s, msgs) },
	}
	if s.Site != r.bus.site.ID {
		p.calm, p.byGossip = t.calm, t.confirmations.of(s)
	} else {
		p.local = localPace
	}
	return r.pull(ctx, m, p)
}

// handOver records how many messages wait at the source and prepares a batch.
func (t *consumeTrigger[M]) handOver(r *Running, m *meter, s Source, msgs []*delivery) (handle func()) {
	m.metrics.lag.note(m, s, msgs[len(msgs)-1])
	return t.prepare(r, m, s, msgs)
}

// prepare decodes a batch. Messages that cannot be decoded or verified become dead letters or are delivered again; the
// returned function calls the handler with the others.
func (t *consumeTrigger[M]) prepare(r *Running, m *meter, s Source, msgs []*delivery) (handle func()) {
	batch := make([]M, 0, len(msgs))
	valid := make([]*delivery, 0, len(msgs))
	unknown := map[federation.SiteID]bool{} // sites whose messages cannot be verified at the moment
	for i, msg := range msgs {
		if msg.meta.NumDelivered > 1 {
			m.metrics.redelivered.WithLabelValues(m.function, m.trigger).Inc()
		}
		in := messageOf(msg.msg)
		if len(unknown) > 0 && unknown[claimedProof(s.Site, in).Site] {
			retry(r, msgs[i:i+1])
			continue
		}
		v, err := t.read(r.base, r, s, in)
		switch {
		case err == nil:
			batch, valid = append(batch, v), append(valid, msg)
		case !isTemporary(err):
			r.deadLetter(m, t.options, s, msg, err)
		case t.outage.begins(r, t.name, err):
			retry(r, valid)
			retry(r, msgs[i:])
			return func() {}
		default:
			unknown[claimedProof(s.Site, in).Site] = true
			m.sources.note(r, t.name, s, fmt.Errorf("verifying a message: %w", err))
			retry(r, msgs[i:i+1])
		}
	}
	return func() {
		if len(batch) > 0 {
			t.deliver(r, m, s, valid, batch)
		}
	}
}

// deliver calls the handler with a batch and then acknowledges, rejects, retries or dead-letters each message.
func (t *consumeTrigger[M]) deliver(r *Running, m *meter, s Source, msgs []*delivery, batch []M) {
	base := context.WithValue(r.handlers.Load().ctx, sourceKey{}, s)
	rejected, err := t.call(base, r, m, msgs, batch)
	if err == nil {
		m.sources.over(r, t.name, s)
		for i, msg := range msgs {
			t.failures.forget(s, msg)
			finish(r, msg, rejected[i])
		}
		return
	}
	if isTemporary(err) {
		t.retryLater(r, m, s, msgs, err)
		return
	}
	r.log.Error("failed to handle a batch", "source", s.String(), "messages", len(batch), "error", withoutValues(err),
		"stack", stack(err))
	for i := range batch {
		err := err
		if len(batch) > 1 {
			rejected, err = t.call(base, r, m, msgs[i:i+1], batch[i:i+1])
		}
		switch {
		case err == nil:
			t.failures.forget(s, msgs[i])
			finish(r, msgs[i], rejected[0])
		case isTemporary(err):
			t.retryLater(r, m, s, msgs[i:], err)
			return
		case fault.Of(err).Code.Permanent() || t.failures.add(s, msgs[i]) >= t.attempts:
			t.failures.forget(s, msgs[i])
			r.deadLetter(m, t.options, s, msgs[i], err)
		default:
			retry(r, msgs[i:i+1])
		}
	}
}

// retryLater requests another delivery of messages after a temporary error, and starts an outage if a check of the
// function fails.
func (t *consumeTrigger[M]) retryLater(r *Running, m *meter, s Source, msgs []*delivery, err error) {
	retry(r, msgs)
	if !t.outage.begins(r, t.name, err) {
		m.sources.note(r, t.name, s, fmt.Errorf("handling a batch: %s", withoutValues(err)))
	}
}

// read decodes a message. With [VerifiedOrigin], it first verifies which site signed the message.
func (t *consumeTrigger[M]) read(ctx context.Context, r *Running, s Source, in message) (v M, err error) {
	if !t.verifyOrigin {
		return decode[M](in.data)
	}
	proof, err := r.verifyOrigin(ctx, s.Site, in)
	if err != nil {
		return v, err
	}
	if signed, ok := any(&v).(interface {
		read(p Proof, in message) error
	}); ok {
		return v, signed.read(proof, in)
	}
	return decode[M](in.data)
}

// call calls the handler. A [Rejected] error is a result and not a failure.
func (t *consumeTrigger[M]) call(base context.Context, r *Running, m *meter, msgs []*delivery, batch []M) (
	rejected Rejected, err error,
) {
	base, end := r.spans(base, m, msgs)
	defer func() { end(err) }()
	err = m.call(base, t.timeout, func(ctx context.Context) error {
		err := t.handler(ctx, batch)
		if errors.As(err, &rejected) {
			return nil
		}
		return err
	})
	return rejected, err
}

// isTemporary reports whether the error may disappear without a change of the message.
func isTemporary(err error) bool {
	return fault.Is(err, fault.Unavailable) || fault.Is(err, fault.Timeout) || errors.Is(err, context.Canceled)
}

// finish acknowledges a handled message. If reason is not empty, finish rejects the message instead.
func finish(r *Running, msg *delivery, reason string) {
	if reason == "" {
		ack(r, msg)
		return
	}
	if err := msg.term(reason); err != nil {
		r.log.Debug("failed to reject a message", "subject", msg.msg.Subject, "error", err)
	}
}

func ack(r *Running, msg *delivery) {
	// If an acknowledgement is lost, the message is delivered again and the database recognises the duplicate.
	if err := msg.ack(); err != nil {
		r.log.Debug("failed to acknowledge a message", "subject", msg.msg.Subject, "error", err)
	}
}

// retry requests another delivery of messages. The delay doubles with each delivery, from 0.25 s to 15 s.
func retry(r *Running, msgs []*delivery) {
	for _, msg := range msgs {
		wait := 15 * time.Second
		if n := max(msg.meta.NumDelivered, 1); n < 7 {
			wait = 250 * time.Millisecond << (n - 1)
		}
		if err := msg.nak(wait); err != nil {
			r.log.Debug("failed to request a redelivery", "subject", msg.msg.Subject, "error", err)
		}
	}
}
