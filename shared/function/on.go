package function

import (
	"context"
	"errors"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"
	"go.opentelemetry.io/otel/trace"

	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// On calls the handler for each message of a subject, at one of the replicas. Delivery is at most once: a message is
// lost if no replica runs or the handler fails. The messages_refused metric counts rejected messages by reason.
func On[M any](subj string, handler func(context.Context, M) error, opts ...Option) Trigger {
	o := newOptions("on", opts, "Timeout", "Coalesced", "CancelOnStop", "Verified")
	if o.coalesce {
		o.used = append(o.used, "Lingering")
	}
	return &onTrigger[M]{options: o, subject: subj, handler: handler}
}

type onTrigger[M any] struct {
	options
	subject string // empty for wake-ups until describe sets it
	isNamed bool   // set if the subject has the name of the trigger
	handler func(context.Context, M) error
}

func (t *onTrigger[M]) describe(r *Running) (name, kind, detail string) {
	switch {
	case t.subject != "":
	case t.isNamed:
		t.subject = subject.HandOver(r.bus.site.ID, r.fn.Name, t.name)
	default:
		t.subject = subject.Nudge(r.bus.site.ID, r.fn.Name)
	}
	return t.name, "on", t.subject
}

func (t *onTrigger[M]) start(r *Running, m *meter) error {
	if err := t.requireKeyring(r); err != nil {
		return err
	}
	if t.coalesce {
		return r.subscribeBatches(m, t.subject, t.options, func(all []*nats.Msg) { t.handle(r, m, messageOf(all[0])) })
	}
	return r.addEndpoint(m, r.queueOf(m), 1, map[string]string{"trigger": "on"}, func(req micro.Request) {
		t.handle(r, m, message{req.Subject(), nats.Header(req.Headers()), req.Data()})
	})
}

type subjectKey struct{}

// SubjectOf returns the subject of the message that an [On] or [Reply] handler got. The handler of a subject with a
// wildcard needs it to distinguish the messages.
func SubjectOf(ctx context.Context) string {
	s, _ := ctx.Value(subjectKey{}).(string)
	return s
}

// Drop returns the error with which a handler ignores a message on purpose. The reason is one or two words. The
// messages_refused metric counts dropped messages by reason. They are not logged and do not count as failures.
func Drop(reason string) error { return dropped(reason) }

type dropped string

func (d dropped) Error() string { return "dropped: " + string(d) }

// handle verifies and decodes one message and calls the handler.
func (t *onTrigger[M]) handle(r *Running, m *meter, in message) {
	msg, err := t.read(r, in)
	if err != nil {
		m.reject(err)
		r.log.Warn("message rejected", "trigger", t.name, "subject", in.subject, "error", withoutValues(err))
		return
	}
	var drop dropped
	base, done := t.handlerContext(r)
	defer done()
	base = context.WithValue(WithRequestID(base, in.header.Get(HeaderRequestID)), subjectKey{}, in.subject)
	base, end := r.span(continueTrace(base, in.header), m, trace.SpanKindConsumer)
	defer func() { end(err) }()
	err = m.call(base, t.timeout, func(ctx context.Context) error {
		err := t.handler(ctx, msg)
		if errors.As(err, &drop) {
			return nil
		}
		return err
	})
	switch {
	case drop != "":
		m.countDropped(drop)
	case err == nil:
	case fault.Of(err).Code.Permanent():
		m.reject(err)
		r.log.WarnContext(base, "message rejected", "trigger", t.name, "subject", t.subject, "error", withoutValues(err))
	default:
		r.log.Log(base, failureLevel(base, err), "failed to handle a message", "trigger", t.name, "subject", t.subject,
			"error", err, "stack", stack(err))
	}
}

// read decodes a message. With [Verified], it rejects a message that the site in its subject did not sign.
func (t *onTrigger[M]) read(r *Running, in message) (msg M, err error) {
	if t.signerOf != nil {
		if err := r.bus.verify(r.base, in.header, in.statement(t.signerOf(in.subject)), true); err != nil {
			return msg, err
		}
	}
	return decode[M](in.data)
}
