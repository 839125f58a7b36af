package ask

import (
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// LinkHistory is the endpoint that returns the status history of a link.
var LinkHistory = Endpoint[HistoryOf, federation.History]{
	Function: "topologyquery", Name: "history", Doc: "return the transitions and availability of a link",
}

// LinkLatency is the endpoint that returns the round-trip times of a link.
var LinkLatency = Endpoint[HistoryOf, federation.LatencyHistory]{
	Function: "topologyquery", Name: "latency", Doc: "return the round-trip times of a link as measured by this site",
}

// Limits of the length of a history, in hours. Status changes are stored for at least MaxHistoryHours.
const (
	DefaultHistoryHours = 24
	MaxHistoryHours     = 90 * 24
)

// MaxLinkID is the longest accepted link ID, in characters.
const MaxLinkID = 200

// HistoryOf selects a link and the length of its history.
type HistoryOf struct {
	LinkID string `json:"link_id"`
	Hours  int    `json:"hours"` // 0: DefaultHistoryHours
}

// Validate returns a NotFound error for an ID that no link can have, and an error for a length out of range.
func (h HistoryOf) Validate() error {
	if h.LinkID == "" || !validText(h.LinkID, MaxLinkID) {
		return &fault.Error{Code: fault.NotFound, Message: "there is no link with this id"}
	}
	var wrong fault.Fields
	if h.Hours < 0 || h.Hours > MaxHistoryHours {
		wrong.Add("hours", itoa(h.Hours), "a whole number from 1 to "+itoa(MaxHistoryHours))
	}
	return wrong.Err("the request is not valid")
}
