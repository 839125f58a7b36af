// Package timeline formats the timeline entries of alerts and cases for the terminal.
package timeline

import (
	"fmt"
	"io"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/internal/sitelog/entrytext"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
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
		if len(e.AlsoBy) > 0 {
			text += " (also at " + entrytext.Sites(e.AlsoBy, siteName) + ")"
		}
		if e.Void {
			text += " (" + entrytext.Void + ")"
		}
		if !e.SignatureVerified {
			text += " (signature not verified)"
		}
		if len(e.PendingAt) > 0 && !output.IsRowsOnly(w) { // scripts compare the text
			text += " (pending at " + entrytext.Sites(e.PendingAt, siteName) + ")"
		} else if e.PendingUnknown && !output.IsRowsOnly(w) {
			text += " (delivery unknown)"
		}
		t.Row(output.Stamp(&e.At), output.Plain(string(e.Site)), output.Person(e.Person, e.Verified), output.Plain(text))
	}
	return t
}

// WriteAway writes a line if the origin of an alert is away.
func WriteAway(w io.Writer, t ask.AlertTimeline) {
	if text := entrytext.Away(t.OriginAway, t.PendingUnknown, siteName, output.Stamp); text != "" {
		fmt.Fprintln(w, output.Plain(text))
	}
}

// WriteDelays is like [WriteAway], and also names the sites that lack entries and have no healthy link. It omits the
// others, because every site lacks a new entry for a moment.
func WriteDelays(w io.Writer, t ask.AlertTimeline) {
	WriteAway(w, t)
	if len(t.Delayed) > 0 {
		fmt.Fprintf(w, "Entries of this site are pending at %s.\n", output.Plain(entrytext.Sites(t.Delayed, siteName)))
	}
}

func siteName(id federation.SiteID) string { return string(id) }
