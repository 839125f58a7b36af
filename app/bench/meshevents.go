package bench

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"
	"uuid"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const (
	eventSites, eventNotes = 23, 5
	// eventWindow is the time for which the messages of an event are counted. It includes the work that sites postpone,
	// and is a multiple of their intervals.
	eventWindow = 90 * time.Second
	stallTime   = 3 * time.Second
)

// The name of an event and allSubjects form a key of [Sample.More].
const (
	stallEvent  = "a stall of the primary"
	joinEvent   = "a join"
	deathEvent  = "a site dies"
	orphanEvent = "a note without its origin"
	allSubjects = ", all subjects"
)

var meshEvents = Workload{
	Name: "events", Unit: messageCount, fixed: true, explicit: true, Baseline: "nothing",
	Goals: []Goal{
		atMost(4000), figureAtMost(stallEvent+allSubjects, 2000), figureAtMost(deathEvent+allSubjects, 1000),
		figureAtMost(orphanEvent+allSubjects, 400),
	},
	Does: fmt.Sprintf("the messages above the idle rate that the primary of %d whole sites sends for a join; also by "+
		"subject, and for a note, a stall of the primary, a dead site and a note without its origin", eventSites),
	prepare: func(_ context.Context, b *testbed) (sides, error) {
		return sides{missing: "there is nothing to compare with", own: b.countEvents}, nil
	},
}

// meshEvent is an event whose messages are counted.
type meshEvent struct {
	name  string
	times int
	cause func(*eventRun, context.Context) error
}

// eventsByMesh lists the events of each mesh. A mesh must end within ten minutes, because all pairs then renew their
// idle pull requests. These would count for an event, or raise the idle rate and hide the pulls of a join.
var eventsByMesh = [][]meshEvent{
	{{stallEvent, 1, (*eventRun).stall}, {joinEvent, 1, (*eventRun).addSite}},
	{
		{"a note", eventNotes, (*eventRun).writeNotes},
		{deathEvent, 1, (*eventRun).killOrigin},
		{orphanEvent, eventNotes, (*eventRun).writeNotes},
	},
}

// eventRun is one mesh of [meshEvents].
type eventRun struct {
	*meshRun
	sent   subjectCounter
	window time.Duration
	rates  map[string]float64 // messages per second without an event, by subject
	origin *servedSite        // of the alert with the notes
}

func (b *testbed) countEvents(ctx context.Context) (Sample, error) {
	n := min(max(b.scaled(eventSites), minMeshSites), eventSites)
	figures := map[string]float64{"sites": float64(n)}
	for _, events := range eventsByMesh {
		if err := b.countInNewMesh(ctx, n, events, figures); err != nil {
			return Sample{}, err
		}
	}
	return Sample{Value: figures[joinEvent+allSubjects], More: figures}, nil
}

// countInNewMesh starts n sites, causes the events, and adds their counts to figures.
func (b *testbed) countInNewMesh(ctx context.Context, n int, events []meshEvent,
	figures map[string]float64) (err error) {
	r := &eventRun{window: eventWindow, meshRun: &meshRun{
		servedMesh: servedMesh{isDefault: true, hasStandby: true, isTraced: true}, journal: newJournal(n),
		sample:   Sample{More: figures},
		progress: func(format string, args ...any) { b.Progress("events: " + fmt.Sprintf(format, args...)) },
	}}
	if b.Scale < smallScale {
		r.window = 5 * time.Second
	}
	defer func() { err = errors.Join(err, r.close()) }()
	if err := r.start(ctx, n, 0, r.progress); err != nil {
		return err
	}
	r.origin = r.sites[n-1]
	r.sites[0].process.stderr.copyTo(&r.sent)
	if err := errors.Join(r.raise(ctx, r.origin, 1), backoff.Sleep(ctx, r.window*2/3)); err != nil {
		return err
	}
	for _, e := range events {
		if err := r.count(ctx, e); err != nil {
			return fmt.Errorf("%s: %w", e.name, err)
		}
	}
	return nil
}

// count records the messages per event. Subjects that an event makes rarer do not lower the sum.
func (r *eventRun) count(ctx context.Context, e meshEvent) error {
	if r.rates == nil {
		if err := r.measureRates(ctx); err != nil {
			return err
		}
	}
	r.progress("counting for %s: %s ...", r.window, e.name)
	r.sent.reset()
	began := time.Now()
	if err := errors.Join(e.cause(r, ctx), backoff.Sleep(ctx, r.window-time.Since(began))); err != nil {
		return err
	}
	counts, took := r.sent.reset(), time.Since(began)
	if r.rates == nil { // the event has changed the number of sites
		if err := r.measureRates(ctx); err != nil {
			return err
		}
	}
	var sum float64
	for _, subject := range slices.Sorted(maps.Keys(counts)) {
		if extra := math.Round((counts[subject] - r.rates[subject]*took.Seconds()) / float64(e.times)); extra > 0 {
			sum += extra
			r.record(e.name+", "+subject, extra)
		}
	}
	r.record(e.name+allSubjects, sum)
	return nil
}

func (r *eventRun) measureRates(ctx context.Context) error {
	r.progress("counting the messages of the idle mesh ...")
	r.sent.reset()
	took := r.window / 3
	err := backoff.Sleep(ctx, took)
	if r.rates = r.sent.reset(); err == nil && len(r.rates) == 0 {
		return errors.New("the primary logs no messages")
	}
	for subject := range r.rates {
		r.rates[subject] /= took.Seconds()
	}
	return err
}

// writeNotes lets secondary sites write notes on the alert of the origin, each when all sites have the previous one.
func (r *eventRun) writeNotes(ctx context.Context) error {
	readers := slices.DeleteFunc(slices.Clone(r.sites), func(s *servedSite) bool { return s == r.origin })
	copies := map[*servedSite]string{}
	for _, s := range readers {
		found, err := s.alertsFrom(ctx, federation.FederatedSource+string(r.origin.id))
		if err != nil || len(found) == 0 {
			return errors.Join(fmt.Errorf("%s lacks the alert of %s", s.id, r.origin.id), err)
		}
		copies[s] = found[0].ID
	}
	for i := range eventNotes {
		author := readers[2+i%(len(readers)-2)]
		note := ask.TimelineInput{ID: uuid.New().String(), Kind: federation.EntryNote, Text: "Checked."}
		if _, err := author.api.AppendTimeline(ctx, copies[author], note); err != nil {
			return err
		}
		if err := forEachSite(ctx, readers, func(ctx context.Context, s *servedSite) error {
			return s.waitForNote(ctx, copies[s], note.ID)
		}); err != nil {
			return err
		}
	}
	return nil
}

func (r *eventRun) stall(ctx context.Context) error {
	p := r.sites[0].process
	return errors.Join(p.suspend(), backoff.Sleep(ctx, stallTime), p.resume())
}

func (r *eventRun) killOrigin(context.Context) error {
	r.origin.kill()
	r.rates = nil
	return nil
}

func (r *eventRun) addSite(ctx context.Context) error {
	if err := r.join(ctx, false); err != nil {
		return err
	}
	r.rates = nil
	added := r.sites[len(r.sites)-1:]
	if err := added[0].serve(ctx); err != nil {
		return err
	}
	return waitForLinks(ctx, added, len(r.sites))
}
