package healthsink

import (
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
)

const minStoreInterval, maxStoreInterval = 500 * time.Millisecond, 10 * time.Second

// storeInterval returns the longest time for which a heartbeat stays in memory: 10 s with the default thresholds, and
// less in proportion if a link counts as degraded sooner.
func storeInterval(t federation.Thresholds) time.Duration {
	return min(max(t.Degraded/9*2, minStoreInterval), maxStoreInterval)
}

// buffer keeps the heartbeats that only confirm the stored state of their site, so that a site with many peers stores
// them in one transaction. To lose them in a crash is the same as to miss one heartbeat.
type buffer struct {
	sync.Mutex // held until the heartbeats are stored, which keeps their order
	last       map[federation.SiteID]federation.Gossip
	views      map[federation.SiteID]federation.LinkView // of the links to this site, as last stored
	kept       []federation.Gossip
	isStarved  func() bool
}

// canWait reports whether a heartbeat has no news for the site own, so that it need not be stored at once.
func (b *buffer) canWait(own federation.SiteID, g federation.Gossip, t federation.Thresholds) bool {
	last, interval, delay := b.last[g.SiteID], time.Duration(g.IntervalSeconds)*time.Second, storeInterval(t)
	// A site sends a heartbeat out of turn if it has news, and a late one can change a status. In an overloaded mesh,
	// hardly any is punctual, and a transaction for each would add to the load.
	tolerance := delay / 5
	if b.isStarved() {
		tolerance = interval
	}
	isRegular := g.Number > last.Number && (g.ArrivedAt.Sub(last.ArrivedAt)-interval).Abs() < tolerance
	// The link must stay healthy even if the next heartbeat is lost and the one after it waits here.
	hasTime := delay < interval && 2*interval+delay < t.Degraded
	hasNews := len(g.Lacks) > 0 || slices.ContainsFunc(g.Links, func(v federation.LinkView) bool {
		known, isKnown := b.views[g.SiteID]
		return v.Peer == own && (!isKnown || v.Status != known.Status || v.Cause != known.Cause || v.Relayed != known.Relayed)
	})
	return isRegular && hasTime && !hasNews && reflect.DeepEqual(state(g), state(last))
}

// drop deletes the heartbeats of revoked sites, which would store a retired one again.
func (b *buffer) drop(revoked []federation.SiteID) {
	b.Lock()
	defer b.Unlock()
	b.kept = slices.DeleteFunc(b.kept, func(g federation.Gossip) bool { return slices.Contains(revoked, g.SiteID) })
}

// state returns a heartbeat without the fields that differ each time.
func state(g federation.Gossip) federation.Gossip {
	g.Number, g.Links, g.SentAt, g.LinksSince, g.ArrivedAt = 0, nil, time.Time{}, time.Time{}, time.Time{}
	g.Pulls, g.Statement = nil, nil // the first is not stored, and a stricter statement also moves the log position
	return g
}

func newBuffer(isStarved func() bool) *buffer {
	return &buffer{
		last: map[federation.SiteID]federation.Gossip{}, views: map[federation.SiteID]federation.LinkView{},
		isStarved: isStarved,
	}
}

// stored records that the site own has stored a heartbeat.
func (b *buffer) stored(own federation.SiteID, g federation.Gossip) {
	for _, v := range g.Links {
		if v.Peer == own {
			b.views[g.SiteID] = v
		}
	}
	g.Links = nil // they can be many
	b.last[g.SiteID] = g
}
