package trust

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/functions/internal/backlog"
	"github.com/auroramesh/auroramesh/functions/internal/peerchange"
	"github.com/auroramesh/auroramesh/internal/mesh/roster"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/identity"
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
		if err := t.endIndicators(ctx, site); err != nil {
			return err
		}
	}
	if err := t.upkeep.RetireSite(ctx, own, site, t.now()); err != nil {
		return err
	}
	t.log.InfoContext(ctx, "site retired", "peer", site, "ends_indicators", r.EndsIndicators)
	return peerchange.ReportRoutes(t.bus)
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
		case !ok || pin.Local || accepted[pin.Site].Key == r.Key:
		case waiting[pin.Site] != r.Key:
			failed = append(failed, t.applyRebuild(ctx, pin, r))
		case pin.PinnedAt.After(r.At):
			failed = append(failed, t.acceptOtherKey(ctx, pin.Site))
		}
	}
	return errors.Join(failed...)
}

// acceptOtherKey ends the wait if an administrator has pinned another key than the roster names, and a heartbeat has
// proved it right. After a mistake, the problem therefore stays.
func (t trust) acceptOtherKey(ctx context.Context, site federation.SiteID) error {
	peers, err := t.store.Peers(ctx, t.bus.Site().ID)
	if err != nil || !slices.Contains(peers, site) {
		return err
	}
	return t.store.DeleteUnconfirmed(ctx, site)
}

// maxClockLead is the time by which the clock of the primary may be ahead. A later rebuild applies when it is due.
const maxClockLead = 5 * time.Minute

// applyRebuild ends the exchange with the former site, if this site has known it.
func (t trust) applyRebuild(ctx context.Context, pin federation.TrustedKey, r roster.Rebuild) error {
	// The key becomes part of a command that a person copies. With a time in the future, no pin could end the wait.
	if !identity.ValidKey(r.Key) || r.At.After(t.now().Add(maxClockLead)) {
		return nil
	}
	keys, err := t.store.KeysOf(ctx, []federation.SiteID{pin.Site})
	isPinned := pin.Key == r.Key // before the roster arrived
	hasFormerKey := slices.ContainsFunc(keys[pin.Site], func(key string) bool { return key != r.Key })
	if err != nil || !hasFormerKey || !isPinned && pin.PinnedAt.After(r.At) {
		return err
	}
	if r.EndsIndicators {
		if err := t.endIndicators(ctx, pin.Site); err != nil {
			return err
		}
	}
	if isPinned {
		return t.acceptRebuilt(ctx, pin.Site, r.Key, pin.PinnedAt)
	}
	t.log.WarnContext(ctx, "site was rebuilt, and its key needs a confirmation", "peer", pin.Site, "key", r.Key)
	return errors.Join(t.upkeep.AwaitRebuilt(ctx, t.bus.Site().ID, pin.Site, r.Key, t.now()),
		peerchange.ReportRoutes(t.bus), backlog.Delete(ctx, t.bus, pin.Site))
}

func (t trust) endIndicators(ctx context.Context, site federation.SiteID) error {
	if _, err := t.upkeep.ForgetSite(ctx, t.bus.Site().ID, site, t.now()); !fault.Is(err, fault.NotFound) {
		return err
	}
	return nil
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
	return errors.Join(peerchange.ReportRoutes(t.bus), backlog.Delete(ctx, t.bus, site))
}
