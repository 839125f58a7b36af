package federation

import "slices"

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
