package policyeffect

import (
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// Changes returns what the policy p changes compared with an earlier one. Mute rules that have ended before the given
// time are marked, because they hide nothing.
func Changes(old, p federation.Policy, now time.Time) []federation.PolicyChange {
	changes := []federation.PolicyChange{}
	compare := func(part string, before, after []string) {
		known := len(changes)
		for _, text := range after {
			if !slices.Contains(before, text) {
				changes = append(changes, federation.PolicyChange{Part: part, Text: text})
			}
		}
		for _, text := range before {
			if !slices.Contains(after, text) {
				changes = append(changes, federation.PolicyChange{Part: part, Text: text, Removed: true})
			}
		}
		if part == "severity" && len(changes) == known && !slices.Equal(before, after) {
			// the first rule that matches decides
			changes = append(changes, federation.PolicyChange{Part: part, Text: "the rules have another order"})
		}
	}
	muted := func(rules []federation.NewMuteRule) (all []string) {
		for _, r := range rules {
			all = append(all, describeMute(r, now))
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
// old are the files of that policy, and files are those of p.
func ChangedFiles(p federation.Policy, old, files []federation.PolicyFile) (changes []federation.PolicyChange) {
	for _, f := range files {
		part := "sensor_files"
		if slices.Contains(p.AllowLists, f.Path) {
			part = "allow_lists"
		}
		isChanged := func(o federation.PolicyFile) bool { return o.Path == f.Path && o.SHA256 != f.SHA256 }
		if f.Path != federation.PolicyRulesFile && slices.ContainsFunc(old, isChanged) {
			changes = append(changes, federation.PolicyChange{Part: part, Text: f.Path + " has new content"})
		}
	}
	return changes
}

func describeAll(rules []federation.SeverityRule) (all []string) {
	for _, r := range rules {
		all = append(all, describeFields(r.Fields())+" is "+string(r.Set))
	}
	return all
}

func describeFields(fields []federation.MuteField) string {
	all := make([]string, len(fields))
	for i, f := range fields {
		all[i] = f.Name + " " + f.Pattern
	}
	return strings.Join(all, ", ")
}

func describeMute(n federation.NewMuteRule, now time.Time) string {
	end := " until "
	if !n.Until.After(now) {
		end = " has ended on "
	}
	if n.HasLimit() {
		end = ", up to the severity " + string(n.MaxSeverity) + "," + end
	}
	return describeFields(n.Fields()) + end + n.Until.Format("2 Jan 2006") + " (" + n.Reason + ")"
}
