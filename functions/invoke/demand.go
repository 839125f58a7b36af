package invoke

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"uuid"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/internal/store/functiondb"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// newCall returns a call with a random ID for something that happens now.
func (v invoker) newCall(name string, t federation.FunctionEventType) functiondb.Call {
	return functiondb.Call{ID: uuid.New().String(), Function: name,
		Event: federation.FunctionEvent{Type: t, Time: v.now().UTC()}}
}

// demand queues a call that a person has asked for.
func (v invoker) demand(ctx context.Context, t ask.FunctionTarget) (federation.FunctionCall, error) {
	f, err := v.store.OwnFunction(ctx, t.Name)
	switch {
	case err != nil:
	case !f.Has(federation.OnDemand):
		err = fault.New(fault.Conflict, "the function %s cannot be called on demand: add it with --on demand", f.Name)
	case f.Confirm && !t.Confirmed:
		err = fault.New(fault.Conflict, "the function %s must be confirmed: set confirmed", f.Name)
	}
	if err != nil {
		return federation.FunctionCall{}, err
	}
	c := v.newCall(f.Name, federation.EventDemand)
	if err := v.aim(ctx, &c, t); err != nil {
		return federation.FunctionCall{}, err
	}
	if _, err := v.eventFor(ctx, f, c); err != nil {
		return federation.FunctionCall{}, err
	}
	if _, err := v.store.AddCalls(ctx, []functiondb.Call{c}, v.now()); err != nil {
		return federation.FunctionCall{}, err
	}
	v.announce(ctx, subject.InvokeCalls(v.site), f.Name)
	return federation.FunctionCall{ID: c.ID, Function: f.Name, State: federation.CallWaiting}, nil
}

// aim sets the alert, the IOC and the person of a call.
func (v invoker) aim(ctx context.Context, c *functiondb.Call, t ask.FunctionTarget) error {
	if c.Event.Type == federation.EventDemand {
		c.Event.Person = access.PersonOf(ctx).Name
	}
	var known []federation.IOC
	if t.AlertID != "" {
		a, err := v.store.Alert(ctx, t.AlertID)
		if err != nil {
			return err
		}
		c.AlertID, known = a.ID, a.IOCs
	}
	if t.IOC == "" {
		return nil
	}
	var wrong fault.Fields
	read, isIOC := federation.ReadIOC("", t.IOC)
	switch i := slices.IndexFunc(known, func(k federation.IOC) bool { return k.Value == t.IOC || isIOC && k == read }); {
	case i >= 0:
		c.Event.IOC = &known[i]
	case t.AlertID != "":
		wrong.Add("ioc", t.IOC, "one of the IOCs of the alert")
	case !isIOC:
		wrong.Add("ioc", t.IOC, federation.IOCAllowed(t.IOC))
	default:
		c.Event.IOC = &read
	}
	return wrong.Err("the call is not valid")
}

// eventFor returns the event of one call, or a Conflict error if the function may not see it.
func (v invoker) eventFor(ctx context.Context, f functiondb.Function,
	c functiondb.Call) (federation.FunctionEvent, error) {
	jobs, err := v.prepare(ctx, f, []functiondb.Call{c})
	if err != nil {
		return federation.FunctionEvent{}, err
	}
	if jobs[0].withheld != "" {
		return federation.FunctionEvent{}, fault.New(fault.Conflict, "%s", jobs[0].withheld)
	}
	return jobs[0].event, nil
}

func (v invoker) result(ctx context.Context, of ask.FunctionCallID) (federation.FunctionCall, error) {
	return v.store.FunctionCall(ctx, of.Name, of.ID)
}

// sample returns an event for the first trigger of a function that fits the target.
func (v invoker) sample(ctx context.Context, t ask.FunctionTarget) (federation.FunctionEvent, error) {
	f, err := v.store.OwnFunction(ctx, t.Name)
	if err != nil {
		return federation.FunctionEvent{}, err
	}
	c := v.newCall(f.Name, federation.EventDemand)
	switch {
	case t.IOC != "":
	case t.AlertID != "" && f.Has(federation.OnAlert):
		c.Event.Type = federation.EventAlertCreated
	case t.AlertID != "" && f.Has(federation.OnAlertChanged):
		c.Event.Type = federation.EventAlertChanged
	case t.AlertID == "" && f.EverySeconds > 0:
		c.Event.Type = federation.EventSchedule
	case t.AlertID == "" && !f.Has(federation.OnDemand):
		if c, err = v.lastCall(ctx, f); err != nil {
			return federation.FunctionEvent{}, err
		}
	}
	if err := v.aim(ctx, &c, t); err != nil {
		return federation.FunctionEvent{}, err
	}
	return v.eventFor(ctx, f, c)
}

// lastCall returns the call for the last sighting, change of a case or change of a link.
func (v invoker) lastCall(ctx context.Context, f functiondb.Function) (functiondb.Call, error) {
	events, err := v.bus.JetStream().Stream(ctx, subject.EventStream(v.site))
	if err != nil {
		return functiondb.Call{}, fmt.Errorf("finding the events: %w", err)
	}
	for _, kind := range []federation.EventKind{
		federation.IndicatorSighted, federation.CaseUpdated, federation.LinkTransition,
	} {
		msg, err := events.GetLastMsgForSubject(ctx, subject.Event(v.site, kind))
		if errors.Is(err, jetstream.ErrMsgNotFound) {
			continue
		}
		var e event
		if err == nil {
			err = json.Unmarshal(msg.Data, &e)
		}
		if err != nil {
			return functiondb.Call{}, fmt.Errorf("reading the last event of the kind %s: %w", kind, err)
		}
		if calls := callsOf(e); len(calls) > 0 && f.Has(triggers[calls[0].Event.Type]) {
			return v.callFor(f, calls[0]), nil
		}
	}
	return functiondb.Call{}, fault.New(fault.NotFound,
		"the site has no recent event for the function %s: name an alert, or cause such an event first", f.Name)
}
