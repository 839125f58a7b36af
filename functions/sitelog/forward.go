package sitelog

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/mesh/lostsite"
	"github.com/auroramesh/auroramesh/internal/mesh/pace"
	"github.com/auroramesh/auroramesh/internal/sharing/audience"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// forward offers the peers the entries about the alerts and indicators of the origins that have stayed away: its own
// ones at once, and those of other sites in its turn. It reports whether further work is due now.
func (l siteLog) forward(ctx context.Context, p audience.Presence) (isPending bool, _ error) {
	own := l.bus.Site().ID
	absent, next, err := l.store.Absent(ctx, own, p, l.now())
	l.turns.keepOnly(absent)
	l.exchangeAfter(next)
	if err != nil || len(p.Present) == 0 || len(absent) == 0 {
		return false, err
	}
	needs, err := l.store.Needs(ctx, own, absent, p.Present)
	if err != nil {
		return false, err
	}
	for _, n := range needs {
		wait, err := l.forwardFor(ctx, n, len(p.Present)+len(p.Away))
		if err != nil {
			return false, err
		}
		l.exchangeAfter(wait)
		isPending = isPending || wait == 0
	}
	return isPending, nil
}

// exchangeAfter asks for an exchange after a time, unless this is 0 or a tick comes first.
func (l siteLog) exchangeAfter(wait time.Duration) {
	if wait > 0 && wait < pace.Idle {
		time.AfterFunc(wait, func() { l.bus.WakeSoon(ask.SiteLog, "exchange") })
	}
}

// forwardFor offers the entries of one origin that are due, and returns the time until further ones are.
func (l siteLog) forwardFor(ctx context.Context, n audience.Need, peers int) (time.Duration, error) {
	if isNeeded, err := l.store.HasUnforwardedAfter(ctx, n); err != nil || !isNeeded {
		l.turns.Delete(n.Origin)
		return pace.Idle, err
	}
	sites, err := l.store.Sites(ctx, l.bus.Site().ID)
	if err != nil {
		return 0, err
	}
	// A secondary waits, because the next heartbeats usually show that its peers have the entries.
	isHub := slices.ContainsFunc(sites, func(s federation.Site) bool { return s.Local && lostsite.IsHub(s) })
	if wait := l.turns.wait(n.Origin, backoff.Jitter(2*pace.Spread(peers))); wait > 0 && !isHub {
		n.Author = l.bus.Site().ID
		if hasOwn, err := l.store.HasUnforwardedAfter(ctx, n); err != nil || !hasOwn {
			return wait, err
		}
	}
	if isCaughtUp, err := l.isCaughtUp(ctx); err != nil || !isCaughtUp {
		return 0, err
	}
	return 0, l.store.ForwardAfter(ctx, n)
}

// turns has the time at which this replica forwards the entries of other sites, by origin.
type turns struct{ sync.Map }

// wait returns the time until the turn for an origin. Without one, it sets the turn after the given delay.
func (t *turns) wait(origin federation.SiteID, delay time.Duration) time.Duration {
	stored, _ := t.LoadOrStore(origin, time.Now().Add(delay))
	at, _ := stored.(time.Time)
	return time.Until(at)
}

func (t *turns) keepOnly(origins []federation.SiteID) {
	for key := range t.Range {
		if origin, _ := key.(federation.SiteID); !slices.Contains(origins, origin) {
			t.Delete(key)
		}
	}
}

// endForwardingFor limits the time of one call of [siteLog.endForwarding].
const endForwardingFor = 3 * time.Second

// endForwarding ends the offers of the entries that all reachable peers have got from their origin.
func (l siteLog) endForwarding(ctx context.Context) error {
	p, err := l.store.Presence(ctx, l.bus.Site().ID)
	if err != nil {
		return err
	}
	needs, err := l.store.Needs(ctx, l.bus.Site().ID, slices.Concat(p.Away, p.Present), p.Present)
	start := time.Now()
	for _, n := range needs {
		for more := true; more && err == nil && time.Since(start) < endForwardingFor; {
			more, err = l.store.EndForwarding(ctx, n.Origin, n.Read)
		}
	}
	return err
}

// forwardsFile reports whether this site gives a file to a peer in place of an origin that is away.
func (l siteLog) forwardsFile(ctx context.Context, peer federation.SiteID, sum string) (bool, error) {
	own := l.bus.Site().ID
	if may, err := l.store.MayForwardFile(ctx, own, peer, sum); err != nil || !may {
		return false, err
	}
	if _, err := l.awaitCatchUp(ctx, ask.None{}); err != nil {
		return false, err
	}
	return l.store.MayForwardFile(ctx, own, peer, sum) // by the statements that the site has now
}

// verifiedStatements returns the statements that are signed with the pinned keys of their sites.
func (l siteLog) verifiedStatements(ctx context.Context, peer federation.SiteID,
	all []federation.Entry) ([]federation.Entry, error) {
	var sites []federation.SiteID
	for _, e := range all {
		if e.Site.Valid() {
			sites = append(sites, e.Site)
		}
	}
	keys, err := l.store.TrustedKeysOf(ctx, sites)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(all, func(e federation.Entry) bool {
		isValid := function.IsSignedBy(e, []string{keys[e.Site]})
		if !isValid {
			l.log.WarnContext(ctx, "statement about audiences rejected, because the pinned key has not signed it",
				"peer", peer, "origin", e.Site)
		}
		return !isValid
	}), nil
}

// reportUnpinned logs once per peer that this site gets nothing of an origin that is away, because it lacks the key.
func (l siteLog) reportUnpinned(ctx context.Context, peer federation.SiteID, origins []federation.SiteID) {
	list := fmt.Sprint(origins)
	if was, _ := l.unpinned.Swap(peer, list); was != list && len(origins) > 0 {
		l.log.WarnContext(ctx, "entries of absent sites skipped, because their keys are not pinned; run auroramesh doctor",
			"peer", peer, "origins", origins)
	}
}
