package enrol

import (
	"context"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/mesh/authority"
	"github.com/auroramesh/auroramesh/internal/mesh/roster"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

const (
	// confirmTimeout limits the wait for the confirmations of the sites, and confirmPause is the time between two checks.
	confirmTimeout, confirmPause = 15 * time.Second, 500 * time.Millisecond
	offerTimeout                 = 15 * time.Second
)

// Publisher gives the roster of an authority to the primary, from which it spreads.
type Publisher struct {
	// Dir is the directory of the authority, which the caller must not have open.
	Dir string
	// Bus is a connection to the primary. If it is nil, the publisher opens one.
	Bus *function.Bus
	// URL is the address of the hub for clients, as for [Apply].
	URL string
	Now func() time.Time
}

// Published is the newest roster, and what the primary knows about the rosters of its peers.
type Published struct {
	roster.Roster
	roster.Spread
}

// IsConfirmed reports whether each site that can confirm the roster now has done so.
func (p Published) IsConfirmed() bool {
	return !slices.ContainsFunc(p.Peers, func(peer roster.Peer) bool {
		return peer.IsOnline && peer.State != nil && !peer.Confirms(p.Roster)
	})
}

// Await calls [Publisher.Publish] until isDone returns true, for at most 15 seconds, and returns the last result.
func (p Publisher) Await(ctx context.Context, isDone func(Published) bool) (Published, error) {
	for deadline := time.Now().Add(confirmTimeout); ; {
		done, err := p.Publish(ctx)
		if err != nil || isDone(done) || time.Now().After(deadline) {
			return done, err
		}
		if err := backoff.Sleep(ctx, confirmPause); err != nil {
			return done, err
		}
	}
}

// Publish signs a roster if the register has changed, and gives it to the primary. If the mesh has a roster that the
// authority has lost in a restore, Publish merges it into the register and updates the hubs. It also admits the revoked
// sites that are enrolled again, once no hub accepts their old certificates. The error has the code Unavailable if the
// primary does not run; the result then contains only the roster.
func (p Publisher) Publish(ctx context.Context) (done Published, err error) {
	err = WithAuthority(p.Dir, func(a *authority.Authority) (err error) {
		if len(a.Enrolled()) == 0 {
			return nil
		}
		if done.Roster, err = SignRoster(a); err != nil {
			return err
		}
		if p.Bus == nil {
			if p.Bus, err = p.connect(a); err != nil {
				return err
			}
			defer p.Bus.Conn().Close()
		}
		return p.offer(ctx, a, &done)
	})
	return done, err
}

// offer gives the roster to the primary, and repeats this for as long as the answer leads to a newer one.
func (p Publisher) offer(ctx context.Context, a *authority.Authority, done *Published) (err error) {
	ctx, cancel := context.WithTimeout(ctx, offerTimeout)
	defer cancel()
	for isMerged := false; ; {
		if done.Spread, err = function.Ask(ctx, p.Bus, a.Primary(), roster.Offer, done.Signed); err != nil {
			return err
		}
		switch waiting := done.Waiting(); {
		case len(done.Other.Content) > 0:
			isMerged = true
			done.Roster, err = signRoster(a, done.Other, roster.Content{}, nil)
		case len(waiting) > 0 && p.hubsConfirm(ctx, a, *done):
			done.Roster, err = SignRoster(a, waiting...)
		case isMerged:
			return ApplyChanges(ctx, a, p.Now())
		default:
			return nil
		}
		if err != nil {
			return err
		}
	}
}

// hubsConfirm reports whether each hub uses the present list of sites.
func (p Publisher) hubsConfirm(ctx context.Context, a *authority.Authority, done Published) bool {
	// A standby that waits itself cannot confirm. It got the present list when it joined again.
	standby := done.Standby.Site
	if standby != "" && !slices.Contains(done.Revoked, standby) && !done.Peer(standby).Confirms(done.Roster) {
		return false
	}
	return !slices.ContainsFunc(Hubs(a), func(hub string) bool {
		acc, err := accessRules(a, hub, p.Now())
		return err != nil || !isLoaded(ctx, siteDir(a, federation.SiteID(hub)), hub, p.URL, acc)
	})
}

// connect connects to the primary as its functions do.
func (p Publisher) connect(a *authority.Authority) (*function.Bus, error) {
	if !isHub(a, a.Primary()) { // the URL is that of a relay
		p.URL = ""
	}
	return connectFunctions(siteDir(a, a.Primary()), a.Primary(), p.URL)
}

// connectFunctions is [connectSystem] for requests to the functions of a site.
func connectFunctions(dir string, site federation.SiteID, url string) (*function.Bus, error) {
	nc, err := connectWith(functionsKey, dir, string(site), url)
	if err != nil {
		return nil, err
	}
	bus, err := function.NewBus(nc, federation.Identity{ID: site})
	if err != nil {
		nc.Close()
	}
	return bus, err
}
