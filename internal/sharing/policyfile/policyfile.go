// Package policyfile reads the files of a policy: the rules in policy.yaml, and the allow lists.
package policyfile

import (
	"bytes"
	"errors"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/auroramesh/auroramesh/internal/kit/period"
	"github.com/auroramesh/auroramesh/internal/kit/yamldoc"
	"github.com/auroramesh/auroramesh/internal/kit/yamlfields"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Limits of the files in bytes.
const (
	MaxRulesSize = yamldoc.MaxSize // of policy.yaml; the rules must fit in a message to each site
	MaxListSize  = 16 << 20        // of an allow list
)

// rulesFile is the name of policy.yaml in error messages. It starts with "the file" because the first letter of a
// message may be capitalised, which would change the file name.
const rulesFile = "the file " + federation.PolicyRulesFile

// file is the content of policy.yaml.
type file struct {
	Name        string         `yaml:"name"`
	Gate        gate           `yaml:"gate"`
	Severity    []severityRule `yaml:"severity"`
	Mute        []muteRule     `yaml:"mute"`
	AllowLists  []string       `yaml:"allow_lists"`
	SensorFiles []string       `yaml:"sensor_files"`
}

type gate struct {
	MinSeverity   federation.Severity  `yaml:"min_severity"`
	Sources       []string             `yaml:"sources"`
	ExceptSources []string             `yaml:"except_sources"`
	StripIOCs     []federation.IOCType `yaml:"strip_iocs"`
}

type severityRule struct {
	Source string              `yaml:"source"`
	Title  string              `yaml:"title"`
	Asset  string              `yaml:"asset"`
	IOC    string              `yaml:"ioc"`
	Set    federation.Severity `yaml:"set"`
}

type muteRule struct {
	Source string `yaml:"source"`
	Title  string `yaml:"title"`
	Asset  string `yaml:"asset"`
	IOC    string `yaml:"ioc"`
	Reason string `yaml:"reason"`
	Until  end    `yaml:"until"`

	MaxSeverity federation.Severity `yaml:"max_severity"`
	// Origin is read only so that the error can say what to do instead.
	Origin federation.SiteID `yaml:"origin"`
}

// end is a time, or a day, which is included.
type end time.Time

// UnmarshalText implements [encoding.TextUnmarshaler].
func (e *end) UnmarshalText(text []byte) error {
	at, ok := period.ParseEnd(string(text))
	if !ok {
		return errors.New("a day such as 2027-01-31 or 31 Jan 2027, or a time in RFC 3339")
	}
	*e = end(at)
	return nil
}

// SpelledEnd returns the first end in a valid policy.yaml that is not in the notation of RFC 3339, or an empty string.
// A site with version 0.6.0 cannot read it.
func SpelledEnd(data []byte) string {
	var f struct{ Mute []struct{ Until string } }
	if yaml.Unmarshal(data, &f) != nil {
		return ""
	}
	for _, r := range f.Mute {
		_, errDay := time.Parse(time.DateOnly, r.Until)
		if _, errTime := time.Parse(time.RFC3339, r.Until); errDay != nil && errTime != nil {
			return r.Until
		}
	}
	return ""
}

// ReadNewRules reads and checks the content of policy.yaml before it is published. In contrast to [ReadRules], it also
// checks that no mute rule ends too late.
func ReadNewRules(data []byte, now time.Time) (federation.Policy, error) {
	p, err := ReadRules(data)
	if err == nil {
		err = withLines(p.ValidateEnds(now), data)
	}
	return p, err
}

// ReadRules reads and checks the content of policy.yaml. The error names up to 20 unknown or invalid fields, each with
// its line, its value and what is allowed.
func ReadRules(data []byte) (federation.Policy, error) {
	if len(data) > MaxRulesSize {
		return federation.Policy{}, fault.New(fault.TooLarge, "%s has %d bytes, allowed are %d", rulesFile,
			len(data), MaxRulesSize)
	}
	var f file
	var wrong fault.Fields
	if err := yamlfields.Read(bytes.NewReader(data), rulesFile, &wrong, &f); err != nil {
		return federation.Policy{}, err
	}
	if err := yamldoc.CheckSingle(data, rulesFile); err != nil {
		return federation.Policy{}, err
	}
	if err := withLines(wrong.Err(""), data); err != nil {
		return federation.Policy{}, err
	}
	p := federation.Policy{
		Name: f.Name, Gate: federation.GateSetting(f.Gate), AllowLists: f.AllowLists, SensorFiles: f.SensorFiles,
	}
	for _, r := range f.Severity {
		p.Severity = append(p.Severity, federation.SeverityRule(r))
	}
	for _, r := range f.Mute {
		p.Mute = append(p.Mute, federation.NewMuteRule{
			Source: r.Source, Title: r.Title, Asset: r.Asset, IOC: r.IOC, Reason: r.Reason, Until: time.Time(r.Until),
			Origin: r.Origin, MaxSeverity: r.MaxSeverity,
		})
	}
	p = p.Canonical()
	if err := withLines(p.Validate(), data); err != nil {
		return federation.Policy{}, err
	}
	return p, nil
}
