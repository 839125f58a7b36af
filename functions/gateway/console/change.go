package console

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/functions/gateway/internal/audittrail"
	"github.com/auroramesh/auroramesh/internal/admin"
	"github.com/auroramesh/auroramesh/internal/admin/activity"
	"github.com/auroramesh/auroramesh/internal/alert/assignment"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// outcomePage is the result of a change.
type outcomePage struct {
	Text, Back string
	Failed     []ask.AlertUpdated // alerts that were not changed, with the reasons
	// Owned contains the IDs of the alerts on which other people work. The reader may take them over.
	Owned []string
	Wrong bool // whether nothing was changed

	Changes []alertChange
	Worse   []worseAlert
}

// alertChange is a change of one alert. The script of the page needs it for further changes, and to undo it.
type alertChange struct {
	ID string `json:"id"`
	// From and To are the versions before and after a change of the status; see [seen]. For a change of the owner, To is
	// the new owner.
	From string `json:"from,omitempty"`
	To   string `json:"to"`
	// Was is the former status, or the list of the former owners. It is nil if there is nothing to undo.
	Was any `json:"was,omitempty"`
}

// ChangesJSON returns the changes as JSON.
func (p outcomePage) ChangesJSON() (string, error) {
	data, err := json.Marshal(p.Changes)
	return string(data), err
}

// WorseJSON returns the alerts that have become worse as JSON.
func (p outcomePage) WorseJSON() (string, error) {
	data, err := json.Marshal(p.Worse)
	return string(data), err
}

// statusDuplicate is a value of the form that closes alerts. It closes them as duplicates.
const statusDuplicate = "duplicate"

// seenSeparator separates the ID of an alert from the time of the change that the analyst has seen.
const seenSeparator = "@"

// seen returns the ID of an alert and the time of its last change as one text. A form sends this text to identify the
// version of the alert that the analyst has seen.
func seen(a federation.Alert) string {
	return a.ID + seenSeparator + a.UpdatedAt.Format(time.RFC3339Nano)
}

// readerName returns the name of the person who sends a request, or an empty text if it is unknown. Unlike
// [access.PersonOf], it also works for requests that change nothing.
func readerName(r *http.Request) string {
	principal, _ := access.PrincipalOf(r.Context())
	return principal.Person().Name
}

// attentionText returns the text that explains how an alert has changed since an analyst started to work on it.
func attentionText(reason string) string {
	if reason == federation.AttentionSeverity {
		return "severity raised"
	}
	return "new asset"
}

// changeStatus sets the status of the selected alerts. If it cannot change some of them, the page lists these alerts
// and the reasons.
func (k *Console) changeStatus(w http.ResponseWriter, r *http.Request) {
	const title = "Change status"
	u := ask.AlertsUpdate{Status: federation.AlertStatus(r.PostForm.Get("status")), ReadAt: map[string]time.Time{},
		Reason: strings.TrimSpace(r.PostForm.Get("reason"))}
	word := strings.ReplaceAll(string(u.Status), "_", " ")
	if u.Status == statusDuplicate {
		u.Status, u.Duplicate, word = federation.Resolved, true, "resolved as duplicate"
	}
	for _, value := range r.PostForm["id"] {
		id, seen, _ := strings.Cut(value, seenSeparator)
		u.IDs = append(u.IDs, id)
		if at, err := time.Parse(time.RFC3339Nano, seen); err == nil {
			u.ReadAt[id] = at
		}
	}
	u.Seen = readSaw(r.PostForm["saw"], r.PostForm.Has("accepts_assets"))
	attempt := activity.ChangeAlert
	if u.Status.Valid() {
		attempt = activity.OfPatch(u.Patch())
	}
	if err := u.Validate(); err != nil {
		if len(u.IDs) == 0 {
			err = fault.New(fault.Invalid, "no alerts selected")
		}
		audittrail.Reject(r.Context(), attempt, err, u.IDs...)
		k.showError(w, r, "outcome", title, err)
		return
	}
	p := outcomePage{Back: backPath(r.PostForm.Get("back"))}
	if u.Status == federation.FalsePositive && u.Reason == "" {
		p.Text, p.Wrong = "Not changed: give a reason for a false positive.", true
		audittrail.Reject(r.Context(), attempt, fault.New(fault.Invalid, "no reason"), u.IDs...)
		k.showOutcome(w, r, title, p)
		return
	}
	err := k.changeEach(r, &p, attempt, u.IDs, func(a federation.Alert) error { return k.setStatus(r, &p, a, u) })
	if err != nil {
		audittrail.Reject(r.Context(), attempt, err, u.IDs...)
		k.showError(w, r, "outcome", title, err)
		return
	}
	if word = "marked as " + word; u.Status == federation.New {
		word = "reopened"
	}
	p.describe(r, len(u.IDs), word)
	k.showOutcome(w, r, title, p)
}

// changeEach calls change for each of the alerts, and adds those that it rejects to the failures of p. If the site
// stops responding, the remaining alerts fail too.
func (k *Console) changeEach(r *http.Request, p *outcomePage, attempt access.Activity, ids []string,
	change func(federation.Alert) error) error {
	stored, err := call(r.Context(), k, ask.PageWork, ask.WorkRequest{IDs: ids})
	if err != nil {
		return err
	}
	for _, id := range ids {
		switch i := slices.IndexFunc(stored.Items, func(a federation.Alert) bool { return a.ID == id }); {
		case fault.Is(err, fault.Unavailable) || fault.Is(err, fault.Timeout):
		case i < 0:
			err = fault.New(fault.NotFound, "alert %q not found at this site", id)
		default:
			err = change(stored.Items[i])
		}
		if err != nil {
			audittrail.Reject(r.Context(), attempt, err, id)
			p.Failed = append(p.Failed, ask.AlertUpdated{ID: id, Problem: k.problemText(r, err)})
		}
	}
	return nil
}

// problemText returns why an alert was not changed. It does not capitalise a conflict, which may start with a name.
func (k *Console) problemText(r *http.Request, err error) string {
	if f := fault.Of(err); f.Code == fault.Conflict {
		return f.Message + "."
	}
	return k.errorText(r, err)
}

// describe sets the text of a change of the given number of alerts. The parameter done says what happened to them.
func (p *outcomePage) describe(r *http.Request, alerts int, done string) {
	changed, failed := alerts-len(p.Failed), "Nothing changed: "
	p.Text = plural(changed, "alert") + " " + done + "."
	if r.PostForm.Has("undo") {
		p.Text, failed = "Undone for "+plural(changed, "alert")+".", "Not undone: "
	}
	if changed == 0 {
		p.Text, p.Wrong = failed+p.Failed[0].Problem, true
	} else if len(p.Failed) > 0 {
		p.Text += " " + plural(len(p.Failed), "alert") + " not changed:"
	}
}

// setStatus changes the status of one alert, unless it has changed since the version that the person has seen. A
// closure with the values that they have seen fails only if the alert is worse, or somebody has changed its status.
func (k *Console) setStatus(r *http.Request, p *outcomePage, a federation.Alert, u ask.AlertsUpdate) error {
	one := ask.AlertUpdate{ID: a.ID, Patch: u.Patch()}
	if at, ok := u.ReadAt[a.ID]; ok {
		one.ReadAt = &at
	}
	if saw, ok := u.Seen[a.ID]; ok {
		one.Patch.Seen = &saw
	}
	hasChanged := one.ReadAt != nil && a.UpdatedAt.After(*one.ReadAt)
	if hasChanged && assignment.Closes(u.Status) != assignment.Closes(a.Status) { // it closes or reopens the alert
		if err := k.explainConflict(r, a.ID, *one.ReadAt, nil); err != nil {
			return err
		}
		if !assignment.Closes(u.Status) { // for example, its origin has followed the closure
			one.ReadAt = nil
		} else if one.Patch.Seen == nil {
			return p.addWorse(a, fmt.Sprintf("it has changed meanwhile, and is %s with %s", a.Severity,
				plural(a.AssetsTotal, "asset")))
		}
	}
	if one.Patch.Seen != nil && !assignment.Closes(a.Status) {
		one.ReadAt = nil // a busy alert changes all the time
	}
	after, err := call(r.Context(), k, ask.UpdateAlert, one)
	switch {
	case fault.Is(err, fault.Conflict) && one.Patch.Seen != nil && one.ReadAt == nil:
		return p.addWorse(a, cmp.Or(one.Patch.Seen.Worsening(a), "it has become worse just now"))
	case fault.Is(err, fault.Conflict) && one.ReadAt != nil && len(p.Failed) == 0: // the page shows only the first reason
		return k.explainConflict(r, a.ID, *one.ReadAt, err)
	case err != nil:
		return err
	case one.ReadAt != nil && a.UpdatedAt.After(*one.ReadAt): // somebody else has set the same status
	case a.Status == after.Status:
		p.Changes = append(p.Changes, alertChange{ID: a.ID, From: seen(a), To: seen(after)})
	default:
		p.Changes = append(p.Changes, alertChange{ID: a.ID, From: seen(a), To: seen(after), Was: a.Status})
	}
	return nil
}

// addWorse adds an alert that stays open for a reason, and returns its error.
func (p *outcomePage) addWorse(a federation.Alert, reason string) error {
	p.Worse = append(p.Worse, worseAlert{Text: a.Title + ": " + reason, Version: seen(a), Saw: sawOf(a)})
	return fault.New(fault.Conflict, "%s", reason)
}

// explainConflict returns an error that names the last person who changed the status of an alert after the given time.
// If the status has not changed, it returns conflict.
func (k *Console) explainConflict(r *http.Request, id string, since time.Time, conflict error) error {
	timeline, err := call(r.Context(), k, ask.Timeline, ask.AlertID{ID: id})
	if err != nil {
		k.OnInternalError(r.Context(), err)
	}
	for _, e := range slices.Backward(timeline.Items) {
		if e.Kind == federation.EntryStatus && e.Site == k.Site.ID && e.At.After(since) {
			return fault.New(fault.Conflict, "%s has changed the status to %s in the meantime", cmp.Or(e.Person, "somebody"),
				strings.ReplaceAll(string(bodyOf[federation.StatusBody](e).To), "_", " "))
		}
	}
	return conflict
}

// showOutcome shows the result of a change. Without a problem, and without the script, it opens the page before.
func (k *Console) showOutcome(w http.ResponseWriter, r *http.Request, title string, p outcomePage) {
	v := k.view(r, "outcome", title, p)
	v.Live = false
	if len(p.Failed)+len(p.Owned) == 0 && !p.Wrong && r.FormValue("part") != "live" {
		http.Redirect(w, r, p.Back, http.StatusSeeOther)
		return
	}
	k.show(w, r, http.StatusOK, "outcome", v)
}

// changeTimeline adds a note to an alert, or sets the owner of the selected alerts.
func (k *Console) changeTimeline(w http.ResponseWriter, r *http.Request) {
	const title = "Change alert"
	p := outcomePage{Back: backPath(r.PostForm.Get("back"))}
	var ids []string
	for _, value := range r.PostForm["id"] {
		id, _, _ := strings.Cut(value, seenSeparator)
		ids = append(ids, id)
	}
	if len(ids) == 0 || len(ids) > ask.MaxUpdates {
		k.showError(w, r, "outcome", title, fault.New(fault.Invalid, "select 1 to %d alerts", ask.MaxUpdates))
		return
	}
	me := readerName(r)
	input, err := readTimelineInput(r.PostForm)
	attempt := audittrail.OfAlertEntry(ask.NewTimelineEntry{Input: input})
	var owner admin.OwnerAnswer
	if err == nil && !r.PostForm.Has("undo") {
		owner, err = k.checkOwner(r, input.Owner, admin.OwnerQuestion{AlertIDs: ids})
	}
	if err == nil && input.Kind == federation.EntryOwner && input.Owner == nil {
		if input.Owner = &me; me == "" {
			http.Redirect(w, r, "/person?next="+url.QueryEscape(p.Back), http.StatusSeeOther)
			return
		}
	}
	if err == nil {
		err = k.changeEach(r, &p, attempt, ids, func(a federation.Alert) error {
			if input.Kind == federation.EntryOwner && r.PostForm.Has("undo") {
				return k.restoreOwners(r, a.ID)
			}
			if problem := owner.Alerts[a.ID]; problem != "" {
				return fault.New(fault.Conflict, "%s", problem)
			}
			if input.Kind == federation.EntryOwner {
				return k.setOwner(r, &p, a, input)
			}
			_, err := call(r.Context(), k, ask.AppendTimeline, ask.NewTimelineEntry{AlertID: a.ID, Input: input})
			return err
		})
	}
	switch {
	case err != nil:
		audittrail.Reject(r.Context(), attempt, err, ids...)
		k.showError(w, r, "outcome", title, err)
		return
	case input.Kind == federation.EntryNote:
		if p.describe(r, len(ids), "got the note"); len(p.Failed) == 0 {
			p.Text = "Note added."
		}
	case *input.Owner == "":
		p.describe(r, len(ids), "unassigned")
	case *input.Owner == me:
		p.describe(r, len(ids), "assigned to you")
	default:
		p.describe(r, len(ids), "assigned to "+*input.Owner)
		if owner.Doubt != "" && len(p.Failed) == 0 {
			p.Text += " " + upperFirst(owner.Doubt) + "."
		}
	}
	k.showOutcome(w, r, title, p)
}

// readTimelineInput returns the note or the owner that a form contains.
func readTimelineInput(form url.Values) (ask.TimelineInput, error) {
	input := ask.TimelineInput{Kind: federation.EntryKind(form.Get("kind"))}
	if input.Kind == federation.EntryNote {
		input.Text, input.ThisSiteOnly = strings.TrimSpace(form.Get("text")), form.Get("this_site_only") != ""
		return input, input.Validate()
	}
	input.TakeOver = form.Get("take_over") != ""
	switch {
	case form.Has("assign"): // the button next to the field colleague
		input.Kind, input.Owner = federation.EntryOwner, new(strings.TrimSpace(form.Get("colleague")))
		if *input.Owner == "" {
			return input, fault.New(fault.Invalid, "enter the name of a colleague")
		}
	case form.Has("unassign"):
		input.Kind, input.Owner = federation.EntryOwner, new("")
	case form.Has("owner"):
		input.Owner = new(strings.TrimSpace(form.Get("owner")))
	}
	return input, input.Validate()
}

// setOwner sets the owner of one alert. The form field seen_owner names the owners that the page showed. The change
// replaces them without a confirmation.
func (k *Console) setOwner(r *http.Request, p *outcomePage, a federation.Alert, input ask.TimelineInput) error {
	if k.person(*input.Owner).Keeps(a) {
		return nil
	}
	if len(a.Owners) > 0 && r.PostForm.Get("seen_owner") == ownerNames(a) {
		input.TakeOver = true
	}
	present := ownerList(a)
	_, err := call(r.Context(), k, ask.AppendTimeline,
		ask.NewTimelineEntry{AlertID: a.ID, Input: input, IfOwners: &present})
	if err == nil {
		p.Changes = append(p.Changes, alertChange{ID: a.ID, To: *input.Owner, Was: present})
	} else if fault.Is(err, fault.Conflict) && a.Erased != federation.EraseAlert {
		p.Owned = append(p.Owned, a.ID)
	}
	return err
}

// maxRestoredOwners is the maximum number of owners to whom an undo returns an alert.
const maxRestoredOwners = 20

// restoreOwners undoes an assignment: it returns an alert from the person in the form field seen_owner to those in the
// fields owner. It fails if the alert has other owners.
func (k *Console) restoreOwners(r *http.Request, id string) error {
	former, expected := r.PostForm["owner"], []string{}
	if len(former) == 0 || len(former) > maxRestoredOwners {
		return fault.New(fault.Invalid, "cannot restore %d owners: the limits are 1 and %d", len(former), maxRestoredOwners)
	}
	if name := r.PostForm.Get("seen_owner"); name != "" {
		expected = []string{name}
	}
	for i, name := range former {
		_, err := call(r.Context(), k, ask.AppendTimeline, ask.NewTimelineEntry{
			AlertID: id, IfOwners: &expected, KeepOwners: i > 0,
			Input: ask.TimelineInput{Kind: federation.EntryOwner, Owner: &name, TakeOver: true},
		})
		if err != nil {
			return err
		}
		expected = former[:i+1]
	}
	return nil
}

// backPath returns the given path if it is a page of this site, and the path of the queue otherwise.
func backPath(path string) string {
	u, err := url.Parse(path)
	if err != nil || u.Scheme != "" || u.Host != "" || !strings.HasPrefix(u.Path, "/") || strings.HasPrefix(path, "//") ||
		strings.Contains(path, `\`) {
		return "/alerts"
	}
	return path
}
