// Package timetext reads times with a zone in the notations that sensors use. The API and all formats accept them.
package timetext

import (
	"math"
	"strconv"
	"strings"
	"time"
)

var layouts = []string{
	time.RFC3339Nano, "2006-01-02T15:04:05.999999999Z0700", "2006-01-02T15:04:05.999999999Z07",
	"2006-01-02 15:04:05.999999999Z07:00", "2006-01-02 15:04:05.999999999Z0700", "2006-01-02 15:04:05.999999999 Z0700",
	"2006-01-02 15:04:05.999999999 UTC", time.RFC1123Z, "Jan _2 2006 15:04:05.999999999 UTC",
	"Jan _2 2006 15:04:05.999999999 GMT", "02/Jan/2006:15:04:05 -0700",
}

// Parse returns the time in UTC. ok is false for other notations, and for a time without a zone.
func Parse(text string) (at time.Time, ok bool) {
	for _, layout := range layouts {
		if at, err := time.Parse(layout, text); err == nil {
			return at.UTC(), true
		}
	}
	return time.Time{}, false
}

// RepairJSON returns a JSON string with a time in RFC 3339, if raw is a JSON string with a time in another notation.
func RepairJSON(raw []byte) (repaired []byte, ok bool) {
	if len(raw) < 2 || raw[0] != '"' || new(time.Time).UnmarshalJSON(raw) == nil {
		return nil, false
	}
	at, ok := Parse(string(raw[1 : len(raw)-1]))
	return []byte(`"` + at.Format(time.RFC3339Nano) + `"`), ok
}

// ParseAsUTC is like [Parse], and also reads a time without a zone as UTC. A whole number with at least ten digits
// counts seconds, milliseconds, microseconds or nanoseconds since 1970.
func ParseAsUTC(text string) (at time.Time, ok bool) {
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		perSecond := int64(1)
		for n/perSecond >= 1e11 {
			perSecond *= 1000
		}
		return time.Unix(n/perSecond, n%perSecond*(1e9/perSecond)).UTC(), n >= 1e9
	}
	if at, ok := Parse(text); ok {
		return at, true
	}
	return Parse(text + "Z")
}

// ParseSpreadsheet parses the number of days since 30 December 1899, as which spreadsheets store a time. It accepts
// only the years 2000 to 2099.
func ParseSpreadsheet(text string) (at time.Time, ok bool) {
	const firstDay, lastDay, unixEpoch = 36526, 73050, 25569
	if len(text) < 5 || len(text) > 5 && text[5] != '.' && text[5] != ',' {
		return at, false
	}
	days, err := strconv.ParseFloat(strings.Replace(text, ",", ".", 1), 64)
	if err != nil || days < firstDay || days > lastDay {
		return at, false
	}
	return time.Unix(int64(math.Round((days-unixEpoch)*86400)), 0).UTC(), true
}
