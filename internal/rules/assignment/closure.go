package assignment

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// Closes reports whether an alert with this status is closed.
func Closes(s federation.AlertStatus) bool {
	return s == federation.Resolved || s == federation.FalsePositive
}

// StatusOf returns the body of a change of the status. It is empty for any other entry.
func StatusOf(e federation.Entry) (body federation.StatusBody) {
	if e.Kind != federation.EntryStatus || json.Unmarshal(e.Body, &body) != nil {
		return federation.StatusBody{}
	}
	return body
}

// MarkedStatus is the body of a change of the status. Version 0.4.0 neither writes nor reads the mark.
type MarkedStatus struct {
	federation.StatusBody
	// ByKey is set if the author is not the person with this name, but an API key.
	ByKey bool `json:"by_key,omitempty"`
	// ByProgram is set for any API key at a site whose people have accounts. Version 0.5.0 does not write it.
	ByProgram bool `json:"by_program,omitempty"`
}

// Cover lists the peers that cover for a site, separated by commas.
type Cover string

// Sites returns the peers.
func (c Cover) Sites() (all []federation.SiteID) {
	for id := range strings.FieldsSeq(strings.ReplaceAll(string(c), ",", " ")) {
		all = append(all, federation.SiteID(id))
	}
	return all
}

// mayDecide reports whether the author of a change is the person whom the origin has chosen, or any person at a peer
// that covers for it.
func mayDecide(origin federation.SiteID, cover Cover, timeline []federation.Entry, change federation.Entry) bool {
	var body MarkedStatus
	if json.Unmarshal(change.Body, &body) != nil || body.ByKey {
		return false
	}
	isPerson := change.Person != "" && !change.IsByFunction() && !body.ByProgram
	return isPerson && slices.Contains(cover.Sites(), change.Site) ||
		Person{change.Person, change.Site}.IsChosenBy(origin, timeline)
}

// IsOpenAtOrigin reports whether an alert of a peer still needs work there.
func IsOpenAtOrigin(a federation.Alert) bool {
	return a.Origin != nil && a.Retraction == nil && !Closes(a.Origin.Status)
}

// lastStatus returns the last change of the status at a site, or an empty entry.
func lastStatus(site federation.SiteID, timeline []federation.Entry) federation.Entry {
	for _, e := range slices.Backward(timeline) {
		if e.Site == site && e.Kind == federation.EntryStatus {
			return e
		}
	}
	return federation.Entry{}
}

// StatusAtOrigin returns the status that an alert gets at its origin because of a change of the status at a peer, or
// nothing. The person whom the origin has chosen can close the alert, and correct or undo this closure. So can the
// people of a peer that covers for it.
func StatusAtOrigin(origin federation.SiteID, cover Cover, a federation.Alert, timeline []federation.Entry,
	change federation.Entry) federation.AlertStatus {
	author, to := Person{change.Person, change.Site}, StatusOf(change).To
	if !to.Valid() || to == a.Status || to != StatusOf(lastStatus(change.Site, timeline)).To ||
		!mayDecide(origin, cover, timeline, change) {
		return ""
	}
	// The origin writes such a change in the name of the person or, if they had not signed in, of their site.
	isForAuthor := func(e federation.Entry) bool {
		return e.Person == string(author.Site) || author.IsNamed(e.Person, origin)
	}
	if Closes(a.Status) {
		if last := lastStatus(origin, timeline); isForAuthor(last) && StatusOf(last).To == a.Status {
			return to
		}
		return ""
	}
	isReopened := slices.ContainsFunc(timeline, func(e federation.Entry) bool { // which the author had not seen
		return e.Site == origin && e.Order >= change.Order && Closes(StatusOf(e).From) && !isForAuthor(e)
	})
	if !Closes(to) || isReopened || a.Attention != nil && a.Attention.At.After(change.At) {
		return ""
	}
	return to
}

// Closure is a status that alerts get at their origin, because one author has asked for it with the same words.
type Closure struct {
	Request federation.Entry // about the first alert
	To      federation.AlertStatus
	Alerts  []federation.Alert
	// IsOfNamedSite is set if the origin has named the site that asks: for the owner of the alerts, as its cover, or by
	// offering it their case.
	IsOfNamedSite bool
}

// Closers says whose closures count at the origin of an alert. It is the value of FEDERATION_PEERS_MAY_CLOSE.
type Closers string

// The values of [Closers].
const (
	NoPeer     Closers = "false"
	NamedPeers Closers = "named" // see [Closure.IsOfNamedSite]
	AnyPeer    Closers = "true"  // also the case of a site that the origin has not named
)

// Valid reports whether the value is known.
func (who Closers) Valid() bool { return who == NoPeer || who == NamedPeers || who == AnyPeer }

// Permits reports whether a closure counts.
func (who Closers) Permits(c Closure) bool {
	return who == AnyPeer || (who == NamedPeers && c.IsOfNamedSite)
}
