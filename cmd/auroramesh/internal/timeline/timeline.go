// Package timeline formats the timeline entries of alerts and cases for the terminal.
package timeline

import (
	"io"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/internal/rules/entrytext"
	"github.com/auroramesh/auroramesh/shared/ask"
)

// Table returns a table with one row per entry. The entries must be sorted, oldest first.
func Table(w io.Writer, entries []ask.TimelineEntry) *output.Table {
	t := output.NewTable(w, "TIME", "SITE", "PERSON", "ENTRY")
	var texts entrytext.Timeline
	for _, e := range entries {
		text := texts.Next(e.Entry).Line
		if !e.TLP.Shareable() {
			text += " (this site only)"
		}
		if e.Void {
			text += " (" + entrytext.Void + ")"
		}
		if !e.SignatureVerified {
			text += " (signature not verified)"
		}
		t.Row(output.Stamp(&e.At), output.Plain(string(e.Site)), output.Person(e.Person, e.Verified), output.Plain(text))
	}
	return t
}
