package console

import (
	"strconv"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// count formats a number with separators, for example "1,204".
func count(n int) string {
	s := strconv.Itoa(n)
	for i := len(s) - 3; i > 0 && s[i-1] != '-'; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return s
}

// plural returns a number with a noun, for example "1 link" or "1,204 links".
func plural(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return count(n) + " " + noun + "s"
}

// plusIfLimited returns a plus sign if a site has so many open alerts of one severity that its counters stop early.
func plusIfLimited(alerts int) string {
	if alerts >= federation.MaxCountedAlerts {
		return "+"
	}
	return ""
}
