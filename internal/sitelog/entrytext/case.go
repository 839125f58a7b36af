package entrytext

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/auroramesh/auroramesh/shared/federation"
)

const openedCase = "opened the case"

// OpenedWith returns the summary of a request that opened a case with n alerts.
func OpenedWith(n int) string {
	if n == 1 {
		return openedCase + " with 1 alert"
	}
	return fmt.Sprintf("%s with %d alerts", openedCase, n)
}

// AddedAlerts returns the summary of a request that added n alerts to a case.
func AddedAlerts(n int) string {
	if n == 1 {
		return "added an alert"
	}
	return fmt.Sprintf("added %d alerts", n)
}

// TaskLine describes the state of a task in one line.
func TaskLine(b federation.TaskBody) string {
	if b.Done {
		return taskLine(taskDone, b)
	}
	return taskLine("task", b)
}

const taskDone, taskReopened = "task done", "task reopened"

func taskLine(state string, b federation.TaskBody) string {
	if b.Person == "" {
		return state + ": " + b.Text
	}
	return state + ": " + b.Text + " (" + b.Person + ")"
}

func (t *Timeline) task(b federation.TaskBody) Description {
	before, isKnown := t.tasks[b.Task]
	t.tasks[b.Task] = b
	d := Description{Detail: b.Text, Line: TaskLine(b)}
	switch {
	case !isKnown && b.Person != "":
		d.Summary = "added a task for " + b.Person
	case !isKnown:
		d.Summary = "added a task"
	case b.Done && !before.Done:
		d.Summary = taskDone
	case before.Done && !b.Done:
		d.Summary, d.Line = taskReopened, taskLine(taskReopened, b)
	case b.Person == before.Person:
		d.Summary = "changed a task"
	case b.Person == "":
		d.Summary = "task unassigned"
		d.Line = taskLine(d.Summary, b)
	default:
		d.Summary = "task assigned to " + b.Person
	}
	return d
}

func (t *Timeline) opened(b federation.OpenedBody) Description {
	t.title, t.severity = b.Title, b.Severity
	line := fmt.Sprintf("%s %q with the severity %s", openedCase, b.Title, b.Severity)
	if b.Follows != "" {
		line += ", which continues " + b.Follows
	}
	return Description{Summary: openedCase, Line: line}
}

func (t *Timeline) changed(b federation.ChangedBody) Description {
	var summary, line []string
	if b.Title != nil {
		if *b.Title != t.title {
			summary = append(summary, "title: "+t.title+" → "+*b.Title)
		}
		t.title, line = *b.Title, append(line, fmt.Sprintf("title: %q", *b.Title))
	}
	// Up to version 0.6.0, a change of only the summary, the verdict or the assignee repeats the severity.
	if b.Severity != nil && (*b.Severity != t.severity || b.Summary == nil && b.Verdict == nil && b.Assignee == nil) {
		if *b.Severity != t.severity {
			summary = append(summary, "severity: "+string(t.severity)+" → "+string(*b.Severity))
		}
		t.severity, line = *b.Severity, append(line, "severity: "+string(*b.Severity))
	}
	if b.Closed != nil && *b.Closed {
		summary, line = append(summary, "closed the case"), append(line, "closed the case")
	} else if b.Closed != nil {
		summary, line = append(summary, "reopened the case"), append(line, openedCase+" again")
	}
	both := func(text string) { summary, line = append(summary, text), append(line, text) }
	if b.Verdict != nil {
		both("verdict: " + cmp.Or(b.Verdict.Words(), "none"))
	}
	if b.Assignee != nil {
		both("assigned the case to " + cmp.Or(*b.Assignee, "nobody"))
	}
	if b.Summary != nil {
		both("changed the summary")
	}
	d := withReason(strings.Join(summary, ", "), strings.Join(line, ", "), b.Reason)
	if b.Summary != nil { // a later change replaces the text in the case
		d.Detail = strings.TrimSpace(d.Detail + "\n" + *b.Summary)
	}
	return d
}

func (t *Timeline) caseAlert(b federation.CaseAlertBody) Description {
	if b.Copy != nil {
		t.titles[federation.AboutAlert(b.Origin, b.ID)] = fmt.Sprintf("%q", b.Copy.Title)
	}
	return Description{Summary: AddedAlerts(1), Line: "added " + t.alertName(b)}
}

func (t *Timeline) removedAlert(b federation.CaseAlertBody) Description {
	return Description{Summary: "removed an alert", Line: "removed " + t.alertName(b)}
}

func (t *Timeline) alertName(b federation.CaseAlertBody) string {
	return "the alert " + cmp.Or(t.titles[federation.AboutAlert(b.Origin, b.ID)], b.ID) + " of " + string(b.Origin)
}

func (t *Timeline) invited(b federation.InvitedBody) Description {
	return Description{Summary: "invited " + t.name(b.Site), Line: "invited " + string(b.Site)}
}

func (t *Timeline) offered(id string, b federation.OfferBody) Description {
	const text = "offered the case to "
	t.offers[id] = b.To
	return Description{Summary: text + t.name(b.To), Line: text + string(b.To) + ". Next step: " + oneLine(b.NextStep)}
}

// offerEnded returns the function that describes the end of an offer without an answer.
func (t *Timeline) offerEnded(text string) func(federation.AnswerBody) Description {
	return func(b federation.AnswerBody) Description {
		return withReason(text+" to "+t.name(t.offers[b.Offer]), text, b.Reason)
	}
}

// answered returns the function that describes the answer to an offer.
func answered(text string) func(federation.AnswerBody) Description {
	return func(b federation.AnswerBody) Description { return withReason(text, text, b.Reason) }
}

func (t *Timeline) takenOver(b federation.TakeOverBody) Description {
	const text = "took over the case from "
	return withReason(text+t.name(b.From), text+string(b.From), b.Reason)
}

func (t *Timeline) name(site federation.SiteID) string {
	if t.SiteName == nil {
		return string(site)
	}
	return t.SiteName(site)
}

// Void marks an entry that does not count.
const Void = "does not count: the case was handed over twice, and the other hand-over counts"
