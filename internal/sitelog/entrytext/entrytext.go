// Package entrytext describes the entries in the timelines of alerts and cases, for the console and for the command.
package entrytext

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// Description is the text of an entry in two forms. It can contain control characters, which the caller must escape.
type Description struct {
	// Summary says what happened. It is empty for a note and a file. The console shows Detail below it: the text or the
	// reason that the person wrote.
	Summary, Detail string
	// Line describes the whole entry in one line of the command. Scripts may depend on its words.
	Line string
}

// Timeline describes the entries of one alert or case, oldest first. It remembers earlier entries, so that it can say
// what an entry changed. The zero value is ready to use.
type Timeline struct {
	// SiteName returns the name of a site for a summary. If it is nil, summaries contain the ID.
	SiteName func(federation.SiteID) string

	title    string
	severity federation.Severity
	tasks    map[string]federation.TaskBody
	offers   map[string]federation.SiteID // the receiver of each offer, by the ID of its entry
	titles   map[string]string            // of the alerts in a case, by [federation.AboutAlert]
	values   map[string]string            // of a case, by the ID of their note
}

// Line describes an entry in one line, without knowing the entries before it.
func Line(e federation.Entry) string { return new(Timeline).Next(e).Line }

// Next describes the next entry. An entry whose kind or body is unknown is described as an entry of a newer version.
func (t *Timeline) Next(e federation.Entry) Description {
	if t.tasks == nil {
		t.tasks, t.offers = map[string]federation.TaskBody{}, map[string]federation.SiteID{}
		t.titles, t.values = map[string]string{}, map[string]string{}
	}
	if e.IsErased() {
		return erased(e.Kind)
	}
	switch e.Kind {
	case federation.EntryErasure:
		return describe(e, erasure)
	case federation.EntryNote:
		return describe(e, func(b federation.ValueNoteBody) Description { return t.note(e.ID, b) })
	case federation.EntryEvidence:
		return describe(e, file)
	case federation.EntryOwner:
		return describe(e, owner)
	case federation.EntryStatus:
		return describe(e, status)
	case federation.EntryOpened:
		return describe(e, t.opened)
	case federation.EntryChanged:
		return describe(e, t.changed)
	case federation.EntryCaseAlert:
		return describe(e, t.caseAlert)
	case federation.EntryAlertRemoved:
		return describe(e, t.removedAlert)
	case federation.EntryTask:
		return describe(e, t.task)
	case federation.EntryInvited:
		return describe(e, t.invited)
	case federation.EntryOffered:
		return describe(e, func(b federation.OfferBody) Description { return t.offered(e.ID, b) })
	case federation.EntryWithdrawn:
		return describe(e, t.offerEnded("withdrew the offer"))
	case federation.EntryEnded:
		return describe(e, t.offerEnded("ended the offer"))
	case federation.EntryAccepted:
		return describe(e, answered("accepted the case"))
	case federation.EntryRejected:
		return describe(e, answered("rejected the case"))
	case federation.EntryTakenOver:
		return describe(e, t.takenOver)
	}
	return unknown(e.Kind)
}

// describe decodes the body of an entry and passes it to text.
func describe[Body any](e federation.Entry, text func(Body) Description) Description {
	var body Body
	if json.Unmarshal(e.Body, &body) != nil {
		return unknown(e.Kind)
	}
	return text(body)
}

func unknown(kind federation.EntryKind) Description {
	const text = "entry of a newer version"
	return Description{Summary: text + ": " + spaced(string(kind)), Line: text + " (" + string(kind) + ")"}
}

func (t *Timeline) note(id string, b federation.ValueNoteBody) Description {
	if b.Adds != nil {
		t.values[id] = b.Adds.Value
	}
	if value := t.values[b.Removes]; b.Removes != "" && value != "" {
		b.Text += ": " + value
	}
	return Description{Detail: b.Text, Line: "note: " + oneLine(b.Text)}
}

func file(b federation.EvidenceBody) Description {
	d := Description{Detail: b.Text, Line: fmt.Sprintf("file: %s (%d bytes, SHA-256 %s)", b.Name, b.Size, b.SHA256)}
	if b.Text != "" {
		d.Line += ": " + oneLine(b.Text)
	}
	return d
}

func owner(b federation.OwnerBody) Description {
	d := Description{Summary: "owner: " + cmp.Or(b.Owner, "nobody"), Line: "assigned to " + b.Owner}
	if b.Owner == "" {
		d.Line = "nobody works on it"
	}
	return d
}

func status(b federation.StatusBody) Description {
	from, to := "status: "+string(b.From), string(b.To)
	return withReason(spaced(from+" → "+to), from+" -> "+to, b.Reason)
}

// withReason returns a description with the reason that the person gave, which may be empty.
func withReason(summary, line, reason string) Description {
	if reason != "" {
		line += ". Reason: " + reason
	}
	return Description{Summary: summary, Detail: reason, Line: line}
}

func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }

func spaced(word string) string { return strings.ReplaceAll(word, "_", " ") }
