package heartbeat

import (
	"context"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/internal/mesh/discovery"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// maxPeerFunctions is the highest number of functions that this site accepts in the answer of a peer.
const maxPeerFunctions = 200

// listForPeer returns the running built-in functions. The names of own functions may reveal which products a site uses,
// so they are not shared.
func (h heartbeat) listForPeer(ctx context.Context, _ ask.None) (ask.RunningFunctions, error) {
	all, err := discovery.Functions(ctx, h.bus.Conn(), h.bus.Site().ID)
	all = slices.DeleteFunc(all, func(f ask.RunningFunction) bool { return !slices.Contains(h.functions, f.Name) })
	return ask.RunningFunctions{Items: all}, err
}

// askPeer returns the running functions of a peer. The gateway has no signing key, so it cannot ask the peer itself.
func (h heartbeat) askPeer(ctx context.Context, q ask.PeerQuery) (ask.RunningFunctions, error) {
	if !q.Site.Valid() {
		return ask.RunningFunctions{}, fault.New(fault.Invalid, "invalid site_id %q: use %s", q.Site, federation.SiteIDForm)
	}
	ctx, cancel := context.WithTimeout(ctx, discovery.Timeout+time.Second)
	defer cancel()
	found, err := function.Ask(ctx, h.bus, q.Site, ask.PeerFunctions(h.bus.Site().ID), ask.None{})
	found.Items = found.Items[:min(len(found.Items), maxPeerFunctions)]
	return found, err
}
