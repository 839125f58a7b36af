package function

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/auroramesh/auroramesh/shared/identity"
)

// Received is a decoded message with its subject.
type Received[M any] struct {
	Subject string
	Value   M
}

// MessageErrors is the error with which an [OnBatch] handler rejects or drops some messages of a batch. It maps their
// indexes in the batch to [Drop] or fault errors. All other messages count as handled. If MessageErrors is joined with
// another error, the whole call also counts as failed.
type MessageErrors map[int]error

// Error implements error.
func (e MessageErrors) Error() string { return fmt.Sprintf("%d messages rejected", len(e)) }

// OnBatch is [On] for subjects with many messages: one call of the handler gets all waiting messages, up to the size
// of [Batch]. Calls start at least the linger time of Batch apart, but a message after a longer pause is handled
// immediately. Messages that cannot be decoded are counted and left out.
func OnBatch[M any](subj string, handler func(context.Context, []Received[M]) error, opts ...Option) Trigger {
	o := newOptions("on", opts, "Timeout", "Batch", "Lingering", "CancelOnStop", "Verified")
	return &onBatchTrigger[M]{onTrigger[M]{options: o, subject: subj}, handler}
}

type onBatchTrigger[M any] struct {
	onTrigger[M]
	handler func(context.Context, []Received[M]) error
}

func (t *onBatchTrigger[M]) start(r *Running, m *meter) error {
	if err := t.requireKeyring(r); err != nil {
		return err
	}
	return r.subscribeBatches(m, t.subject, t.options, func(all []*nats.Msg) { t.handle(r, m, all) })
}

// handle verifies and decodes the messages and calls the handler once with the valid ones.
func (t *onBatchTrigger[M]) handle(r *Running, m *meter, all []*nats.Msg) {
	batch := make([]Received[M], 0, len(all))
	unverified := t.verify(r, all)
	for i, msg := range all {
		err := unverified[i]
		var v M
		if err == nil {
			v, err = decode[M](msg.Data)
		}
		if err != nil {
			t.reject(r, m, msg.Subject, err)
			continue
		}
		batch = append(batch, Received[M]{msg.Subject, v})
	}
	if len(batch) == 0 {
		return
	}
	base, done := t.handlerContext(r)
	defer done()
	var rejected MessageErrors
	err := m.call(base, t.timeout, func(ctx context.Context) error {
		err := t.handler(ctx, batch)
		if alone, ok := err.(MessageErrors); ok { //nolint:errorlint // joined with another error, the call has failed
			rejected = alone
			return nil
		}
		errors.As(err, &rejected)
		return err
	})
	if err != nil {
		r.log.Log(base, failureLevel(base, err), "failed to handle messages", "trigger", t.name, "subject", t.subject,
			"messages", len(batch), "error", err, "stack", stack(err))
	}
	for i, err := range rejected {
		t.reject(r, m, batch[i].Subject, err)
	}
}

// verify returns an error per message, which is nil if the site in the subject signed it or the trigger does not
// verify signatures.
func (t *onBatchTrigger[M]) verify(r *Running, all []*nats.Msg) []error {
	if t.signerOf == nil {
		return make([]error, len(all))
	}
	claims := make([]identity.Claim, len(all))
	for i, msg := range all {
		in := messageOf(msg)
		claims[i] = identity.Claim{
			Key: in.header.Get(HeaderKey), Proof: signatureIn(in.header), Statement: in.statement(t.signerOf(in.subject)),
		}
	}
	return r.bus.peers.VerifyAll(r.base, claims, true)
}

// reject counts a rejected or dropped message and logs a rejected one.
func (t *onBatchTrigger[M]) reject(r *Running, m *meter, subj string, err error) {
	if drop := dropped(""); errors.As(err, &drop) {
		m.countDropped(drop)
		return
	}
	m.reject(err)
	r.log.Warn("message rejected", "trigger", t.name, "subject", subj, "error", withoutValues(err))
}

// subscribeBatches subscribes to a subject and calls handle with the messages that wait.
//
// With [Coalesced], a call gets all of them, otherwise up to the batch size. Calls start at least the linger time
// apart, so a message after a longer pause is handled immediately. This is an ordinary queue subscription, because an
// endpoint of the micro service gets one message per call.
func (r *Running) subscribeBatches(m *meter, subj string, o options, handle func([]*nats.Msg)) error {
	return r.join(func() error { return r.readBatches(m, subj, o, handle) })
}

// readBatches does the work of subscribeBatches until the replica drains or stands aside.
func (r *Running) readBatches(m *meter, subj string, o options, handle func([]*nats.Msg)) error {
	sub, err := r.bus.nc.QueueSubscribeSync(subj, r.queueOf(m))
	if err != nil {
		return fmt.Errorf("subscribing to %s: %w", subj, err)
	}
	// Messages beyond these limits are lost, like messages that arrive while no replica runs.
	if err := sub.SetPendingLimits(maxWaiting, maxQueuedBytes); err != nil {
		return fmt.Errorf("subscribing to %s: %w", subj, err)
	}
	in := batchReader{meter: m, sub: sub, options: o}
	ctx, stop := r.untilDraining(r.base)
	ctx, endTurn := r.bus.aside.during(ctx)
	r.loops.Go(func() {
		defer stop()
		defer endTurn()
		for {
			msg, err := in.next(func() (*nats.Msg, error) { return sub.NextMsgWithContext(ctx) })
			if err != nil {
				if ctx.Err() != nil || !sub.IsValid() {
					break
				}
				m.setTrouble(err)
				if !r.pause(time.Second) {
					break
				}
				continue
			}
			m.setTrouble(nil)
			started := time.Now()
			handle(in.fill([]*nats.Msg{msg}))
			if left := o.linger - time.Since(started); left > 0 && !r.pause(left) {
				break
			}
		}
		for all := in.fill(nil); len(all) > 0; all = in.fill(nil) {
			handle(all)
		}
		if err := sub.Unsubscribe(); err != nil && !errors.Is(err, nats.ErrConnectionClosed) {
			r.log.Warn("failed to unsubscribe", "subject", subj, "error", err)
		}
	})
	return nil
}

// batchReader reads the messages of a subscription and counts those that the client dropped because too many waited.
type batchReader struct {
	options
	meter   *meter
	sub     *nats.Subscription
	dropped int // messages that are already counted
}

// fill appends the messages that wait, up to the batch size or, with [Coalesced], all of them.
func (b *batchReader) fill(all []*nats.Msg) []*nats.Msg {
	for len(all) < b.batch || b.coalesce {
		msg, err := b.next(func() (*nats.Msg, error) { return b.sub.NextMsg(0) })
		if err != nil {
			break
		}
		all = append(all, msg)
	}
	return all
}

// next calls read and returns its result. It skips the error by which the client reports dropped messages.
func (b *batchReader) next(read func() (*nats.Msg, error)) (*nats.Msg, error) {
	for {
		msg, err := read()
		if !errors.Is(err, nats.ErrSlowConsumer) {
			return msg, err
		}
		if total, err := b.sub.Dropped(); err == nil {
			m := b.meter
			m.metrics.refused.WithLabelValues(m.function, m.trigger, "overflow").Add(float64(total - b.dropped))
			b.dropped = total
		}
	}
}
