package console

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/internal/admin/people"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// changeCase adds the entry that a button or a short form on the page of a case describes. If that fails, it shows the
// page again with the error and the text of the person.
func (k *Console) changeCase(w http.ResponseWriter, r *http.Request) {
	input, done, err := k.caseInput(r)
	if err == nil && input.Kind == federation.EntryCaseAlert {
		err = k.addSelected(r, r.PathValue("id"))
	} else if err == nil {
		err = k.appendCase(r.Context(), r.PathValue("id"), input)
	}
	if err == nil && input.Kind == federation.EntryAccepted && readerName(r) != "" {
		err = k.assignAccepted(r)
	}
	if err == nil {
		http.Redirect(w, r, casePath(r.PathValue("id"), done), http.StatusSeeOther)
		return
	}
	p, pageErr := k.newCasePage(r)
	if pageErr != nil {
		k.showError(w, r, "case", "Case", err)
		return
	}
	text := k.errorText(r, err)
	if input.Kind == federation.EntryNote && input.RemoveValues == nil {
		p.Note, p.NoteError = input.Text, text
	} else {
		p.Failed = "Not changed: " + text
	}
	k.renderCase(w, r, fault.Of(err).Code.HTTPStatus(), p)
}

// casePath returns the path of a case that shows the result of a change.
func casePath(id, done string) string {
	path := "/cases/" + url.PathEscape(id)
	if done != "" {
		path += "?done=" + done
	}
	return path
}

func (k *Console) appendCase(ctx context.Context, id string, input ask.CaseInput) error {
	n := ask.NewCaseEntry{CaseID: id, Input: input}
	_, err := callValid(ctx, k, ask.AppendToCase, n)
	return err
}

// caseInput returns the entry that the form on the page of a case describes, and the value of the parameter done.
func (k *Console) caseInput(r *http.Request) (input ask.CaseInput, done string, err error) {
	input = ask.CaseInput{Kind: federation.EntryKind(r.PostForm.Get("kind")), ID: r.PostForm.Get("entry"),
		Reason: strings.TrimSpace(r.PostForm.Get("reason"))}
	switch input.Kind {
	case federation.EntryNote:
		input.Text = strings.TrimSpace(r.PostForm.Get("text"))
	case federation.EntryTask:
		if input.Task, err = k.task(r); err == nil && r.PostForm.Get("do") == "assign" {
			done, err = k.checkInCase(r, &input.Task.Person)
		}
	case federation.EntryCaseAlert:
		done = "alerts"
	case federation.EntryAlertRemoved:
		input.Alerts, done = selectedIDs(r.PostForm), string(input.Kind)
	case federation.EntryChanged:
		input.Change, input.Reason, done = &federation.ChangedBody{Closed: new(false)}, "", "reopened"
	case federation.EntryTakenOver:
		input.Confirm, done = r.PostForm.Has("confirm"), string(input.Kind)
	case "value_removed":
		input.Kind, done = federation.EntryNote, string(input.Kind)
		input.RemoveValues = []federation.CaseValue{{Type: r.PostForm.Get("type"), Value: r.PostForm.Get("value")}}
	case "assigned":
		input.Kind, input.Change = federation.EntryChanged, &federation.ChangedBody{Assignee: new(readerName(r))}
		input.Previous, done = &federation.ChangedBody{Assignee: new("")}, "edit"
	case "alerts_closed":
		input, err = k.closingAlerts(r)
		done = "alerts_closed"
	default:
		done = string(input.Kind)
	}
	return input, done, err
}

// closingAlerts returns the request that closes the alerts of a closed case. It fails if a colleague has opened the
// case again, because the request would then close it.
func (k *Console) closingAlerts(r *http.Request) (ask.CaseInput, error) {
	c, err := call(r.Context(), k, ask.GetCase, ask.CaseID{ID: r.PathValue("id")})
	if err == nil && !c.Closed {
		err = fault.New(fault.Conflict, "the case is open again")
	}
	change := &federation.ChangedBody{Closed: new(true)}
	seen := readSaw(r.PostForm["saw"], false)
	return ask.CaseInput{Kind: federation.EntryChanged, Change: change, CloseAlerts: true, Seen: seen}, err
}

// selectedIDs returns the IDs of the alerts that a form of the queue contains.
func selectedIDs(values url.Values) (ids []string) {
	for _, value := range values["id"] {
		id, _, _ := strings.Cut(value, seenSeparator)
		ids = append(ids, id)
	}
	return ids
}

// task returns a new task, or a stored one with the change that the person has chosen.
func (k *Console) task(r *http.Request) (*federation.TaskBody, error) {
	t := federation.TaskBody{Task: r.PostForm.Get("task"), Text: strings.TrimSpace(r.PostForm.Get("text"))}
	if t.Task == "" {
		return &t, nil
	}
	id := ask.CaseID{ID: r.PathValue("id")}
	c, err := callValid(r.Context(), k, ask.GetCase, id)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(c.Tasks, func(known federation.Task) bool { return known.Task == t.Task })
	if i < 0 {
		return nil, fault.New(fault.NotFound, "the case has no task %q", t.Task)
	}
	t = c.Tasks[i].TaskBody
	switch do := r.PostForm.Get("do"); do {
	case "done", "open":
		t.Done = do == "done"
	case "mine":
		principal, _ := access.PrincipalOf(r.Context())
		me := principal.Person().Name
		if me != "" && k.isPerson(t.Person, me) && len(c.Sites) > 1 { // the same name would leave it with a namesake
			me = people.AtSite(me, string(k.Site.ID))
		}
		t.Person = me
	case "assign":
		t.Person = strings.TrimSpace(r.PostForm.Get("person"))
	default:
		return nil, fault.New(fault.Invalid, "invalid do %q: use done, open, mine or assign", do)
	}
	return &t, nil
}

func (k *Console) showCaseForm(w http.ResponseWriter, r *http.Request) {
	f, err := k.newCaseForm(r, r.URL.Query())
	if err != nil {
		k.showError(w, r, "caseform", "Case", err)
		return
	}
	k.renderCaseForm(w, r, http.StatusOK, f)
}

func (k *Console) renderCaseForm(w http.ResponseWriter, r *http.Request, status int, f caseForm) {
	v := k.view(r, "caseform", f.Heading, f)
	v.Live = f.Sight != nil
	if r.Method != http.MethodGet && v.Live {
		v.Refresh = r.URL.Path + "?" + url.Values{f.Fields[0].Name: {f.Fields[0].Value}}.Encode()
	}
	k.show(w, r, status, "caseform", v)
}

// submitCaseForm makes the change that one of the forms describes. If that fails, it shows the form again with
// everything that the person has entered.
func (k *Console) submitCaseForm(w http.ResponseWriter, r *http.Request) {
	name := r.PathValue("form")
	input := formInput(name, r.PostForm)
	if changesNothing(input) {
		http.Redirect(w, r, casePath(r.PathValue("id"), ""), http.StatusSeeOther)
		return
	}
	var assignee *string
	if input.Change != nil {
		assignee = input.Change.Assignee
	}
	warning, err := k.checkInCase(r, assignee)
	if err == nil {
		err = k.saveCaseForm(r, input)
	}
	if err == nil {
		http.Redirect(w, r, casePath(r.PathValue("id"), cmp.Or(warning, name)), http.StatusSeeOther)
		return
	}
	f, formErr := k.newCaseForm(r, r.PostForm)
	if formErr != nil {
		k.showError(w, r, "caseform", "Case", formErr)
		return
	}
	f.Failed = k.explain(r, f.Fields, err)
	f.showNewer(err)
	f.showWorse(err, input.Seen)
	if f.Blocked != "" && input.CloseAlerts { // the case is closed, but not all of its alerts
		f.Blocked = f.Failed
	}
	if f.Blocked != "" && input.Change != nil && input.Change.Summary != nil &&
		formText(*input.Change.Summary) != f.Case.Summary {
		f.Unsaved = *input.Change.Summary
	}
	if f.Confirm = fault.Is(err, fault.Conflict) && strings.HasSuffix(fault.Of(err).Message, ask.HowToConfirm); f.Confirm {
		f.Button += " anyway"
	}
	k.renderCaseForm(w, r, fault.Of(err).Code.HTTPStatus(), f)
}

// notGiven stands for an empty text of an offer, which version 0.6.0 would reject.
const notGiven = "–"

// formInput returns the entry that one of the forms describes.
func formInput(name string, values url.Values) ask.CaseInput {
	get := func(name string) string { return strings.TrimSpace(values.Get(name)) }
	input := ask.CaseInput{ID: values.Get("entry"), Confirm: values.Has("confirm")}
	switch name {
	case "offer":
		input.Kind = federation.EntryOffered
		optional := func(name string) string { return cmp.Or(get(name), notGiven) }
		input.Offer = &federation.OfferBody{To: federation.SiteID(get("to")), Assessment: get("assessment"),
			LastAction: optional("last_action"), NextStep: optional("next_step"), Blockers: optional("blockers")}
	case "invite":
		input.Kind, input.Site = federation.EntryInvited, federation.SiteID(get("site_id"))
	case "edit":
		input = changeInput(values)
	case "close":
		input = changeInput(values)
		input.Change.Closed, input.CloseAlerts = new(true), values.Has("close_alerts")
		input.CloseAtOrigins, input.Seen = values.Has("close_at_origins"), readSaw(values["saw"], values.Has("confirm"))
	case "values":
		input.Kind, input.AddValues = federation.EntryNote, enteredValues(values)
	}
	return input
}
