package ask

import (
	"github.com/auroramesh/auroramesh/internal/kit/uuids"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Endpoints of the function "policy".
var (
	MuteRules = Endpoint[None, MuteRuleList]{
		Function: Policy, Name: "mutes", Doc: "list the mute rules of this site, newest first",
	}
	AddMuteRule = Endpoint[federation.NewMuteRule, federation.MuteRule]{
		Function: Policy, Name: "addmute", Doc: "hide matching alerts from the queue until a date",
	}
	DeleteMuteRule = Endpoint[MuteRuleID, federation.MuteRule]{
		Function: Policy, Name: "deletemute", Doc: "delete a mute rule and return its open alerts to the queue",
	}
	PreviewMuteRule = Endpoint[MutePattern, federation.MutePreview]{
		Function: Policy, Name: "previewmute", Doc: "return which alerts a mute rule would hide, without storing it",
	}
)

// MuteRuleList contains the mute rules of a site, newest first.
type MuteRuleList struct {
	Items []federation.MuteRule `json:"items"`
}

// MuteRuleID identifies a mute rule.
type MuteRuleID struct {
	ID string `json:"id"`
}

// Validate returns a NotFound error for an ID that no mute rule can have.
func (m MuteRuleID) Validate() error {
	if !uuids.IsValid(m.ID) {
		return fault.New(fault.NotFound, "mute rule %q not found at this site", m.ID)
	}
	return nil
}

// MutePattern is a mute rule that needs no reason and no end, because it is not stored.
type MutePattern struct {
	Rule federation.NewMuteRule `json:"rule"`
}

// Validate returns the errors of [federation.NewMuteRule.ValidatePattern].
func (m MutePattern) Validate() error { return m.Rule.ValidatePattern() }
