package federation

import (
	"reflect"
	"slices"
	"strings"
	"time"
)

// IsByFunction reports whether an own function has written the entry.
func (e Entry) IsByFunction() bool { return e.Verified && strings.HasPrefix(e.Person, FunctionPrefix) }

// FunctionNote returns the name of the function and the text, if the entry is the note of an own function.
func (e Entry) FunctionNote() (function, text string) {
	var note NoteBody
	if e.Kind != EntryNote || !e.IsByFunction() || !e.read(&note) {
		return "", ""
	}
	return strings.TrimPrefix(e.Person, FunctionPrefix), note.Text
}

// WithoutDecided returns the result without the severity, status and owner that a function must not set, and a sentence
// about each of them. A function never overwrites the decision of a person. The entries are the timeline of the alert
// at the site own.
func (r FunctionResult) WithoutDecided(own SiteID, a Alert, entries []Entry) (_ FunctionResult, skipped []string) {
	var hasStatus, hasOwner, hasFunctionStatus bool
	for _, e := range entries {
		isPerson := !e.IsByFunction()
		hasOwner = hasOwner || e.Kind == EntryOwner && isPerson
		if e.Kind == EntryStatus && e.Site == own {
			hasStatus, hasFunctionStatus = hasStatus || isPerson, hasFunctionStatus || !isPerson
		}
	}
	hasStatus = hasStatus || a.Status != New && !hasFunctionStatus // version 0.1.0 wrote no entries
	skip := func(part, reason string) { skipped = append(skipped, "The "+part+" was not set, because "+reason+".") }
	switch part := "severity " + string(r.Severity); {
	case r.Severity == "" || r.Severity == a.Severity:
		r.Severity = ""
	case a.Origin != nil:
		skip(part, "only "+string(a.Origin.SiteID)+" can change it")
		r.Severity = ""
	case a.Retraction != nil || slices.Contains(a.Tracking.Edited, "severity"):
		skip(part, "a person has decided it")
		r.Severity = ""
	}
	if r.Status == a.Status {
		r.Status = ""
	}
	if r.Status != "" && hasStatus {
		skip("status "+string(r.Status), "a person has decided it")
		r.Status = ""
	}
	if r.Owner != "" && hasOwner {
		if !slices.ContainsFunc(Owners(entries), func(o Owner) bool { return o.Person == r.Owner }) {
			skip("owner "+r.Owner, "a person has decided it")
		}
		r.Owner = ""
	}
	return r, skipped
}

// WithoutOutdated returns the result for an alert that has become worse since its event, and a sentence about each part
// that it omits. Such a result neither closes the alert nor lowers its severity.
func (r FunctionResult) WithoutOutdated(a Alert, worsening string) (_ FunctionResult, skipped []string) {
	if r.Severity != "" && r.Severity.Rank() < a.Severity.Rank() {
		skipped = append(skipped, "The severity "+string(r.Severity)+" was not set, because "+worsening+".")
		r.Severity = ""
	}
	if r.Status.closes() {
		skipped = append(skipped, "The status "+string(r.Status)+" was not set, because "+worsening+".")
		r.Status = ""
	}
	return r, skipped
}

// ApplyTriage returns the alert with the severity and status of a result. Unlike [Alert.Apply], it does not record them
// as the decision of a person.
func (a Alert) ApplyTriage(r FunctionResult, at time.Time) (Alert, error) {
	after, err := a.Apply(AlertPatch{Severity: r.Severity, Status: r.Status}, at)
	if err != nil || reflect.DeepEqual(after, a) {
		return a, err
	}
	after.NoteSeverity(a, after.UpdatedAt)
	after.Tracking.Edited = a.Tracking.Edited
	after.Tracking.IsRated = a.Tracking.IsRated || r.Severity != ""
	return after, nil
}
