package console

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/internal/sitelog/entrytext"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// wasPrefix begins the names of the hidden fields with [formField.Was].
const wasPrefix = "was_"

// editing returns a field for a stored value, with what the person has seen and entered.
func editing(f formField, stored string, values url.Values) formField {
	f.Value, f.Was = entered(values, f.Name, stored), new(entered(values, wasPrefix+f.Name, stored))
	for i, o := range f.Options {
		f.Options[i].Selected = o.Value == f.Value
	}
	return f
}

// editFields returns the fields of the form that edits a case.
func (k *Console) editFields(r *http.Request, c federation.Case, values url.Values) []formField {
	assignee := formField{Name: "assignee", Label: "Assigned to", Max: ask.MaxOwner, Optional: true,
		Hint: "Who leads the work at this site."}
	if known, err := k.colleagues(r); err == nil { // the field works without suggestions
		assignee.Suggestions = known.Names
	}
	return append([]formField{
		editing(titleField(""), c.Title, values), editing(severityField(""), string(c.Severity), values),
		editing(assignee, c.Assignee, values),
	}, resultFields(c, values)...)
}

// resultFields returns the fields for the verdict and the summary of a case.
func resultFields(c federation.Case, values url.Values) []formField {
	verdict := formField{Name: "verdict", Label: "Verdict", Place: "alone",
		Options: []option{{choice{Name: "None"}, false}}, Hint: "Choose Benign for correct alerts about harmless activity."}
	for _, v := range federation.CaseVerdicts() {
		verdict.Options = append(verdict.Options, option{choice{Value: string(v), Name: capitalise(string(v))}, false})
	}
	summary := formField{Name: "summary", Label: "Summary", Rows: 6, Max: federation.MaxCaseSummary, Optional: true,
		Place: "whole", Hint: "What happened and what was done. The report begins with it."}
	return []formField{editing(verdict, string(c.Verdict), values), editing(summary, c.Summary, values)}
}

// changedValue returns the value of a field, or nil if the form has no such field or the person has not changed it.
func changedValue[T ~string](values url.Values, name string) *T {
	if !values.Has(name) || values.Has(wasPrefix+name) && values.Get(name) == values.Get(wasPrefix+name) {
		return nil
	}
	return new(T(strings.TrimSpace(values.Get(name))))
}

// seenValue returns the value with which the form has shown a field, or nil.
func seenValue[T ~string](values url.Values, name string) *T {
	if !values.Has(wasPrefix + name) {
		return nil
	}
	return new(T(values.Get(wasPrefix + name)))
}

// changeInput returns the change that the forms to edit and to close a case describe.
func changeInput(values url.Values) ask.CaseInput {
	input := ask.CaseInput{Kind: federation.EntryChanged, ID: values.Get("entry"), Change: &federation.ChangedBody{
		Title: changedValue[string](values, "title"), Severity: changedValue[federation.Severity](values, "severity"),
		Summary: changedValue[string](values, "summary"), Assignee: changedValue[string](values, "assignee"),
		Verdict: changedValue[federation.CaseVerdict](values, "verdict"), Reason: strings.TrimSpace(values.Get("reason")),
	}}
	seen := federation.ChangedBody{
		Title: seenValue[string](values, "title"), Severity: seenValue[federation.Severity](values, "severity"),
		Summary: seenValue[string](values, "summary"), Assignee: seenValue[string](values, "assignee"),
		Verdict: seenValue[federation.CaseVerdict](values, "verdict"),
	}
	if seen != (federation.ChangedBody{}) {
		input.Previous = &seen
	}
	input.PreviousAlerts = strings.Fields(values.Get(wasPrefix + "alerts"))
	return input
}

// changesNothing reports whether the person has sent the form to edit a case as it was.
func changesNothing(input ask.CaseInput) bool {
	return input.Change != nil && *input.Change == federation.ChangedBody{Reason: input.Change.Reason}
}

// showNewer shows the values and alerts of a colleague if they are why a change has failed. The next submission
// replaces these values, and includes these alerts.
func (f *caseForm) showNewer(err error) {
	if !fault.Is(err, fault.Conflict) {
		return
	}
	isCause := func(name string) bool {
		return slices.ContainsFunc(fault.Of(err).Fields, func(wrong fault.Field) bool { return wrong.Name == name })
	}
	c := f.Case
	stored := map[string]string{
		"title": c.Title, "severity": string(c.Severity), "assignee": c.Assignee, "verdict": string(c.Verdict),
		"summary": c.Summary,
	}
	var newer []string
	for i, field := range f.Fields {
		if !isCause("previous." + field.Name) {
			continue
		}
		value := stored[field.Name]
		if field.Value == *field.Was { // the person has not changed it
			f.Fields[i] = editing(field, value, nil)
		}
		f.Fields[i].Was = new(value)
		if len(field.Options) > 0 {
			value = strings.ReplaceAll(value, "_", " ")
		}
		newer = append(newer, "Their "+field.Name+": "+cmp.Or(value, "none"))
	}
	if isCause("previous_alert_ids") {
		seen := strings.Fields(f.SeenAlerts)
		for _, a := range f.alerts {
			if !slices.Contains(seen, a.ID) {
				newer = append(newer, "Added alert: "+cmp.Or(a.Shown().Title, a.ID))
			}
		}
		f.SeenAlerts = alertIDs(c)
	}
	if len(newer) > 0 {
		f.Failed = "Not saved: " + fault.Of(err).Message + ". Check their change below, and send the form again."
		f.Notice = strings.Join(newer, "\n")
	}
}

// alertIDs returns the IDs of the alerts of a case, separated by spaces.
func alertIDs(c federation.Case) string {
	ids := make([]string, len(c.Alerts))
	for i, a := range c.Alerts {
		ids[i] = a.ID
	}
	return strings.Join(ids, " ")
}

// countOpen returns the number of alerts that are open at this site.
func countOpen(alerts []caseAlertRow) (n int) {
	for _, a := range alerts {
		if a.Local != nil && !federation.WorkClosed.Matches(*a.Local) {
			n++
		}
	}
	return n
}

// countNewAtOrigins returns the number of alerts of other sites that are new there, as far as this site knows.
func countNewAtOrigins(alerts []caseAlertRow) (n int) {
	for _, a := range alerts {
		status := a.Shown().Status
		if origin := a.Shown().Origin; origin != nil {
			status = origin.Status
		}
		if a.Site != "" && status == federation.New {
			n++
		}
	}
	return n
}

// StayOpen returns a sentence about the alerts that the form cannot close at their origins, if there are any.
func (f caseForm) StayOpen() string {
	alerts := make([]federation.Alert, len(f.alerts))
	for i, a := range f.alerts {
		if alerts[i] = a.Shown(); a.Local == nil && a.Copy != nil && a.Site != "" {
			alerts[i].Origin = &federation.Origin{SiteName: a.Site, Status: a.Copy.Status}
		}
	}
	return entrytext.StayOpen(alerts)
}
