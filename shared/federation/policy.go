package federation

import (
	"path"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/auroramesh/auroramesh/shared/fault"
)

// PolicyRulesFile is the name of the file with the rules of a policy.
const PolicyRulesFile = "policy.yaml"

// Limits of a policy.
const (
	MaxPolicyName  = 100 // characters
	MaxPolicyRules = 500 // severity rules, and as many mute rules, because each new alert is compared with all of them
	MaxPolicyFiles = 100 // including policy.yaml
	MaxPolicyPath  = 200 // bytes
)

// Policy contains rules that one site publishes for all sites.
type Policy struct {
	Name string `json:"name"`
	// Gate restricts which alerts leave a site, in addition to the gates of that site.
	Gate     GateSetting    `json:"gate"`
	Severity []SeverityRule `json:"severity"`
	Mute     []NewMuteRule  `json:"mute"`
	// AllowLists are files with values that no site searches although they are indicators.
	AllowLists []string `json:"allow_lists"`
	// SensorFiles are files for the sensors of each site, for example detection rules.
	SensorFiles []string `json:"sensor_files"`
}

// SeverityRule sets the severity of the new alerts that match all given fields. In a field, "*" stands for any text,
// and upper and lower case are equal. The first rule that matches decides.
type SeverityRule struct {
	Source string   `json:"source,omitempty"`
	Title  string   `json:"title,omitempty"`
	Asset  string   `json:"asset,omitempty"`
	IOC    string   `json:"ioc,omitempty"`
	Set    Severity `json:"set"`
}

// Pattern returns the fields that an alert must match, as a mute rule.
func (r SeverityRule) Pattern() NewMuteRule {
	return NewMuteRule{Source: r.Source, Title: r.Title, Asset: r.Asset, IOC: r.IOC}
}

// Fields returns the fields of the rule that an alert must match, in a fixed order.
func (r SeverityRule) Fields() []MuteField { return r.Pattern().Fields() }

// Canonical returns the policy with its texts in the form in which alerts contain them.
func (p Policy) Canonical() Policy {
	p.Name, p.Gate = strings.TrimSpace(p.Name), p.Gate.Canonical()
	p.Severity, p.Mute = slices.Clone(p.Severity), slices.Clone(p.Mute)
	for i, r := range p.Severity {
		f := r.Pattern().Canonical()
		p.Severity[i] = SeverityRule{Source: f.Source, Title: f.Title, Asset: f.Asset, IOC: f.IOC, Set: r.Set}
	}
	for i, r := range p.Mute {
		p.Mute[i] = r.Canonical()
	}
	p.Severity, p.Mute = orEmpty(p.Severity), orEmpty(p.Mute)
	p.AllowLists, p.SensorFiles = orEmpty(p.AllowLists), orEmpty(p.SensorFiles)
	return p
}

// Paths returns the paths of all files of the policy, policy.yaml first.
func (p Policy) Paths() []string {
	return slices.Concat([]string{PolicyRulesFile}, p.AllowLists, p.SensorFiles)
}

// Validate returns an error that names every invalid field, its value and what is allowed. [Policy.ValidateEnds] checks
// the end dates.
func (p Policy) Validate() error {
	var wrong fault.Fields
	checkText(&wrong, "name", strings.TrimSpace(p.Name), 1, MaxPolicyName)
	add := func(at string, err error) {
		if err != nil {
			for _, f := range fault.Of(err).Fields {
				wrong.Add(at+"."+f.Name, f.Value, f.Allowed)
			}
		}
	}
	add("gate", p.Gate.Validate())
	for name, n := range map[string]int{"severity": len(p.Severity), "mute": len(p.Mute)} {
		if n > MaxPolicyRules {
			wrong.Add(name, itoa(n)+" rules", "at most "+itoa(MaxPolicyRules)+" rules")
		}
	}
	for i, r := range first(p.Severity, MaxPolicyRules) {
		at := "severity[" + itoa(i) + "]"
		add(at, r.Pattern().ValidatePattern())
		if !r.Set.Valid() {
			wrong.Add(at+".set", string(r.Set), SeverityForm)
		}
	}
	for i, r := range first(p.Mute, MaxPolicyRules) {
		add("mute["+itoa(i)+"]", r.Validate())
		if r.Origin != "" { // a site of version 0.4.0 or older would mute its own alerts
			wrong.Add("mute["+itoa(i)+"].origin", string(r.Origin),
				"no origin in a policy: run auroramesh mutes add --origin at each site that needs the rule")
		}
	}
	p.checkPaths(&wrong)
	return wrong.Err("the policy is not valid")
}

func (p Policy) checkPaths(wrong *fault.Fields) {
	if n := len(p.Paths()); n > MaxPolicyFiles {
		wrong.Add("allow_lists, sensor_files", itoa(n-1)+" files", "at most "+itoa(MaxPolicyFiles-1)+" files")
		return
	}
	seen := map[string]bool{PolicyRulesFile: true}
	for _, list := range []struct {
		name  string
		paths []string
	}{{"allow_lists", p.AllowLists}, {"sensor_files", p.SensorFiles}} {
		for _, file := range list.paths {
			switch {
			case !ValidPolicyPath(file):
				wrong.Add(list.name, file, policyPathForm)
			case seen[strings.ToLower(file)]:
				wrong.Add(list.name, file, "each file once")
			}
			seen[strings.ToLower(file)] = true
		}
	}
}

const policyPathForm = "the path of a file within the directory, such as suricata/local.rules"

// ValidPolicyPath reports whether a text is the path of a file within the directory of a policy, on every operating
// system.
func ValidPolicyPath(text string) bool {
	isSafe := text != "" && len(text) <= MaxPolicyPath && storable(text) &&
		!strings.ContainsFunc(text, unicode.IsControl) &&
		!strings.ContainsAny(text, `\:*?"<>|`)
	return isSafe && path.Clean(text) == text && text != "." && text != ".." && !strings.HasPrefix(text, "../") &&
		!path.IsAbs(text)
}

// ValidateEnds returns an error if a mute rule ends more than [MaxMuteDays] days after the given time. Rules that have
// ended are allowed, so that an earlier policy can be published again. They hide nothing.
func (p Policy) ValidateEnds(now time.Time) error {
	var wrong fault.Fields
	for i, r := range p.Mute {
		if !r.Until.After(now) {
			continue
		}
		if err := r.ValidateUntil(now); err != nil {
			f := fault.Of(err).Fields[0]
			wrong.Add("mute["+itoa(i)+"]."+f.Name, f.Value, f.Allowed)
		}
	}
	return wrong.Err("the policy is not valid")
}

// WithSeverity returns the new alert as if the sensor had reported it with the given severity.
func (a Alert) WithSeverity(s Severity) Alert {
	if s != a.Severity {
		a.Severity, a.Tracking.Reported, a.SharedSeverity = s, s, ""
		a.updateSharedSeverity()
	}
	return a
}
