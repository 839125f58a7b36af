package federation

import (
	"cmp"
	"fmt"
	"time"

	"github.com/auroramesh/auroramesh/shared/fault"
)

// Seen has the values of an alert that the author of a closure has seen. The closure covers no worse alert.
type Seen struct {
	Severity Severity `json:"severity"`
	// AssetsTotal is nil if the author does not say it.
	AssetsTotal *int `json:"assets_total,omitempty"`
	// AcceptsAssets is set if the closure also covers further assets, so that a busy alert can be closed.
	AcceptsAssets bool `json:"accepts_assets,omitempty"`
}

// Seen returns the present values of the alert.
func (a Alert) Seen() Seen { return Seen{Severity: a.Severity, AssetsTotal: new(a.AssetsTotal)} }

// Worsening says how an alert is worse than what was seen of it: by a higher severity, or by further assets. It returns
// an empty text if the alert is not worse.
func (s Seen) Worsening(a Alert) string {
	isHigher := a.Severity.Rank() > s.Severity.Rank()
	hasSpread := s.AssetsTotal != nil && !s.AcceptsAssets && a.AssetsTotal > *s.AssetsTotal
	severity := fmt.Sprintf("the severity has risen from %s to %s", s.Severity, a.Severity)
	switch {
	case isHigher && hasSpread:
		return fmt.Sprintf("%s, and the number of assets from %d to %d", severity, *s.AssetsTotal, a.AssetsTotal)
	case isHigher:
		return severity
	case hasSpread:
		return fmt.Sprintf("the number of assets has risen from %d to %d", *s.AssetsTotal, a.AssetsTotal)
	}
	return ""
}

// Check adds the invalid values of the field with the given name. s may be nil.
func (s *Seen) Check(wrong *fault.Fields, name string) {
	if s == nil {
		return
	}
	if !s.Severity.Valid() {
		wrong.Add(name+".severity", string(s.Severity), SeverityForm)
	}
	if s.AssetsTotal != nil && *s.AssetsTotal < 0 {
		wrong.Add(name+".assets_total", itoa(*s.AssetsTotal), "a whole number from 0")
	}
}

// LeastSeen returns what anybody has seen at least who knows the alert. It stands for an author who names no values.
func (a Alert) LeastSeen() Seen {
	isChanged := !a.Tracking.ChangedAt["severity"].IsZero() || a.hasRaisedAttention()
	if a.Tracking.Lowest == "" && isChanged { // version 0.6.0 has not stored the former severity
		return Seen{Severity: Info}
	}
	return Seen{Severity: cmp.Or(a.Tracking.Lowest, a.Severity)}
}

// RoseAt returns when the severity has last risen at this site, unless a person has edited the alert since. It is zero
// if there is no such time.
func (a Alert) RoseAt() time.Time {
	if a.Tracking.Lowest == "" && a.hasRaisedAttention() { // stored by version 0.6.0
		return a.Attention.At
	}
	return a.Tracking.RoseAt
}

func (a Alert) hasRaisedAttention() bool {
	return a.Attention != nil && a.Attention.Reason == AttentionSeverity
}

// NoteSeverity updates [Tracking.Lowest], [Tracking.Highest] and [Tracking.RoseAt] after a change. was is the alert
// before it.
func (a *Alert) NoteSeverity(was Alert, at time.Time) {
	a.Tracking.Lowest, a.Tracking.RoseAt = was.Tracking.Lowest, was.Tracking.RoseAt
	a.Tracking.Highest = was.Tracking.Highest
	if a.Severity == was.Severity {
		return
	}
	if was.Severity.Rank() > max(a.Severity.Rank(), a.Tracking.Highest.Rank()) {
		a.Tracking.Highest = was.Severity
	}
	a.Tracking.Lowest = was.LeastSeen().Severity
	if a.Severity.Rank() < a.Tracking.Lowest.Rank() {
		a.Tracking.Lowest = a.Severity
	}
	if a.Severity.Rank() > was.Severity.Rank() {
		a.Tracking.RoseAt = at
	}
}
