// Package policyeffect computes what a policy does: the severities that it sets, its effect on the last alerts of a
// site, and its changes compared with another policy.
package policyeffect

import (
	"slices"

	"github.com/auroramesh/auroramesh/internal/alert/mute"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// SeverityRules are severity rules that are compared with many alerts.
type SeverityRules struct {
	rules mute.Matcher
	set   []federation.Severity
}

// NewSeverityRules returns the given rules in a form that is fast to compare with alerts.
func NewSeverityRules(rules []federation.SeverityRule) SeverityRules {
	patterns := make([]federation.MuteRule, len(rules))
	all := SeverityRules{set: make([]federation.Severity, len(rules))}
	for i, r := range rules {
		patterns[i], all.set[i] = federation.MuteRule{NewMuteRule: r.Pattern()}, r.Set
	}
	all.rules = mute.Rules(patterns)
	return all
}

// Severity returns the severity of an alert according to the first rule that matches. Without such a rule, it is the
// severity of the alert.
//
// The values that only released versions find in the record count if they lead to a higher severity. The alert does not
// show them, so they never lower it. The same holds for a [federation.PossibleProxy].
func (r SeverityRules) Severity(a federation.Alert) federation.Severity {
	shown := r.firstMatch(a, federation.Tracking{})
	t := a.Tracking
	t.FormerAssets = slices.Concat(t.FormerAssets, a.PossibleProxies())
	if t.FormerTitle != "" || len(t.FormerAssets)+len(t.FormerIOCs) > 0 {
		if former := r.firstMatch(a, t); former.Rank() > shown.Rank() {
			return former
		}
	}
	return shown
}

// Applied returns the severity that a site gives to a new alert. A rule that raises the severity applies only if the
// policy may widen, because it can share more alerts.
func (r SeverityRules) Applied(a federation.Alert, mayWiden bool) federation.Severity {
	if s := r.Severity(a); mayWiden || s.Rank() < a.Severity.Rank() {
		return s
	}
	return a.Severity
}

func (r SeverityRules) firstMatch(a federation.Alert, former federation.Tracking) federation.Severity {
	if i := r.rules.Index(a, former); i >= 0 {
		return r.set[i]
	}
	return a.Severity
}
