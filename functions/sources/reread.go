package sources

import (
	"context"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/store/recoverydb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// maxReturnWait limits the time for which a source waits until the peers have returned their alerts, because a site
// that is cut off must keep working. A record that is read before its alert returns raises a second alert.
const maxReturnWait = 2 * time.Minute

// lostCursor returns the cursor that the source had when the database went back, or an empty text. isDue reports
// whether the source can read from there now.
func (w *worker) lostCursor(ctx context.Context) (c string, isDue bool, err error) {
	state, err := w.site.recovery.RecoveryState(ctx)
	waits := state.Last.IsOpen() && w.site.now().Sub(state.Last.NoticedAt).Abs() < maxReturnWait
	return state.Reread[w.Name], state.Reread[w.Name] != "" && !waits, err
}

// rewind waits until the lost cursor is due and stores it, if there is one.
func (w *worker) rewind(ctx context.Context) error {
	for {
		c, isDue, err := w.lostCursor(ctx)
		if err != nil || c == "" {
			return err
		}
		if isDue {
			if err := w.site.store.ReportSource(ctx, federation.SourceReport{Name: w.Name}, c, w.site.now()); err != nil {
				return err
			}
			return w.site.recovery.ChangeRecoveryState(ctx, func(s *recoverydb.State) { delete(s.Reread, w.Name) })
		}
		if err := backoff.Sleep(ctx, time.Second); err != nil {
			return err
		}
	}
}

// awaitRewind returns when the running source must read again from an earlier cursor, or ctx ends.
func (w *worker) awaitRewind(ctx context.Context) {
	for backoff.Sleep(ctx, renewInterval) == nil {
		if _, isDue, err := w.lostCursor(ctx); err == nil && isDue { // the check of the database reports an outage
			return
		}
	}
}
