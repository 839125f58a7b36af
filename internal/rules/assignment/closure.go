package assignment

import (
	"encoding/json"
	"slices"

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
}

func isByKey(change federation.Entry) bool {
	var body MarkedStatus
	return json.Unmarshal(change.Body, &body) == nil && body.ByKey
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
// nothing. The person whom the origin has chosen can close the alert, and correct or undo this closure.
func StatusAtOrigin(origin federation.SiteID, a federation.Alert, timeline []federation.Entry,
	change federation.Entry) federation.AlertStatus {
	author, to := Person{change.Person, change.Site}, StatusOf(change).To
	if !to.Valid() || to == a.Status || to != StatusOf(lastStatus(change.Site, timeline)).To ||
		isByKey(change) || !author.IsChosenBy(origin, timeline) {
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
