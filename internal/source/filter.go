package source

import (
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/internal/source/sensor"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func (s Source) checkFilter(wrong *fault.Fields) {
	if s.MinSeverity != "" && !s.MinSeverity.Valid() {
		wrong.Add("min_severity", string(s.MinSeverity), federation.SeverityForm)
	}
	if slices.ContainsFunc(s.Exclude, func(text string) bool { return strings.TrimSpace(text) == "" }) {
		wrong.Add("exclude", "", "must have no blank text, because it would exclude all records")
	}
}

// Filter returns the record as skipped if the source excludes it or its severity is too low, and otherwise unchanged.
// A record that closes an alert always passes, because the product may have lowered its severity before.
func (s Source) Filter(r sensor.Record) sensor.Record {
	text := r.Text
	if r.Alert != nil {
		text = string(r.Alert.RawLog)
	}
	skipped := sensor.Record{Line: r.Line, Next: r.Next}
	switch {
	case r.Alert != nil && r.Alert.Closed:
		return r
	case slices.ContainsFunc(s.Exclude, func(excluded string) bool {
		return strings.Contains(text, excluded) || r.Alert != nil && strings.Contains(r.Alert.Title, excluded)
	}):
		skipped.Skipped = "a record with a text of the list exclude"
	case r.Alert != nil && r.Alert.Severity.Rank() < s.MinSeverity.Rank():
		skipped.Skipped = "a record below min_severity"
	default:
		return r
	}
	return skipped
}
