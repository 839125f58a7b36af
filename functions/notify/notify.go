// Package notify sends notifications to chats, ticket systems and mailboxes: about new alerts, alerts without an owner,
// sightings of indicators, hand-overs of cases, assignments, silent sources, problems and links. An Alertmanager gets
// the present state instead: see pages.go.
//
// The function reads the events of the site. It stores a notification for each target in the database before it
// acknowledges an event. Another trigger then sends the stored notifications until the target has accepted them. So a
// killed replica or an unreachable target loses none, and a repeated message has the same ID. No target waits for
// another one.
package notify

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/functions/notify/target"
	"github.com/auroramesh/auroramesh/internal/admin"
	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/mesh/machines"
	"github.com/auroramesh/auroramesh/internal/mesh/pace"
	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/internal/recovery"
	"github.com/auroramesh/auroramesh/internal/recovery/clock"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/querydb"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/stream"
	"github.com/auroramesh/auroramesh/shared/subject"
)

const (
	watchInterval = 15 * time.Second // between two searches for alerts without an owner and silent sources
	eventsAtOnce  = 200
	// alertsAtOnce is about the number of alerts whose notifications are stored in one transaction.
	alertsAtOnce = 2000
	// sameTime is the highest difference between the time of an event and that of the change of its alert.
	sameTime = 5 * time.Second
	// storedFor is the time for which delivered notifications are stored, so that they are not sent again.
	storedFor = 30 * 24 * time.Hour
	// consumerTime is the time after which the server deletes the consumer of events if the function does not run. It is
	// longer than events are stored.
	consumerTime = 8 * 24 * time.Hour
)

// New returns the notify function for the site to which bus is connected. The parameter path is the file with the
// targets. If it is empty, the function sends nothing. statuses is nil at a site on one machine.
func New(path string, statuses *machines.Statuses, st *store.Store, bus *function.Bus, reg prometheus.Registerer,
	log *slog.Logger, now func() time.Time) function.Function {
	n := notify{file: newWatchedFile(path, log), store: tablesOf(st), bus: bus, log: log, now: now}
	n.statuses, n.recovery, n.clock = statuses, recovery.New(st, bus, log, now), clock.New(st, now)
	f := function.Function{
		Name:        "notify",
		Description: "Sends notifications about alerts, sources and links to chats, webhooks and mailboxes.",
		Triggers: []function.Trigger{
			function.Reply(ask.NotificationTargets, n.targets),
			function.Reply(problems.KnownTo("notify"), n.ownProblems, function.Parallel(1)),
			function.Reply(admin.TestTarget, n.testTarget, function.Parallel(1), function.Timeout(2*admin.TestTime)),
		},
		Checks: []function.Check{{Part: "database", Run: st.Ready}},
	}
	reg.MustRegister(collector{n})
	if path == "" {
		return f
	}
	f.Streams = []jetstream.StreamConfig{stream.Events(bus.Site().ID)}
	f.Checks = append(f.Checks, function.Check{Part: "file NOTIFY_FILE", Run: func(context.Context) error {
		_, err := n.file.read()
		return err
	}})
	n.senders = &senders{busy: map[string]bool{}, log: log}
	n.problems, n.pagers = new(problemWatch), &pagers{byName: map[string]*pager{}}
	n.links, n.startedAt = new(linkWatch), time.Now()
	n.hasOwnWork = new(atomic.Bool)
	f.Triggers = append(f.Triggers,
		function.Background(n.senders.run, function.Named("senders")),
		function.Background(n.runLocally, function.Named("pages")),
		function.ConsumeEach(n.source(subject.NotifyConsumer), 10*time.Second, n.collect, function.Named("events"),
			function.Batch(eventsAtOnce, 100*time.Millisecond)),
		function.OnDue(pace.Idle, bus.UntilDone("notify", "send", n.send), function.Named("send"),
			function.Timeout(time.Minute), function.AsFallback()),
		function.OnDue(pace.Idle, bus.UntilDone("notify", "links", n.watchLinks), function.Named("links"),
			function.AsFallback()),
		function.Every(watchInterval, n.watchProblems, function.Named("report")), // never waits for the writes of watch
		function.Every(watchInterval, n.watch, function.Named("watch"), function.Timeout(time.Minute)),
	)
	if statuses != nil {
		f.Triggers = append(f.Triggers, function.ConsumeEach(n.source(machineConsumer(statuses.Own)), 10*time.Second,
			n.collectForOwnTargets, function.Named("machine"), function.Batch(eventsAtOnce, time.Second)))
	}
	return f
}

type notify struct {
	file  *watchedFile
	store tables
	bus   *function.Bus
	log   *slog.Logger
	now   func() time.Time

	recovery  recovery.Site
	clock     clock.Clock
	startedAt time.Time
	links     *linkWatch    // nil without a file
	problems  *problemWatch // nil without a file
	pagers    *pagers       // nil without a file
	senders   *senders      // nil without a file

	statuses   *machines.Statuses
	hasOwnWork *atomic.Bool // notifications may wait that only this machine can send
}

func (n notify) source(consumer string) func(context.Context) ([]function.Source, error) {
	return func(ctx context.Context) ([]function.Source, error) { return n.ensureConsumer(ctx, consumer) }
}

// ensureConsumer returns a consumer of the events and creates it if it is missing. The first one starts with new
// events, and one for a stream that was lost with its first event. One that an earlier version has created gets the
// missing subjects.
func (n notify) ensureConsumer(ctx context.Context, name string) ([]function.Source, error) {
	site := n.bus.Site().ID
	s := function.Source{Site: site, Stream: subject.EventStream(site), Consumer: name}
	c, err := n.bus.JetStream().Consumer(ctx, s.Stream, s.Consumer)
	if err == nil && c.CachedInfo().Config.InactiveThreshold < consumerTime { // of version 0.6.0 or older
		config := c.CachedInfo().Config
		config.InactiveThreshold = consumerTime
		c, err = n.bus.JetStream().UpdateConsumer(ctx, s.Stream, config)
	}
	newest := subject.Event(site, federation.CaseUpdated)
	if errors.Is(err, jetstream.ErrConsumerNotFound) ||
		err == nil && !slices.Contains(c.CachedInfo().Config.FilterSubjects, newest) {
		from := jetstream.DeliverNewPolicy
		if err != nil {
			events, err := n.bus.JetStream().Stream(ctx, s.Stream)
			if err != nil {
				return nil, fmt.Errorf("opening the stream of events: %w", err)
			}
			if info := events.CachedInfo(); info.TimeStamp.Sub(info.Created).Abs() < time.Since(n.startedAt) {
				from = jetstream.DeliverAllPolicy
			}
		}
		var subjects []string
		for _, kind := range []federation.EventKind{
			federation.AlertStored, federation.AlertsStored, federation.AlertUpdated,
			federation.IndicatorSighted, federation.ResultsStored, federation.CaseUpdated,
		} {
			subjects = append(subjects, subject.Event(site, kind))
		}
		_, err = n.bus.JetStream().CreateOrUpdateConsumer(ctx, s.Stream, jetstream.ConsumerConfig{
			Durable:           s.Consumer,
			Description:       "events for notifications",
			FilterSubjects:    subjects,
			AckPolicy:         jetstream.AckExplicitPolicy,
			AckWait:           15 * time.Second,
			DeliverPolicy:     from,
			InactiveThreshold: consumerTime,
			MaxDeliver:        -1, // the function runtime limits the attempts
		})
	}
	switch {
	case errors.Is(err, jetstream.ErrStreamNotFound):
		return nil, nil
	case err != nil:
		return nil, fmt.Errorf("creating the consumer of events: %w", err)
	}
	return []function.Source{s}, nil
}

type event = recovery.Event

// collect stores the notifications about events. One event can name 200 alerts, so it limits the memory by working in
// parts.
func (n notify) collect(ctx context.Context, events []event) error {
	start, alerts := 0, 0
	for i, e := range events {
		if alerts += len(e.IDs); alerts >= alertsAtOnce || i == len(events)-1 {
			if err := n.collectPart(ctx, events[start:i+1]); err != nil {
				return err
			}
			start, alerts = i+1, 0
		}
	}
	return nil
}

func (n notify) collectPart(ctx context.Context, events []event) error {
	file, err := n.file.read()
	if err != nil {
		return err
	}
	var stored, enriched, cases []string
	var alerts []federation.Alert
	for _, e := range events {
		switch {
		case e.Kind == federation.AlertsStored:
			stored = append(stored, e.IDs...)
		case e.Kind == federation.ResultsStored:
			enriched = append(enriched, e.IDs...)
		case e.Kind == federation.CaseUpdated:
			cases = append(cases, e.CaseID)
		case e.Alert != nil && (e.Kind == federation.AlertStored || isRaised(e.Event)):
			alerts = append(alerts, *e.Alert)
		}
	}
	together, err := n.store.BriefAlerts(ctx, stored, wantedSeverities(file))
	if err != nil {
		return err
	}
	withResults, err := n.withNewResults(ctx, file, enriched)
	if err != nil {
		return err
	}
	all, err := n.aboutCases(ctx, file, cases)
	if err != nil {
		return err
	}
	assigned, err := n.aboutOwners(ctx, file, events)
	if err != nil {
		return err
	}
	all = append(all, assigned...)
	for _, t := range file.Sorted() {
		candidates := slices.Concat(alerts, together)
		if t.NeedsResults() {
			candidates = append(candidates, withResults...)
		}
		wanted, err := n.wanted(ctx, t.Alerts, candidates)
		if err != nil {
			return err
		}
		if t.Kind == target.Alertmanager {
			if len(wanted) > 0 {
				n.pagers.of(t).hurry(time.Duration(t.GroupFor))
			}
			continue
		}
		for _, e := range events {
			if e.Sighting == nil || !t.Sightings {
				continue
			}
			one, err := file.SightingNotification(t, *e.Sighting, e.At)
			if err != nil {
				return err
			}
			all = append(all, one)
		}
		for _, a := range wanted {
			one, err := file.AlertNotification(t, n.bus.Site().ID, federation.NotifyAlert, a, n.now())
			if err != nil {
				return err
			}
			all = append(all, one)
		}
	}
	return n.queue(ctx, n.bus.Site().ID, all)
}

// wanted returns the alerts that a rule selects. It overwrites alerts.
func (n notify) wanted(ctx context.Context, rule *target.AlertRule,
	alerts []federation.Alert) ([]federation.Alert, error) {
	alerts = slices.DeleteFunc(alerts, func(a federation.Alert) bool { return rule == nil || !rule.Matches(a) })
	if len(alerts) == 0 || rule.Query == "" {
		return alerts, nil
	}
	terms, err := query.ParseStored(rule.Query, n.now())
	if err != nil {
		return nil, err
	}
	ids := make([]string, len(alerts))
	for i, a := range alerts {
		ids[i] = a.ID
	}
	ids, err = n.store.MatchingIDs(ctx, querydb.Selection{Query: terms, Own: n.bus.Site().ID}, ids)
	slices.Sort(ids)
	return slices.DeleteFunc(alerts, func(a federation.Alert) bool {
		_, matches := slices.BinarySearch(ids, a.ID)
		return !matches
	}), err
}

// isRaised reports whether the event may be about an alert whose severity has risen, or that was opened again. The
// targets that have been notified of the alert already are not notified again. An event about a note or an owner does
// not count: it does not change the time of the alert.
func isRaised(e federation.Event) bool {
	return e.Kind == federation.AlertUpdated && e.Alert.Status == federation.New && e.At.Sub(e.Alert.UpdatedAt).
		Abs() < sameTime
}

// wantedSeverities returns the severities of which at least one target is notified.
func wantedSeverities(f *target.File) (all []federation.Severity) {
	for _, s := range federation.Severities() {
		for _, t := range f.Targets {
			if t.Alerts != nil && s.Rank() >= t.Alerts.MinSeverity.Rank() {
				all = append(all, s)
				break
			}
		}
	}
	return all
}

// targets returns the state of all targets.
func (n notify) targets(ctx context.Context, _ ask.None) (ask.TargetList, error) {
	list := ask.TargetList{Items: []federation.NotificationTarget{}}
	if n.file.path == "" {
		return list, nil
	}
	file, problem, err := n.file.readWithProblem()
	if err != nil {
		return list, err
	}
	if problem != "" {
		list.Warnings = append(list.Warnings, "the present file is not in force: "+problem)
	} else if file.Ignored != nil {
		list.Warnings = append(list.Warnings, "only the first document is in force: "+file.Ignored.Error())
	}
	if now := time.Now(); n.statuses != nil && !n.statuses.HaveTargets(machines.HashOf(n.file.path), now, now) {
		list.Warnings = append(list.Warnings, "these are the targets of the machine "+n.statuses.Own+
			"; another machine has other ones, or is away: notifications for a target that only it has wait for it")
	}
	peers, err := n.store.Peers(ctx, n.bus.Site().ID)
	if err != nil {
		return list, err
	}
	sensors, err := n.unknownSensors(ctx, file)
	if err != nil {
		return list, err
	}
	list.Warnings = slices.Concat(list.Warnings, file.UnknownOrigins(peers), sensors)
	names := slices.Sorted(maps.Keys(file.Targets))
	list.Items, err = n.store.NotificationTargets(ctx, names)
	return list, err
}
