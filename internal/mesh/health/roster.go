package health

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// roster checks that no hub accepts a revoked site, and that the sites can use the standby.
func (p *probe) roster(ctx context.Context) (wrong []problem, _ error) {
	t, errLinks := p.topology()
	revoked, err := p.Store.RevokedSites(ctx)
	for _, site := range revoked {
		if AnswersEcho(ctx, p.Bus, site) {
			wrong = append(wrong, found(fmt.Sprintf("%s is revoked, but a hub still accepts it. This site sends it no alerts and no answers", site),
				"Run auroramesh authority apply at the primary, which names each relay with an old list. "+
					"auroramesh authority list shows whether the standby has the current roster.")...)
		}
	}
	return append(wrong, withoutFailover(p, t.Sites)...), cmp.Or(errLinks, err)
}

// withoutFailover reports, at the primary, the sites that would be cut off without it although there is a standby.
func withoutFailover(p *probe, sites []federation.Site) (wrong []problem) {
	i := slices.IndexFunc(sites, func(s federation.Site) bool { return s.Standby })
	if i < 0 || p.Bus.Site().Tier != federation.Primary {
		return nil
	}
	standby := sites[i]
	if standby.Roster != nil && !standby.Roster.Applied {
		wrong = found(fmt.Sprintf("the standby %s has not applied the roster, so it may not accept the sites", standby.ID),
			fmt.Sprintf("Restart %s if it has just joined. Otherwise, run auroramesh doctor there.", standby.ID))
	}
	var unreached []string
	for _, s := range sites {
		if s.Status == federation.Online && !s.Revoked && s.Roster != nil && s.Roster.StandbyUnreached {
			unreached = append(unreached, string(s.ID))
		}
	}
	if unreached != nil && wrong == nil && standby.Status == federation.Online {
		wrong = found(fmt.Sprintf("these sites have not reached the standby %s: %s", standby.ID, list(unreached)),
			"Run auroramesh doctor there for the cause. Until then, they work alone while the primary is away.")
	}
	return wrong
}

// AnswersEcho reports whether a peer answers an echo in time.
func AnswersEcho(ctx context.Context, bus *function.Bus, peer federation.SiteID) bool {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	_, err := function.Ask(ctx, bus, peer, ask.Echo, ask.None{})
	return err == nil
}
