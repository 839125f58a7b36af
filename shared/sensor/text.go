package sensor

import (
	"bytes"
	"encoding/json"
	"iter"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// padding contains the characters that are ignored around a record. An interrupted write can leave NUL bytes.
const padding = " \t\r\n\x00"

// RecordJSON returns the fields of a raw log as a JSON object, with the names that mappings use. It reads JSON, CEF,
// LEEF and fast.log, with or without a syslog header. For any other text, it returns nil.
func RecordJSON(rawLog string) []byte {
	if object, _ := parseText([]byte(rawLog), false); bytes.HasPrefix(object, []byte("{")) && json.Valid(object) {
		return object
	}
	return nil
}

// parseText returns the record in a text as JSON. raw is the text itself if its format is not JSON, and nil otherwise.
// For isFormer, see [parseLine].
func parseText(text []byte, isFormer bool) (object, raw []byte) {
	text = bytes.Trim(text, padding)
	if len(text) > 0 && text[0] == '{' { // most records
		return text, nil
	}
	if len(text) <= maxText {
		if object, ok := parseLine(string(text), isFormer); ok {
			return object, text
		}
	}
	return withoutHeader(text), nil
}

// parseLine converts a line of CEF, LEEF or fast.log to a JSON object. ok is false if the line has none of these
// formats. A line can have a syslog header. If isFormer is set, the fields are those of version 0.2.0.
func parseLine(line string, isFormer bool) (object []byte, ok bool) {
	const usualFields = 100
	fields := make(map[string]string, min(len(cefHeader)+strings.Count(line, "="), usualFields))
	start := eventStart(line)
	switch {
	case start < 0:
		start, ok = parseFastLog(fields, line, isFormer)
	case line[start] == 'C':
		ok = parseCEF(fields, line[start:])
	default:
		ok = parseLEEF(fields, line[start:], isFormer)
	}
	if !ok {
		return nil, false
	}
	addSyslogHeader(fields, line[:start], isFormer)
	object, err := json.Marshal(fields)
	return object, err == nil
}

// eventFormat matches the start of an event in CEF or LEEF. rsyslog adds the space.
var eventFormat = regexp.MustCompile(`\b(CEF: ?[0-9]+|LEEF: ?[0-9.]+)\|`)

// eventStart returns the position of an event in CEF or LEEF, or -1.
func eventStart(line string) int {
	beforeJSON, _, _ := strings.Cut(line, "{")
	first := strings.Index(beforeJSON, "EF:")
	if first < 0 {
		return -1
	}
	from := max(0, first-len(" LE")) // the pattern is slow
	if match := eventFormat.FindStringIndex(beforeJSON[from:]); match != nil {
		return from + match[0]
	}
	return -1
}

var (
	// syslogTime matches the time and the host in a header of RFC 5424.
	syslogTime = regexp.MustCompile(`([0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9:.]+(?:Z|[+-][0-9]{2}:?[0-9]{2})) +(\S+)`)
	// traditionalTime matches the time in a header of RFC 3164. It has no zone, and usually no year.
	traditionalTime = regexp.MustCompile(`[A-Z][a-z]{2} +[0-9]{1,2} (?:[0-9]{4} )?[0-9]{2}:[0-9]{2}:[0-9.]{2,}`)
)

// addSyslogHeader adds the time and the host in the text before an event.
func addSyslogHeader(fields map[string]string, header string, isFormer bool) {
	if m := syslogTime.FindStringSubmatch(header); m != nil {
		fields["syslog_time"], fields["syslog_host"] = m[1], m[2]
		return
	}
	words := strings.Fields(header)
	if !isFormer {
		if at := traditionalTime.FindStringIndex(header); at != nil {
			fields["syslog_time"], words = header[at[0]:at[1]], first(strings.Fields(header[at[1]:]), 1)
		}
		words = slices.DeleteFunc(words, func(word string) bool { // such as "sshd[77]:" or "<134>"
			return strings.HasSuffix(word, ":") || strings.HasSuffix(word, "]") || strings.HasSuffix(word, ">")
		})
	}
	if len(words) > 0 {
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

// pairs returns the keys and values in a text such as "src=10.0.0.1 msg=two words". A value ends before the next key.
func pairs(text string) iter.Seq2[string, string] {
	return func(yield func(key, value string) bool) {
		key, value := "", 0
		for i := 0; i < len(text); i++ {
			if i > 0 && !isSpace(text[i-1]) && text[i-1] != '\f' {
				continue
			}
			end := i
			for end < len(text) && isKeyCharacter(text[end], end == i) {
				end++
			}
			if end == i || end == len(text) || text[end] != '=' {
				continue
			}
			if key != "" && !yield(key, text[value:i-1]) {
				return
			}
			key, value, i = text[i:end], end+1, end
		}
		if key != "" {
			yield(key, text[value:])
		}
	}
}

func isKeyCharacter(c byte, isFirst bool) bool {
	return 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || c == '_' ||
		!isFirst && (c == '.' || c == '-' || c == '[' || c == ']')
}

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
	for key, value := range pairs(extension) {
		if strings.Contains(value, `\`) {
			value = cefEscapes.Replace(value)
		}
		fields[key] = strings.TrimSpace(value)
	}
	for key, label := range fields {
		if name, ok := strings.CutSuffix(key, "Label"); ok && label != "" && fields[label] == "" {
			fields[label] = fields[name]
		}
	}
	return true
}

// parseLEEF parses an event in the Log Event Extended Format of QRadar. Version 2 can name the separator of the
// attributes in its header. Tabs can arrive as #011 or as spaces.
func parseLEEF(fields map[string]string, text string, isFormer bool) bool {
	values, attributes := headerFields(text, 5)
	if len(values) < 5 {
		return false
	}
	for i, name := range []string{"vendor", "product", "version", "eventID"} {
		fields[name] = values[i+1]
	}
	separator := "\t"
	if strings.HasPrefix(text, "LEEF:2") || strings.HasPrefix(text, "LEEF: 2") {
		if delimiter, rest, ok := strings.Cut(attributes, "|"); ok && len(delimiter) <= len("0x09") {
			attributes = rest
			separator = leefSeparator(delimiter)
		}
	}
	const escapedTab = "#011" // as rsyslog writes it
	switch {
	case isFormer || strings.Contains(attributes, separator):
	case strings.Contains(attributes, escapedTab):
		separator = escapedTab
	default:
		for key, value := range pairs(attributes) {
			fields[key] = strings.TrimSpace(value)
		}
		return true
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

// fastLog matches a line of fast.log, which Suricata and Snort write, and the same alert after a syslog header.
var fastLog = regexp.MustCompile(`^(?:(\S+)\s+(?:\[(\w+)\] )?\[\*\*\] |(?:([^{]*?) )??(?:\[(\w+)\] )?(?:\[\*\*\] )?)` +
	`\[(\d+:\d+):\d+\] (.*?) (?:\[\*\*\] )?(?:\[Classification: ([^\]]*)\] )?\[Priority: (\d+)\]:? ` +
	`(?:\[AppID: [^\]]*\] )?(?:<\S+> )?\{(\S+)\} (\S+) -> (\S+)\s*$`)

// parseFastLog parses a line of fast.log, and returns the length of its syslog header.
func parseFastLog(fields map[string]string, text string, isFormer bool) (header int, ok bool) {
	if !strings.Contains(text, "[Priority: ") {
		return 0, false
	}
	m := fastLog.FindStringSubmatch(text)
	if m == nil {
		return 0, false
	}
	fields["time"], fields["action"] = m[1], m[2]+m[4]
	for i, name := range []string{"signature_id", "signature", "classification", "priority", "protocol"} {
		fields[name] = m[i+5]
	}
	if name := m[6]; !isFormer && len(name) > 2 && name[0] == '"' && name[len(name)-1] == '"' { // Snort 3
		fields["signature"] = name[1 : len(name)-1]
	}
	fields["source"], fields["destination"] = withoutPort(m[10]), withoutPort(m[11])
	return len(m[3]), true
}

// withoutPort removes the port after an address, which can be an IPv6 address without brackets.
func withoutPort(address string) string {
	i := strings.LastIndexByte(address, ':')
	if i < 0 || strings.TrimFunc(address[i+1:], unicode.IsDigit) != "" {
		return address
	}
	return address[:i]
}
