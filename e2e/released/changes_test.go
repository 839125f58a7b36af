package released_test

import (
	"slices"
	"strings"
	"testing"
)

// changes lists the deliberate breaks of a promise by name. The value says what users gain, for example which wrong
// result, loss or leak has ended. The changelog must have the upgrade step.
type changes map[string]string

// errors returns the breaks that are not listed, and a line for each entry that has no break or no reason. A break
// begins with its name and a colon.
func (c changes) errors(breaks []string) (lines []string) {
	isBroken := map[string]bool{}
	for _, b := range breaks {
		name, _, _ := strings.Cut(b, ": ")
		isBroken[name] = true
		if _, isListed := c[name]; !isListed {
			lines = append(lines, b)
		}
	}
	for name, gain := range c {
		switch {
		case !isBroken[name]:
			lines = append(lines, name+" is listed as a change, but has not changed")
		case gain == "":
			lines = append(lines, name+" is listed without a reason: say what users gain, or repair the break")
		}
	}
	return lines
}

// reportBreaks lets the test fail unless the breaks are exactly the deliberate ones.
func reportBreaks(t *testing.T, breaks []string, deliberate changes) {
	t.Helper()
	for _, line := range deliberate.errors(breaks) {
		t.Error(line)
	}
}

func TestBreakMustBeListedWithReason(t *testing.T) {
	t.Parallel()
	deliberate := changes{"listed": "the total was too low", "unexplained": "", "unchanged": "it contained red values"}
	got := deliberate.errors([]string{"listed: removed", "unexplained: removed", "other: removed"})
	want := []string{
		"other: removed",
		"unchanged is listed as a change, but has not changed",
		"unexplained is listed without a reason: say what users gain, or repair the break",
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
