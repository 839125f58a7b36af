package federation

import (
	"fmt"
	"slices"
)

// Audience is a receiver outside this site. It decides what this receiver may see. Every answer to a receiver,
// including each count, is computed from the part that its audience returns.
type Audience struct {
	gate      *Gate // nil unless the receiver is a peer
	strictest TLP   // the strictest label that the receiver may see
}

// PeerAudience returns the audience of a peer with the given outbound gate.
func PeerAudience(g Gate) Audience { return Audience{gate: &g, strictest: TLPAmber} }

// CaseAudience returns the audience of the sites that participate in a case with the given label. Gates do not apply
// to it, because a person has chosen the alerts and the sites. In a case with the label amber+strict or red, only this
// site participates.
func CaseAudience(label TLP) Audience { return Audience{strictest: label.OrDefault()} }

// OutsideAudience returns the audience of another program, such as a chat or a TAXII client. With restricted, a person
// has chosen that it also gets data that must not leave the site.
func OutsideAudience(restricted bool) Audience {
	if restricted {
		return Audience{strictest: TLPRed}
	}
	return Audience{strictest: TLPAmber}
}

// RuleRetracted is the rule by which an [Audience] does not see the content of a retracted alert. No gate applies it,
// because peers learn of the retraction.
const RuleRetracted SharingRule = "retracted"

// Labels returns the labels that the audience may see, least restrictive first.
func (u Audience) Labels() []TLP { return TLPs()[:slices.Index(TLPs(), u.strictest)+1] }

// SeesLabel reports whether the audience may see data with a label. An empty label counts as [DefaultTLP].
func (u Audience) SeesLabel(t TLP) bool { return slices.Contains(u.Labels(), t.OrDefault()) }

// HiddenTypes returns the types of IOCs that the audience must not see.
func (u Audience) HiddenTypes() []IOCType {
	if u.gate == nil {
		return nil
	}
	return u.gate.StripIOCs
}

// SeesType reports whether the audience may see IOCs of a type.
func (u Audience) SeesType(t IOCType) bool { return !slices.Contains(u.HiddenTypes(), t) }

// See returns the part of an alert that the audience may see. If the decision is negative, the alert is empty.
func (u Audience) See(a Alert) (Alert, Decision) {
	switch label := a.TLP.OrDefault(); {
	case u.SeesLabel(label):
	case label.Shareable() || !u.strictest.Shareable():
		reason := fmt.Sprintf("has the label %s, which is stricter than the label %s of the case", label, u.strictest)
		return Alert{}, Decision{Rule: RuleTLP, Reason: reason}
	default:
		return Alert{}, Decision{Rule: RuleTLP, Reason: fmt.Sprintf("has the label %s and must not leave this site", label)}
	}
	if a.Retraction != nil {
		return Alert{}, Decision{Rule: RuleRetracted, Reason: "was retracted and must not leave this site"}
	}
	return u.Version(a)
}

// Sees reports whether the audience may see the content of an alert.
func (u Audience) Sees(a Alert) bool {
	_, d := u.See(a)
	return d.Admitted
}

// Version returns a version of a local alert for [Share]. Unlike [Audience.See], it also admits an alert that was
// shared and is now withheld, because the peer must learn that. Share removes its content.
func (u Audience) Version(a Alert) (Alert, Decision) {
	if u.gate == nil {
		return a, Decision{Admitted: true, Rule: RuleAdmitted}
	}
	d := u.gate.Admits(a)
	if !d.Admitted {
		return Alert{}, d
	}
	if len(u.gate.StripIOCs) > 0 {
		a = u.gate.withoutIOCs(a)
	}
	return a, d
}

// Passes reports whether a peer may still get a message that was made for it earlier, and is published with the given
// severity. Taking an alert back always passes, and a hold does not apply to the backlog.
func (u Audience) Passes(s SharedAlert, published Severity) bool {
	if s.Retraction != nil {
		return true
	}
	isAdmitted := u.gate.WithoutHold().Decide(published, s.TLP, s.Source).Admitted
	return isAdmitted && len(u.gate.Stripped(s.IOCs.Items)) == 0
}
