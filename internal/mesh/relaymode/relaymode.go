// Package relaymode decides whether alerts go to a peer directly, or through the primary in relay mode.
package relaymode

import (
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// Mesh holds the data with which a site decides whether alerts go to a peer directly or through the primary.
type Mesh struct {
	Own federation.Identity
	// Sites are all known sites. The local site may be missing.
	Sites []federation.Site
	// Gates are the outbound gates.
	Gates federation.Gates
	// At is the time of the decision. Patience is how long relay mode continues after the primary has announced its
	// shutdown, so that a restart of the primary does not change the routes.
	At       time.Time
	Patience time.Duration
}

// Hub returns the primary. ok is false if the local site is the primary, and if the mesh has no primary or several.
func (m Mesh) Hub() (primary federation.Site, ok bool) {
	if m.Own.Tier == federation.Primary {
		return federation.Site{}, false
	}
	for _, s := range m.Sites {
		if s.ID == m.Own.ID || s.Tier != federation.Primary {
			continue
		}
		if ok {
			return federation.Site{}, false
		}
		primary, ok = s, true
	}
	return primary, ok
}

// isGone reports whether the primary is offline. After an announced shutdown, the primary counts as offline only when
// Patience has passed.
func (m Mesh) isGone(primary federation.Site) bool {
	if primary.Status != federation.Offline {
		return false
	}
	announced := primary.Reason == federation.Leaving && primary.LastHeartbeatAt != nil
	return !announced || m.At.Sub(*primary.LastHeartbeatAt) >= m.Patience
}

// Relayed reports whether the primary forwards the alerts of the local site to a peer. The conditions are:
//
//   - The local site, the peer and the primary are in relay mode.
//   - The primary is not offline and says that it forwards alerts for both sites.
//   - The local site has no outbound gate of its own for the peer or the primary.
//   - The default gate needs no copy for each peer, because the primary makes none.
//
// Otherwise the peer pulls from the local site. For the peer's alerts, the peer decides by its own gates.
func (m Mesh) Relayed(peer federation.SiteID) bool {
	primary, ok := m.Hub()
	if !ok || m.isGone(primary) || peer == primary.ID || peer == m.Own.ID {
		return false
	}
	if m.Own.Exchange != federation.ExchangeHub || primary.Exchange != federation.ExchangeHub {
		return false
	}
	if !slices.Contains(primary.PassesFor, m.Own.ID) || !slices.Contains(primary.PassesFor, peer) {
		return false
	}
	if !m.Gates.AllowRelay(primary.ID) || !m.Gates.AllowRelay(peer) {
		return false
	}
	return slices.ContainsFunc(m.Sites, func(s federation.Site) bool {
		return s.ID == peer && s.Exchange == federation.ExchangeHub
	})
}

// Forwards reports whether the local site, as the primary, forwards alerts from and to a peer.
func (m Mesh) Forwards(peer federation.SiteID) bool {
	if m.Own.Tier != federation.Primary || m.Own.Exchange != federation.ExchangeHub || m.Gates.For(peer).IsForOlderPeer() {
		return false
	}
	found := false
	for _, s := range m.Sites {
		switch {
		case s.ID == m.Own.ID:
		case s.Tier == federation.Primary: // with two primaries neither forwards
			return false
		case s.ID == peer:
			found = s.Exchange == federation.ExchangeHub
		}
	}
	return found
}
