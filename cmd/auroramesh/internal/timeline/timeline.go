// Package timeline formats the timeline entries of alerts and cases for the terminal.
package timeline

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Table returns a table with one row per entry.
func Table(w io.Writer, entries []ask.TimelineEntry) *output.Table {
	t := output.NewTable(w, "TIME", "SITE", "PERSON", "ENTRY")
	for _, e := range entries {
		text := Describe(e.Entry)
		if !e.TLP.Shareable() {
			text += " (this site only)"
		}
		if !e.SignatureVerified {
			text += " (signature not verified)"
		}
		t.Row(output.Stamp(&e.At), output.Plain(string(e.Site)), output.Person(e.Person, e.Verified), output.Plain(text))
	}
	return t
}

// Describe describes the content of an entry in one line.
func Describe(e federation.Entry) string {
	var (
		note   federation.NoteBody
		owner  federation.OwnerBody
		status federation.StatusBody
		file   federation.EvidenceBody
	)
	read := func(body any) bool { return json.Unmarshal(e.Body, body) == nil }
	switch {
	case e.Kind == federation.EntryNote && read(&note):
		return "note: " + strings.Join(strings.Fields(note.Text), " ")
	case e.Kind == federation.EntryOwner && read(&owner) && owner.Owner == "":
		return "nobody works on it"
	case e.Kind == federation.EntryOwner && read(&owner):
		return "assigned to " + owner.Owner
	case e.Kind == federation.EntryEvidence && read(&file):
		text := fmt.Sprintf("file: %s (%d bytes, SHA-256 %s)", file.Name, file.Size, file.SHA256)
		if file.Text != "" {
			text += ": " + strings.Join(strings.Fields(file.Text), " ")
		}
		return text
	case e.Kind == federation.EntryStatus && read(&status):
		return withReason("status: "+string(status.From)+" -> "+string(status.To), status.Reason)
	}
	if text, ok := describeCaseEntry(e); ok {
		return text
	}
	return "entry of a newer version (" + string(e.Kind) + ")"
}

// withReason adds a reason to the description of an entry, if there is one.
func withReason(text, reason string) string {
	if reason == "" {
		return text
	}
	return text + ". Reason: " + reason
}
