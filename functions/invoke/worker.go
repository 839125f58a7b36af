package invoke

import (
	"context"
	"maps"
	"slices"
	"time"
	"uuid"

	"github.com/auroramesh/auroramesh/internal/store/functiondb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const (
	// claimTime is the time after which another replica takes over a function from a worker that was killed.
	claimTime = 5 * time.Second
	// pollInterval is the time between two searches for due calls. It is also the age from which prepared events are read
	// again, so that a stricter label or an erasure applies to them.
	pollInterval = 500 * time.Millisecond
	// pageSize limits the events that are read together, and the attempts that wait to be stored.
	pageSize = 128
	// drainTime is how long a stopping worker waits for running calls, and then again for their results to be stored.
	drainTime = 2 * time.Second
)

// worker calls one own function. Only the goroutine of [worker.run] uses its fields, except for woken and stop.
type worker struct {
	invoker
	name, id string
	woken    chan struct{}
	stop     context.CancelFunc

	function     functiondb.Function
	claimedUntil time.Time
	next         []job     // prepared and not started
	readAt       time.Time // of next
	mayHaveMore  bool      // there may be due calls that are not in next
	startAt      time.Time // the earliest start of the next call
	isProbing    bool      // the last call has found no replica

	busy    map[string]bool // IDs of the calls that have started, until their attempts are stored
	running int
	ended   chan functiondb.Attempt
	unsaved []functiondb.Attempt
	saving  []functiondb.Attempt // nil unless a transaction runs
	saved   chan struct{}
}

// newWorker returns a worker and the function that runs it until ctx ends or it is stopped.
func (v invoker) newWorker(ctx context.Context, name string) (w *worker, run func()) {
	w = &worker{
		invoker: v, name: name, id: uuid.New().String(), woken: make(chan struct{}, 1), mayHaveMore: true,
		busy: map[string]bool{}, ended: make(chan functiondb.Attempt, federation.MaxFunctionParallel),
		saved: make(chan struct{}, 1),
	}
	ctx, w.stop = context.WithCancel(ctx)
	return w, func() { w.run(ctx) }
}

// outliving returns a context that ends some time after ctx.
func outliving(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	later, cancel := context.WithCancel(context.WithoutCancel(ctx))
	context.AfterFunc(ctx, func() { time.AfterFunc(d, cancel) })
	return later, cancel
}

func (w *worker) run(ctx context.Context) {
	calling, endCalls := outliving(ctx, drainTime)
	defer endCalls()
	saving, endSaves := outliving(ctx, 2*drainTime)
	defer endSaves()
	defer w.release(saving)
	poll, paced := time.NewTicker(pollInterval), time.NewTimer(time.Hour)
	defer poll.Stop()
	defer paced.Stop()
	for stopping := ctx.Done(); stopping != nil || len(w.busy) > 0; {
		if w.saving == nil && len(w.unsaved) > 0 {
			attempts := w.unsaved
			w.saving, w.unsaved = attempts, nil
			go func() { w.saveAll(saving, attempts); w.saved <- struct{}{} }()
		}
		if ctx.Err() == nil {
			if err := w.startCalls(ctx, calling); err != nil { // the check of the database reports an outage
				w.log.DebugContext(ctx, "failed to read the calls of an own function", "name", w.name, "error", err)
				w.next, w.startAt = nil, time.Now().Add(pollInterval)
			}
			if wait := time.Until(w.startAt); wait > 0 {
				paced.Reset(wait)
			}
		}
		select {
		case <-stopping:
			stopping = nil
		case a := <-w.ended:
			w.end(a)
		case <-w.saved:
			for _, a := range w.saving {
				delete(w.busy, a.Call.ID)
			}
			w.saving = nil
		case <-w.woken:
			w.mayHaveMore = true
		case <-poll.C:
			w.mayHaveMore = true
		case <-paced.C:
		}
	}
}

// end records an attempt for the next transaction.
func (w *worker) end(a functiondb.Attempt) {
	w.running--
	wasProbing := w.isProbing
	if a.State != federation.CallWithheld {
		w.isProbing = a.Unreachable
	}
	if a.Unreachable && !a.IsDemand() {
		w.next, w.startAt = nil, time.Now().Add(pollInterval)
		if wasProbing { // there is nothing new to store
			delete(w.busy, a.Call.ID)
			return
		}
	}
	w.mayHaveMore = w.mayHaveMore || wasProbing
	w.unsaved = append(w.unsaved, a)
}

// startCalls starts as many calls as the limits of the function allow.
func (w *worker) startCalls(ctx, calling context.Context) error {
	if len(w.busy) > 0 {
		if isClaimed, _, err := w.claim(ctx); err != nil || !isClaimed {
			return err
		}
	}
	for w.running < max(w.function.Parallel, 1) && len(w.unsaved) < pageSize && !time.Now().Before(w.startAt) {
		if len(w.next) > 0 && time.Since(w.readAt) > pollInterval {
			w.next, w.mayHaveMore = nil, true
		}
		if len(w.next) == 0 {
			if !w.mayHaveMore {
				return nil
			}
			if err := w.read(ctx); err != nil || len(w.next) == 0 || w.running >= w.function.Parallel {
				return err
			}
		}
		j, f := w.next[0], w.function.OwnFunction
		w.next, w.busy[j.call.ID] = w.next[1:], true
		w.running++
		go func() { w.ended <- w.call(calling, f, j) }()
		if f.PerMinute > 0 && j.withheld == "" {
			w.startAt = time.Now().Add(w.interval())
		}
	}
	return nil
}

// interval returns the shortest time between the starts of two calls.
func (w *worker) interval() time.Duration {
	if w.function.PerMinute == 0 {
		return 0
	}
	return time.Minute / time.Duration(w.function.PerMinute)
}

// read prepares the next due calls, unless another worker has claimed the function.
func (w *worker) read(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, saveTimeout)
	defer cancel()
	limit := pageSize
	if w.isProbing {
		limit = 1
	}
	w.mayHaveMore = false
	calls, err := w.store.DueCalls(ctx, w.name, w.now(), slices.Collect(maps.Keys(w.busy)), limit)
	if err != nil || len(calls) == 0 {
		return err
	}
	isClaimed, isNew, err := w.claim(ctx)
	if err != nil || !isClaimed {
		return err
	}
	if isNew { // another worker may have ended these calls since they were read
		if calls, err = w.store.DueCalls(ctx, w.name, w.now(), slices.Collect(maps.Keys(w.busy)), limit); err != nil {
			return err
		}
	}
	f, err := w.store.OwnFunction(ctx, w.name) // after the calls, so that a schedule has the cursor of its last result
	if err != nil {
		return err
	}
	w.function, w.mayHaveMore = f, len(calls) == pageSize
	w.next, err = w.prepare(ctx, f, calls)
	w.readAt = time.Now()
	return err
}

// claim makes this worker the one that calls the function, or extends its claim. It writes only if half of the time is
// over. isNew is set if another worker may have had the claim meanwhile.
func (w *worker) claim(ctx context.Context) (isClaimed, isNew bool, err error) {
	now := w.now()
	left := w.claimedUntil.Sub(now)
	if left > w.interval()+claimTime/2 {
		return true, false, nil
	}
	ctx, cancel := context.WithTimeout(ctx, claimTime)
	defer cancel()
	until := now.Add(w.interval() + claimTime) // so that no other worker calls before the rate allows it
	if isClaimed, err = w.store.ClaimFunction(ctx, w.name, w.id, now, until); isClaimed {
		w.claimedUntil = until
	} else {
		w.next = nil
	}
	return isClaimed, left <= 0, err
}

// release lets another replica take over the function as soon as the rate allows the next call.
func (w *worker) release(ctx context.Context) {
	if now := w.now(); w.claimedUntil.After(now) {
		if _, err := w.store.ClaimFunction(ctx, w.name, w.id, now, now.Add(time.Until(w.startAt))); err != nil {
			w.log.DebugContext(ctx, "failed to end the claim of an own function", "name", w.name, "error", err)
		}
	}
}
