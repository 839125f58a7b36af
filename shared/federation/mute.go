package federation

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/defang"
	"github.com/auroramesh/auroramesh/shared/fault"
)

const (
	// MaxMuteDays is the highest number of days for which a mute rule hides new alerts.
	MaxMuteDays = 90
	// MaxMuteRules is the highest number of mute rules of a site, because each new alert is compared with all of them.
	MaxMuteRules = 1000
	// MutedSeverity is the value of [Alert.SharedSeverity] while a mute rule keeps an alert that was never shared. No gate
	// admits it.
	MutedSeverity Severity = "muted"
	// AllSeverities is the value of [NewMuteRule.MaxSeverity] for a rule without a limit.
	AllSeverities Severity = "all"
	// mutedKey begins the match key of every muted alert. A record therefore joins only alerts that are muted like it.
	mutedKey = "muted:"
)

// NewMuteRule is a mute rule as a person adds it. It hides the alerts of this site that match all given fields. In a
// field, "*" stands for any text, and upper and lower case are equal.
type NewMuteRule struct {
	Source string    `json:"source,omitempty"`
	Title  string    `json:"title,omitempty"`
	Asset  string    `json:"asset,omitempty"`
	IOC    string    `json:"ioc,omitempty"`
	Reason string    `json:"reason"`
	Until  time.Time `json:"until"` // the rule hides alerts that arrive before this time
	// MaxSeverity is the highest severity that the rule hides. If a request has none, the site chooses it. In a policy,
	// an empty one means [AllSeverities].
	MaxSeverity Severity `json:"max_severity,omitempty"`
	// Origin makes the rule hide the alerts of that peer instead, at this site only. Source is then their sensor.
	Origin SiteID `json:"origin,omitempty"`
	// Networks is set if a network in Asset or IOC matches its addresses. The site sets it when the rule is added or
	// published. Rules of version 0.5.0 and older lack it, so that an upgrade does not widen them.
	Networks bool `json:"networks,omitempty"`
}

// MuteRule is a stored mute rule.
type MuteRule struct {
	ID string `json:"id"`
	NewMuteRule
	AddedAt time.Time `json:"added_at"`
	// Person is who added the rule, or empty if unknown. Verified is set if the person had signed in.
	Person   string `json:"person"`
	Verified bool   `json:"verified"`
	// Hidden is the number of alerts that the rule has hidden.
	Hidden int `json:"hidden"`
	// Applying is set while the site still compares older open alerts with the rule.
	Applying bool `json:"applying,omitempty"`
	// Policy is the number of the policy that contains the rule, or 0 if a person at this site added it.
	Policy int64 `json:"policy,omitempty"`
	// Hint warns that a new rule without an origin matches only alerts of peers. It is not stored.
	Hint string `json:"hint,omitempty"`
	// Notice says which limit the site has chosen for a new rule. It is not stored.
	Notice string `json:"notice,omitempty"`
	// Warning says that the source of the rule matches no known sensor, or that its network matches no address. It is
	// not stored.
	Warning string `json:"warning,omitempty"`
}

// Fields returns the fields of the rule that an alert must match, in a fixed order.
func (n NewMuteRule) Fields() []MuteField {
	all := []MuteField{{"source", n.Source, MaxSource}, {"title", n.Title, MaxTitle}, {"asset", n.Asset, MaxAsset},
		{"ioc", n.IOC, MaxIOCValue}, {"origin", string(n.Origin), MaxSource}}
	return slices.DeleteFunc(all, func(f MuteField) bool { return f.Pattern == "" })
}

// Covers reports whether the rule can hide an alert with a severity.
func (n NewMuteRule) Covers(s Severity) bool {
	return !n.MaxSeverity.Valid() || s.Rank() <= n.MaxSeverity.Rank()
}

// HasLimit reports whether there is a severity that the rule does not hide.
func (n NewMuteRule) HasLimit() bool { return !n.Covers(Critical) }

// MuteField is a field of a mute rule that an alert must match.
type MuteField struct {
	Name, Pattern string
	limit         int
}

// Canonical returns the rule without spaces around its texts, and with an IOC in the form in which alerts contain it.
func (n NewMuteRule) Canonical() NewMuteRule {
	for _, text := range []*string{&n.Source, &n.Title, &n.Asset, &n.IOC, &n.Reason} {
		*text = strings.TrimSpace(*text)
	}
	if !strings.Contains(n.IOC, "*") {
		n.IOC = mutedIOC(n.IOC)
	}
	if strings.EqualFold(string(n.MaxSeverity), string(AllSeverities)) {
		n.MaxSeverity = AllSeverities
	}
	n.Until = n.Until.UTC().Truncate(time.Microsecond)
	return n
}

// mutedIOC returns the IOC of a rule in the form in which alerts contain it. It reads fewer forms than [ReadValue],
// because a rule in a policy must hide the same alerts at sites of every version.
func mutedIOC(text string) string {
	value := defang.Undo(strings.Trim(text, `,;"'`))
	if address, err := netip.ParseAddrPort(value); err == nil {
		value = address.Addr().String()
	}
	if ioc, ok := ReadIOC("", value); ok {
		return ioc.Value
	}
	return cmp.Or(value, text)
}

// ValidatePattern returns an error if the rule would match every alert, or if one of its fields is too long.
func (n NewMuteRule) ValidatePattern() error {
	var wrong fault.Fields
	n.checkPattern(&wrong)
	return wrong.Err("the mute rule is not valid")
}

func (n NewMuteRule) checkPattern(wrong *fault.Fields) {
	if strings.HasPrefix(strings.ToLower(n.Source), "federation:") {
		wrong.Add("source", n.Source, "the name of a sensor; to mute the alerts of another site, set origin")
	}
	if n.Origin != "" && !n.Origin.Valid() {
		wrong.Add("origin", string(n.Origin), "the ID of a peer, without *")
	}
	if limit := n.Canonical().MaxSeverity; limit != "" && limit != AllSeverities && !limit.Valid() {
		wrong.Add("max_severity", string(limit), "all, "+SeverityForm)
	}
	n.Origin = "" // alone, it would hide a whole site
	isSpecific := false
	for _, f := range n.Fields() {
		checkText(wrong, f.Name, f.Pattern, 1, f.limit)
		isSpecific = isSpecific || strings.Trim(f.Pattern, "* ") != ""
	}
	if !isSpecific {
		wrong.Add("source, title, asset, ioc", "", "at least one of them, with other text than *")
	}
}

// Validate returns an error that names every missing and every invalid field. [NewMuteRule.ValidateUntil] checks the
// time.
func (n NewMuteRule) Validate() error {
	var wrong fault.Fields
	n.checkPattern(&wrong)
	checkText(&wrong, "reason", strings.TrimSpace(n.Reason), 1, MaxReason)
	if n.Until.IsZero() {
		wrong.Add("until", "", "is required")
	}
	return wrong.Err("the mute rule is not valid")
}

// ValidateUntil returns an error if the rule, added at the given time, would end in the past or after [MaxMuteDays]
// days.
func (n NewMuteRule) ValidateUntil(now time.Time) error {
	var wrong fault.Fields
	// The last day is included, so that a person can choose it in a calendar.
	switch last := now.UTC().Truncate(24*time.Hour).AddDate(0, 0, MaxMuteDays+1); {
	case !n.Until.After(now):
		wrong.Add("until", n.Until.Format(time.RFC3339), "a time in the future")
	case !n.Until.Before(last):
		wrong.Add("until", n.Until.Format(time.RFC3339), "at most "+itoa(MaxMuteDays)+" days ahead, before "+
			last.Format(time.RFC3339))
	}
	return wrong.Err("the mute rule is not valid")
}

// IsMuted reports whether a mute rule hides the alert.
func (a Alert) IsMuted() bool { return a.MutedBy != "" }

// Mute returns the alert after the mute rule with the given ID has hidden it. An alert that no peer has received is not
// shared while it is muted. Later versions of an alert that was shared still go to the peers that admit it.
func (a Alert) Mute(rule string, wasShared bool) Alert {
	if a.IsMuted() || rule == "" {
		return a
	}
	a.MutedBy, a.Attention = rule, nil
	if a.MatchKey != "" {
		a.MatchKey = mutedKey + a.MatchKey
	}
	if !wasShared && a.Origin == nil {
		a.SharedSeverity, a.ShareAt = MutedSeverity, nil
	}
	return a
}

// Unmute returns the alert after its mute rule was deleted. An open local alert gets a new version at once, on which
// the gates decide again. A closed alert is shared only when it changes.
func (a Alert) Unmute(at time.Time) Alert {
	if !a.IsMuted() {
		return a
	}
	a.MutedBy, a.MatchKey = "", strings.TrimPrefix(a.MatchKey, mutedKey)
	a.Tracking.MutedSince = time.Time{}
	if a.IsClosed() {
		return a
	}
	if a.SharedSeverity == MutedSeverity {
		a.SharedSeverity = ""
	}
	at = at.UTC().Truncate(time.Microsecond)
	if a.UpdatedAt = at; a.Origin == nil {
		a.ShareAt = &at
	}
	return a
}

// MaxMuteExamples is the highest number of alerts in [MutePreview.Examples].
const MaxMuteExamples = 8

// MutePreview says which alerts a mute rule would hide.
type MutePreview struct {
	Open   int `json:"open"`   // open alerts, which it would hide at once
	Shared int `json:"shared"` // those of the open alerts that peers have, where they stay visible
	Recent int `json:"recent"` // alerts of the last 30 days, open or closed
	// Severities contains the number of open alerts of each severity that has any.
	Severities map[Severity]int `json:"severities,omitempty"`
	// Examples are the most severe of the open alerts, and of equally severe ones the newest. They have no description
	// and no raw log.
	Examples []Alert `json:"examples"`
	// ExaminedTo is set if there are too many alerts to examine. The preview then ignores alerts from before this time.
	ExaminedTo *time.Time `json:"examined_to,omitempty"`
	// OnlyAt is set if a rule without an origin matches no open alert of this site. It lists the peers whose open alerts
	// it would hide if it named them.
	OnlyAt []SiteID `json:"only_at,omitempty"`
	// Warning says that the source of the rule matches no known sensor.
	Warning string `json:"warning,omitempty"`
}
