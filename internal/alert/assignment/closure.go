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
	// Seen is set if the change closes the alert of a peer. Version 0.6.0 does not write it.
	Seen *Seen `json:"seen,omitempty"`
}

// Seen is what a site has had of the alert of a peer when it closed the alert.
type Seen struct {
	federation.Seen
	// OriginOrder is the highest order among the entries of the origin about the alert.
	OriginOrder int64 `json:"origin_order,omitempty"`
}

// SeenIn returns [MarkedStatus.Seen] of an entry, which can be nil.
func SeenIn(change federation.Entry) *Seen {
	var body MarkedStatus
	if json.Unmarshal(change.Body, &body) != nil {
		return nil
	}
	return body.Seen
}

// WithoutSeen returns the start of the body of a closure, which is the same for the alerts of one change.
func WithoutSeen(body string) string {
	start, _, _ := strings.Cut(body, `,"seen":`)
	return start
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

// LastStatus returns the last change of the status at a site, or an empty entry.
func LastStatus(site federation.SiteID, timeline []federation.Entry) federation.Entry {
	for _, e := range slices.Backward(timeline) {
		if e.Site == site && e.Kind == federation.EntryStatus {
			return e
		}
	}
	return federation.Entry{}
}

// Work is an alert at its origin, with the work on it.
type Work struct {
	Origin   federation.SiteID
	Alert    federation.Alert
	Timeline []federation.Entry
	// IsInOtherCase is set if the alert is in an open case in which the author of a closure does not participate.
	IsInOtherCase bool
}

// Status returns the status that the alert gets because of a change of the status at a peer, or nothing. The person
// whom the origin has chosen can close the alert, and correct or undo this closure. So can the people of a peer that
// covers for it. declined is the reason if such a closure does not count, because its author has not seen enough.
func (w Work) Status(cover Cover, change federation.Entry) (to federation.AlertStatus, declined string) {
	to = StatusOf(change).To
	isLatest := to == StatusOf(LastStatus(change.Site, w.Timeline)).To
	if !to.Valid() || to == w.Alert.Status || !isLatest || !mayDecide(w.Origin, cover, w.Timeline, change) {
		return "", ""
	}
	if Closes(w.Alert.Status) {
		if last := LastStatus(w.Origin, w.Timeline); w.isFor(change, last) && StatusOf(last).To == w.Alert.Status {
			return to, ""
		}
		return "", ""
	}
	if !Closes(to) {
		return "", ""
	}
	if declined = w.unseen(change); declined != "" {
		return "", declined
	}
	return to, ""
}

// isFor reports whether the origin has written an entry for the author of a change. It does so in the name of the
// person or, if they had not signed in, of their site.
func (w Work) isFor(change, e federation.Entry) bool {
	return e.Person == string(change.Site) || Person{change.Person, change.Site}.IsNamed(e.Person, w.Origin)
}

// unseen says what the author of a closure has not seen, or returns an empty text.
func (w Work) unseen(change federation.Entry) string {
	author := Person{change.Person, change.Site}
	isChosen := author.IsChosenBy(w.Origin, w.Timeline)
	seen := SeenIn(change)
	if seen == nil { // the entry of version 0.6.0 shows only that its author knew the alert, and their assignment
		seen = &Seen{Seen: w.Alert.LeastSeen()}
		if !w.isTaken(author) {
			seen.OriginOrder = change.Order - 1
		}
	}
	if worse := seen.Worsening(w.Alert); worse != "" {
		return worse
	}
	hasUnseenWork := w.IsInOtherCase && !isChosen
	for _, e := range w.Timeline {
		if e.Site != w.Origin || e.Order <= seen.OriginOrder || e.IsByFunction() || w.isFor(change, e) {
			continue
		}
		switch owner := ownerIn(e); {
		case author.IsNamed(owner, w.Origin): // the earlier work was handed over
			hasUnseenWork = false
		case owner != "", e.Kind == federation.EntryStatus, e.Kind == federation.EntryEvidence,
			e.Kind == federation.EntryNote && !e.IsDecline():
			hasUnseenWork = true
		}
	}
	if hasUnseenWork {
		return "somebody at " + string(w.Origin) + " has begun to work on the alert"
	}
	return ""
}

// isTaken reports whether the alert has a status beyond new, or another owner than a person.
func (w Work) isTaken(except Person) bool {
	isOther := func(o federation.Owner) bool { return !except.Is(o) }
	return w.Alert.Status != federation.New || slices.ContainsFunc(federation.Owners(w.Timeline), isOther)
}

// ownerIn returns the name to which an entry assigns its alert, or an empty text.
func ownerIn(e federation.Entry) string {
	var body federation.OwnerBody
	if e.Kind != federation.EntryOwner || json.Unmarshal(e.Body, &body) != nil {
		return ""
	}
	return body.Owner
}

// Closure is a status that alerts get at their origin, because one author has asked for it with the same words.
type Closure struct {
	Request federation.Entry // about the first alert
	To      federation.AlertStatus
	Alerts  []federation.Alert
	// IsPermitted is the result of [Closers.Permits].
	IsPermitted bool
}

// Closers says whose closures count at the origin of an alert. It is the value of FEDERATION_PEERS_MAY_CLOSE.
type Closers string

// The values of [Closers].
const (
	NoPeer     Closers = "false"
	NamedPeers Closers = "named" // the site of the owner, a cover, or a site that was offered the case
	AnyPeer    Closers = "true"  // also the case of a site that the origin has not named
)

// Valid reports whether the value is known.
func (who Closers) Valid() bool { return who == NoPeer || who == NamedPeers || who == AnyPeer }

// Permits reports whether the closure of a site counts, given whether the origin has named that site.
func (who Closers) Permits(isNamed bool) bool {
	return who == AnyPeer || (who == NamedPeers && isNamed)
}
