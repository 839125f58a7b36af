package output

import (
	"fmt"
	"io"
	"time"

	"github.com/auroramesh/auroramesh/internal/mesh/problems"
)

// WriteProblems prints each problem, followed by an empty line.
func WriteProblems(w io.Writer, all []problems.Problem) {
	for _, p := range all {
		fmt.Fprintln(w, Plain(p.Title))
		WriteCause(w, problems.Cause(p), p.Since, p.NextStep)
		fmt.Fprintln(w)
	}
}

// WriteCause prints the lines below the title of a problem or finding. since may be zero.
func WriteCause(w io.Writer, cause string, since time.Time, nextStep string) {
	fmt.Fprintf(w, "  %s\n", Plain(cause))
	if !since.IsZero() {
		fmt.Fprintf(w, "  Since: %s\n", Stamp(&since))
	}
	fmt.Fprintf(w, "  Next step: %s\n", Plain(nextStep))
}
