// Package peermute keeps mute rules with an origin from replicas of version 0.4.0 and older, which would ignore the
// origin and mute the alerts of their own site.
package peermute

import (
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// Add is [ask.AddMuteRule] on a subject that those replicas do not have.
var Add = function.Endpoint[federation.NewMuteRule, federation.MuteRule]{
	Function: ask.AddMuteRule.Function, Name: "mute-peer", Doc: "hide matching alerts of a peer at this site",
}

// AddEndpoint returns the endpoint that adds a rule.
func AddEndpoint(n federation.NewMuteRule) function.Endpoint[federation.NewMuteRule, federation.MuteRule] {
	if n.Origin != "" {
		return Add
	}
	return ask.AddMuteRule
}
