package console

import (
	"net/http"
	"net/url"
	"slices"
	"strings"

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
	if people, err := call(r.Context(), k, ask.People, ask.None{}); err == nil { // the field works without suggestions
		assignee.Suggestions = people.Items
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

// changeInput returns the change that the forms to edit and to close a case describe.
func changeInput(values url.Values) ask.CaseInput {
	input := ask.CaseInput{Kind: federation.EntryChanged, ID: values.Get("entry"), Change: &federation.ChangedBody{
		Title: changedValue[string](values, "title"), Severity: changedValue[federation.Severity](values, "severity"),
		Summary: changedValue[string](values, "summary"), Assignee: changedValue[string](values, "assignee"),
		Verdict: changedValue[federation.CaseVerdict](values, "verdict"), Reason: strings.TrimSpace(values.Get("reason")),
	}}
	if input.Change.Summary != nil && values.Has(wasPrefix+"summary") {
		input.PreviousSummary = new(values.Get(wasPrefix + "summary"))
	}
	return input
}

// changesNothing reports whether the person has sent the form to edit a case as it was.
func changesNothing(input ask.CaseInput) bool {
	return input.Change != nil && *input.Change == federation.ChangedBody{Reason: input.Change.Reason}
}

// showNewerSummary shows the summary of a colleague if that is why a change has failed. The next submission
// replaces it.
func (f *caseForm) showNewerSummary(err error) {
	isCause := func(wrong fault.Field) bool { return wrong.Name == "previous_summary" }
	i := slices.IndexFunc(f.Fields, func(field formField) bool { return field.Name == "summary" })
	if i < 0 || !fault.Is(err, fault.Conflict) || !slices.ContainsFunc(fault.Of(err).Fields, isCause) {
		return
	}
	f.Fields[i].Was = &f.Case.Summary
	f.Failed = "Not saved: somebody has changed the summary. Add their text to yours, or save again to replace it."
	f.Notice = "Their summary: " + f.Case.Summary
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
