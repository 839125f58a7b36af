package sources

import (
	"context"
	"errors"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/httpfetch"
	"github.com/auroramesh/auroramesh/internal/source/poll"
	"github.com/auroramesh/auroramesh/internal/source/sensor"
)

// pollRetry is the longest pause after a poll that has failed.
const pollRetry = time.Minute

// poll fetches the new and changed records of a product at each interval, until ctx ends.
func (w *worker) poll(ctx context.Context, c cursor) error {
	o, err := w.options()
	if err != nil {
		return err
	}
	overlap := w.Overlap.Duration()
	if c.Covered.IsZero() {
		c.Position = w.FirstPosition(w.site.now())
		if err := w.storeStart(ctx, c); err != nil {
			return err
		}
	}
	var memory poll.Memory
	return w.repeat(ctx, c, pollRetry, func(c cursor) (cursor, time.Duration, error) {
		if c.Covered.Add(-overlap).After(w.site.now()) { // the clock was ahead, or is behind
			at, err := w.site.clock.Read(ctx)
			if err != nil {
				return c, 0, err
			}
			if at.IsTrusted() {
				c.Position = poll.Position{Covered: at.Now().Add(-w.History.Duration()), IsFirst: true}
			}
		}
		store := func(page []sensor.Record, after poll.Position) error {
			records := make([]record, len(page))
			for i, r := range page {
				records[i].Record = r
			}
			if _, err := w.raise(ctx, records); err != nil || len(records) == 0 {
				return err
			}
			c.Position = after
			return w.moveCursor(c)
		}
		next, err := w.PollOnce(ctx, o, c.Position, &memory, w.site.now, store)
		c.Position = next
		if status, ok := errors.AsType[*httpfetch.StatusError](err); ok {
			return c, status.Pause, err
		}
		return c, 0, err
	})
}
