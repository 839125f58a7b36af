package console

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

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
	if err := r.ParseForm(); err != nil {
		k.showError(w, r, "outcome", title, fault.New(fault.Invalid, "invalid form data"))
		return
	}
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
	if err := u.Validate(); err != nil {
		if len(u.IDs) == 0 {
			err = fault.New(fault.Invalid, "no alerts selected")
		}
		k.showError(w, r, "outcome", title, err)
		return
	}
	p := outcomePage{Back: backPath(r.PostForm.Get("back"))}
	if u.Status == federation.FalsePositive && u.Reason == "" {
		p.Text, p.Wrong = "Not changed: give a reason for a false positive.", true
		k.showOutcome(w, r, title, p)
		return
	}
	done, err := call(r.Context(), k, ask.UpdateAlerts, u)
	if err != nil {
		k.showError(w, r, "outcome", title, err)
		return
	}
	p.Failed = slices.DeleteFunc(done.Items, func(i ask.AlertUpdated) bool { return i.Problem == "" })
	changed := len(u.IDs) - len(p.Failed)
	p.Text = plural(changed, "alert") + " marked as " + word + "."
	if u.Status == federation.New {
		p.Text = plural(changed, "alert") + " reopened."
	}
	if len(p.Failed) > 0 {
		p.Text = fmt.Sprintf("%s %s not changed.", p.Text, plural(len(p.Failed), "alert"))
	}
	k.showOutcome(w, r, title, p)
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
	if err := r.ParseForm(); err != nil {
		k.showError(w, r, "outcome", title, fault.New(fault.Invalid, "invalid form data"))
		return
	}
	p := outcomePage{Back: backPath(r.PostForm.Get("back"))}
	input := ask.TimelineInput{Kind: federation.EntryKind(r.PostForm.Get("kind"))}
	principal, _ := access.PrincipalOf(r.Context())
	me := principal.Person().Name
	owner := me
	if input.Kind == federation.EntryNote {
		input.Text = strings.TrimSpace(r.PostForm.Get("text"))
	} else {
		input.TakeOver = r.PostForm.Get("take_over") != ""
		if r.PostForm.Has("owner") {
			owner = r.PostForm.Get("owner")
			input.Owner = &owner
		}
		if me == "" && input.Owner == nil {
			http.Redirect(w, r, "/person?next="+url.QueryEscape(p.Back), http.StatusSeeOther)
			return
		}
	}
	if len(r.PostForm["id"]) == 0 || len(r.PostForm["id"]) > ask.MaxUpdates {
		k.showError(w, r, "outcome", title, fault.New(fault.Invalid, "select 1 to %d alerts", ask.MaxUpdates))
		return
	}
	changed := 0
	for _, value := range r.PostForm["id"] {
		id, _, _ := strings.Cut(value, seenSeparator)
		_, err := call(r.Context(), k, ask.AppendTimeline, ask.NewTimelineEntry{AlertID: id, Input: input})
		switch f := fault.Of(err); {
		case err == nil:
			changed++
		case f.Code == fault.Conflict && input.Kind == federation.EntryOwner:
			p.Owned = append(p.Owned, id)
			p.Failed = append(p.Failed, ask.AlertUpdated{ID: id, Problem: f.Message})
		case f.Code == fault.Internal:
			k.showError(w, r, "outcome", title, err)
			return
		default:
			p.Failed = append(p.Failed, ask.AlertUpdated{ID: id, Problem: f.Message})
		}
	}
	switch {
	case input.Kind == federation.EntryNote:
		p.Text = "Note added."
	case owner == "":
		p.Text = plural(changed, "alert") + " unassigned."
	case owner == me:
		p.Text = plural(changed, "alert") + " assigned to you."
	default:
		p.Text = plural(changed, "alert") + " assigned to " + owner + "."
	}
	if changed == 0 {
		p.Text, p.Wrong = "Nothing changed: "+p.Failed[0].Problem+".", true
	}
	k.showOutcome(w, r, title, p)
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
