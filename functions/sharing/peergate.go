package sharing

import (
	"maps"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/internal/store/policydb"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// peerGates returns the inbound and the outbound gate of every peer that is known or has a gate of its own, ordered by
// peer. The parameter outbound is the default gate, without the restrictions of a policy.
func peerGates(outbound federation.Gate, known []federation.SiteID, set []policydb.PeerGate) []ask.PeerGate {
	settings := map[ask.GateOf]*policydb.PeerGate{}
	isKnown := map[federation.SiteID]bool{} // contains all peers of the result
	for _, p := range known {
		isKnown[p] = true
	}
	for i, g := range set {
		settings[ask.GateOf{Peer: g.Peer, Direction: g.Direction}] = &set[i]
		if !isKnown[g.Peer] && len(setFields(g.GateSetting)) > 0 {
			isKnown[g.Peer] = false
		}
	}
	var gates []ask.PeerGate
	for _, p := range slices.Sorted(maps.Keys(isKnown)) {
		for _, d := range []federation.Direction{federation.Outbound, federation.Inbound} {
			g := ask.GateOf{Peer: p, Direction: d}
			gates = append(gates, peerGate(outbound, g, isKnown[p], settings[g]))
		}
	}
	return gates
}

// peerGate returns the effective gate of a peer. set contains the fields that are set for the peer; it may be nil.
func peerGate(outbound federation.Gate, g ask.GateOf, known bool, set *policydb.PeerGate) ask.PeerGate {
	gate, fields := outbound, []string{}
	var updatedAt *time.Time
	if g.Direction == federation.Inbound {
		gate = federation.InboundGate()
	}
	if set != nil {
		gate, fields, updatedAt = set.Over(gate), setFields(set.GateSetting), &set.UpdatedAt
	}
	return ask.PeerGate{
		Peer: g.Peer, Direction: g.Direction, Known: known, MinSeverity: gate.MinSeverity,
		Sources: orEmpty(gate.Sources), ExceptSources: orEmpty(gate.ExceptSources), StripIOCs: orEmpty(gate.StripIOCs),
		Set: fields, UpdatedAt: updatedAt,
	}
}

// setFields returns the API names of the fields that are set.
func setFields(s federation.GateSetting) []string {
	names := []string{}
	for _, f := range []struct {
		name  string
		isSet bool
	}{
		{"min_severity", s.MinSeverity != ""}, {"sources", len(s.Sources) > 0},
		{"except_sources", len(s.ExceptSources) > 0}, {"strip_iocs", len(s.StripIOCs) > 0},
	} {
		if f.isSet {
			names = append(names, f.name)
		}
	}
	return names
}

// orEmpty returns the list. For nil, it returns an empty list, because JSON would encode nil as null.
func orEmpty[T any](list []T) []T {
	if list == nil {
		return []T{}
	}
	return list
}
