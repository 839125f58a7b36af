package federation

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/shared/fault"
)

// Gate decides which alerts pass between a site and a peer in one direction. If MinSeverity is not a valid severity, no
// alert passes.
type Gate struct {
	// MinSeverity is the lowest severity with which an alert passes.
	MinSeverity Severity
	// Closed means that federation is off, so the gate rejects every alert.
	Closed bool
	// Sources lists the sources whose alerts pass. If it is empty, the alerts of every source pass.
	Sources []string
	// ExceptSources lists the sources whose alerts are rejected.
	ExceptSources []string
	// StripIOCs lists the types of IOCs that are removed from each alert that passes.
	StripIOCs []IOCType
	// Hold is set while the site holds its alerts, from all peers or from this one. The gate then admits only
	// retractions.
	Hold HoldReason `json:",omitempty"`
	// policy is the policy whose restrictions the other fields include, or nil.
	policy *appliedPolicy
}

// SharingRule is the rule that decided whether an alert passes a gate.
type SharingRule string

// The rules, in the order in which a gate applies them.
const (
	RuleFederationOff SharingRule = "federation_off" // the gate is closed
	RuleTLP           SharingRule = "tlp"            // the TLP label does not permit sharing
	RuleMuted         SharingRule = "muted"          // a mute rule hides the alert
	RuleMinSeverity   SharingRule = "min_severity"   // the severity is too low
	RuleSource        SharingRule = "source"         // the source is excluded
	RuleHolding       SharingRule = "holding"        // the site holds its alerts
	RuleAdmitted      SharingRule = "admitted"       // no rule rejects the alert
)

// SharingRules returns every rule in the order in which a gate applies them.
func SharingRules() []SharingRule {
	return []SharingRule{RuleFederationOff, RuleTLP, RuleMuted, RuleMinSeverity, RuleSource, RuleHolding, RuleAdmitted}
}

// Decision says whether an alert passes a gate, and why.
type Decision struct {
	Admitted bool        `json:"admitted"`
	Rule     SharingRule `json:"rule"`
	// Reason explains the decision in a sentence with the value and the limit.
	Reason string `json:"reason"`
}

// Decide returns whether an alert with the given severity, TLP label and source passes the gate, and why. Unknown
// severities and labels are rejected. An empty label counts as [DefaultTLP].
func (g Gate) Decide(s Severity, t TLP, source string) Decision {
	return g.explain(g.decide(s, t, source), s, t, source)
}

func (g Gate) decide(s Severity, t TLP, source string) Decision {
	t = t.OrDefault()
	reject := func(rule SharingRule, form string, args ...any) Decision {
		return Decision{Rule: rule, Reason: fmt.Sprintf(form, args...)}
	}
	switch {
	case g.Closed:
		return reject(RuleFederationOff, "federation is off at this site, so no alert is shared")
	case !t.Shareable():
		return reject(RuleTLP, "tlp %s must stay at its site; only %s may be shared", t, sharedTLPForm)
	case s == MutedSeverity:
		return reject(RuleMuted, "a mute rule hides the alert")
	case !g.MinSeverity.Valid():
		return reject(RuleMinSeverity, "the gate has no minimum severity, so it rejects every alert, including %s", s)
	case s.Rank() < g.MinSeverity.Rank():
		return reject(RuleMinSeverity, "severity %s is below the minimum %s", s, g.MinSeverity)
	case slices.Contains(g.ExceptSources, source):
		return reject(RuleSource, "source %s is excluded", source)
	case len(g.Sources) > 0 && !slices.Contains(g.Sources, source):
		return reject(RuleSource, "source %s is not one of the shared sources: %s", source,
			strings.Join(g.Sources, ", "))
	case g.Hold != "":
		return reject(RuleHolding, "%s", g.Hold.Effect())
	}
	return Decision{Admitted: true, Rule: RuleAdmitted,
		Reason: fmt.Sprintf("severity %s is at least %s, and tlp %s may be shared", s, g.MinSeverity, t)}
}

// Admits decides whether a version of a local alert is shared. If an earlier version was allowed to leave the site, the
// gate checks the severity that it had then, and ignores a label that forbids sharing. Peers therefore learn of a lower
// severity, a stricter label or a retraction.
func (g Gate) Admits(a Alert) Decision {
	if a.SharedSeverity == "" {
		return g.Decide(a.Severity, a.TLP, a.Source)
	}
	if a.Withheld() {
		g = g.WithoutHold()
	}
	label := a.TLP
	if !label.Shareable() {
		label = DefaultTLP
	}
	return g.Decide(a.SharedSeverity, label, a.Source)
}

// TakesBack reports whether a peer that has a local alert must learn of its retraction, or of its label that forbids
// sharing, even if the gate has since excluded the alert.
func (g Gate) TakesBack(a Alert) bool { return !g.Closed && a.Withheld() && a.SharedSeverity.Valid() }

// Equal reports whether two gates have the same rules, whether or not they come from a policy.
func (g Gate) Equal(h Gate) bool {
	return g.MinSeverity == h.MinSeverity && g.Closed == h.Closed && g.Hold == h.Hold &&
		slices.Equal(g.Sources, h.Sources) &&
		slices.Equal(g.ExceptSources, h.ExceptSources) && slices.Equal(g.StripIOCs, h.StripIOCs)
}

// Severities returns the severities that the gate admits, highest first, regardless of label, source and hold.
func (g Gate) Severities() []Severity {
	g.Sources, g.ExceptSources, g.Hold = nil, nil, ""
	var admitted []Severity
	for _, s := range Severities() {
		if g.Decide(s, TLPClear, "").Admitted {
			admitted = append(admitted, s)
		}
	}
	return admitted
}

// OwnCopy reports whether the peer needs its own copies of the alerts, because the gate has more rules than a minimum
// severity. The filter of a consumer cannot apply them, because the subject of an alert contains only the severity.
// Neither can it select the retractions for an older peer.
func (g Gate) OwnCopy() bool {
	return len(g.Sources)+len(g.ExceptSources)+len(g.StripIOCs) > 0 || g.IsForOlderPeer()
}

// Strip returns the IOCs without the types in StripIOCs.
func (g Gate) Strip(iocs []IOC) []IOC {
	kept := make([]IOC, 0, len(iocs))
	for _, i := range iocs {
		if !slices.Contains(g.StripIOCs, i.Type) {
			kept = append(kept, i)
		}
	}
	return kept
}

// Stripped returns the types that [Gate.Strip] removes from iocs, each once, in the order of [IOCTypes].
func (g Gate) Stripped(iocs []IOC) []IOCType {
	types := []IOCType{}
	for _, t := range IOCTypes() {
		if slices.Contains(g.StripIOCs, t) && slices.ContainsFunc(iocs, func(i IOC) bool { return i.Type == t }) {
			types = append(types, t)
		}
	}
	return types
}

// Gates are the gates of a site in one direction. Default applies to every peer that has no gate of its own, even if
// the site does not know the peer.
type Gates struct {
	Default Gate
	Peers   map[SiteID]Gate
	// Rules is the value of [AlertAudience.Rules] for outbound gates. It is 0 before the first heartbeat of the site.
	Rules int64
}

// For returns the gate of a peer.
func (g Gates) For(peer SiteID) Gate {
	if own, ok := g.Peers[peer]; ok {
		return own
	}
	return g.Default
}

// Route is an alert as it is sent to one peer. If Peer is empty, it is sent to all peers that need no copy of their
// own.
type Route struct {
	Peer  SiteID
	Alert Alert
}

// Routes returns the alert in each form in which it is sent, or nothing if it is not shared. One form is for all peers
// that need no copy of their own. A peer whose gate rejects the alert does not get this form, because the peer's
// consumer filters by severity.
func (g Gates) Routes(a Alert) []Route {
	var common bool
	var copies []Route
	for _, peer := range slices.Sorted(maps.Keys(g.Peers)) {
		gate := g.Peers[peer]
		switch own, d := PeerAudience(gate).Version(a); {
		case !d.Admitted:
		case gate.OwnCopy():
			copies = append(copies, Route{peer, own})
		default:
			common = true
		}
	}
	if common || g.Default.Admits(a).Admitted && !g.Default.OwnCopy() {
		return append([]Route{{Alert: a}}, copies...)
	}
	return copies
}

// GateSetting contains the values set for one peer and one direction. Empty fields are not set.
type GateSetting struct {
	MinSeverity   Severity  `json:"min_severity,omitempty"`
	Sources       []string  `json:"sources,omitempty"`
	ExceptSources []string  `json:"except_sources,omitempty"`
	StripIOCs     []IOCType `json:"strip_iocs,omitempty"`
}

// MaxGateSources is the highest number of sources in one list of a gate.
const MaxGateSources = 100

// Validate returns an error for unknown values and for a source in both lists.
func (s GateSetting) Validate() error {
	var wrong fault.Fields
	if s.MinSeverity != "" && !s.MinSeverity.Valid() {
		wrong.Add("min_severity", string(s.MinSeverity), SeverityForm)
	}
	checkSources(&wrong, "sources", s.Sources)
	checkSources(&wrong, "except_sources", s.ExceptSources)
	for i, source := range first(s.ExceptSources, MaxGateSources) {
		if slices.Contains(s.Sources, source) {
			wrong.Add("except_sources["+itoa(i)+"]", source, "a source that is not also in sources")
		}
	}
	types := IOCTypes()
	for i, t := range first(s.StripIOCs, len(types)+1) {
		if i == len(types) {
			wrong.Add("strip_iocs", itoa(len(s.StripIOCs))+" entries", "at most "+itoa(len(types))+" entries")
		} else if !slices.Contains(types, t) {
			wrong.Add("strip_iocs["+itoa(i)+"]", string(t), IOCTypeForm)
		}
	}
	return wrong.Err("the gate is not valid")
}

// IOCTypeForm lists the IOC types for error messages.
const IOCTypeForm = "ip, domain, url, hash_md5, hash_sha1, hash_sha256, email, cve, file_path, registry_key, mutex or user_agent"

func checkSources(wrong *fault.Fields, name string, sources []string) {
	if len(sources) > MaxGateSources {
		wrong.Add(name, itoa(len(sources))+" entries", "at most "+itoa(MaxGateSources)+" entries")
	}
	for i, s := range first(sources, MaxGateSources) {
		checkText(wrong, name+"["+itoa(i)+"]", s, 1, MaxSource)
	}
}

// Over returns the gate g after replacing the fields that are set in s.
func (s GateSetting) Over(g Gate) Gate {
	if s.MinSeverity != "" {
		g.MinSeverity = s.MinSeverity
	}
	if len(s.Sources) > 0 {
		g.Sources = s.Sources
	}
	if len(s.ExceptSources) > 0 {
		g.ExceptSources = s.ExceptSources
	}
	if len(s.StripIOCs) > 0 {
		g.StripIOCs = s.StripIOCs
	}
	return g
}

// Equal reports whether two settings have the same values. Both must be canonical.
func (s GateSetting) Equal(t GateSetting) bool {
	return s.MinSeverity == t.MinSeverity && slices.Equal(s.Sources, t.Sources) &&
		slices.Equal(s.ExceptSources, t.ExceptSources) &&
		slices.Equal(s.StripIOCs, t.StripIOCs)
}

// Canonical returns the setting with sorted lists without duplicates.
func (s GateSetting) Canonical() GateSetting {
	s.Sources, s.ExceptSources, s.StripIOCs = sorted(s.Sources), sorted(s.ExceptSources), sorted(s.StripIOCs)
	return s
}

func sorted[T ~string](list []T) []T { return slices.Compact(slices.Sorted(slices.Values(list))) }

// InboundGate returns the default inbound gate, which admits alerts of every severity.
func InboundGate() Gate { return Gate{MinSeverity: Info} }

// GatePatch changes single fields of a [GateSetting]. A nil field keeps its value. An empty value clears the field, so
// that the value of the default gate applies.
type GatePatch struct {
	MinSeverity   *Severity  `json:"min_severity,omitempty"`
	Sources       *[]string  `json:"sources,omitempty"`
	ExceptSources *[]string  `json:"except_sources,omitempty"`
	StripIOCs     *[]IOCType `json:"strip_iocs,omitempty"`
}

// MarshalJSON encodes a pointer to a nil slice as [], which clears the field. The usual encoding, null, would keep the
// value.
func (p GatePatch) MarshalJSON() ([]byte, error) {
	type fields GatePatch // without this method
	p.Sources, p.ExceptSources, p.StripIOCs = notNull(p.Sources), notNull(p.ExceptSources), notNull(p.StripIOCs)
	return json.Marshal(fields(p))
}

func notNull[T any](list *[]T) *[]T {
	if list != nil && *list == nil {
		return &[]T{}
	}
	return list
}

// Validate returns an error if the patch changes no field or contains a value that [GateSetting.Validate] rejects.
func (p GatePatch) Validate() error {
	if p == (GatePatch{}) {
		var wrong fault.Fields
		wrong.Add("body", "", "at least one of min_severity, sources, except_sources and strip_iocs")
		return wrong.Err("the change is not valid")
	}
	return p.Apply(GateSetting{}).Validate()
}

// Apply returns the setting after replacing the fields that are set in the patch. The result can be invalid although
// the setting and the patch are valid, because a source can then be in both lists.
func (p GatePatch) Apply(s GateSetting) GateSetting {
	setIfGiven(&s.MinSeverity, p.MinSeverity)
	setIfGiven(&s.Sources, p.Sources)
	setIfGiven(&s.ExceptSources, p.ExceptSources)
	setIfGiven(&s.StripIOCs, p.StripIOCs)
	return s
}
