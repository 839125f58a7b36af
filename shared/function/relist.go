package function

import (
	"context"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
)

// relistAfter is the time for which a trigger collects announcements of new sources before it lists all sources.
const relistAfter = 100 * time.Millisecond

// Relisted makes a [ConsumeEach] list its sources as soon as a message arrives on one of the subjects, before the next
// regular rescan.
func Relisted(subjects ...string) Option {
	return option("Relisted", func(o *options) { o.listOn = subjects })
}

// listSoon makes the trigger list its sources before the next rescan.
func (t *consumeTrigger[M]) listSoon() {
	select {
	case t.relist <- struct{}{}:
	default: // a request is pending
	}
}

// awaitListing waits for an announcement, or for the end of a pause at which skips returns false. It returns false if
// ctx ends.
func (t *consumeTrigger[M]) awaitListing(ctx context.Context, pause time.Duration, skips func() bool) bool {
	for {
		select {
		case <-ctx.Done():
			return false
		case <-t.relist:
			return t.collect(ctx)
		case <-time.After(pause):
			if !skips() {
				return true
			}
		}
	}
}

// collect waits for further announcements, so that many new peers cause one listing. It returns false if ctx ends.
func (t *consumeTrigger[M]) collect(ctx context.Context) bool {
	if backoff.Sleep(ctx, relistAfter) != nil {
		return false
	}
	select {
	case <-t.relist:
	default:
	}
	return true
}
