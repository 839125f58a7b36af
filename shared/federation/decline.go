package federation

import (
	"bytes"
	"encoding/json"
)

// Decline is the body of a note with which an origin answers a closure that does not count there, because its author
// has not seen enough. The alert then needs work again at the site of the closure. Older versions show only the text.
type Decline struct {
	Site  SiteID `json:"declined"` // the first field marks the note
	Order int64  `json:"order"`    // of the entry that has asked for the closure
	NoteBody
}

// DeclinePrefix begins the body of a [Decline].
const DeclinePrefix = `{"declined":`

// IsDecline reports whether the origin of an alert has declined a closure with the entry.
func (e Entry) IsDecline() bool {
	origin, _, isAlert := e.Alert()
	return isAlert && e.Site == origin && e.Kind == EntryNote && bytes.HasPrefix(e.Body, []byte(DeclinePrefix))
}

// Decline returns the body of an entry that declines a closure. It is the zero value for any other entry.
func (e Entry) Decline() (d Decline) {
	if !e.IsDecline() || json.Unmarshal(e.Body, &d) != nil {
		return Decline{}
	}
	return d
}
