package ingest

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// maxRejections is the maximum length of each list of records in the summary.
const maxRejections = 20

// summary is the result of a run.
type summary struct {
	Read           int            `json:"read"`
	New            int            `json:"new"`
	Occurrences    int            `json:"occurrences"` // further records of existing alerts
	Known          int            `json:"known"`       // records that had arrived before
	Duplicates     int            `json:"duplicates"`  // sum of Occurrences and Known
	Skipped        map[string]int `json:"skipped"`     // number of records by kind
	Refused        int            `json:"refused"`
	Refusals       []rejection    `json:"refusals"` // the first rejected records
	UnreadableIOCs int            `json:"unreadable_iocs"`
	Incomplete     int            `json:"incomplete,omitempty"`          // records with a field that could not be read
	Shortened      int            `json:"shortened,omitempty"`           // records whose title or description was too long
	KeptLabels     int            `json:"kept_labels"`                   // duplicates with a stricter label
	Kept           []rejection    `json:"kept"`                          // the first of these duplicates
	Unresolved     []string       `json:"unresolved_markings,omitempty"` // the first markings that are no known labels
	Gaps           []string       `json:"gaps,omitempty"`                // the first parts of logs that could not be read
	Seconds        float64        `json:"seconds"`
}

// rejection is a record that was rejected, or whose label was not applied, and the reason.
type rejection struct {
	File   string `json:"file"`
	Line   int    `json:"line"`
	Reason string `json:"reason"`
}

// reject counts a rejected record.
func (s *summary) reject(file string, line int, reason error) {
	s.Refused++
	if len(s.Refusals) < maxRejections {
		s.Refusals = append(s.Refusals, rejection{file, line, reason.Error()})
	}
}

// keepLabel counts a duplicate with a stricter label than the existing alert. The existing alert keeps its label.
func (s *summary) keepLabel(file string, line int, w fault.Field) {
	s.KeptLabels++
	if len(s.Kept) < maxRejections {
		s.Kept = append(s.Kept, rejection{file, line, w.Name + " " + w.Value + " was not applied: the label is " + w.Allowed})
	}
}

// isCut reports whether package sensor has shortened a text to its limit.
func isCut(text string, limit int) bool {
	return strings.HasSuffix(text, "…") && utf8.RuneCountInString(text) == limit
}

// quota counts the lines of one kind in the current minute.
type quota struct {
	since time.Time
	lines int
}

// mayPrint reports whether one more line of a kind may be printed. The limit is maxRejections, with --follow per
// minute.
func (in *ingestion) mayPrint(q *quota, kind string) bool {
	if in.follow && time.Since(q.since) > time.Minute {
		*q = quota{since: time.Now()}
	}
	if q.lines++; in.follow && q.lines == maxRejections+1 {
		in.bar.Printf("auroramesh: further %s of this minute are only counted", kind)
	}
	return q.lines <= maxRejections
}

// report prints the summary.
func (in *ingestion) report(env *program.Env, asJSON bool, base string) error {
	s := in.summary
	s.Seconds = float64(time.Since(in.started).Milliseconds()) / 1000
	if asJSON {
		if s.Refusals == nil {
			s.Refusals = []rejection{}
		}
		if s.Kept == nil {
			s.Kept = []rejection{}
		}
		return output.WriteJSON(env.Out, s)
	}
	skipped := 0
	for _, n := range s.Skipped {
		skipped += n
	}
	rate := ""
	if s.Seconds > 0 {
		rate = fmt.Sprintf(", %.0f per second", float64(s.Read)/s.Seconds)
	}
	fmt.Fprintf(env.Out, "%d records read in %.1f s%s; sent to %s\n", s.Read, s.Seconds, rate, base)
	fmt.Fprintf(env.Out, "  new alerts   %d\n  occurrences  %d\n  known        %d\n  skipped      %d\n",
		s.New, s.Occurrences, s.Known, skipped)
	for _, kind := range slices.Sorted(maps.Keys(s.Skipped)) {
		fmt.Fprintf(env.Out, "    %s: %d\n", output.Plain(kind), s.Skipped[kind])
	}
	fmt.Fprintf(env.Out, "  rejected     %d\n", s.Refused)
	for _, r := range s.Refusals {
		fmt.Fprintf(env.Out, "    %s, line %d: %s\n", output.Plain(r.File), r.Line, output.Short(r.Reason, 300))
	}
	if more := s.Refused - len(s.Refusals); more > 0 {
		fmt.Fprintf(env.Out, "    and %d more\n", more)
	}
	if s.KeptLabels > 0 {
		fmt.Fprintf(env.Out, "%d records have a stricter label than their alert\n", s.KeptLabels)
	}
	for _, r := range s.Kept {
		fmt.Fprintf(env.Out, "    %s, line %d: %s\n", output.Plain(r.File), r.Line, output.Short(r.Reason, 300))
	}
	if s.Incomplete > 0 {
		fmt.Fprintf(env.Out, "records with a field that could not be read: %d\n", s.Incomplete)
	}
	if s.Shortened > 0 {
		fmt.Fprintf(env.Out, "records whose title was cut to %d characters, or the description to %d: %d\n",
			federation.MaxTitle, federation.MaxDescription, s.Shortened)
	}
	for _, gap := range s.Gaps {
		fmt.Fprintf(env.Out, "gap: %s\n", output.Plain(gap))
	}
	if s.UnreadableIOCs > 0 {
		fmt.Fprintf(env.Out, "%d IOCs could not be read and were left out\n", s.UnreadableIOCs)
	}
	return nil
}
