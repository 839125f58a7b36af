package sensor

import (
	"bytes"
	"cmp"
	"encoding/json"
	"iter"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/auroramesh/auroramesh/internal/sharing/label"
)

// padding contains the characters that are ignored around a record. An interrupted write can leave NUL bytes.
const padding = " \t\r\n\x00"

// RecordJSON returns the fields of a raw log as a JSON object, with the names that mappings use. It reads JSON, CEF,
// LEEF, fast.log and the lines of firewalls, with or without a syslog header. For any other text, it returns nil.
func RecordJSON(rawLog string) []byte {
	if object := (Options{}).parse([]byte(rawLog)).data; bytes.HasPrefix(object, []byte("{")) && json.Valid(object) {
		return object
	}
	return nil
}

// parseText returns the record in a text as JSON. raw is the text itself if its format is not JSON, and nil otherwise.
// For v, see [parseLine].
func parseText(text []byte, v version) (object, raw []byte) {
	text = bytes.Trim(text, padding)
	if len(text) > 0 && text[0] == '{' { // most records
		return text, nil
	}
	if len(text) <= maxText {
		if object, ok := parseLine(string(asUTF8(text, v)), v); ok {
			return object, text
		}
	}
	return withoutHeader(text), nil
}

// parseLine converts a line of CEF, LEEF or fast.log to a JSON object. ok is false if the line has none of these
// formats. A line can have a syslog header. The fields are those of the version v.
func parseLine(line string, v version) (object []byte, ok bool) {
	const usualFields = 100
	fields := make(map[string]string, min(len(cefHeader)+strings.Count(line, "="), usualFields))
	original := line
	line = withEventPrefix(line)
	start := eventStart(line)
	switch {
	case start < 0:
		start, ok = parseFastLog(fields, line, v)
	case line[start] == 'C':
		ok = parseCEF(fields, line[start:], v)
	default:
		ok = parseLEEF(fields, line[start:], v)
	}
	if !ok {
		return nil, false
	}
	header := line[:start]
	if v < version040 {
		addHeader(fields, splitHeader(header))
	} else {
		addFormerHeader(fields, header, v)
	}
	if line != original { // line has lost the structured data
		header = relayedEvent.FindString(original)
	}
	if tlp := labelInHeader(header); tlp != "" {
		fields["tlp"] = label.StricterValue("tlp", tlp, fields["tlp"])
	}
	return encodeFields(fields, 2*len(line)), true
}

// addHeader adds the time and the host of a syslog header.
func addHeader(fields map[string]string, header message) {
	if header.time != "" {
		fields["syslog_time"] = header.time
	}
	if header.host != "" {
		fields["syslog_host"] = header.host
	}
}

// eventFormat matches the start of an event in CEF or LEEF. rsyslog adds the space.
var eventFormat = regexp.MustCompile(`\b(CEF: ?[0-9]+|LEEF: ?[0-9.]+)\|`)

// eventStart returns the position of an event in CEF or LEEF, or -1.
func eventStart(line string) int {
	first := strings.Index(line, "EF:")
	if first < 0 {
		return -1
	}
	from := max(0, first-len(" LE")) // the pattern is slow
	if match := eventFormat.FindStringIndex(line[from:]); len(match) > 0 && !isInJSON(line, from+match[0]) {
		return from + match[0]
	}
	return -1
}

// firstField matches the start of a JSON object. Other braces, such as those around a GUID, can be part of a header.
var firstField = regexp.MustCompile(`\{\s*"(?:[^"\\]|\\.)*"\s*:`)

// isInJSON reports whether a JSON object begins before a position in a line.
func isInJSON(line string, at int) bool {
	brace := strings.IndexByte(line[:at], '{')
	if brace < 0 {
		return false
	}
	match := firstField.FindStringIndex(line[brace:])
	return len(match) > 0 && brace+match[0] < at
}

// relayedEvent matches a header of RFC 5424 in which a relay has taken "CEF" or "LEEF" as the name of the program, and
// the version after it.
var relayedEvent = regexp.MustCompile(`^((?:<[0-9]+>)?1 \S+ \S+ )(CEF|LEEF) \S+ \S+ ` +
	`(?:-|(?:\[(?:[^\]\\]|\\.)*\])+) +\x{FEFF}?([0-9.]+\|)`)

// withEventPrefix restores the start of an event that a relay has moved into the syslog header.
func withEventPrefix(line string) string {
	if !strings.Contains(line, "EF ") { // the pattern is slow
		return line
	}
	return relayedEvent.ReplaceAllString(line, "$1$2:$3")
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

// leefHeader is the same for LEEF.
var leefHeader = []string{"vendor", "product", "version", "eventID"}

// extensionPrefix precedes a key that has the name of a field in the header.
const extensionPrefix = "extension."

// setExtension sets a field that follows the header of an event. It replaces no value of the header.
func setExtension(fields map[string]string, header []string, key, value string, v version) {
	if v <= version040 && slices.Contains(header, key) && fields[key] != "" && !isPlaceholder(fields[key]) {
		key = extensionPrefix + key
	}
	setField(fields, key, strings.TrimSpace(value))
}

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
func parseCEF(fields map[string]string, text string, v version) bool {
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
		setExtension(fields, cefHeader, key, value, v)
	}
	for key, alias := range fields {
		if name, ok := strings.CutSuffix(key, "Label"); ok && alias != "" {
			fields[alias] = label.StricterValue(alias, fields[name], cmp.Or(fields[alias], fields[name]))
		}
	}
	return true
}

// parseLEEF parses an event in the Log Event Extended Format of QRadar. Version 2 can name the separator of the
// attributes in its header. Tabs can arrive as #011 or as spaces.
func parseLEEF(fields map[string]string, text string, v version) bool {
	values, attributes := headerFields(text, 5)
	if len(values) < 5 {
		return false
	}
	for i, name := range leefHeader {
		fields[name] = values[i+1]
	}
	separator := "\t"
	if strings.HasPrefix(text, "LEEF:2") || strings.HasPrefix(text, "LEEF: 2") {
		if delimiter, rest, ok := strings.Cut(attributes, "|"); ok && len(delimiter) <= len("0x09") {
			attributes = rest
			separator = leefSeparator(delimiter)
		}
	}
	switch {
	case v < version040 && (separator == "|" || !strings.Contains(attributes, separator) && hasBars(attributes)):
		addBarred(fields, attributes)
		return true
	case v == version020 || strings.Contains(attributes, separator):
	case strings.Contains(attributes, escapedTab):
		separator = escapedTab
	default:
		for key, value := range pairs(attributes) {
			setExtension(fields, leefHeader, key, value, v)
		}
		return true
	}
	for attribute := range strings.SplitSeq(attributes, separator) {
		if key, value, ok := strings.Cut(attribute, "="); ok {
			setExtension(fields, leefHeader, strings.TrimSpace(key), value, v)
		}
	}
	return true
}

// escapedTab is a tab as rsyslog writes it.
const escapedTab = "#011"

// hasBars reports whether vertical bars separate the first attributes of an event in LEEF, as in that of PAN-OS.
func hasBars(attributes string) bool {
	parts := strings.SplitN(attributes, "|", 3)
	isAttribute := func(text string) bool {
		key, value, ok := strings.Cut(text, "=")
		return ok && !strings.ContainsAny(key, " #") && !strings.Contains(value, "=")
	}
	return len(parts) > 1 && isAttribute(parts[0]) && isAttribute(parts[1])
}

// addBarred adds attributes that vertical bars separate. A URL from an attacker can contain bars, so they do not end a
// value in quotes, and the first value of a key counts.
func addBarred(fields map[string]string, attributes string) {
	lastQuote := strings.LastIndex(attributes+"|", `"|`)
	for rest := attributes + "|"; rest != ""; {
		end := strings.IndexByte(rest, '|')
		if key, value, ok := strings.Cut(rest[:end], "="); ok {
			if inside := len(key) + len(`="`); strings.HasPrefix(value, `"`) && inside <= lastQuote {
				end = inside + strings.Index(rest[inside:], `"|`) + 1
			}
			key, value = strings.TrimSpace(key), rest[len(key)+1:end]
			if _, isSet := fields[key]; !isSet || slices.Contains(leefHeader, key) || label.FieldOf(key) != label.Other {
				setExtension(fields, leefHeader, key, value, current)
			}
		}
		rest, lastQuote = rest[end+1:], lastQuote-end-1
	}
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
var fastLog = regexp.MustCompile(`^(?:(\S+)\s+(?:\[(\w+)\] )?\[\*\*\] |(?:((?s:.*?)) )??(?:\[(\w+)\] )?(?:\[\*\*\] )?)` +
	`\[(\d+:\d+):\d+\] (.*?) (?:\[\*\*\] )?(?:\[Classification: ([^\]]*)\] )?\[Priority: (\d+)\]:? ` +
	`(?:\[AppID: [^\]]*\] )?(?:<\S+> )?\{(\S+)\} (\S+) -> (\S+)\s*$`)

// parseFastLog parses a line of fast.log, and returns the length of its syslog header.
func parseFastLog(fields map[string]string, text string, v version) (header int, ok bool) {
	if !strings.Contains(text, "[Priority: ") {
		return 0, false
	}
	m := fastLog.FindStringSubmatch(text)
	if len(m) == 0 || isInJSON(text, len(m[3])) {
		return 0, false
	}
	fields["time"], fields["action"] = m[1], m[2]+m[4]
	for i, name := range []string{"signature_id", "signature", "classification", "priority", "protocol"} {
		fields[name] = m[i+5]
	}
	if name := m[6]; v != version020 && len(name) > 2 && name[0] == '"' && name[len(name)-1] == '"' { // Snort 3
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
