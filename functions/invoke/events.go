package invoke

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/kit/uuids"
	"github.com/auroramesh/auroramesh/internal/recovery"
	"github.com/auroramesh/auroramesh/internal/recovery/clock"
	"github.com/auroramesh/auroramesh/internal/store/functiondb"
	"github.com/auroramesh/auroramesh/internal/store/querydb"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

const (
	// consumerTime is the time after which the server deletes an unused consumer. It is longer than events are stored.
	consumerTime = 8 * 24 * time.Hour
	// clockMargin covers the difference between the clocks of this function and of the NATS server.
	clockMargin = 5 * time.Minute
	// sightingPeriod is the time in which a function that may raise alerts gets one sighting per indicator and site.
	sightingPeriod = 10 * time.Minute
	// alertsPerQuery limits the IDs in one statement.
	alertsPerQuery = 1000
)

// triggers maps the types of events to the triggers that select them.
var triggers = map[federation.FunctionEventType]federation.FunctionTrigger{
	federation.EventAlertCreated: federation.OnAlert, federation.EventAlertChanged: federation.OnAlertChanged,
	federation.EventSighting: federation.OnSighting, federation.EventCase: federation.OnCase,
	federation.EventLink: federation.OnLink,
}

// listening returns the own functions that events start.
func (v invoker) listening(ctx context.Context) ([]functiondb.Function, error) {
	all, err := v.store.OwnFunctions(ctx)
	return slices.DeleteFunc(all, func(f functiondb.Function) bool {
		return !slices.ContainsFunc(f.On, func(t federation.FunctionTrigger) bool { return t != federation.OnDemand })
	}), err
}

// source returns the consumer of the events, if a function needs them. A new consumer starts before the oldest trigger
// was added, so it misses no event. Events that it repeats have the IDs of known calls.
func (v invoker) source(ctx context.Context) ([]function.Source, error) {
	all, err := v.listening(ctx)
	if err != nil || len(all) == 0 {
		return nil, err
	}
	s := function.Source{Site: v.site, Stream: subject.EventStream(v.site), Consumer: subject.InvokeConsumer}
	existing, err := v.bus.JetStream().Consumer(ctx, s.Stream, s.Consumer)
	newest := subject.Event(v.site, federation.AlertsUpdated)
	if err == nil && existing.CachedInfo().Config.InactiveThreshold < consumerTime { // of version 0.6.0 or older
		c := existing.CachedInfo().Config
		c.InactiveThreshold = consumerTime
		if !slices.Contains(c.FilterSubjects, newest) { // of version 0.4.0 or older
			c.FilterSubjects = append(c.FilterSubjects, newest)
		}
		_, err = v.bus.JetStream().UpdateConsumer(ctx, s.Stream, c)
	}
	if errors.Is(err, jetstream.ErrConsumerNotFound) {
		oldest := v.now()
		for _, f := range all {
			for t, since := range f.Since {
				if t != federation.OnDemand && since.Before(oldest) {
					oldest = since
				}
			}
		}
		c := jetstream.ConsumerConfig{
			Durable: s.Consumer, Description: "events for own functions", AckPolicy: jetstream.AckExplicitPolicy,
			AckWait: 5 * time.Second, InactiveThreshold: consumerTime, MaxDeliver: -1, // the runtime limits the attempts
			DeliverPolicy: jetstream.DeliverByStartTimePolicy, OptStartTime: new(oldest.Add(-clockMargin)),
		}
		for _, kind := range []federation.EventKind{
			federation.AlertStored, federation.AlertsStored, federation.AlertUpdated, federation.IndicatorSighted,
			federation.CaseUpdated, federation.LinkTransition, federation.AlertsUpdated,
		} {
			c.FilterSubjects = append(c.FilterSubjects, subject.Event(v.site, kind))
		}
		_, err = v.bus.JetStream().CreateConsumer(ctx, s.Stream, c)
	}
	switch {
	case errors.Is(err, jetstream.ErrStreamNotFound): // the runtime creates it
		return nil, nil
	case err != nil && !errors.Is(err, jetstream.ErrConsumerExists):
		return nil, fmt.Errorf("creating the consumer of events: %w", err)
	}
	return []function.Source{s}, nil
}

type event = recovery.Event

// callsOf returns the calls that an event causes for a function with all triggers. Their ID is a text that identifies
// what has happened; see [callFor].
func callsOf(e event) (all []functiondb.Call) {
	add := func(t federation.FunctionEventType, key string, c functiondb.Call) {
		c.ID, c.Event.Type, c.Event.Time = string(t)+"/"+key, t, e.At
		all = append(all, c)
	}
	switch a := e.Alert; {
	case e.Function != "" || a != nil && a.IsMuted():
	case e.Kind == federation.AlertsStored:
		for _, id := range e.IDs {
			add(federation.EventAlertCreated, id, functiondb.Call{AlertID: id})
		}
	case e.Kind == federation.AlertsUpdated:
		for id, change := range e.Changes {
			add(federation.EventAlertChanged, id+"/"+change, functiondb.Call{AlertID: id})
		}
	case a != nil && e.Kind == federation.AlertStored:
		add(federation.EventAlertCreated, a.ID, functiondb.Call{AlertID: a.ID})
	case a != nil && e.Change != "":
		add(federation.EventAlertChanged, a.ID+"/"+e.Change, functiondb.Call{AlertID: a.ID})
	case a != nil && !e.At.Truncate(time.Microsecond).After(a.UpdatedAt): // a note leaves the time of its alert as it is
		add(federation.EventAlertChanged, fmt.Sprint(a.ID, "/", a.UpdatedAt.UnixMicro()), functiondb.Call{AlertID: a.ID})
	case e.Sighting != nil:
		// Further records of the same alerts are no new event.
		s := e.Sighting
		add(federation.EventSighting, fmt.Sprintf("%s/%s/%d/%s/%s", s.Site, s.AddedBy, s.Alerts, s.Type, s.Value),
			functiondb.Call{Event: federation.FunctionEvent{Sighting: s}})
	case e.CaseID != "":
		add(federation.EventCase, e.CaseID+"/"+cmp.Or(e.Change, fmt.Sprint(e.At.UnixNano())),
			functiondb.Call{CaseID: e.CaseID})
	case e.Transition != nil && e.Transition.From != e.Transition.To:
		add(federation.EventLink, fmt.Sprint(e.Transition.ID, "/", e.Transition.To, "/", e.At.UnixNano()),
			functiondb.Call{Event: federation.FunctionEvent{Link: e.Transition}})
	}
	return all
}

// callFor returns one of the calls of [callsOf] for a function. A repeated event gives the same ID.
func (v invoker) callFor(f functiondb.Function, c functiondb.Call) functiondb.Call {
	if s := c.Event.Sighting; s != nil && f.May(federation.MayRaise) {
		// Its own alerts can be the next sighting, and would start it without end.
		c.ID = fmt.Sprintf("%s/%d/%s/%s", s.Site, c.Event.Time.Truncate(sightingPeriod).Unix(), s.Type, s.Value)
	}
	key := fmt.Sprint(v.site, "/", f.Name, "/", f.CreatedAt.UnixMicro(), "/", c.ID)
	c.Function, c.ID = f.Name, uuids.OfName(uuids.URLs, []byte(key)).String()
	return c
}

// collect stores the calls that events cause. If the query of a function fails, it stores those of the others first.
func (v invoker) collect(ctx context.Context, events []event) error {
	var happened []functiondb.Call
	for _, e := range events {
		happened = append(happened, callsOf(e)...)
	}
	if len(happened) == 0 {
		return nil
	}
	all, err := v.listening(ctx)
	if err != nil {
		return err
	}
	var failed []error
	for part := range slices.Chunk(happened, alertsPerQuery) {
		var calls []functiondb.Call
		var names []string
		for _, f := range all {
			selected, err := v.selected(ctx, f, part)
			failed = append(failed, err)
			if calls = append(calls, selected...); len(selected) > 0 {
				names = append(names, f.Name)
			}
		}
		if _, err := v.store.AddCalls(ctx, calls, v.now()); err != nil {
			return err
		}
		for _, name := range names {
			v.announce(ctx, subject.InvokeCalls(v.site), name)
		}
	}
	return errors.Join(failed...)
}

// selected returns the calls that the triggers and the query of a function select.
func (v invoker) selected(ctx context.Context, f functiondb.Function,
	happened []functiondb.Call) ([]functiondb.Call, error) {
	var calls []functiondb.Call
	var ids []string
	readClock := sync.OnceValues(func() (clock.Reading, error) { return v.clock.Read(ctx) })
	for _, c := range happened {
		if !f.Has(triggers[c.Event.Type]) {
			continue
		}
		if since := f.Since[triggers[c.Event.Type]]; c.Event.Time.Before(since) {
			at, err := readClock()
			if err != nil {
				return nil, err
			}
			if at.IsBefore(c.Event.Time, since) {
				continue
			}
		}
		if calls = append(calls, v.callFor(f, c)); c.AlertID != "" {
			ids = append(ids, c.AlertID)
		}
	}
	if len(ids) == 0 {
		return calls, nil
	}
	// Alerts that functions have raised start no function, or two sites could start each other without end.
	raised, err := v.store.IDsWithSource(ctx, ids, federation.FunctionPrefix)
	if err != nil {
		return nil, err
	}
	// An alert that went back with the database gets no call, which would end as withheld before the alert returns.
	if strings.TrimSpace(f.Query) == "" {
		if ids, err = v.store.IDsWithSource(ctx, ids, ""); err != nil {
			return nil, err
		}
	} else {
		terms, err := query.ParseStored(f.Query, v.now())
		if err != nil {
			return nil, fault.New(fault.Conflict, "the query of the function %s is not valid: %v", f.Name, err)
		}
		if ids, err = v.store.MatchingIDs(ctx, querydb.Selection{Query: terms, Own: v.site}, ids); err != nil {
			return nil, err
		}
	}
	slices.Sort(ids)
	return slices.DeleteFunc(calls, func(c functiondb.Call) bool {
		_, matches := slices.BinarySearch(ids, c.AlertID)
		return c.AlertID != "" && (!matches || slices.Contains(raised, c.AlertID))
	}), nil
}

// recoverCalls stores the calls again that went back with the database.
func (v invoker) recoverCalls(ctx context.Context) error {
	return v.recovery.Replay(ctx, subject.InvokeConsumer, v.collect)
}
