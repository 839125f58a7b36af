package problemlist

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

const (
	// readTimeout limits the time by which the checks can delay a heartbeat.
	readTimeout = 500 * time.Millisecond
	// startTime is the time for which the other functions may still be starting, which is no problem.
	startTime = 5 * time.Second
)

// Recorder reads the problems of a site for its heartbeats, and stores them for the shift report. It is not safe for
// concurrent use.
type Recorder struct {
	store     store.MeshTables
	bus       *function.Bus
	missed    time.Duration
	startedAt time.Time
	watch     problems.Watch
}

// NewRecorder returns a recorder. The peers miss the site if it sends no heartbeat for the time missed.
func NewRecorder(st store.MeshTables, bus *function.Bus, missed time.Duration) *Recorder {
	return &Recorder{store: st, bus: bus, missed: missed, startedAt: time.Now()}
}

// Found is the result of the checks.
type Found struct {
	Kinds []federation.ProblemKind // of the problems of this site

	all     []problems.Problem // of this site and its peers
	isKnown bool               // false if the checks have not run
}

// Read returns the problems of this site and its peers. With isRoutine, it accepts an older list.
func (r *Recorder) Read(ctx context.Context, isRoutine bool) (f Found) {
	if time.Since(r.startedAt) >= startTime {
		ctx, cancel := context.WithTimeout(ctx, readTimeout)
		defer cancel()
		f.all = r.watch.Read(ctx, r.bus, isRoutine)
		f.isKnown = !problems.IsUnanswered(f.all)
	}
	f.Kinds = problems.KindsOf(problems.At(r.bus.Site().ID, f.all))
	return f
}

// Record stores the problems. It also stores a downtime if the previous heartbeat, if any, is so old that the peers
// have missed the site.
func (r *Recorder) Record(ctx context.Context, f Found, previous *time.Time, now time.Time) (err error) {
	if f.isKnown { // the report has the faults of links from their history
		err = r.store.RecordProblems(ctx, slices.DeleteFunc(f.all, problems.IsOfLink), now)
	}
	if previous != nil && now.Sub(*previous) > r.missed {
		err = errors.Join(err, r.store.RecordPastProblem(ctx, problems.OfDowntime(r.bus.Site().ID, *previous), now))
	}
	return err
}
