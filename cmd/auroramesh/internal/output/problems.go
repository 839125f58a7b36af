package output

import (
	"fmt"
	"io"

	"github.com/auroramesh/auroramesh/internal/mesh/problems"
)

// WriteProblems prints each problem, followed by an empty line.
func WriteProblems(w io.Writer, all []problems.Problem) {
	for _, p := range all {
		fmt.Fprintln(w, Plain(p.Title))
		WriteCause(w, problems.LineOf(p))
		fmt.Fprintln(w)
	}
}

// WriteCause prints the lines below the title of a problem or finding.
func WriteCause(w io.Writer, l problems.Line) {
	fmt.Fprintf(w, "  %s\n", Plain(l.Cause))
	if !l.Since.IsZero() {
		fmt.Fprintf(w, "  Since: %s\n", Stamp(&l.Since))
	}
	fmt.Fprintf(w, "  Next step: %s\n", Plain(l.NextStep))
	if l.Query != "" {
		fmt.Fprintf(w, "  Query: %s\n", Plain(l.Query))
	}
}
