package policyeffect

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/auroramesh/auroramesh/internal/alert/mute"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Trial compares the present rules of a site with those of another policy.
type Trial struct {
	severity    SeverityRules
	mayWiden    bool
	mutes       mute.Matcher
	today, next federation.Gates
	policy      federation.Gate
	// replaced contains the IDs of the mute rules of the policy in force, which would end.
	replaced []string
	Effect   federation.PolicyEffect
}

// NewTrial returns a trial of a policy at the given time. The parameters today and next are the outbound gates
// without and with the policy, and replaced are the mute rules of the policy in force.
func NewTrial(p federation.Policy, today, next federation.Gates, replaced []federation.MuteRule, mayWiden bool,
	now time.Time) *Trial {
	t := &Trial{severity: NewSeverityRules(p.Severity), mayWiden: mayWiden,
		today: today, next: next,
		policy: p.Gate.Over(federation.Gate{MinSeverity: cmp.Or(p.Gate.MinSeverity, next.Default.MinSeverity)})}
	var rules []federation.MuteRule
	for i, r := range p.Mute {
		if r.Until.After(now) {
			rules = append(rules, federation.MuteRule{ID: "mute " + strconv.Itoa(i), NewMuteRule: r})
		}
	}
	t.mutes = mute.Rules(rules)
	for _, r := range replaced {
		t.replaced = append(t.replaced, r.ID)
	}
	return t
}

// Add counts one alert of the site, for the people of this site.
func (t *Trial) Add(a federation.Alert) { t.add(a, t.severity, t.mutes) }

// AddFor counts one alert of the site for the peer with the given gate, as a search would. An alert that is not severe
// enough counts if reportNotShared is set. It is compared with the gates but not with the rules, whose patterns could
// narrow down its content.
func (t *Trial) AddFor(gate federation.Gate, a federation.Alert, reportNotShared bool) {
	switch seen, d := federation.PeerAudience(gate).See(a); {
	case d.Admitted:
		t.Add(seen)
	case reportNotShared && gate.CountsAsNotShared(a, d):
		t.add(a, SeverityRules{}, nil)
	}
}

func (t *Trial) add(a federation.Alert, severity SeverityRules, mutes mute.Matcher) {
	t.Effect.Alerts++
	if a.SharedSeverity.Valid() { // with which the gates decided about it
		a.Severity = a.SharedSeverity
	}
	wanted, applied := severity.Severity(a), severity.Applied(a, t.mayWiden)
	if applied != a.Severity {
		t.Effect.OtherSeverity++
	}
	isMuted := mutes.Match(a) != ""
	if isMuted {
		t.Effect.Muted++
	}
	if a.Withheld() {
		return
	}
	if !a.IsMuted() && sharesAny(t.today, a.Severity, a) {
		t.Effect.SharedToday++
	}
	switch {
	case isMuted, a.IsMuted() && !slices.Contains(t.replaced, a.MutedBy):
	case sharesAny(t.next, applied, a):
		t.Effect.WithPolicy++
	case t.policy.Decide(wanted, a.TLP, a.Source).Admitted:
		t.Effect.NotAllowed++
	}
}

// sharesAny reports whether an alert with the given severity passes the gate of any peer.
func sharesAny(g federation.Gates, s federation.Severity, a federation.Alert) bool {
	if len(g.Peers) == 0 {
		return g.Default.Decide(s, a.TLP, a.Source).Admitted
	}
	for _, gate := range g.Peers {
		if gate.Decide(s, a.TLP, a.Source).Admitted {
			return true
		}
	}
	return false
}
