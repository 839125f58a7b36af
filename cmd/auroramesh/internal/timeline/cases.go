package timeline

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// describeCaseEntry describes the content of an entry that only cases have. ok is false for other entries.
func describeCaseEntry(e federation.Entry) (text string, ok bool) {
	read := func(body any) bool { return json.Unmarshal(e.Body, body) == nil }
	var (
		opened  federation.OpenedBody
		changed federation.ChangedBody
		alert   federation.CaseAlertBody
		task    federation.TaskBody
		invited federation.InvitedBody
		offer   federation.OfferBody
		answer  federation.AnswerBody
	)
	switch {
	case e.Kind == federation.EntryOpened && read(&opened):
		text = fmt.Sprintf("opened the case %q with the severity %s", opened.Title, opened.Severity)
		if opened.Follows != "" {
			text += ", which continues " + opened.Follows
		}
	case e.Kind == federation.EntryChanged && read(&changed):
		text = describeChange(changed)
	case e.Kind == federation.EntryCaseAlert && read(&alert) && alert.Copy != nil:
		text = fmt.Sprintf("added the alert %q of %s", alert.Copy.Title, alert.Origin)
	case e.Kind == federation.EntryCaseAlert && read(&alert):
		text = "added the alert " + alert.ID + " of " + string(alert.Origin)
	case e.Kind == federation.EntryTask && read(&task):
		text = DescribeTask(task)
	case e.Kind == federation.EntryInvited && read(&invited):
		text = "invited " + string(invited.Site)
	case e.Kind == federation.EntryOffered && read(&offer):
		text = "offered the case to " + string(offer.To) + ". Next step: " + strings.Join(strings.Fields(offer.NextStep), " ")
	case e.Kind == federation.EntryWithdrawn && read(&answer):
		text = withReason("withdrew the offer", answer.Reason)
	case e.Kind == federation.EntryAccepted && read(&answer):
		text = withReason("accepted the case", answer.Reason)
	case e.Kind == federation.EntryRejected && read(&answer):
		text = withReason("rejected the case", answer.Reason)
	case e.Kind == federation.EntryEnded && read(&answer):
		text = withReason("ended the offer", answer.Reason)
	default:
		return "", false
	}
	return text, true
}

func describeChange(c federation.ChangedBody) string {
	var changes []string
	if c.Title != nil {
		changes = append(changes, fmt.Sprintf("title: %q", *c.Title))
	}
	if c.Severity != nil {
		changes = append(changes, "severity: "+string(*c.Severity))
	}
	if c.Closed != nil {
		status := "opened the case again"
		if *c.Closed {
			status = "closed the case"
		}
		changes = append(changes, status)
	}
	return withReason(strings.Join(changes, ", "), c.Reason)
}

// DescribeTask describes the state of a task.
func DescribeTask(t federation.TaskBody) string {
	text := "task: " + t.Text
	if t.Done {
		text = "task done: " + t.Text
	}
	if t.Person != "" {
		text += " (" + t.Person + ")"
	}
	return text
}
