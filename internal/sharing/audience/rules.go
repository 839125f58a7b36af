package audience

import (
	"maps"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// Rules are the outbound gates of a site, as it has last seen them. It compares them with its present gates, and so
// notices a stricter one whether that comes from a person, a policy or a setting. They never leave the site.
type Rules struct {
	// Number increases with each change, like [Statement.Number].
	Number  int64                      `json:"number"`
	Default rule                       `json:"default"`
	Peers   map[federation.SiteID]rule `json:"peers,omitempty"` // those that differ from Default
}

type rule struct {
	Gate  federation.Gate `json:"gate"`
	Since int64           `json:"since"` // number of the last change that made the gate stricter
	// Widened is the number of the last change after which the gate admits more, or 0.
	Widened int64 `json:"widened,omitempty"`
}

func (r rule) equal(o rule) bool {
	return r.Since == o.Since && r.Widened == o.Widened && r.Gate.Equal(o.Gate)
}

// WidenedAt returns when the gate of a peer has last become wider, or zero.
func (r Rules) WidenedAt(peer federation.SiteID) time.Time {
	if number := r.of(peer).Widened; number > 0 {
		return time.UnixMicro(number).UTC()
	}
	return time.Time{}
}

// ProvenSeverity returns the severity that an alert must have had if a peer has got it. It is empty if the gate has
// become stricter since the alert was raised, because the present gate then proves nothing.
func (r Rules) ProvenSeverity(peer federation.SiteID, raisedAt time.Time) federation.Severity {
	if r.IsStricterSince(peer, raisedAt) {
		return ""
	}
	return r.of(peer).Gate.MinSeverity
}

// IsStricterSince reports whether the gate of a peer has become stricter after a time.
func (r Rules) IsStricterSince(peer federation.SiteID, at time.Time) bool {
	return r.of(peer).Since > at.UnixMicro()
}

func (r Rules) of(peer federation.SiteID) rule {
	if own, ok := r.Peers[peer]; ok {
		return own
	}
	return r.Default
}

// Next returns the rules with the present gates. Their number stays the same if nothing has changed.
//
// A site that has lost its rules cannot tell which gates have become stricter, so all count as such.
func (r Rules) Next(gates federation.Gates, at time.Time) Rules {
	next := Rules{Number: max(r.Number+1, gates.Rules+1, at.UnixMicro()), Peers: map[federation.SiteID]rule{}}
	isLost := r.Number == 0 || r.Number < gates.Rules
	change := func(was rule, now federation.Gate) rule {
		now.Closed = now.Closed || gates.Default.Hold == federation.HoldLost
		if isLost || isStricter(now, was.Gate) {
			was.Since = next.Number
		}
		if r.Number > 0 && AdmitsMore(now, was.Gate) {
			was.Widened = next.Number
		}
		was.Gate = now.WithoutHold()
		return was
	}
	next.Default = change(r.Default, gates.Default)
	for _, peer := range slices.AppendSeq(slices.Collect(maps.Keys(gates.Peers)), maps.Keys(r.Peers)) {
		if own := change(r.of(peer), gates.For(peer)); !own.equal(next.Default) {
			next.Peers[peer] = own
		}
	}
	if next.Default.equal(r.Default) && maps.EqualFunc(next.Peers, r.Peers, rule.equal) {
		return r
	}
	return next
}

// isStricter reports whether a gate may reject or strip something that an earlier one has admitted.
func isStricter(g, earlier federation.Gate) bool {
	return !isSubset(earlier.Severities(), g.Severities()) ||
		!isSubset(g.ExceptSources, earlier.ExceptSources) || !isSubset(g.StripIOCs, earlier.StripIOCs) ||
		len(g.Sources) > 0 && (len(earlier.Sources) == 0 || !isSubset(earlier.Sources, g.Sources))
}

// AdmitsMore reports whether a gate may admit an alert that an earlier one has rejected. It ignores holds.
func AdmitsMore(g, earlier federation.Gate) bool {
	earlier.StripIOCs = nil
	return isStricter(earlier, g)
}

func isSubset[T comparable](part, all []T) bool {
	return !slices.ContainsFunc(part, func(v T) bool { return !slices.Contains(all, v) })
}

// Statement returns the statement of a site that knows the given sites. It has no number yet.
func (r Rules) Statement(sites []federation.Site, holds bool) Statement {
	s := Statement{Rules: r.Number, Holds: holds, Peers: map[federation.SiteID]int64{}}
	for _, site := range sites {
		if !site.Local && !site.Revoked && len(s.Peers) < federation.MaxPassesFor {
			s.Peers[site.ID] = r.of(site.ID).Since
		}
	}
	return s
}
