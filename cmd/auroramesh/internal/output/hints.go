package output

import (
	"fmt"
	"io"

	"github.com/auroramesh/auroramesh/internal/query"
)

// WriteHints writes a line for each part of a query that was probably meant differently.
func WriteHints(w io.Writer, text string) {
	for _, hint := range query.HintsOf(text) {
		fmt.Fprintln(w, "auroramesh:", Plain(hint))
	}
}
