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
}

// splitMessage divides a line. A relay can put its own header before that of the device, whose values then count.
func splitMessage(line string) message {
	const maxHeaders = 3
	m := message{line: line, text: line}
	for range maxHeaders {
		hasPriority := m.cutPriority()
		if !m.cutVersion1() && !m.cutTraditional(hasPriority) {
			break
		}
	}
	return m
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
	leadingTime = regexp.MustCompile(`^(?:` + isoTime.String() + `|` + traditionalTime.String() + `)`)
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
	at := timeAtStart(m.text)
	rest, hasTime := strings.CutPrefix(strings.TrimPrefix(m.text[len(at):], ":"), " ")
	if hasTime = hasTime && at != ""; hasTime {
		m.time, m.text = at, strings.TrimLeft(rest, " ")
	} else if !hasPriority {
		return false
	}
	for isHostDue := hasTime; ; {
		word, rest, _ := strings.Cut(m.text, " ")
		name, isLast := strings.CutSuffix(word, ":")
		name, _, hasProcess := strings.Cut(name, "[")
		_, isZone := zoneHours[name]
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
