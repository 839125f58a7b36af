package target

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// Case is the part of a case that notifications contain. GET /api/v1/cases/{id} returns all of it.
type Case struct {
	ID       string              `json:"id"`
	Title    string              `json:"title"`
	Severity federation.Severity `json:"severity"`
	TLP      federation.TLP      `json:"tlp"`
	// Step is offered, accepted, rejected, withdrawn or invited. From and To are the sites of the offer or invitation.
	Step federation.EntryKind `json:"step,omitempty"`
	From federation.SiteID    `json:"from,omitempty"`
	To   federation.SiteID    `json:"to,omitempty"`
	// Task and Person are set for an assignment that the target may see.
	Task   string `json:"task,omitempty"`
	Person string `json:"person,omitempty"`
}

// entryEventsFor is the age up to which an entry causes a notification. It can arrive late after an outage.
// Delivered notifications are stored for longer, so that no entry causes a second one.
const entryEventsFor = 7 * 24 * time.Hour

// CaseNotifications returns the notifications about the offers and assignments in the entries of one case, which are in
// their order. The site own sends them. The result includes those of earlier calls, which the store skips.
func (f *File) CaseNotifications(t *Target, own federation.SiteID, entries []federation.Entry,
	now time.Time) ([]federation.Notification, error) {
	c, ok := federation.MergeCase(entries)
	if !ok {
		return nil, nil
	}
	shown := Case{ID: c.ID, Title: c.Title, Severity: c.Severity, TLP: c.TLP}
	visible := federation.OutsideAudience(bool(t.Restricted)).SeesLabel(c.TLP)
	if !visible {
		shown.Title = "Case with the label " + string(c.TLP)
	}
	var events []caseEvent
	if t.Offers {
		events = offerEvents(shown, own, entries)
	}
	if bool(t.Assignments) && !c.Closed {
		events = append(events, assignmentEvents(shown, visible, c.Tasks)...)
		if c.Owner == own && c.Assignee != "" { // the assignee works at the site that owns the case
			events = append(events, assigneeEvent(shown, visible, c, entries))
		}
	}
	var all []federation.Notification
	for _, e := range events {
		if now.Sub(e.at) >= entryEventsFor {
			continue
		}
		item := Item{Kind: e.kind, At: now, Text: e.text, URL: f.page("/cases/" + url.PathEscape(c.ID)), Case: &e.shown}
		one, err := newNotification(t, item, string(e.kind)+"/"+e.about, string(e.shown.Step), 2*c.Severity.Rank()+1)
		if err != nil {
			return nil, err
		}
		all = append(all, one)
	}
	return all, nil
}

// caseEvent is a step of a hand-over, or an assignment.
type caseEvent struct {
	kind        federation.NotificationKind
	about, text string
	at          time.Time
	shown       Case
}

// offerEvents returns the offers from and to the site own, with their answers and withdrawals, and the invitations of
// this site.
func offerEvents(shown Case, own federation.SiteID, entries []federation.Entry) (all []caseEvent) {
	void, offers := federation.VoidEntries(entries), map[string]Case{}
	for _, e := range entries {
		var body struct {
			To    federation.SiteID `json:"to"`
			Site  federation.SiteID `json:"site_id"`
			Offer string            `json:"offer"`
		}
		if void[e.ID] || json.Unmarshal(e.Body, &body) != nil {
			continue
		}
		o, text := offers[body.Offer], ""
		switch {
		case e.Kind == federation.EntryOffered && (e.Site == own || body.To == own):
			o = shown
			o.From, o.To = e.Site, body.To
			offers[e.ID], text = o, fmt.Sprintf("%s offered a case to %s", o.From, o.To)
		case (e.Kind == federation.EntryAccepted || e.Kind == federation.EntryRejected) && e.Site == o.To:
			text = fmt.Sprintf("%s %s the offer of %s", o.To, e.Kind, o.From)
		case e.Kind == federation.EntryWithdrawn && e.Site == o.From:
			text = fmt.Sprintf("%s withdrew its offer to %s", o.From, o.To)
		case e.Kind == federation.EntryInvited && body.Site == own && e.Site != own:
			o = shown
			o.From, o.To = e.Site, own
			text = fmt.Sprintf("%s invited %s to a case", o.From, o.To)
		default:
			continue
		}
		o.Step = e.Kind
		all = append(all, caseEvent{federation.NotifyOffer, e.ID, text + ": " + o.Title, e.At, o})
	}
	return all
}

// assigneeEvent returns the assignment of a case to its present assignee. Repeating the name does not count.
func assigneeEvent(shown Case, visible bool, c federation.Case, entries []federation.Entry) caseEvent {
	e := caseEvent{kind: federation.NotifyAssignment, text: "A case was assigned: " + shown.Title, shown: shown}
	if visible {
		e.shown.Person, e.text = c.Assignee, "Case for "+c.Assignee+": "+shown.Title
	}
	for _, entry := range slices.Backward(entries) {
		var change federation.ChangedBody
		if entry.Kind != federation.EntryChanged || entry.Site != c.Owner || json.Unmarshal(entry.Body, &change) != nil ||
			change.Term != c.Term || change.Assignee == nil {
			continue
		}
		if *change.Assignee != c.Assignee {
			break
		}
		e.about, e.at = entry.ID, entry.At
	}
	return e
}

// assignmentEvents returns the open tasks that have a person. A task is reported once per person.
func assignmentEvents(shown Case, visible bool, tasks []federation.Task) (all []caseEvent) {
	for _, task := range tasks {
		if task.Done || task.Person == "" {
			continue
		}
		e := caseEvent{
			kind: federation.NotifyAssignment, text: "A task was assigned: " + shown.Title, at: task.UpdatedAt, shown: shown,
			about: fmt.Sprintf("%s/%s/%.16x", shown.ID, task.Task, sha256.Sum256([]byte(task.Person))),
		}
		if visible {
			e.shown.Task, e.shown.Person = task.Text, task.Person
			e.text = fmt.Sprintf("Task for %s: %s (case: %s)", task.Person, task.Text, shown.Title)
		}
		all = append(all, e)
	}
	return all
}
