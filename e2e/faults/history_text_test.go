//go:build linux

package faults_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// The sites of a history. The standby covers for one. The late site runs only after the step join.
const (
	primarySite = "pri"
	standbySite = "sby"
	coveredSite = "one"
	lateSite    = "two"
)

var historySites = []string{primarySite, standbySite, coveredSite, lateSite}

// step is one line of a history. It has the fields that the form of its kind names.
type step struct {
	kind *stepKind
	// site runs the step, and peer is another site.
	site, peer string
	// alert, inCase and value are the texts of the earlier steps that have created them.
	alert, inCase, value string
	// text is a word that no other step has, such as note17, so that it can be found anywhere.
	text                            string
	severity, source, label, choice string
}

// markedText matches the texts of steps.
var markedText = regexp.MustCompile(`\b(alert|ioc|log|host|title|note|owner|reason|file|case|value|policy|program)[0-9]+\b`)

// choices has the words that a parameter allows. The generator draws a word more often if it is repeated.
var choices = map[string][]string{
	"severity": {"low", "high", "high", "high", "critical"},
	"source":   {"ids", "ids", "hr", "lab", "scan"},
	"label":    {"amber", "amber", "amber", "green", "red"},
}

// field returns the field for a parameter of a form, and the words that it allows, or nil for any text. The parameter
// "+note" is a new text, and "a|b" is a choice.
func (s *step) field(parameter string) (field *string, allowed []string) {
	switch parameter {
	case "site", "origin", "author", "owner", "participant", "invitee", "faulty":
		return &s.site, historySites
	case "peer":
		return &s.peer, historySites
	case "alert":
		return &s.alert, nil
	case "case":
		return &s.inCase, nil
	case "value":
		return &s.value, nil
	case "severity":
		return &s.severity, choices[parameter]
	case "source":
		return &s.source, choices[parameter]
	case "label":
		return &s.label, choices[parameter]
	}
	if strings.HasPrefix(parameter, "+") {
		return &s.text, nil
	}
	return &s.choice, strings.Split(parameter, "|")
}

func (s step) String() string {
	words := []string{s.kind.name}
	for parameter := range strings.FieldsSeq(s.kind.form) {
		word, _ := s.field(parameter)
		words = append(words, *word)
	}
	return strings.Join(words, " ")
}

func (s step) is(kinds ...string) bool { return slices.Contains(kinds, s.kind.name) }

// history is a list of steps.
type history []step

func (h history) String() string {
	var text strings.Builder
	for _, s := range h {
		fmt.Fprintln(&text, s)
	}
	return text.String()
}

// parseHistory reads a step per line. A comment begins with #.
func parseHistory(text string) (h history, err error) {
	for i, line := range strings.Split(text, "\n") {
		line, _, _ = strings.Cut(line, "#")
		if words := strings.Fields(line); len(words) > 0 {
			s, err := parseStep(words)
			if err != nil {
				return nil, fmt.Errorf("line %d: %w", i+1, err)
			}
			h = append(h, s)
		}
	}
	return h, nil
}

func parseStep(words []string) (step, error) {
	s := step{kind: kindNamed(words[0])}
	if s.kind == nil {
		return s, fmt.Errorf("unknown step %q: use one of %s", words[0], strings.Join(kindNames(), ", "))
	}
	form := strings.Fields(s.kind.form)
	if len(words) != 1+len(form) {
		return s, fmt.Errorf("invalid step %q: use %s %s", strings.Join(words, " "), s.kind.name, s.kind.form)
	}
	for i, parameter := range form {
		word := words[i+1]
		field, allowed := s.field(parameter)
		if allowed == nil && markedText.FindString(word) != word {
			return s, fmt.Errorf("invalid text %q: use a word such as %s7", word, strings.TrimPrefix(parameter, "+"))
		}
		if allowed != nil && !slices.Contains(allowed, word) {
			return s, fmt.Errorf("invalid word %q: use %s", word, strings.Join(slices.Compact(slices.Clone(allowed)), ", "))
		}
		*field = word
	}
	return s, nil
}

func TestInvalidHistoryNamesLineAndAllowedWords(t *testing.T) {
	for text, want := range map[string]string{
		"check\nshout pri":              `line 2: unknown step "shout": use one of `,
		"note pri alert1":               `line 1: invalid step "note pri alert1": use note site alert +note`,
		"kill paris":                    `line 1: invalid word "paris": use pri, sby, one, two`,
		"note pri alert1 hello # a try": `line 1: invalid text "hello": use a word such as note7`,
	} {
		if _, err := parseHistory(text); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%q has the error %v, want %s", text, err, want)
		}
	}
}
