package federation

import (
	"fmt"
	"slices"
	"strings"
	"time"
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

// Severity returns the severity that the site gives to a new alert. A rule that raises the severity applies only if the
// policy may widen, because it can share more alerts.
func (p PolicyGate) Severity(rules SeverityRules, a Alert) Severity {
	if s := rules.Severity(a); p.MayWiden || s.Rank() < a.Severity.Rank() {
		return s
	}
	return a.Severity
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

// PolicyTrial compares the present rules of a site with those of another policy.
type PolicyTrial struct {
	severity    SeverityRules
	gate        PolicyGate
	mute        MuteRules
	today, next Gates
	policy      Gate
	// replaced contains the IDs of the mute rules of the policy in force, which would end.
	replaced []string
	Effect   PolicyEffect
}

// NewPolicyTrial returns a trial of a policy at the given time. The parameters today and next are the outbound gates
// without and with the policy, and replaced are the mute rules of the policy in force.
func NewPolicyTrial(p Policy, today, next Gates, replaced []MuteRule, mayWiden bool, now time.Time) *PolicyTrial {
	t := &PolicyTrial{severity: NewSeverityRules(p.Severity), gate: PolicyGate{MayWiden: mayWiden},
		today: today, next: next,
		policy: p.Gate.Over(Gate{MinSeverity: p.Gate.minSeverity(next.Default)})}
	var rules []MuteRule
	for i, r := range p.Mute {
		if r.Until.After(now) {
			rules = append(rules, MuteRule{ID: "mute " + itoa(i), NewMuteRule: r})
		}
	}
	t.mute = NewMuteRules(rules)
	for _, r := range replaced {
		t.replaced = append(t.replaced, r.ID)
	}
	return t
}

// MatchNetworks sets the matcher for the networks in the mute rules; see [MuteRules.WithNetworks].
func (t *PolicyTrial) MatchNetworks(network NetworkMatcher) { t.mute = t.mute.WithNetworks(network) }

// Add counts one alert of the site, for the people of this site.
func (t *PolicyTrial) Add(a Alert) { t.add(a, t.severity, t.mute) }

// AddFor counts one alert of the site for a peer, as a search would. An alert that is not severe enough counts if
// reportNotShared is set. It is compared with the gates but not with the rules, whose patterns could narrow down its
// content.
func (t *PolicyTrial) AddFor(peer Audience, a Alert, reportNotShared bool) {
	switch seen, d := peer.See(a); {
	case d.Admitted:
		t.Add(seen)
	case d.isCounted() && reportNotShared && peer.gate.isNoise(a):
		t.add(a, SeverityRules{}, nil)
	}
}

func (t *PolicyTrial) add(a Alert, severity SeverityRules, mute MuteRules) {
	t.Effect.Alerts++
	if a.SharedSeverity.Valid() { // with which the gates decided about it
		a.Severity = a.SharedSeverity
	}
	wanted, applied := severity.Severity(a), t.gate.Severity(severity, a)
	if applied != a.Severity {
		t.Effect.OtherSeverity++
	}
	isMuted := mute.Match(a) != ""
	if isMuted {
		t.Effect.Muted++
	}
	if a.Withheld() {
		return
	}
	if !a.IsMuted() && t.today.sharesAny(a.Severity, a) {
		t.Effect.SharedToday++
	}
	switch {
	case isMuted, a.IsMuted() && !slices.Contains(t.replaced, a.MutedBy):
	case t.next.sharesAny(applied, a):
		t.Effect.WithPolicy++
	case t.policy.decide(wanted, a.TLP, a.Source).Admitted:
		t.Effect.NotAllowed++
	}
}

// sharesAny reports whether an alert with the given severity passes the gate of any peer.
func (g Gates) sharesAny(s Severity, a Alert) bool {
	if len(g.Peers) == 0 {
		return g.Default.decide(s, a.TLP, a.Source).Admitted
	}
	for _, gate := range g.Peers {
		if gate.decide(s, a.TLP, a.Source).Admitted {
			return true
		}
	}
	return false
}

// PolicyChange is a difference between two policies.
type PolicyChange struct {
	// Part is the field of the policy: gate, severity, mute, allow_lists or sensor_files.
	Part string `json:"part"`
	Text string `json:"text"`
	// Removed means that the text no longer applies.
	Removed bool `json:"removed"`
}

// ChangesFrom returns what the policy changes compared with an earlier one. Mute rules that have ended before the given
// time are marked, because they hide nothing.
func (p Policy) ChangesFrom(old Policy, now time.Time) []PolicyChange {
	changes := []PolicyChange{}
	compare := func(part string, before, after []string) {
		known := len(changes)
		for _, text := range after {
			if !slices.Contains(before, text) {
				changes = append(changes, PolicyChange{Part: part, Text: text})
			}
		}
		for _, text := range before {
			if !slices.Contains(after, text) {
				changes = append(changes, PolicyChange{Part: part, Text: text, Removed: true})
			}
		}
		if part == "severity" && len(changes) == known && !slices.Equal(before, after) {
			// the first rule that matches decides
			changes = append(changes, PolicyChange{Part: part, Text: "the rules have another order"})
		}
	}
	muted := func(rules []NewMuteRule) (all []string) {
		for _, r := range rules {
			all = append(all, r.describe(now))
		}
		return all
	}
	compare("gate", old.Gate.Describe(), p.Gate.Describe())
	compare("severity", describeAll(old.Severity), describeAll(p.Severity))
	compare("mute", muted(old.Mute), muted(p.Mute))
	compare("allow_lists", old.AllowLists, p.AllowLists)
	compare("sensor_files", old.SensorFiles, p.SensorFiles)
	return changes
}

// ChangedFiles returns a change for each allow list and each sensor file that an earlier policy had with other content.
// The parameters are the files of both policies.
func (p Policy) ChangedFiles(old, files []PolicyFile) (changes []PolicyChange) {
	for _, f := range files {
		part := "sensor_files"
		if slices.Contains(p.AllowLists, f.Path) {
			part = "allow_lists"
		}
		isChanged := func(o PolicyFile) bool { return o.Path == f.Path && o.SHA256 != f.SHA256 }
		if f.Path != PolicyRulesFile && slices.ContainsFunc(old, isChanged) {
			changes = append(changes, PolicyChange{Part: part, Text: f.Path + " has new content"})
		}
	}
	return changes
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

func describeAll(rules []SeverityRule) (all []string) {
	for _, r := range rules {
		all = append(all, r.describe())
	}
	return all
}

func describeFields(fields []MuteField) string {
	all := make([]string, len(fields))
	for i, f := range fields {
		all[i] = f.Name + " " + f.Pattern
	}
	return strings.Join(all, ", ")
}

func (r SeverityRule) describe() string { return describeFields(r.Fields()) + " is " + string(r.Set) }

func (n NewMuteRule) describe(now time.Time) string {
	end := " until "
	if !n.Until.After(now) {
		end = " has ended on "
	}
	if n.HasLimit() {
		end = ", up to the severity " + string(n.MaxSeverity) + "," + end
	}
	return describeFields(n.Fields()) + end + n.Until.Format("2 Jan 2006") + " (" + n.Reason + ")"
}
