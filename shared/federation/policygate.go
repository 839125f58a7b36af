package federation

import (
	"fmt"
	"slices"
	"strings"
)

// PolicyGate is the gate of the policy in force at a site.
type PolicyGate struct {
	Number int64 // of the policy
	GateSetting
	// MayWiden means that the minimum severity of the policy replaces the default one of the site.
	MayWiden bool
}

// Default returns the default gate of a site on which its gates for single peers are based. A nil policy changes
// nothing.
func (p *PolicyGate) Default(own Gate) Gate {
	if p != nil && p.MayWiden && p.MinSeverity != "" {
		own.MinSeverity = p.MinSeverity
	}
	return own
}

// appliedPolicy says which policy restricts a gate.
type appliedPolicy struct {
	gate PolicyGate
	own  Gate // without the policy
}

// Under returns the gate with the restrictions of a policy: an alert passes only if the gate and the policy admit it,
// and both remove their types of IOCs. A nil policy changes nothing.
func (g Gate) Under(p *PolicyGate) Gate {
	if p == nil {
		return g
	}
	own := g
	if g.MinSeverity.Valid() && p.MinSeverity.Rank() > g.MinSeverity.Rank() {
		g.MinSeverity = p.MinSeverity
	}
	except := slices.Concat(g.ExceptSources, p.ExceptSources)
	if len(g.Sources) == 0 {
		g.Sources = p.Sources
	} else if len(p.Sources) > 0 {
		isShared := func(source string) bool { return slices.Contains(p.Sources, source) }
		if slices.ContainsFunc(g.Sources, isShared) {
			g.Sources = slices.DeleteFunc(slices.Clone(g.Sources), func(source string) bool { return !isShared(source) })
		} else { // an empty list would admit every source
			except = append(except, g.Sources...)
		}
	}
	g.ExceptSources, g.StripIOCs = sorted(except), sorted(slices.Concat(g.StripIOCs, p.StripIOCs))
	g.policy = &appliedPolicy{*p, own}
	return g
}

// Policy returns the policy that restricts the gate, or nil.
func (g Gate) Policy() *PolicyGate {
	if g.policy == nil {
		return nil
	}
	return &g.policy.gate
}

// WithoutPolicy returns the gate without the restrictions of a policy.
func (g Gate) WithoutPolicy() Gate {
	if g.policy == nil {
		return g
	}
	return g.policy.own
}

// explain adds the number of the policy to the reason if only the policy rejects an alert.
func (g Gate) explain(d Decision, s Severity, t TLP, source string) Decision {
	if !d.Admitted && g.policy != nil && g.policy.own.decide(s, t, source).Admitted {
		d.Reason = fmt.Sprintf("policy %d: %s", g.policy.gate.Number, d.Reason)
	}
	return d
}

// IsStricter reports whether the site itself rejects alerts or removes types of IOCs that the policy permits. It is
// false without a policy.
func (g Gate) IsStricter() bool {
	if g.policy == nil {
		return false
	}
	p := g.policy.gate.GateSetting
	return !g.WithoutHold().Equal(p.Canonical().Over(Gate{MinSeverity: p.minSeverity(g)}))
}

// minSeverity returns the minimum severity of the setting, or that of a gate if the setting has none.
func (s GateSetting) minSeverity(g Gate) Severity {
	if s.MinSeverity != "" {
		return s.MinSeverity
	}
	return g.MinSeverity
}

// AreStricter reports whether [Gate.IsStricter] is true for the gate of any peer.
func (g Gates) AreStricter() bool {
	if g.Default.IsStricter() {
		return true
	}
	for _, gate := range g.Peers {
		if gate.IsStricter() {
			return true
		}
	}
	return false
}

// PolicyEffect counts what a policy would do with the last alerts of a site.
type PolicyEffect struct {
	Alerts        int `json:"alerts"`         // alerts that were examined
	SharedToday   int `json:"shared_today"`   // those that the present rules share with at least one peer
	WithPolicy    int `json:"with_policy"`    // those that would be shared with at least one peer
	NotAllowed    int `json:"not_allowed"`    // those that the policy would share, but not the settings of the site
	Muted         int `json:"muted"`          // those that the mute rules of the policy would hide
	OtherSeverity int `json:"other_severity"` // those that would have another severity
}

// PolicyChange is a difference between two policies.
type PolicyChange struct {
	// Part is the field of the policy: gate, severity, mute, allow_lists or sensor_files.
	Part string `json:"part"`
	Text string `json:"text"`
	// Removed means that the text no longer applies.
	Removed bool `json:"removed"`
}

// Describe returns a phrase for each rule of the gate, for example "source lab is excluded".
func (s GateSetting) Describe() (all []string) {
	if s.MinSeverity != "" {
		all = append(all, "severity "+string(s.MinSeverity)+" or worse")
	}
	if len(s.Sources) > 0 {
		all = append(all, "only source "+strings.Join(s.Sources, ", "))
	}
	for _, source := range s.ExceptSources {
		all = append(all, "source "+source+" is excluded")
	}
	for _, t := range s.StripIOCs {
		all = append(all, "IOCs of the type "+string(t)+" are removed")
	}
	return all
}
