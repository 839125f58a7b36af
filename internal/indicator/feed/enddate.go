package feed

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/period"
	"github.com/auroramesh/auroramesh/internal/kit/timetext"
)

// hasNoEnd reports whether a cell says that its value does not end.
func hasNoEnd(text string) bool {
	return slices.Contains([]string{"", "-", "0", "n/a", "never", "none", "null", "false"}, strings.ToLower(text))
}

// dayOrder is a set of the orders in which dates have their day and their month.
type dayOrder int

const (
	dayFirst dayOrder = 1 << iota
	monthFirst
)

// yearLast matches a date such as 31/01/2027, and the time after it.
var yearLast = regexp.MustCompile(`^(\d\d?)([/.-]) ?(\d\d?)[/.-] ?(\d{4}),?( .*)?$`)

// dayOrderOf returns the order that a date proves, or 0.
func dayOrderOf(text string) dayOrder {
	isDay := func(number string) bool { return len(number) == 2 && number > "12" }
	switch m := yearLast.FindStringSubmatch(text); {
	case m == nil:
	case isDay(m[3]):
		return monthFirst
	case isDay(m[1]):
		return dayFirst
	}
	return 0
}

// withYearFirst returns a date with its year first if its month is certain, and otherwise the text itself.
func withYearFirst(text string, ofColumn dayOrder) string {
	switch m, order := yearLast.FindStringSubmatch(text), cmp.Or(dayOrderOf(text), ofColumn); {
	case m == nil:
	case order == dayFirst || m[1] == m[3] || order == 0 && m[2] == ".": // countries with dots begin with the day
		return fmt.Sprintf("%s-%02s-%02s%s", m[4], m[3], m[1], m[5])
	case order == monthFirst || strings.HasSuffix(text, "M"): // AM and PM are American
		return fmt.Sprintf("%s-%02s-%02s%s", m[4], m[1], m[3], m[5])
	}
	return text
}

// parseEnd is [period.ParseEnd] with further notations. A time without a zone is in UTC. It reads a date such as
// 02/03/2027, whose month depends on the country, only if the other dates of its column show their order.
func parseEnd(text string, ofColumn dayOrder) (time.Time, bool) {
	if at, ok := timetext.ParseSpreadsheet(text); ok {
		text = strings.TrimSuffix(at.Format(time.DateTime), " 00:00:00")
	}
	text = withYearFirst(text, ofColumn)
	if strings.IndexAny(text, "/.") == len("2006") {
		text = strings.Replace(text, text[4:5], "-", 2)
	}
	if end, ok := period.EndOfDay(text); ok {
		return end, true
	}
	for _, layout := range []string{"20060102", "2-Jan-06"} {
		if day, err := time.Parse(layout, text); err == nil {
			return period.EndOfDay(day.Format(time.DateOnly))
		}
	}
	for _, layout := range []string{
		"2006-1-2 15:04", "2006-1-2 15:04:05", "2006-1-2 3:04:05 PM", "2006-1-2 3:04 PM", "Mon, 2 Jan 2006 15:04:05 GMT",
		"Mon, 2 Jan 2006 15:04:05 -0700",
	} {
		if end, err := time.Parse(layout, text); err == nil {
			return end.UTC(), true
		}
	}
	return timetext.ParseAsUTC(text)
}

// whyNoEnd returns why [parseEnd] rejects a text.
func whyNoEnd(text string) string {
	if _, ok := parseEnd(text, dayFirst); ok {
		return "not a date such as 2027-01-31, and the order of its day and month is unclear"
	}
	return "not a date such as 2027-01-31"
}
