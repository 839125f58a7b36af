package output

import (
	"fmt"
	"io"
	"slices"
)

// WriteHints writes a line for each hint about a query, except for those that were written before.
func WriteHints(w io.Writer, hints []string, written ...string) {
	for _, hint := range hints {
		if !slices.Contains(written, hint) {
			fmt.Fprintln(w, "auroramesh:", Plain(hint))
		}
	}
}

// WriteWarnings writes a line for each warning of a site that is not empty.
func WriteWarnings(w io.Writer, warnings ...string) {
	for _, warning := range warnings {
		if warning != "" {
			fmt.Fprintln(w, "Warning:", Plain(warning))
		}
	}
}
