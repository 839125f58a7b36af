package sensor

import (
	"bytes"
	"regexp"
	"strings"

	"github.com/auroramesh/auroramesh/shared/fault"
)

// fastLogPriority is part of each line of fast.log.
const fastLogPriority = "[Priority: "

var errSeveralEvents = fault.New(fault.Invalid, "the line contains several events: end each of them with LF or CRLF")

// checkOneEvent returns an error if a line of CEF, LEEF or fast.log contains a further event, which would be lost or
// change the first. Text that an attacker can write into a value does not count, or it could hide an alert.
func checkOneEvent(line []byte) error {
	if bytes.Count(line, []byte("EF"))+bytes.Count(line, []byte(fastLogPriority)) < 2 ||
		!hasSeveralEvents(withEventPrefix(string(line))) {
		return nil
	}
	return errSeveralEvents
}

func hasSeveralEvents(line string) bool {
	start := eventStart(line)
	if start < 0 { // fast.log has no text from an attacker
		_, rest, _ := strings.Cut(line, fastLogPriority)
		return strings.Contains(rest, fastLogPriority) || eventAfterCEF.MatchString(rest) || leefStart.MatchString(rest)
	}
	header, event := line[:start], line[start:]
	if strings.Contains(header, fastLogPriority) {
		return true
	}
	if end := strings.IndexAny(event, "\r\n\x00"); end >= 0 &&
		(eventFormat.MatchString(event[end:]) || strings.Contains(event[end:], fastLogPriority)) {
		return true
	}
	if strings.HasPrefix(event, "CEF") {
		return eventAfterCEF.MatchString(event)
	}
	return hasSecondLEEF(event)
}

const (
	// afterFormat stands between the name of a format and its version: a colon, or the rest of a relay's syslog header.
	afterFormat = `(?:: ?| \S+ \S+ (?:-|(?:\[(?:[^\]\\]|\\.)*\])+) +\x{FEFF}?)`
	headerField = `(?:(?:[^|\\]|\\.)*\|)`
)

// eventAfterCEF matches the header of an event and its first key. It is no part of a value, because CEF escapes the
// equals signs in values, unless a value is a whole event.
var eventAfterCEF = regexp.MustCompile(`[^=](?:CEF` + afterFormat + `[0-9]+\|` + headerField + `{6}|` +
	`LEEF` + afterFormat + `[0-9.]+\|` + headerField + `{4,5})[A-Za-z][\w.]*=`)

var leefStart = regexp.MustCompile(`LEEF` + afterFormat + `[0-9.]+\|`)

// hasSecondLEEF reports whether an event in LEEF has a further header, and attributes after it that replace earlier
// ones. A value can contain a header, but not the separator of the attributes.
func hasSecondLEEF(event string) bool {
	headers := leefStart.FindAllStringIndex(event, 2)
	if len(headers) < 2 {
		return false
	}
	before, all := map[string]string{}, map[string]string{}
	const lastCounts = version040 // in this version, a later value of a key always replaces the earlier one
	if !parseLEEF(before, event[:headers[1][0]], lastCounts) || !parseLEEF(all, event, lastCounts) {
		return false
	}
	for key, value := range before {
		if !strings.HasPrefix(all[key], value) {
			return true
		}
	}
	return false
}
