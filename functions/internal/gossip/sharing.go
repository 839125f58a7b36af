package gossip

import (
	"cmp"
	"context"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// sharing is the topic of the rules of a site: its hold, whose closures count, and its policy. A peer only stores them
// with the site.
func (s Site) sharing() part {
	return part{fill: s.fillSharing, worksReadOnly: true, repeat: repeatSharing}
}

func (s Site) fillSharing(ctx context.Context, g *draft) error {
	g.Sharing = new(s.Closing)
	g.Sharing.Hold = g.gates.Default.Hold
	policy, err := s.store.Policy(ctx)
	if err != nil {
		return err
	}
	g.Policy = new(policy.State(s.store.Publisher(), g.gates))
	return nil
}

func repeatSharing(g *federation.Gossip, last federation.Gossip) {
	g.Sharing = cmp.Or(g.Sharing, last.Sharing)
	g.Policy = cmp.Or(g.Policy, last.Policy)
}
