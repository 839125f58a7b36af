package sources

import (
	"context"
	"fmt"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// repeat calls once at the interval of the source until ctx ends, and moves the cursor to its result. After an error,
// the next call comes after at most retry, unless once returns the longer pause that a server has asked for.
func (w *worker) repeat(ctx context.Context, c cursor, retry time.Duration,
	once func(cursor) (next cursor, serverPause time.Duration, err error)) error {
	every, now := w.Every.Duration(), w.site.now()
	if c.PausedAt.After(now.Add(time.Minute)) { // the clock was set back
		c.NotBefore = time.Time{}
	}
	wait := max(min(c.Succeeded.Add(every).Sub(now), every), c.NotBefore.Sub(now))
	if w.currentProblem() != "" { // only a call can end it
		wait = c.NotBefore.Sub(now)
	}
	if c.NotBefore.After(now) && w.currentProblem() == "" {
		w.setProblem(pauseError(c.NotBefore))
	}
	for backoff.Sleep(ctx, wait) == nil {
		next, serverPause, err := once(c)
		if ctx.Err() != nil {
			break
		}
		if now = w.site.now(); serverPause > 0 {
			err = fmt.Errorf("%w; %w", err, pauseError(now.Add(serverPause)))
		}
		c = next
		if w.setProblem(err); err == nil {
			wait = every
			c.Succeeded, c.NotBefore = now, time.Time{}
			w.note(func(r *federation.SourceReport, now time.Time) { r.Activity.LastPollAt = now })
		} else {
			c.Succeeded, c.NotBefore = time.Time{}, time.Time{}
			if wait = max(min(every, retry), serverPause); serverPause > 0 {
				c.NotBefore, c.PausedAt = now.Add(serverPause), now
			}
		}
		if err := w.moveCursor(c); err != nil {
			return err
		}
	}
	return ctx.Err()
}

func pauseError(end time.Time) error {
	return fmt.Errorf("the server has asked for a pause until %s", end.UTC().Format(time.RFC3339))
}
