// Package peermute has the endpoint for mute rules with an origin. The gateway of version 0.6.0 calls it, and the
// policy function of that version expects it, so it must stay during upgrades.
package peermute

import (
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Add is [ask.AddMuteRule] for a rule with an origin.
var Add = ask.Endpoint[federation.NewMuteRule, federation.MuteRule]{
	Function: ask.AddMuteRule.Function, Name: "mute-peer", Doc: "hide matching alerts of a peer at this site",
}

// AddEndpoint returns the endpoint that adds a rule.
func AddEndpoint(n federation.NewMuteRule) ask.Endpoint[federation.NewMuteRule, federation.MuteRule] {
	if n.Origin != "" {
		return Add
	}
	return ask.AddMuteRule
}
