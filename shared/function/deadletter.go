package function

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
	"uuid"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/identity"
	"github.com/auroramesh/auroramesh/shared/stream"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// The headers of a dead letter. A dead letter also has the signature headers of the original message, so that a retry
// can verify the signature again.
const (
	HeaderReason   = "Aurora-Reason"   // the error
	HeaderCode     = "Aurora-Code"     // the code of the error
	HeaderTrigger  = "Aurora-Trigger"  // the trigger that could not handle the message
	HeaderSource   = "Aurora-Source"   // site/stream/consumer that delivered the message
	HeaderSubject  = "Aurora-Subject"  // original subject of the message
	HeaderSequence = "Aurora-Sequence" // sequence of the message in its original stream
)

// ensureDeadLetters creates the stream for dead letters.
func (r *Running) ensureDeadLetters(ctx context.Context) error {
	return r.ensureStream(ctx, stream.DeadLetters(r.bus.site.ID))
}

// deadLetter stores a message as a dead letter and ends its delivery. If the message cannot be stored, it is delivered
// again. It counts the rejection, unless an earlier delivery has stored the dead letter.
func (r *Running) deadLetter(m *meter, o options, s Source, msg *delivery, reason error) {
	ctx, cancel := context.WithTimeout(r.base, 5*time.Second)
	defer cancel()
	letter, id := r.newDeadLetter(m, s, msg, reason)
	stored, err := r.bus.js.PublishMsg(ctx, letter, jetstream.WithMsgID(id))
	if err != nil || !stored.Duplicate {
		m.reject(reason)
	}
	if err != nil {
		if errors.Is(err, jetstream.ErrNoStreamResponse) { // the stream may have been deleted
			err = errors.Join(err, r.ensureDeadLetters(ctx))
		}
		r.log.Error("failed to store a dead letter, retrying the message", "source", s.String(), "error", err)
		retry(r, []*delivery{msg})
		return
	}
	if unverified := (*identity.Rejection)(nil); o.onDeadLetter != nil && !errors.As(reason, &unverified) {
		origin := claimedProof(s.Site, messageOf(msg.msg)).Site
		ctx := context.WithValue(context.WithValue(ctx, sourceKey{}, s), originKey{}, origin)
		if err := o.onDeadLetter(ctx, msg.msg.Data, reason); err != nil {
			r.log.Error("OnDeadLetter failed, retrying the message", "source", s.String(), "error", err)
			retry(r, []*delivery{msg})
			return
		}
	}
	m.metrics.dead.WithLabelValues(m.function, m.trigger).Inc()
	r.log.Warn("message moved to the dead letters", "source", s.String(), "subject", msg.msg.Subject,
		"reason", withoutValues(reason))
	if err := msg.term(reason.Error()); err != nil {
		r.log.Debug("failed to end a delivery", "source", s.String(), "error", err)
	}
}

// newDeadLetter returns the dead letter for a message, and the message ID of the dead letter. The server uses the ID to
// ignore a second attempt to store the same dead letter.
func (r *Running) newDeadLetter(m *meter, s Source, msg *delivery, reason error) (letter *nats.Msg, id string) {
	letter = &nats.Msg{Subject: subject.DeadLetter(r.bus.site.ID, r.fn.Name), Data: msg.msg.Data, Header: nats.Header{}}
	letter.Header.Set(HeaderReason, oneLine(reason.Error()))
	letter.Header.Set(HeaderCode, string(fault.Of(reason).Code))
	letter.Header.Set(HeaderTrigger, m.trigger)
	letter.Header.Set(HeaderSource, s.String())
	letter.Header.Set(HeaderSubject, msg.msg.Subject)
	for _, h := range append([]string{HeaderOrigin, HeaderSigned}, proofHeaders...) {
		if v := msg.msg.Header.Get(h); v != "" {
			letter.Header.Set(h, v)
		}
	}
	if !msg.streamed() { // a forged message has no sequence
		return letter, uuid.New().String()
	}
	letter.Header.Set(HeaderSequence, fmt.Sprint(msg.meta.Sequence.Stream))
	return letter, fmt.Sprintf("%s/%d/%d", s, msg.meta.Sequence.Stream, msg.meta.Timestamp.UnixNano())
}

// DeadLetterID is the name of [ask.DeadLetterID] that version 0.6.0 has promised to programs with the API client.
type DeadLetterID = ask.DeadLetterID

// RetryEndpoint returns the endpoint that calls the handler of a [Consume] trigger again for a dead letter. If the
// handler succeeds, the dead letter is deleted before the response. Otherwise it stays unchanged, and the response is
// the error.
func RetryEndpoint(function, trigger string) ask.Endpoint[ask.DeadLetterID, struct{}] {
	return ask.Endpoint[ask.DeadLetterID, struct{}]{
		Function: function, Name: "retry-" + trigger, Doc: "handle a dead letter again and delete it on success",
	}
}

// retriable is a trigger whose messages can become dead letters.
type retriable interface {
	// retryTrigger returns the trigger that serves the [RetryEndpoint].
	retryTrigger(r *Running) Trigger
}

func (t *consumeTrigger[M]) retryTrigger(r *Running) Trigger {
	return Reply(RetryEndpoint(r.fn.Name, t.name), func(ctx context.Context, l ask.DeadLetterID) (struct{}, error) {
		return struct{}{}, t.retryDeadLetter(ctx, r, l.ID)
	}, Parallel(1), Timeout(t.timeout))
}

// retryDeadLetter calls the handler for a dead letter and then deletes the dead letter. Two concurrent retries call the
// handler twice.
func (t *consumeTrigger[M]) retryDeadLetter(ctx context.Context, r *Running, id uint64) error {
	letter, err := r.bus.DeadLetter(ctx, id)
	if err != nil {
		return err
	}
	if letter.Subject != subject.DeadLetter(r.bus.site.ID, r.fn.Name) || letter.Header.Get(HeaderTrigger) != t.name {
		return fault.New(fault.Conflict, "the dead letter %d does not belong to the trigger %s of %s", id, t.name, r.fn.Name)
	}
	source, err := parseSource(letter.Header.Get(HeaderSource))
	if err != nil {
		return fault.New(fault.Conflict, "the dead letter %d cannot be retried: %v", id, err)
	}
	v, err := t.read(ctx, r, source, message{letter.Header.Get(HeaderSubject), letter.Header, letter.Data})
	if err != nil {
		return err
	}
	err = t.handler(context.WithValue(ctx, sourceKey{}, source), []M{v})
	if rejected := (Rejected)(nil); errors.As(err, &rejected) {
		return fault.New(fault.Conflict, "the dead letter %d was rejected: %s", id, rejected[0])
	}
	if err != nil {
		return err
	}
	// The handler may have used up the time of ctx.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
	defer cancel()
	if err := r.bus.DeleteDeadLetter(ctx, id); err != nil && !fault.Is(err, fault.NotFound) {
		return err
	}
	r.log.Info("dead letter handled", "trigger", t.name, "id", id, "source", source.String())
	return nil
}

// parseSource is the inverse of [Source.String].
func parseSource(s string) (Source, error) {
	parts := strings.Split(s, "/")
	if len(parts) != 3 {
		return Source{}, fmt.Errorf("invalid source %q: use site/stream/consumer", s)
	}
	return Source{Site: federation.SiteID(parts[0]), Stream: parts[1], Consumer: parts[2]}, nil
}

// DeadLetter returns a dead letter of this site, or NotFound.
func (b *Bus) DeadLetter(ctx context.Context, id uint64) (*jetstream.RawStreamMsg, error) {
	s, err := b.js.Stream(ctx, subject.DeadLetterStream(b.site.ID))
	if err != nil {
		return nil, b.deadLetterFault(err, id)
	}
	letter, err := s.GetMsg(ctx, id)
	return letter, b.deadLetterFault(err, id)
}

// DeleteDeadLetter deletes a dead letter of this site. It returns NotFound if the dead letter does not exist.
func (b *Bus) DeleteDeadLetter(ctx context.Context, id uint64) error {
	s, err := b.js.Stream(ctx, subject.DeadLetterStream(b.site.ID))
	if err != nil {
		return b.deadLetterFault(err, id)
	}
	return b.deadLetterFault(stream.DeleteMsg(ctx, s, id), id)
}

// deadLetterFault returns the fault for an error of the dead letter stream.
func (b *Bus) deadLetterFault(err error, id uint64) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, jetstream.ErrMsgNotFound), errors.Is(err, jetstream.ErrStreamNotFound):
		return fault.New(fault.NotFound, "no dead letter with the id %d exists at %s", id, b.site.ID)
	case errors.Is(err, nats.ErrNoResponders), errors.Is(err, jetstream.ErrNoStreamResponse),
		errors.Is(err, jetstream.ErrJetStreamNotEnabled):
		return fault.New(fault.Unavailable, "the dead letters of %s are unavailable: %v", b.site.ID, err)
	}
	return fmt.Errorf("accessing the dead letter %d: %w", id, err)
}
