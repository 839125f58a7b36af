package sensor

import (
	"encoding/json"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/timetext"
)

// The types in this file decode fields that tools write in different ways. Values that they cannot decode are empty, so
// an optional field never makes a record invalid.

// text is a string that is decoded from a JSON string, number or boolean.
type text string

// UnmarshalJSON implements json.Unmarshaler.
func (t *text) UnmarshalJSON(data []byte) error {
	var s string
	switch {
	case json.Unmarshal(data, &s) == nil: // also for null
		*t = text(s)
	case data[0] != '{' && data[0] != '[':
		*t = text(data)
	}
	return nil
}

// texts is a JSON string or a list of strings.
type texts []string

// UnmarshalJSON implements json.Unmarshaler.
func (t *texts) UnmarshalJSON(data []byte) error {
	var one string
	if json.Unmarshal(data, &one) == nil {
		if one != "" {
			*t = texts{one}
		}
		return nil
	}
	var list []any
	if json.Unmarshal(data, &list) == nil {
		for _, v := range list {
			if s, ok := v.(string); ok {
				*t = append(*t, s)
			}
		}
	}
	return nil
}

// number is a whole number, which some tools write as a string.
type number struct {
	value int64
	known bool
	text  string // as in the record
}

// UnmarshalJSON implements json.Unmarshaler.
func (n *number) UnmarshalJSON(data []byte) error {
	var t text
	_ = t.UnmarshalJSON(data) // never fails
	*n = number{text: strings.TrimSpace(string(t))}
	if v, err := strconv.ParseInt(n.text, 10, 64); err == nil {
		n.value, n.known = v, true
	} else if f, err := strconv.ParseFloat(n.text, 64); err == nil && f == float64(int64(f)) {
		n.value, n.known = int64(f), true
	}
	return nil
}

func (n number) String() string {
	if !n.known {
		return n.text
	}
	return strconv.FormatInt(n.value, 10)
}

// lenient decodes a value of type T. Parts of it that have another type stay empty.
type lenient[T any] struct{ value T }

// UnmarshalJSON implements json.Unmarshaler.
func (l *lenient[T]) UnmarshalJSON(data []byte) error {
	_ = json.Unmarshal(data, &l.value) // it decodes all other parts
	return nil
}

// timestamp is a time as text, or a number of seconds, milliseconds, microseconds or nanoseconds since 1970.
type timestamp string

// UnmarshalJSON implements json.Unmarshaler.
func (t *timestamp) UnmarshalJSON(data []byte) error {
	return (*text)(t).UnmarshalJSON(data)
}

// zonelessLayouts are the notations of times without a zone.
var zonelessLayouts = []string{
	"2006-01-02T15:04:05.999999999", "2006-01-02 15:04:05.999999999", "2006-01-02 15:04", "2006-01-02T15:04",
	"02.01.2006 15:04:05.999999999", "02.01.2006 15:04", "2006/01/02 15:04:05.999999999", "2006/01/02 15:04",
	"Jan _2 2006 15:04:05.999999999", "02 Jan 2006 15:04:05", "01/02/2006-15:04:05.999999999", time.DateOnly,
	compactTime, "2006-01-02-15.04.05.999999999", "2.1.2006 15:04:05.999999999", "2.1.2006 15:04",
	"Jan _2, 2006 @ 15:04:05.999999999", "Jan _2, 2006 15:04:05.999999999", "Jan _2, 2006 3:04:05 PM", time.ANSIC,
	"Mon, 02 Jan 2006 15:04:05",
}

const compactTime = "20060102150405"

// layoutsWithoutYear are the notations of times without a year.
var layoutsWithoutYear = []string{"Jan _2 15:04:05.999999999", "01/02-15:04:05.999999999"}

// time is [timestamp.timeIn] for UTC.
func (t timestamp) time() (at time.Time, ok bool) { return t.timeIn(time.UTC) }

// timeIn returns the time in UTC. zone applies if the time has none. The unit of a number follows from its magnitude.
func (t timestamp) timeIn(zone *time.Location) (at time.Time, ok bool) {
	s := strings.TrimSpace(string(t))
	if len(s) >= len(compactTime) && s[0] >= '0' && s[0] <= '9' {
		if at, err := time.ParseInLocation(compactTime, s, zone); err == nil { // not a number of milliseconds
			return at.UTC(), true
		}
	}
	if at, ok := unixTime(s); ok {
		return at, true
	}
	if s != "" && s[0] <= '9' { // a time that begins with its month is read faster below
		if at, ok := timetext.Parse(s); ok {
			return at, true
		}
	}
	if i := strings.LastIndexByte(s, ' '); i > 0 {
		if named, ok := parseZone(s[i+1:]); ok {
			if at, ok := localTime(s[:i], named); ok {
				return at, true
			}
		}
	}
	if at, ok := localTime(s, zone); ok {
		return at, true
	}
	return timetext.Parse(s)
}

// localTime parses a time without a zone, and returns it in UTC.
func localTime(s string, zone *time.Location) (at time.Time, ok bool) {
	isNumeric := func(text string) bool { return text != "" && text[0] <= '9' }
	for _, layout := range zonelessLayouts {
		if isNumeric(layout) != isNumeric(s) {
			continue
		}
		if at, err := time.ParseInLocation(layout, s, zone); err == nil {
			return at.UTC(), true
		}
	}
	for _, layout := range layoutsWithoutYear {
		if at, err := time.Parse(layout, s); err == nil {
			at = withYear(at, time.Now())
			return inZone(at, zone), true
		}
	}
	return time.Time{}, false
}

// exportedLayouts are further notations, of portals and reports. With a comma and AM or PM, the month comes first.
var exportedLayouts = []string{
	"1/2/2006, 3:04:05 PM", "2 Jan 2006 15:04:05", "2 Jan 2006 15:04", "2 January 2006 15:04:05", "2-Jan-2006 15:04:05",
	"2 Jan 2006, 15:04:05", "Mon, 2 Jan 2006 15:04:05",
}

// exportedTime parses a time in one of [exportedLayouts], and returns it in UTC. zone applies if the time has none.
func exportedTime(s string, zone *time.Location) (at time.Time, ok bool) {
	words := strings.Fields(s) // browsers write a narrow space before AM
	if last := len(words) - 1; last > 0 {
		if named, ok := parseZone(words[last]); ok {
			words, zone = words[:last], named
		}
	}
	for _, layout := range exportedLayouts {
		if at, err := time.ParseInLocation(layout, strings.Join(words, " "), zone); err == nil {
			return at.UTC(), true
		}
	}
	return time.Time{}, false
}

// inZone returns the time in UTC at which the clocks of a zone show the given date and time.
func inZone(t time.Time, zone *time.Location) time.Time {
	return time.Date(t.Year(), t.Month(), t.Day(), t.Hour(), t.Minute(), t.Second(), t.Nanosecond(), zone).UTC()
}

// zoneHours contains the offsets of time zones from UTC. It lacks abbreviations with several common meanings, such as
// CST and IST.
var zoneHours = map[string]float64{
	"UTC": 0, "GMT": 0, "Z": 0, "WET": 0, "WEST": 1, "BST": 1, "CET": 1, "CEST": 2, "MEZ": 1, "MESZ": 2, "EET": 2,
	"EEST": 3, "SAST": 2, "MSK": 3, "SGT": 8, "HKT": 8, "AWST": 8, "JST": 9, "KST": 9, "ACST": 9.5, "ACDT": 10.5,
	"AEST": 10, "AEDT": 11, "NZST": 12, "NZDT": 13, "BRT": -3, "EST": -5, "EDT": -4, "CDT": -5, "MST": -7, "MDT": -6,
	"PST": -8, "PDT": -7, "AKST": -9, "AKDT": -8, "HST": -10,
}

// unknownZones contains further abbreviations that devices write after the time of a syslog header. Most of them have
// several meanings.
var unknownZones = map[string]bool{
	"CST": true, "IST": true, "AST": true, "ADT": true, "GST": true, "IDT": true, "NST": true, "NDT": true, "CEDT": true,
	"EEDT": true, "WIB": true, "ICT": true, "MYT": true, "PHT": true, "PKT": true, "TRT": true, "BRST": true,
}

// parseZone parses a time zone such as CET, +0100 or GMT+01:00.
func parseZone(text string) (zone *time.Location, ok bool) {
	if hours, ok := zoneHours[text]; ok {
		return time.FixedZone(text, int(hours*3600)), true
	}
	offset := strings.TrimPrefix(strings.TrimPrefix(text, "GMT"), "UTC")
	if !strings.HasPrefix(offset, "+") && !strings.HasPrefix(offset, "-") {
		return nil, false
	}
	if len(offset) == len("+1") || strings.IndexByte(offset, ':') == len("+1") {
		offset = offset[:1] + "0" + offset[1:]
	}
	for _, layout := range []string{"-07:00", "-0700", "-07"} {
		if at, err := time.ParseInLocation(layout, offset, time.UTC); err == nil {
			return at.Location(), true
		}
	}
	return nil, false
}

// spreadsheetTime is [timetext.ParseSpreadsheet] in a zone.
func spreadsheetTime(s string, zone *time.Location) (at time.Time, ok bool) {
	if at, ok = timetext.ParseSpreadsheet(s); ok {
		at = inZone(at, zone)
	}
	return at, ok
}

// parseNumber parses a number with a decimal point or a decimal comma.
func parseNumber(s string) (n float64, ok bool) {
	n, err := strconv.ParseFloat(strings.Replace(s, ",", ".", 1), 64)
	return n, err == nil && !math.IsNaN(n)
}

// withYear adds a year to a time that was parsed without one: the latest in which the time is at most a day in the
// future. That is the next year for a sender whose year has already begun.
func withYear(at, now time.Time) time.Time {
	if next := at.AddDate(now.Year()+1, 0, 0); !next.After(now.AddDate(0, 0, 1)) {
		return next
	}
	if at = at.AddDate(now.Year(), 0, 0); at.After(now.AddDate(0, 0, 1)) {
		return at.AddDate(-1, 0, 0)
	}
	return at
}

// unixTime parses a number of seconds, milliseconds, microseconds or nanoseconds since 1970. The magnitude determines
// the unit: numbers below 100,000,000,000 are seconds, which is enough until the year 5138.
func unixTime(s string) (at time.Time, ok bool) {
	const limit = 100_000_000_000 // the first number that is not in seconds
	if f, err := strconv.ParseFloat(s, 64); err == nil && strings.ContainsAny(s, "eE") && f < 1<<62 {
		s = strconv.FormatFloat(f, 'f', -1, 64) // such as 1.767348e12
	}
	whole, fraction, _ := strings.Cut(s, ".")
	v, err := strconv.ParseInt(whole, 10, 64)
	if err != nil || v < 0 {
		return time.Time{}, false
	}
	switch {
	case v < limit:
		nanoseconds, err := strconv.ParseInt((fraction + "000000000")[:9], 10, 64)
		return time.Unix(v, nanoseconds).UTC(), err == nil
	case v < limit*1000:
		return time.UnixMilli(v).UTC(), true
	case v < limit*1_000_000:
		return time.UnixMicro(v).UTC(), true
	}
	return time.Unix(0, v).UTC(), true
}
