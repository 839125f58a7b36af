package gossip

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/auroramesh/auroramesh/functions/internal/extrabeat"
	"github.com/auroramesh/auroramesh/functions/internal/peerchange"
	"github.com/auroramesh/auroramesh/functions/internal/uplink"
	"github.com/auroramesh/auroramesh/internal/mesh/roster"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// roster is the topic of the roster that a site has, and of the hub of this roster to which it is connected.
func (s Site) roster() part {
	return part{fill: s.fillRoster, worksReadOnly: true, repeat: repeatRoster, read: s.readRosters}
}

func (s Site) fillRoster(ctx context.Context, g *draft) error {
	state, err := s.store.RosterState(ctx)
	if err != nil {
		return err
	}
	g.Roster = &state
	if state.ID == "" || g.isReadOnly { // only the hubs of an authority have their names in certificates
		return nil
	}
	return s.updateHub(ctx, g.Gossip)
}

// updateHub stores the hub of the site, and names it in the gossip. Without a connection, the last hub stays.
func (s Site) updateHub(ctx context.Context, g *federation.Gossip) error {
	link, err := uplink.Read(ctx, s.bus.Conn())
	if link.Hub == "" || link.Hub == g.Hub {
		return err
	}
	g.Hub = link.Hub
	return errors.Join(s.store.SetHub(ctx, g.SiteID, g.Hub), peerchange.ReportHub(s.bus),
		extrabeat.Ask(s.bus, extrabeat.Spread, extrabeat.ToAll))
}

func repeatRoster(g *federation.Gossip, last federation.Gossip) {
	g.Roster = cmp.Or(g.Roster, last.Roster)
}

// readRosters wakes trust if a peer has another roster than this site, or if this site has yet to enforce its own.
func (s Site) readRosters(ctx context.Context, all []Received) error {
	own, err := s.store.RosterState(ctx)
	if err != nil {
		return err
	}
	needsWork := func(g Received) bool {
		hasRoster := g.Roster != nil && g.Roster.ID != ""
		return hasRoster && (g.Roster.ID != own.ID || !own.Enforced)
	}
	if !slices.ContainsFunc(all, needsWork) {
		return nil
	}
	return s.bus.Wake(roster.Keeper)
}
