package output

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/textutil"
	"github.com/auroramesh/auroramesh/shared/ask"
)

// Person returns the name of a person and marks a name that nobody has verified.
func Person(name string, verified bool) string {
	switch {
	case name == "":
		return "unknown"
	case !verified:
		return Plain(name) + " (not verified)"
	}
	return Plain(name)
}

// Count returns a number, or "-" if it is unknown.
func Count(n *int) string {
	if n == nil {
		return "-"
	}
	return strconv.Itoa(*n)
}

// DefaultGate describes the default gate, which applies to peers that have no gate of their own.
func DefaultGate(g ask.SharingGate) string {
	if !g.Federation {
		return "federation off, nothing leaves"
	}
	text := fmt.Sprintf("severity %s or worse, tlp %s", Plain(string(g.MinSeverity)), WordList(g.TLPs))
	if p := g.Policy; p != nil {
		if rules := p.Describe(); len(rules) > 0 {
			text += fmt.Sprintf("\nPolicy %d restricts the gates of all peers: %s", p.Number, Plain(strings.Join(rules, "; ")))
		}
	}
	return text
}

// WordList formats a list for one cell of a table: comma-separated, or "-" if it is empty.
func WordList[T ~string](list []T) string {
	if len(list) == 0 {
		return "-"
	}
	return Short(strings.Join(textutil.Strings(list), ", "), 60)
}

// Decimal formats v with a fixed number of decimal digits.
func Decimal(v float64, digits int) string { return strconv.FormatFloat(v, 'f', digits, 64) }

// Day returns the date of a time, or "-".
func Day(t *time.Time) string {
	if t == nil {
		return "-"
	}
	return t.UTC().Format(time.DateOnly)
}

// Stamp formats a time for tables, in UTC with seconds. For nil it returns "never".
func Stamp(t *time.Time) string {
	if t == nil || t.IsZero() {
		return "never"
	}
	return t.UTC().Format("2006-01-02 15:04:05Z")
}

// OrDash returns escaped text, or "-" if it is empty.
func OrDash(s string) string {
	if s == "" {
		return "-"
	}
	return Plain(s)
}
