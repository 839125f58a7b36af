package linkprobe

import (
	"slices"
	"sync"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
)

const (
	// storeInterval is the longest time for which an echo stays in memory. It is less than [federation.FreshEcho].
	storeInterval = 10 * time.Second
	// A steady link has at least minSteady echoes, and has lost none of the last maxSteady.
	minSteady, maxSteady = 8, 30
	// minTripChange is the least change of the round trip that is stored early, after two such echoes in a row.
	minTripChange = 10 * time.Millisecond
)

// isSteady reports whether a link has been working without a loss. Echoes before its last reconnect do not count.
func isSteady(l federation.Link) bool {
	trips := l.Probe.Trips
	if l.Probe.Anew > 0 {
		trips = trips[len(trips)-l.Probe.Anew:]
	}
	return l.Status == federation.Healthy && len(trips) >= minSteady &&
		slices.Min(trips[max(len(trips)-maxSteady, 0):]) >= 0
}

// buffer keeps the echoes that only confirm the stored state of their link. A crash loses them, but no status.
type buffer struct {
	mu     sync.Mutex
	steady map[federation.SiteID]federation.Probe // as stored at the start of the round
	echoes map[federation.SiteID]*federation.Echo
}

// begin starts a round with the stored links.
func (b *buffer) begin(own federation.SiteID, links []federation.Link) {
	b.mu.Lock()
	defer b.mu.Unlock()
	before := b.echoes
	b.steady, b.echoes = map[federation.SiteID]federation.Probe{}, map[federation.SiteID]*federation.Echo{}
	for _, l := range links {
		if peer := l.Peer(own); isSteady(l) && l.Probe.EverySeconds == 0 {
			b.steady[peer] = l.Probe
			if e := before[peer]; e != nil && e.At.After(l.Probe.At) { // another replica may have stored a newer one
				b.echoes[peer] = e
			}
		}
	}
}

// lastAt returns the time of the last echo to a peer, kept or stored.
func (b *buffer) lastAt(peer federation.SiteID, stored federation.Probe) time.Time {
	b.mu.Lock()
	defer b.mu.Unlock()
	if e := b.echoes[peer]; e != nil {
		return e.At
	}
	return stored.At
}

// add keeps an echo, or else returns it together with the kept ones to be stored.
func (b *buffer) add(peer federation.SiteID, e federation.Echo) (_ federation.Echo, isKept bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if e.Previous == nil {
		e.Previous = b.echoes[peer]
	}
	if stored, ok := b.steady[peer]; ok && confirms(e, stored) {
		b.echoes[peer] = &e
		return e, true
	}
	delete(b.steady, peer)
	delete(b.echoes, peer)
	return e, false
}

// confirms reports whether a regular echo has the stored round trip and clock offset. All links are stored in the same
// round, so that they need one transaction.
func confirms(e federation.Echo, stored federation.Probe) bool {
	trip := time.Duration(stored.Trips[len(stored.Trips)-1]) * time.Microsecond
	isUsual := func(e *federation.Echo) bool { return e == nil || (e.Trip-trip).Abs() < max(trip/4, minTripChange) }
	offset := time.Duration(stored.OffsetMicros) * time.Microsecond
	return e.Outcome == federation.Answered && e.Every == interval &&
		e.At.Truncate(storeInterval).Equal(stored.At.Truncate(storeInterval)) &&
		(isUsual(&e) || isUsual(e.Previous)) && (e.PeerAt.Sub(e.At.Add(e.Trip/2))-offset).Abs() < time.Second
}
