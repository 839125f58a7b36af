package output

import (
	"cmp"
	"fmt"
	"io"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// WriteCases writes found cases below a heading. It writes nothing if there are none.
func WriteCases(w io.Writer, heading string, found *federation.FoundCases) error {
	if found == nil || found.Total == 0 {
		return nil
	}
	if _, err := fmt.Fprintf(w, "\n%s (%d of %d):\n", heading, len(found.Items), found.Total); err != nil {
		return err
	}
	t := NewTable(w, "SEVERITY", "STATUS", "TITLE", "MATCHED", "ID")
	for _, c := range found.Items {
		status := "open"
		if c.Closed {
			status = "closed"
		}
		t.Row(Plain(string(c.Severity)), status, Short(c.Title, 60), Short(cmp.Or(c.Matched, "a text"), 40), Plain(c.ID))
	}
	return t.Print(w)
}
