package sensor

import (
	"regexp"
	"strings"
)

const digits = "0123456789"

// message is a line of text, divided into the parts of its syslog headers and the rest. Each part can be empty.
type message struct {
	line                            string
	time, host, program, structured string
	text                            string
	version                         version // whose rules apply
}

// splitMessage divides a line. A relay can put its own header before that of the device, whose values then count.
func splitMessage(line string, v version) message {
	const maxHeaders = 3
	m := message{line: line, text: line, version: v}
	for range maxHeaders {
		hasPriority := m.cutPriority()
		if !m.cutVersion1() && !m.cutTraditional(hasPriority) {
			break
		}
	}
	return m
}

// splitHeader divides the text before an event of CEF, LEEF or fast.log. Its end is known, so anything can precede the
// time, and a host needs no time. A time with a zone counts before one without.
func splitHeader(header string) message {
	var at []int
	if strings.Count(header, "-") > 1 { // the pattern is slow
		at = isoTime.FindStringIndex(header)
	}
	if at == nil {
		at = traditionalTime.FindStringIndex(header)
	}
	var m message
	if at != nil {
		m.time, m.text = header[at[0]:at[1]], header[at[1]:]+" ="
		if m.cutNames(true); m.host != "" || m.program != "" {
			return m
		}
		header, _, _ = strings.Cut(strings.TrimSuffix(m.text, "="), " ")
	}
	for word := range strings.FieldsSeq(header) {
		if !isTag(word) {
			m.host = word
		}
	}
	return m
}

// isTag reports whether a word of a syslog header is no host, such as "sshd[77]:" or "<134>".
func isTag(word string) bool {
	return strings.HasSuffix(word, ":") || strings.HasSuffix(word, "]") || strings.HasSuffix(word, ">")
}

// cutPriority removes a priority such as <134>, and the length that a capture of a connection has before it.
func (m *message) cutPriority() bool {
	number, isOpen := strings.CutPrefix(strings.TrimLeft(m.text, digits+" "), "<")
	rest, isClosed := strings.CutPrefix(strings.TrimLeft(number, digits), ">")
	if isOpen && isClosed {
		m.text = strings.TrimLeft(rest, " ")
	}
	return isOpen && isClosed
}

var (
	// isoTime matches the time in a header of RFC 5424.
	isoTime = regexp.MustCompile(`[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9:.]+(?:Z|[+-][0-9]{2}:?[0-9]{2})`)
	// traditionalTime matches the time in a header of RFC 3164. It has no zone, and usually no year.
	traditionalTime = regexp.MustCompile(`[A-Z][a-z]{2} +[0-9]{1,2} (?:[0-9]{4} )?[0-9]{2}:[0-9]{2}:[0-9.]{2,}`)
	leadingTime     = regexp.MustCompile(`^(?:` + isoTime.String() + `|` + traditionalTime.String() + `)`)
	// leadingData matches the structured data of RFC 5424.
	leadingData = regexp.MustCompile(`^(?:-|(?:\[(?:[^\]\\]|\\.)*\])+)`)
)

// timeAtStart returns the time of a syslog header with which a text begins, or an empty string.
func timeAtStart(text string) string {
	const shortest, longest = len("Jan 2 15:04:05"), 40
	if len(text) < shortest || text[len("Jan")] != ' ' && text[len("2006")] != '-' { // the pattern is slow
		return ""
	}
	return leadingTime.FindString(text[:min(len(text), longest)])
}

// cutVersion1 removes a header of RFC 5424.
func (m *message) cutVersion1() bool {
	rest, ok := strings.CutPrefix(m.text, "1 ")
	var words [5]string // time, host, program, process and type
	for i := 0; ok && i < len(words); i++ {
		if words[i], rest, ok = strings.Cut(rest, " "); words[i] == "-" {
			words[i] = ""
		}
	}
	if !ok || words[0] != timeAtStart(words[0]) {
		return false
	}
	data := "-"
	if !strings.HasPrefix(rest, data) {
		data = leadingData.FindString(rest)
	}
	m.time, m.host, m.structured = words[0], words[1], m.structured+data
	m.text = strings.TrimLeft(rest[len(data):], " \uFEFF")
	// If a device names no host or program, a relay takes the first words of the message as their names.
	const ofMessage = "=,%"      // these characters are in no name
	isVersion := words[2] == "1" // of the header of the device
	if m.program = words[2]; isVersion || strings.ContainsAny(m.host+m.program, ofMessage) {
		m.program, m.text = "", rejoined(m.program, m.text)
	}
	if strings.ContainsAny(m.host, ofMessage) {
		m.host, m.text = "", rejoined(m.host, m.text)
	}
	return true
}

// rejoined returns a message that a relay has cut at a space, or at the first colon of a time.
func rejoined(start, rest string) string {
	switch {
	case start == "":
		return rest
	case beginsWithMinutes(rest):
		return start + ":" + rest
	}
	return start + " " + rest
}

// beginsWithMinutes reports whether a text begins with a time without its hour, such as "04:05".
func beginsWithMinutes(text string) bool {
	const size = len("04:05")
	return len(text) > size && text[2] == ':' && text[size] != ':' && strings.Trim(text[:size], digits) == ":"
}

// cutTraditional removes a header like that of RFC 3164: a time, a zone, a host and a program. Each can be missing.
func (m *message) cutTraditional(hasPriority bool) bool {
	if rest, ok := strings.CutPrefix(m.text, ":"); ok && m.version < version040 && timeAtStart(rest) != "" { // Cisco
		m.text = rest
	}
	at := timeAtStart(m.text)
	rest, hasTime := strings.CutPrefix(strings.TrimPrefix(m.text[len(at):], ":"), " ")
	if hasTime = hasTime && at != ""; hasTime {
		m.time, m.text = at, strings.TrimLeft(rest, " ")
	} else if !hasPriority {
		return false
	}
	return m.cutNames(hasTime)
}

// cutNames removes the zone, the host and the program, and reports whether the text had a header.
func (m *message) cutNames(hasTime bool) bool {
	for at, isHostDue := m.time, hasTime; ; {
		word, rest, _ := strings.Cut(m.text, " ")
		name, isLast := strings.CutSuffix(word, ":")
		name, _, hasProcess := strings.Cut(name, "[")
		_, isZone := zoneHours[name]
		isZone = isZone || isHostDue && m.version < version040 && unknownZones[name] && !isoTime.MatchString(at)
		switch {
		case isLast && beginsWithMinutes(rest): // rsyslog adds a space after the first colon
			m.text = word + rest
			return hasTime
		case rest == "" || strings.ContainsAny(word, `=,;|%{"/<`+"\t") || name == "" && hasProcess:
			return hasTime
		case name == "":
		case isHostDue && isZone && m.time == at:
			m.time += " " + name
		case isHostDue && !hasProcess && (!isLast || rest[0] == '%'): // Cisco writes a colon after the host
			m.host, isHostDue = name, false
		case isLast:
			m.program = name
		default:
			return hasTime
		}
		if m.text = strings.TrimLeft(rest, " "); isLast {
			return true
		}
	}
}
