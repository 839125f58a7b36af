package doctor

import (
	"context"

	"github.com/auroramesh/auroramesh/internal/mesh/peerclose"
)

// closing notes whether peers may close the alerts of this site, and why.
func closing(ctx context.Context, p *probe) []Finding {
	rule := peerclose.Rule{
		Setting: p.Settings.PeersMayClose, IsDefault: !p.Settings.PeersMayCloseSet, Migrations: p.store.Migrations,
	}
	switch permitted, err := rule.Permits(ctx); {
	case err != nil:
		return unreadable("the migrations", err)
	case permitted:
		p.notes = []string{"Peers may close untouched alerts of this site. FEDERATION_PEERS_MAY_CLOSE=false prevents it."}
	case rule.Setting:
		p.notes = []string{
			"Peers may not close alerts of this site, because it was upgraded from version 0.3.0 or older.",
			"FEDERATION_PEERS_MAY_CLOSE=true permits it.",
			"A person at a peer may close an alert that this site has assigned to them, unless the setting is false.",
		}
	default:
		p.notes = []string{"Peers may not close alerts of this site, because FEDERATION_PEERS_MAY_CLOSE is false."}
	}
	return nil
}
