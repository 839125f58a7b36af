package federation

import (
	"time"

	"github.com/auroramesh/auroramesh/shared/fault"
)

// RosterState describes the roster of a site: the list of hubs and revocations that the authority has signed.
type RosterState struct {
	// ID and Number identify the roster. They are empty if the site has none.
	ID     string `json:"id,omitempty"`
	Number int    `json:"number,omitempty"`
	// Enforced is set when the site has deleted the consumers of the revoked sites.
	Enforced bool `json:"enforced,omitempty"`
	// Applied is set when the NATS server of the site uses the addresses and users in the roster.
	Applied bool `json:"applied,omitempty"`
	// OldAddress is set while the site depends on a former address of the primary.
	OldAddress bool `json:"old_address,omitempty"`
	// StandbyUnreached is set while the site cannot complete a handshake with the standby in this roster.
	StandbyUnreached bool `json:"standby_unreached,omitempty"`
	// PrimaryUnreached is set while the site uses the standby, and cannot complete a handshake with the primary.
	PrimaryUnreached bool `json:"primary_unreached,omitempty"`
	// ValidUntil is the time at which the newest certificate of the site expires. It is zero for a primary without relays.
	ValidUntil time.Time `json:"valid_until,omitzero"`
}

func (s RosterState) check(wrong *fault.Fields) {
	checkText(wrong, "roster.id", s.ID, 0, 64)
	if s.Number < 0 {
		wrong.Add("roster.number", itoa(s.Number), "a whole number from 0")
	}
}
