package sensor

import (
	"bytes"
	"encoding/json"
	"regexp"
	"strconv"
	"strings"
	"unicode"
)

// padding contains the characters that are ignored around a record. An interrupted write can leave NUL bytes.
const padding = " \t\r\n\x00"

// parseText returns the record in a text as JSON. raw is the text itself if its format is not JSON, and nil otherwise.
func parseText(text []byte) (object, raw []byte) {
	text = bytes.Trim(text, padding)
	if len(text) > 0 && text[0] == '{' { // most records
		return text, nil
	}
	if len(text) <= maxText {
		if object, ok := parseLine(string(text)); ok {
			return object, text
		}
	}
	return withoutHeader(text), nil
}

// parseLine converts a line of CEF, LEEF or fast.log to a JSON object. ok is false if the line has none of these
// formats. Before CEF and LEEF, a line can have a syslog header.
func parseLine(line string) (object []byte, ok bool) {
	beforeJSON, _, _ := strings.Cut(line, "{")
	fields := map[string]string{}
	switch start := eventFormat.FindStringIndex(beforeJSON); {
	case start == nil:
		ok = parseFastLog(fields, line)
	case line[start[0]] == 'C':
		ok = parseCEF(fields, line[start[0]:])
	default:
		ok = parseLEEF(fields, line[start[0]:])
	}
	if !ok {
		return nil, false
	}
	if start := eventFormat.FindStringIndex(beforeJSON); start != nil {
		addSyslogHeader(fields, line[:start[0]])
	}
	object, err := json.Marshal(fields)
	return object, err == nil
}

// eventFormat matches the start of an event in CEF or LEEF.
var eventFormat = regexp.MustCompile(`\b(CEF: ?[0-9]+|LEEF:[0-9.]+)\|`)

// syslogTime matches the time of a header of RFC 5424. The time of older headers has neither year nor zone.
var syslogTime = regexp.MustCompile(`([0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9:.]+(?:Z|[+-][0-9]{2}:?[0-9]{2})) +(\S+)`)

func addSyslogHeader(fields map[string]string, header string) {
	if m := syslogTime.FindStringSubmatch(header); m != nil {
		fields["syslog_time"], fields["syslog_host"] = m[1], m[2]
	} else if words := strings.Fields(header); len(words) > 0 {
		fields["syslog_host"] = words[len(words)-1]
	}
}

// headerFields returns the first n fields of a header, which are separated by vertical bars, and the rest of the text.
// A backslash escapes a bar that belongs to a value.
func headerFields(text string, n int) (values []string, rest string) {
	var b strings.Builder
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '\\' && i+1 < len(text) && (text[i+1] == '|' || text[i+1] == '\\'):
			i++
			b.WriteByte(text[i])
		case c == '|':
			values = append(values, strings.TrimSpace(b.String()))
			b.Reset()
			if len(values) == n {
				return values, text[i+1:]
			}
		default:
			b.WriteByte(c)
		}
	}
	return append(values, strings.TrimSpace(b.String())), ""
}

// cefHeader has the names of the header fields after the version.
var cefHeader = []string{"deviceVendor", "deviceProduct", "deviceVersion", "signatureId", "name", "severity"}

// cefKey matches a key of the extension. Its value ends before the next key.
var cefKey = regexp.MustCompile(`(?:^|\s)([A-Za-z0-9_][A-Za-z0-9_.\-\[\]]*)=`)

var cefEscapes = strings.NewReplacer(`\\`, `\`, `\=`, `=`, `\|`, `|`, `\n`, "\n", `\r`, "\n")

// parseCEF parses an event in the Common Event Format. A field such as cs1 is also available under the name in
// cs1Label.
func parseCEF(fields map[string]string, text string) bool {
	values, extension := headerFields(text, len(cefHeader)+1)
	if len(values) <= len(cefHeader) {
		return false
	}
	for i, name := range cefHeader {
		fields[name] = values[i+1]
	}
	keys := cefKey.FindAllStringSubmatchIndex(extension, -1)
	for i, k := range keys {
		end := len(extension)
		if i+1 < len(keys) {
			end = keys[i+1][0]
		}
		fields[extension[k[2]:k[3]]] = strings.TrimSpace(cefEscapes.Replace(extension[k[1]:end]))
	}
	for key, label := range fields {
		if name, ok := strings.CutSuffix(key, "Label"); ok && label != "" && fields[label] == "" {
			fields[label] = fields[name]
		}
	}
	return true
}

// parseLEEF parses an event in the Log Event Extended Format of QRadar. Version 2 can name the separator of the
// attributes in its header.
func parseLEEF(fields map[string]string, text string) bool {
	values, attributes := headerFields(text, 5)
	if len(values) < 5 {
		return false
	}
	for i, name := range []string{"vendor", "product", "version", "eventID"} {
		fields[name] = values[i+1]
	}
	separator := "\t"
	if strings.HasPrefix(text, "LEEF:2") {
		if delimiter, rest, ok := strings.Cut(attributes, "|"); ok && len(delimiter) <= len("0x09") {
			attributes = rest
			separator = leefSeparator(delimiter)
		}
	}
	for _, attribute := range strings.Split(attributes, separator) {
		if key, value, ok := strings.Cut(attribute, "="); ok {
			fields[strings.TrimSpace(key)] = strings.TrimSpace(value)
		}
	}
	return true
}

// leefSeparator parses a character, or its code such as x09 or 0x09.
func leefSeparator(delimiter string) string {
	code := strings.TrimPrefix(strings.TrimPrefix(strings.ToLower(delimiter), "0"), "x")
	if n, err := strconv.ParseUint(code, 16, 8); err == nil && len(delimiter) > 1 {
		return string(rune(n))
	}
	if delimiter == "" {
		return "\t"
	}
	return delimiter
}

// fastLog matches a line of fast.log, which Suricata and Snort write.
var fastLog = regexp.MustCompile(`^(\S+)\s+(?:\[(\w+)\] )?\[\*\*\] \[(\d+:\d+):\d+\] (.*?) \[\*\*\] ` +
	`(?:\[Classification: (.*?)\] )?\[Priority: (\d+)\] \{(\S+)\} (\S+) -> (\S+)\s*$`)

// parseFastLog parses a line of fast.log.
func parseFastLog(fields map[string]string, text string) bool {
	m := fastLog.FindStringSubmatch(text)
	if m == nil {
		return false
	}
	for i, name := range []string{
		"time", "action", "signature_id", "signature", "classification", "priority", "protocol",
	} {
		fields[name] = m[i+1]
	}
	fields["source"], fields["destination"] = withoutPort(m[8]), withoutPort(m[9])
	return true
}

// withoutPort removes the port after an address, which can be an IPv6 address without brackets.
func withoutPort(address string) string {
	i := strings.LastIndexByte(address, ':')
	if i < 0 || strings.TrimFunc(address[i+1:], unicode.IsDigit) != "" {
		return address
	}
	return address[:i]
}
