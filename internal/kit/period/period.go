// Package period parses periods such as 90m, 12h and 30d, and the days on which periods end. People write both in
// flags, forms and files.
package period

import (
	"strconv"
	"strings"
	"time"
)

// Parse returns a positive period of up to limit. ok is false for any other text. In addition to the units of
// [time.ParseDuration], it accepts whole days.
func Parse(text string, limit time.Duration) (d time.Duration, ok bool) {
	d, err := time.ParseDuration(text)
	if days, isDays := strings.CutSuffix(text, "d"); isDays {
		var n int
		n, err = strconv.Atoi(days)
		if n > int(limit/(24*time.Hour)) {
			return 0, false
		}
		d = time.Duration(n) * 24 * time.Hour
	}
	return d, err == nil && 0 < d && d <= limit
}

// dayLayouts are the notations of a day that mean the same in each country.
var dayLayouts = []string{
	"2006-1-2", "2006/1/2", "2006.1.2", "2.1.2006",
	"2 Jan 2006", "Jan 2, 2006", "2-Jan-2006", "2 January 2006", "January 2, 2006",
}

// EndOfDay returns the last second, in UTC, of a day such as 2027-01-31 or 31 Jan 2027, so that a period until this day
// includes it. ok is false for any other text.
func EndOfDay(text string) (end time.Time, ok bool) {
	for _, layout := range dayLayouts {
		if day, err := time.Parse(layout, text); err == nil {
			return day.AddDate(0, 0, 1).Add(-time.Second), true
		}
	}
	return time.Time{}, false
}

// ParseEnd returns the end of a period that is given as a day (see [EndOfDay]) or as a time in RFC 3339. ok is false
// for any other text.
func ParseEnd(text string) (end time.Time, ok bool) {
	if end, ok := EndOfDay(text); ok {
		return end, true
	}
	end, err := time.Parse(time.RFC3339, text)
	return end, err == nil
}
