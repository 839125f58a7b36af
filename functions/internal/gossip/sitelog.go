package gossip

import (
	"cmp"
	"context"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// siteLog is the topic of the length of the site log.
func (s Site) siteLog() part {
	return part{fill: s.fillLogPosition, worksReadOnly: true, repeat: repeatLogPosition, read: s.readLogPositions}
}

func (s Site) fillLogPosition(ctx context.Context, g *draft) error {
	position, err := s.store.LogPosition(ctx)
	if err != nil {
		return err
	}
	g.LogPosition = &position
	return nil
}

func repeatLogPosition(g *federation.Gossip, last federation.Gossip) {
	g.LogPosition = cmp.Or(g.LogPosition, last.LogPosition)
}

// readLogPositions stores how long the site logs of the peers are, and wakes sitelog if this site is behind.
func (s Site) readLogPositions(ctx context.Context, gossips []Received) error {
	positions := map[federation.SiteID]int64{}
	for _, g := range gossips {
		if g.LogPosition != nil && !g.Leaving {
			positions[g.SiteID] = *g.LogPosition
		}
	}
	isBehind, err := s.store.RecordLogPositions(ctx, positions)
	if err != nil || !isBehind {
		return err
	}
	return s.bus.Wake(ask.SiteLog)
}
