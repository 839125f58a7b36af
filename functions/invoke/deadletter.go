package invoke

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/internal/store/functiondb"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// letter is the payload of a dead letter. It names the alert, but does not contain it.
type letter struct {
	functiondb.Call
	// FailedFor lets an erasure find the letter; see [federation.Entry.IsErasedIn].
	FailedFor string `json:"failed_for,omitempty"`
}

// deadLetter stores the dead letter for a failed call. The server ignores a repetition.
func (v invoker) deadLetter(ctx context.Context, a functiondb.Attempt) error {
	// After an erasure the call is made again, and this error can quote the erased content.
	if isCurrent, err := v.store.IsCurrent(ctx, a.Call); err != nil || !isCurrent {
		return err
	}
	l := letter{Call: a.Call}
	if a.Call.AlertID != "" {
		alert, err := v.store.Alert(ctx, a.Call.AlertID)
		if fault.Is(err, fault.NotFound) {
			return nil // its call is deleted too
		}
		if err != nil {
			return err
		}
		l.FailedFor = federation.AboutOf(v.site, alert)
	}
	data, err := federation.Marshal(l)
	if err != nil {
		return fmt.Errorf("encoding a dead letter: %w", err)
	}
	source := function.Source{Site: v.site, Stream: subject.EventStream(v.site), Consumer: subject.InvokeConsumer}
	msg := &nats.Msg{Subject: subject.DeadLetter(v.site, ask.Invoke), Data: data, Header: nats.Header{
		function.HeaderReason:  {a.Call.Function + ": " + a.Error},
		function.HeaderCode:    {string(fault.Internal)},
		function.HeaderTrigger: {callsTrigger},
		function.HeaderSource:  {source.String()},
		function.HeaderSubject: {v.subjectOf(a.Call.Function)},
	}}
	id := jetstream.WithMsgID(fmt.Sprint(a.Call.ID, "/", a.Call.Revision))
	if _, err := v.bus.JetStream().PublishMsg(ctx, msg, id); err != nil {
		return fault.New(fault.Unavailable, "storing a dead letter: %v", err)
	}
	return nil
}

// retry queues the call of a dead letter again and deletes the letter. If the call fails again, there is a new one.
func (v invoker) retry(ctx context.Context, id ask.DeadLetterID) (struct{}, error) {
	msg, err := v.bus.DeadLetter(ctx, id.ID)
	if err != nil {
		return struct{}{}, err
	}
	var l letter
	if msg.Subject != subject.DeadLetter(v.site, ask.Invoke) || json.Unmarshal(msg.Data, &l) != nil || l.ID == "" {
		return struct{}{}, fault.New(fault.Conflict, "the dead letter %d is not a call of an own function", id.ID)
	}
	if err := v.store.RepeatCall(ctx, l.Call, v.now()); err != nil {
		return struct{}{}, err
	}
	v.announce(ctx, subject.InvokeCalls(v.site), l.Function)
	if err := v.bus.DeleteDeadLetter(ctx, id.ID); !fault.Is(err, fault.NotFound) {
		return struct{}{}, err
	}
	return struct{}{}, nil
}
