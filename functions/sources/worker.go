package sources

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/source"
	"github.com/auroramesh/auroramesh/internal/source/sensor"
	"github.com/auroramesh/auroramesh/internal/store/sourcedb"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

const (
	// claimTime is the time after which another replica continues the source of a replica that was killed.
	claimTime     = 15 * time.Second
	renewInterval = 5 * time.Second
	// saveInterval is the time for which counts and cursors are only in memory.
	saveInterval = time.Second
	// saveTimeout limits the last save of a worker that stops.
	saveTimeout = 2 * time.Second
)

// worker runs one source in one replica.
type worker struct {
	source.Source
	site     *sources
	replica  string
	mappings []*sensor.Mapping
	log      *slog.Logger
	logOnce  sync.Once

	mu      sync.Mutex
	report  federation.SourceReport // what is not saved yet
	cursor  string                  // the same; empty if it has not moved
	problem string                  // why the worker cannot read or store records, or empty
}

// run runs the source until ctx ends, whenever no other replica does.
func (w *worker) run(ctx context.Context) {
	for attempt := 0; ; attempt++ {
		var err error
		switch w.Kind() {
		case federation.SourceHTTP: // the gateway reports it; its silence counts from the creation of its row
			if err = w.site.store.ReportSource(ctx, w.report, "", w.site.now()); err == nil {
				return
			}
		case federation.SourceSyslog:
			err = w.listen(ctx)
		case federation.SourceFile:
			err = w.alone(ctx, w.follow)
		case federation.SourcePoll:
			err = w.alone(ctx, w.poll)
		default:
			err = w.alone(ctx, w.importList)
		}
		if err != nil && ctx.Err() == nil {
			w.log.Debug("failed to use the state of a source", "error", err) // the check of the database reports it
		}
		if backoff.Sleep(ctx, retryDelay(attempt)) != nil {
			return
		}
	}
}

// alone calls work with the stored cursor, unless another replica has claimed the source. It returns the errors of the
// database; that of work becomes the problem of the source.
func (w *worker) alone(ctx context.Context, work func(context.Context, cursor) error) error {
	if ok, err := w.claim(ctx, claimTime); !ok {
		return err
	}
	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, restart := context.WithCancel(ctx)
	defer restart()
	return w.whileClaiming(ctx, true, func(ctx context.Context) error {
		if err := w.rewind(ctx); err != nil {
			return err
		}
		watching.Go(func() { w.awaitRewind(ctx); restart() })
		c, err := w.storedCursor(ctx)
		if err != nil {
			return err
		}
		return work(ctx, c)
	})
}

// whileClaiming calls work, and meanwhile renews the claim and saves the state. If isExclusive is set, the context of
// work ends when another replica has the claim. Afterwards, it saves the state and ends the claim.
func (w *worker) whileClaiming(ctx context.Context, isExclusive bool, work func(context.Context) error) error {
	working, stop := context.WithCancel(ctx)
	defer stop()
	var saving sync.WaitGroup
	done := make(chan struct{})
	saving.Go(func() {
		var renewed time.Time
		var stored string // the problem in the database
		for {
			// Only the database limits these calls: if a commit were cancelled, its counts could be added twice.
			ctx := context.WithoutCancel(ctx)
			var err error
			if problem := w.currentProblem(); problem != stored || time.Since(renewed) >= renewInterval {
				var ok bool
				if ok, err = w.claim(ctx, claimTime); err == nil {
					renewed, stored = time.Now(), problem
				}
				if !ok && err == nil && isExclusive {
					stop()
				}
			}
			if err := errors.Join(err, w.save(ctx)); err != nil {
				w.log.Debug("failed to save the state of a source", "error", err) // it is saved with the next attempt
			}
			select {
			case <-done:
				return
			case <-time.After(saveInterval):
			}
		}
	})
	if err := function.CatchPanic(func() error { return work(working) }); err != nil && working.Err() == nil {
		w.setProblem(err)
	}
	close(done)
	saving.Wait()
	return w.finish(ctx)
}

// finish saves the state and ends the claim, even if ctx has ended.
func (w *worker) finish(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), saveTimeout)
	defer cancel()
	saveErr := w.save(ctx)
	_, err := w.claim(ctx, 0)
	return errors.Join(saveErr, err)
}

// claim claims the source for the given time and stores the problem. It fails if another replica has the claim.
func (w *worker) claim(ctx context.Context, d time.Duration) (bool, error) {
	now := w.site.now()
	c := sourcedb.Claim{Source: w.Name, Worker: w.replica, Until: now.Add(d), Problem: w.currentProblem()}
	return w.site.store.ClaimSource(ctx, c, now)
}

// save stores the counts and the cursor if they have changed.
func (w *worker) save(ctx context.Context) error {
	w.mu.Lock()
	r, cursor := w.report, w.cursor
	w.report, w.cursor = federation.SourceReport{Name: w.Name}, ""
	w.mu.Unlock()
	if r.Activity == (federation.SourceActivity{}) && len(r.Rejections) == 0 && cursor == "" {
		return nil
	}
	err := w.site.store.ReportSource(ctx, r, cursor, w.site.now())
	if err != nil {
		w.mu.Lock()
		defer w.mu.Unlock()
		r.Add(w.report)
		if w.report = r; w.cursor == "" {
			w.cursor = cursor
		}
	}
	return err
}

// note changes what the next save stores.
func (w *worker) note(change func(r *federation.SourceReport, now time.Time)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	change(&w.report, w.site.now())
}

func (w *worker) currentProblem() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.problem
}

// setProblem sets why the worker cannot read or store records. nil means that it can.
func (w *worker) setProblem(err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case err != nil:
		if w.report.Activity.SetError(err.Error(), w.site.now()); w.problem == "" {
			w.log.Warn("source fails", "error", err)
		}
		w.problem = w.report.Activity.LastError
	case w.problem != "":
		w.log.Info("source works again")
		w.problem = ""
	}
}

// options returns the options for reading the records of the source.
func (w *worker) options() (sensor.Options, error) { return w.Options(w.mappings, w.site.Home) }
