package problems

import (
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/internal/mesh/findings"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Line is a problem or a finding in an overview.
type Line struct {
	Title, Cause, NextStep string
	Since                  time.Time // zero if unknown
	IsUrgent               bool
	Query                  string // selects the alerts of a storm
}

// LineOf returns the line of a problem.
func LineOf(p Problem) Line {
	return Line{p.Title, Cause(p), p.NextStep, p.Since, IsUrgent(p.Kind), p.Query}
}

// Overview returns the state of the mesh in one line, and its findings and problems in one list, worst first. It omits
// the findings that only follow from a failed database.
func Overview(t federation.Topology, all []Problem) (summary string, lines []Line) {
	var urgent, others []Line
	add := func(l Line, isFirst bool) {
		if isFirst {
			urgent = append(urgent, l)
		} else {
			others = append(others, l)
		}
	}
	for _, f := range t.Findings {
		isSymptom := f.Kind == federation.FindingLate || f.Kind == federation.FindingStalled
		if !isSymptom || !Has(At(f.Subject, all), Database) && !Has(At(t.SiteID, all), Database) {
			isDown := f.Status == federation.Down
			isIntended := f.Kind == federation.FindingRevoked && !f.Alone
			add(Line{f.Title, f.Detail, f.NextStep, f.Since, isDown, ""}, isDown && !isIntended)
		}
	}
	for _, p := range all {
		if p.Kind == Database {
			lines = append(lines, LineOf(p))
		} else {
			add(LineOf(p), IsUrgent(p.Kind))
		}
	}
	if lines = slices.Concat(lines, urgent, others); len(lines) == 0 {
		return t.Summary, nil
	}
	return findings.WithMore(lines[0].Title, len(lines)-1), lines
}

// WithoutSymptoms returns the problems of one site without those that can follow from a failed database. Sources and
// targets, for example, cannot store their state then.
func WithoutSymptoms(all []Problem) []Problem {
	if !Has(all, Database) {
		return all
	}
	independent := []federation.ProblemKind{Database, Disk, Certificate, SourcesFile, TargetsFile, Hold, Suspended}
	return slices.DeleteFunc(all, func(p Problem) bool { return !slices.Contains(independent, p.Kind) })
}
