package trust

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/functions/internal/formersite"
	"github.com/auroramesh/auroramesh/internal/mesh/roster"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// deleteFormerSites applies the retirements and rebuilds in the roster. It writes nothing if this was done before.
func (t trust) deleteFormerSites(ctx context.Context, own stored) error {
	if len(own.Retired)+len(own.Rebuilt) == 0 {
		return nil
	}
	return errors.Join(t.retireAll(ctx, own), t.awaitRebuilt(ctx, own.Rebuilt))
}

func (t trust) retireAll(ctx context.Context, own stored) error {
	done, errDone := t.store.RetiredSites(ctx)
	peers, errPeers := t.store.Peers(ctx, t.bus.Site().ID)
	if err := errors.Join(errDone, errPeers); err != nil {
		return err
	}
	for site, r := range own.Retired {
		// A heartbeat that was on its way can store the site again, and a later roster can end its indicators.
		isDue := !slices.Contains(done, site) || slices.Contains(peers, site) || r.EndsIndicators && !own.state.Enforced
		if !isDue || site == t.bus.Site().ID {
			continue
		}
		if err := t.retire(ctx, site, r); err != nil {
			return err
		}
	}
	return nil
}

func (t trust) retire(ctx context.Context, site federation.SiteID, r roster.Retirement) error {
	own := t.bus.Site().ID
	if r.EndsIndicators {
		if _, err := t.upkeep.ForgetSite(ctx, own, site, t.now()); err != nil && !fault.Is(err, fault.NotFound) {
			return err
		}
	}
	if err := t.upkeep.RetireSite(ctx, own, site, t.now()); err != nil {
		return err
	}
	t.log.InfoContext(ctx, "site retired", "peer", site, "ends_indicators", r.EndsIndicators)
	return nil
}

// awaitRebuilt stops the exchange with each rebuilt peer until an administrator pins its key.
func (t trust) awaitRebuilt(ctx context.Context, all map[federation.SiteID]roster.Rebuild) error {
	own := t.bus.Site().ID
	pins, errPins := t.store.TrustedKeys(ctx, own)
	waiting, errWaiting := t.store.UnconfirmedKeys(ctx)
	accepted, errAccepted := t.store.Rebuilds(ctx)
	if err := errors.Join(errPins, errWaiting, errAccepted); err != nil {
		return err
	}
	var failed []error
	for _, pin := range pins {
		switch r, ok := all[pin.Site]; {
		case !ok, pin.Local, accepted[pin.Site].Key == r.Key, waiting[pin.Site] == r.Key:
		case pin.Key == r.Key: // it was pinned before the roster arrived
			failed = append(failed, t.acceptRebuilt(ctx, pin.Site, r.Key, pin.PinnedAt))
		case pin.PinnedAt.Before(r.At):
			t.log.WarnContext(ctx, "site was rebuilt, and its key needs a confirmation", "peer", pin.Site, "key", r.Key)
			failed = append(failed, t.upkeep.AwaitRebuilt(ctx, own, pin.Site, r.Key, t.now()),
				formersite.DeleteBacklog(ctx, t.bus, pin.Site))
		}
	}
	return errors.Join(failed...)
}

// acceptIfRebuilt prepares this site for a key that the roster names as that of a rebuilt peer. It runs before the key
// is pinned, so that the peer gets no data of the former site.
func (t trust) acceptIfRebuilt(ctx context.Context, site federation.SiteID, key string) error {
	waiting, err := t.store.UnconfirmedKeys(ctx)
	if err != nil || waiting[site] != key {
		return err
	}
	return t.acceptRebuilt(ctx, site, key, t.now())
}

func (t trust) acceptRebuilt(ctx context.Context, site federation.SiteID, key string, at time.Time) error {
	isNew, err := t.upkeep.AcceptRebuilt(ctx, t.bus.Site().ID, site, key, at)
	if err != nil || !isNew {
		return err
	}
	return formersite.DeleteBacklog(ctx, t.bus, site)
}
