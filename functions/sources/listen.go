package sources

import (
	"context"
	"errors"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/source/raisebatch"
	"github.com/auroramesh/auroramesh/internal/source/sensor"
	"github.com/auroramesh/auroramesh/internal/source/syslog"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// drainTime is the time for which a listener that stops still stores the messages that it has received.
const drainTime = 4 * time.Second

// listen receives syslog until ctx ends. It returns the errors of the database.
func (w *worker) listen(ctx context.Context) error {
	listening, stop := context.WithCancel(ctx)
	defer stop()
	o, err := w.options()
	var l *syslog.Listener
	if err == nil {
		l, err = w.Listen(listening, w.log, w.noteDropped)
	}
	if err != nil {
		// If another replica has the claim, it listens, and perhaps at this port of the same machine.
		if ok, claimErr := w.claim(ctx, 0); !ok {
			w.logOnce.Do(func() { w.log.Warn("cannot listen for a source, and leaves it to other replicas", "error", err) })
			return claimErr
		}
		w.setProblem(err)
		return w.finish(ctx)
	}
	w.setProblem(nil)
	return w.whileClaiming(ctx, false, func(context.Context) error {
		w.receive(listening, l, o)
		return l.Err()
	})
}

// receive stores the messages of a listener until it has no more. The listener stops when ctx ends.
func (w *worker) receive(ctx context.Context, l *syslog.Listener, o sensor.Options) {
	storing, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() {
		_ = backoff.Sleep(storing, drainTime) // ends early if the reader has returned
		cancel()
	})()
	records := func(yield func(record) bool) {
		for m := range l.Messages {
			if storing.Err() != nil {
				w.noteDropped(1)
			} else if !yield(record{w.convert(m, o), "from " + m.From.String(), m.Err != nil && len(m.Text) == 0}) {
				return
			}
		}
	}
	// Collect cannot fail: its context does not end, and the function returns no error.
	_ = raisebatch.Collect(context.WithoutCancel(ctx), records, func(batch []record) error {
		if unstored, err := w.raise(storing, batch); err != nil {
			w.noteDropped(unstored)
		}
		return nil
	})
}

// convert converts a message. Anybody in the allowed networks can send one, so a panic must not end the process.
func (w *worker) convert(m syslog.Message, o sensor.Options) (r sensor.Record) {
	if err := function.CatchPanic(func() error { r = w.ConvertMessage(m, o); return nil }); err != nil {
		w.log.Error("converting a message failed", "error", err)
		return sensor.Record{Refused: errors.New("internal error; see the log of the function"), Text: string(m.Text)}
	}
	return r
}

func (w *worker) noteDropped(n int) {
	w.note(func(r *federation.SourceReport, now time.Time) {
		r.Activity.Dropped, r.Activity.LastLossAt = r.Activity.Dropped+int64(n), now
		r.Activity.SetError("messages were dropped, because the site could not store them in time", now)
	})
}
