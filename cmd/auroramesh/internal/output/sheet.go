package output

import (
	"fmt"
	"io"
	"strings"
)

// Sheet is text with one field per line.
type Sheet struct{ strings.Builder }

// Field adds a field unless its value is empty. Further lines of the value are indented.
func (s *Sheet) Field(name, value string) {
	if value == "" {
		return
	}
	name += ":"
	for l := range strings.SplitSeq(strings.ReplaceAll(value, "\r\n", "\n"), "\n") {
		fmt.Fprintf(s, "%-18s%s\n", name, Plain(l))
		name = ""
	}
}

// Print writes the sheet to w.
func (s *Sheet) Print(w io.Writer) error {
	_, err := io.WriteString(w, s.String())
	return err
}
