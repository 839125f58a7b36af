// Package audience decides which sites may get an alert and its entries while its origin is away.
//
// The origin says this in advance, in two signed parts. Each version of an alert has a [federation.AlertAudience],
// which [Of] derives from the gates. The [Statement] of the origin lists its peers, and says which audiences still
// count for each. See docs/adr/0039-an-origin-signs-its-audience.md.
package audience

import (
	"slices"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// Of returns the audience for the message that sends a local alert to a peer, or to all peers if to is empty. The alert
// must have all its IOCs. The result is nil if the message lacks some of them.
func Of(gates federation.Gates, a federation.Alert, to federation.SiteID) *federation.AlertAudience {
	getsWhole := func(g federation.Gate) bool {
		return g.Admits(a).Admitted && (a.Withheld() || len(g.StripIOCs) == 0 || len(g.Stripped(a.IOCs)) == 0)
	}
	if gates.Rules == 0 || to != "" && !getsWhole(gates.For(to)) {
		return nil
	}
	byDefault := getsWhole(gates.Default)
	var others []federation.SiteID
	for peer, gate := range gates.Peers {
		if gates.Own(peer) && getsWhole(gate) != byDefault {
			others = append(others, peer)
		}
	}
	slices.Sort(others)
	switch {
	case len(others) > federation.MaxPassesFor, len(others) == 0 && !byDefault:
		return nil
	case byDefault:
		return &federation.AlertAudience{Rules: gates.Rules, Except: others}
	}
	return &federation.AlertAudience{Rules: gates.Rules, Only: others}
}

// Admits reports whether all given sites are in the audience of an alert. The audience may be nil.
func (s Statement) Admits(a *federation.AlertAudience, sites ...federation.SiteID) bool {
	return a != nil && !s.Holds && !slices.ContainsFunc(sites, func(site federation.SiteID) bool {
		since, isPeer := s.Peers[site]
		return !isPeer || a.Rules < since || slices.Contains(a.Except, site) ||
			len(a.Only) > 0 && !slices.Contains(a.Only, site)
	})
}

// ForwardsAlert reports whether a site may give a version of an alert to another one. A hold stops no retraction.
//
// The sender must be in the audience too, because the origin informs only these sites of a stricter label.
func (s Statement) ForwardsAlert(a *federation.AlertAudience, isRetraction bool, from, to federation.SiteID) bool {
	s.Holds = s.Holds && !isRetraction
	return s.Admits(a, to) && (isRetraction || s.Admits(a, from))
}

// ForwardsEntry reports whether a site may give an entry to another one in place of the origin that has made the
// statement. a is the audience of the alert that the entry is about, or nil.
func (s Statement) ForwardsEntry(e federation.Entry, a *federation.AlertAudience, from, to federation.SiteID) bool {
	origin, ok := OriginOf(e)
	_, _, isAlert := e.Alert()
	return ok && (!isAlert || e.Kind == federation.EntryErasure || to == origin || s.Admits(a, from, to))
}

// OriginOf returns the site that normally sends an entry to the others: the origin of its alert, or the author of its
// indicators. ok is false if no site may do so in its place.
func OriginOf(e federation.Entry) (origin federation.SiteID, ok bool) {
	if !e.TLP.Shareable() || e.IsErased() || e.Kind == federation.EntryPolicy {
		return "", false
	}
	if e.Kind == federation.EntryIndicator || e.Kind == federation.EntryIndicatorWithdrawn {
		author, ok := e.IndicatorAuthor()
		return author, ok && author == e.Site
	}
	origin, _, ok = e.Alert()
	return origin, ok
}
