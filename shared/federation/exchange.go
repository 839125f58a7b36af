package federation

import (
	"slices"
	"time"
)

// Exchange is the mode in which a site exchanges alerts with its peers.
type Exchange string

// The exchange modes.
const (
	// ExchangeDirect means that each peer pulls the alerts from their origin.
	ExchangeDirect Exchange = "direct"
	// ExchangeHub is relay mode: the primary forwards alerts between those secondaries that are in relay mode.
	ExchangeHub Exchange = "hub"
)

// Valid reports whether e is one of the modes.
func (e Exchange) Valid() bool { return e == ExchangeDirect || e == ExchangeHub }

// OrDefault returns e, or ExchangeDirect if e is empty.
func (e Exchange) OrDefault() Exchange {
	if e == "" {
		return ExchangeDirect
	}
	return e
}

// Mesh holds the data with which a site decides whether alerts go to a peer directly or through the primary.
type Mesh struct {
	Own Identity
	// Sites are all known sites. The local site may be missing.
	Sites []Site
	// Gates are the outbound gates.
	Gates Gates
	// At is the time of the decision. Patience is how long relay mode continues after the primary has announced its
	// shutdown, so that a restart of the primary does not change the routes.
	At       time.Time
	Patience time.Duration
}

// Hub returns the primary. ok is false if the local site is the primary, and if the mesh has no primary or several.
func (m Mesh) Hub() (primary Site, ok bool) {
	if m.Own.Tier == Primary {
		return Site{}, false
	}
	for _, s := range m.Sites {
		if s.ID == m.Own.ID || s.Tier != Primary {
			continue
		}
		if ok {
			return Site{}, false
		}
		primary, ok = s, true
	}
	return primary, ok
}

// isGone reports whether the primary is offline. After an announced shutdown, the primary counts as offline only when
// Patience has passed.
func (m Mesh) isGone(primary Site) bool {
	if primary.Status != Offline {
		return false
	}
	announced := primary.Reason == Leaving && primary.LastHeartbeatAt != nil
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
func (m Mesh) Relayed(peer SiteID) bool {
	primary, ok := m.Hub()
	if !ok || m.isGone(primary) || peer == primary.ID || peer == m.Own.ID {
		return false
	}
	if m.Own.Exchange != ExchangeHub || primary.Exchange != ExchangeHub {
		return false
	}
	if !slices.Contains(primary.PassesFor, m.Own.ID) || !slices.Contains(primary.PassesFor, peer) {
		return false
	}
	if !m.Gates.AllowRelay(primary.ID) || !m.Gates.AllowRelay(peer) {
		return false
	}
	return slices.ContainsFunc(m.Sites, func(s Site) bool { return s.ID == peer && s.Exchange == ExchangeHub })
}

// Forwards reports whether the local site, as the primary, forwards alerts from and to a peer.
func (m Mesh) Forwards(peer SiteID) bool {
	if m.Own.Tier != Primary || m.Own.Exchange != ExchangeHub || m.Gates.For(peer).IsForOlderPeer() {
		return false
	}
	found := false
	for _, s := range m.Sites {
		switch {
		case s.ID == m.Own.ID:
		case s.Tier == Primary: // with two primaries neither forwards
			return false
		case s.ID == peer:
			found = s.Exchange == ExchangeHub
		}
	}
	return found
}

// Own reports whether the peer has a gate that differs from the default gate.
func (g Gates) Own(peer SiteID) bool { return !g.For(peer).Equal(g.Default) }

// AllowRelay reports whether the primary may forward alerts to a peer. It makes no copies for single peers.
func (g Gates) AllowRelay(peer SiteID) bool { return !g.Default.OwnCopy() && !g.Own(peer) }

// Relay permits the primary to forward an alert to all sites in relay mode, except the sites in Except.
type Relay struct {
	// Except lists the peers that had a gate of their own when the alert was shared. If it contains the primary, the
	// primary must not forward the alert to any site.
	Except []SiteID `json:"except,omitempty"`
}

// Relay returns the primary's permission to forward the alert, or nil if the default gate rejects it or needs a copy
// for each peer.
func (g Gates) Relay(a Alert) *Relay {
	if g.Default.OwnCopy() || !g.Default.Admits(a).Admitted {
		return nil
	}
	r := &Relay{}
	for peer := range g.Peers {
		if g.Own(peer) {
			r.Except = append(r.Except, peer)
		}
	}
	slices.Sort(r.Except)
	return r
}

// Admits reports whether the primary may forward the alert to a peer. A nil Relay permits no forwarding.
func (r *Relay) Admits(primary, peer SiteID) bool {
	return r != nil && !slices.Contains(r.Except, primary) && !slices.Contains(r.Except, peer)
}
