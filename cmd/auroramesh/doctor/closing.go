package doctor

import (
	"context"

	"github.com/auroramesh/auroramesh/internal/alert/assignment"
)

// closing notes which peers may close the alerts of this site.
func closing(_ context.Context, p *probe) []Finding {
	switch p.Settings.Closers() {
	case assignment.AnyPeer:
		p.notes = []string{"Each peer may close untouched alerts of this site, because FEDERATION_PEERS_MAY_CLOSE is true."}
	case assignment.NamedPeers:
		p.notes = []string{"Only a cover, the owner of an alert, and a site that was offered its case may close it here."}
	case assignment.NoPeer:
		p.notes = []string{"Peers may not close alerts of this site, because FEDERATION_PEERS_MAY_CLOSE is false."}
	}
	return nil
}
