package functionlist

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

// healthTimeout limits each health request of [BuiltIn.AnyRuns]. A function that does not answer in this time counts as
// running, so a busy NATS server needs enough time to report that none runs.
const healthTimeout = 3 * time.Second

// maxPeerFunctions is the highest number of functions that this site accepts in the answer of a peer.
const maxPeerFunctions = 200

// BuiltIn finds out which built-in functions run, at this site or at a peer.
type BuiltIn struct {
	Bus   *function.Bus
	Names []string // of the functions of this site
}

// ListForPeer returns the running built-in functions. The names of own functions may reveal which products a site uses,
// so they are not shared.
func (b BuiltIn) ListForPeer(ctx context.Context, _ ask.None) (ask.RunningFunctions, error) {
	all, err := discovery.Functions(ctx, b.Bus.Conn(), b.Bus.Site().ID)
	all = slices.DeleteFunc(all, func(f ask.RunningFunction) bool { return !slices.Contains(b.Names, f.Name) })
	return ask.RunningFunctions{Items: all}, err
}

// AskPeer returns the running functions of a peer. The gateway has no signing key, so it cannot ask the peer itself.
func (b BuiltIn) AskPeer(ctx context.Context, q ask.PeerQuery) (ask.RunningFunctions, error) {
	if !q.Site.Valid() {
		return ask.RunningFunctions{}, fault.New(fault.Invalid, "invalid site_id %q: use %s", q.Site, federation.SiteIDForm)
	}
	ctx, cancel := context.WithTimeout(ctx, discovery.Timeout+time.Second)
	defer cancel()
	found, err := function.Ask(ctx, b.Bus, q.Site, ask.PeerFunctions(b.Bus.Site().ID), ask.None{})
	found.Items = found.Items[:min(len(found.Items), maxPeerFunctions)]
	return found, err
}

// AnyRuns reports whether a replica of any function of this site may be running, in any process.
func (b BuiltIn) AnyRuns(ctx context.Context) bool {
	for _, name := range b.Names {
		ctx, cancel := context.WithTimeout(ctx, healthTimeout)
		_, err := function.Ask(ctx, b.Bus, b.Bus.Site().ID, function.HealthEndpoint(name), struct{}{})
		cancel()
		if !fault.Is(err, fault.Unavailable) {
			return true
		}
	}
	return false
}
