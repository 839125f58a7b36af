package restriction

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// This file ends the hold [federation.HoldRestored], which the command restore begins. Only a stream or a peer that the
// site had before can confirm that no change is lost: a newer one knows only what the restored database has told it.

// restoredAt returns the start of the hold, or the zero time.
func (c Copy) restoredAt(ctx context.Context) (time.Time, error) {
	holds, err := c.store.Holds(ctx)
	for _, h := range holds {
		if h.Reason == federation.HoldRestored {
			return h.Since, err
		}
	}
	return time.Time{}, err
}

// confirmByCopy ends the hold at the first start after a restore, if the stream is older than the backup. The caller
// has applied the changes in the stream.
func (c Copy) confirmByCopy(ctx context.Context) error {
	if since, err := c.restoredAt(ctx); err != nil || since.IsZero() {
		return err
	}
	if last, err := c.store.LastCopy(ctx); err != nil || last.Sequence == 0 {
		return err
	}
	state, err := c.store.RecoveryState(ctx)
	if err != nil || !state.IsRestored {
		return err
	}
	limited, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	s, err := c.bus.JetStream().Stream(limited, subject.RestrictionStream(c.bus.Site().ID))
	if err != nil {
		return fmt.Errorf("%w: %w", errJetStream, err)
	}
	if s.CachedInfo().Created.Before(state.BackupAt.Add(time.Second)) { // a backup has its time in whole seconds
		_, err = c.store.SetHold(ctx, federation.HoldRestored, false, c.now())
	}
	return err
}

// ConfirmByPeers ends the hold if the backup knew one of the peers, and reports whether it did. The caller has checked
// their tokens, so the site has the hold [federation.HoldLost] if a change is lost.
func (c Copy) ConfirmByPeers(ctx context.Context, peers []federation.SiteID) (bool, error) {
	since, err := c.restoredAt(ctx)
	if err != nil || since.IsZero() {
		return false, err
	}
	pins, err := c.store.TrustedKeys(ctx, c.bus.Site().ID)
	if err != nil {
		return false, err
	}
	for _, pin := range pins {
		if slices.Contains(peers, pin.Site) && pin.PinnedAt.Before(since) {
			return c.store.SetHold(ctx, federation.HoldRestored, false, c.now())
		}
	}
	return false, nil
}
