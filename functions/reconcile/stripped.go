package reconcile

import (
	"maps"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// wholeCopiesFirst is the time in which the peers with whole copies return the alerts that this site has lost.
const wholeCopiesFirst = 45 * time.Second

// waitsForWholeCopies reports whether this site ignores the alerts that a peer returns, because other peers have got
// IOCs that it lacks. The first returned copy of a version counts. The peer returns the remaining alerts again.
func (r reconciler) waitsForWholeCopies(from receiver) bool {
	hasMore := func(g federation.Gate) bool {
		return slices.ContainsFunc(from.gate.StripIOCs, federation.PeerAudience(g).SeesType)
	}
	if !slices.ContainsFunc(slices.Collect(maps.Values(from.gates.Peers)), hasMore) {
		return false
	}
	now, first := r.now(), r.firstStripped.Load()
	if first == nil || now.Sub(*first).Abs() > time.Hour { // after so long, the site has lost alerts again
		first = &now
		r.firstStripped.Store(first)
	}
	return now.Sub(*first).Abs() < wholeCopiesFirst
}
