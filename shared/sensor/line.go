package sensor

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/auroramesh/auroramesh/internal/label"
)

// lineFormatField is the field with the name of the mapping that has divided a line. Only this mapping fits the record.
const lineFormatField = "line_format"

// builtInForLines returns the built-in mappings that read lines of text.
var builtInForLines = sync.OnceValue(func() []*Mapping {
	return slices.DeleteFunc(slices.Clone(builtIn()), func(m *Mapping) bool { return m.Line == nil })
})

// parse returns the record in a text. The mappings for lines come first, because a value in their lines can contain
// anything, such as an event in CEF.
func (o Options) parse(text []byte) value {
	text = bytes.Trim(text, padding)
	if v, ok := o.parseByMapping(text); ok {
		return v
	}
	object, raw := parseText(text, o.version)
	return value{data: object, raw: raw, err: checkOneEvent(raw)}
}

// parseByMapping returns the record in a line, as the first fitting mapping for lines reads it.
func (o Options) parseByMapping(line []byte) (v value, ok bool) {
	if len(line) == 0 || line[0] == '{' || len(line) > maxText || o.version != current {
		return v, false
	}
	text := splitMessage(string(asUTF8(line, current)))
	for _, mappings := range [][]*Mapping{o.Mappings, builtInForLines()} {
		for _, m := range mappings {
			isAuto := o.Format == "" || o.Format == Auto
			if m.Line == nil || o.Format != Format(m.Format) && (!isAuto || !m.detectsLines()) {
				continue
			}
			if v, ok = m.readLine(text); ok {
				v.raw = line
				return v, true
			}
		}
	}
	return v, false
}

// detectsLines reports whether a mapping for lines can tell its lines from others.
func (m *Mapping) detectsLines() bool {
	return len(m.when) > 0 || m.Line.Pattern != nil || len(m.Line.Contains) > 0
}

// readLine returns the record in a line. ok is false if the line has another format.
func (m *Mapping) readLine(text message) (v value, ok bool) {
	l := m.Line
	if len(l.Contains) > 0 && !slices.ContainsFunc(l.Contains, func(s string) bool { return strings.Contains(text.line, s) }) {
		return v, false
	}
	fields := newLineFields(m.Format, text)
	if p := l.Pattern; p != nil && !p.addGroups(fields, text.text) && !p.addGroups(fields, text.line) {
		return v, false
	}
	if l.Pairs != "" {
		l.addPairs(fields, text.text)
	}
	l.addColumns(fields, text.text)
	extract := func() {
		for _, p := range l.Extract {
			p.addGroups(fields, text.text)
		}
	}
	if m.extractsFirst {
		extract()
	}
	if fields.isFull() {
		return value{err: exceeded(maxFields, "fields")}, true
	}
	record, err := parseTree(fields.object())
	if err != nil {
		return value{err: err}, true
	}
	if !matches(record, m.when) {
		return v, false
	}
	if strings.Contains(text.line, "\r") || strings.Contains(text.line, "\n") {
		return value{err: errSeveralEvents}, true
	}
	if _, isSkipped := m.skips(record); isSkipped {
		v.skipped = m.skippedKind()
	} else if !m.extractsFirst { // patterns are slow, and most lines are skipped
		extract()
	}
	v.data = fields.object()
	return v, true
}

// lineFields collects the fields of a line as JSON.
type lineFields struct {
	data  []byte // without the closing brace
	names map[string]bool
}

// newLineFields returns the fields that each line has.
func newLineFields(format string, text message) *lineFields {
	const usualFields, usualSize = 48, 512
	f := &lineFields{make([]byte, 0, len(text.line)+usualSize), make(map[string]bool, usualFields)}
	f.add(lineFormatField, format)
	f.add("syslog_time", text.time)
	f.add("syslog_host", text.host)
	f.add("syslog_program", text.program)
	f.add("tlp", labelInHeader(text.structured))
	return f
}

// add adds a field. The first value of a name counts, because a later one can be part of a text from an attacker. All
// labels are added, because the strictest counts.
func (f *lineFields) add(name, value string) {
	if f.names[name] && label.FieldOf(name) == label.Other {
		return
	}
	if f.names[name] = true; value == "" {
		return
	}
	f.data = appendString(append(f.data, ','), name)
	f.data = appendString(append(f.data, ':'), value)
}

// isFull reports whether the record exceeds [maxFields].
func (f *lineFields) isFull() bool { return len(f.names) > maxFields }

// object returns the fields as a JSON object, which is valid until the next call of add.
func (f *lineFields) object() []byte {
	f.data[0] = '{'
	return append(f.data, '}')
}

// appendString appends a text in UTF-8 as a JSON string. Unlike package json, it does not allocate.
func appendString(data []byte, text string) []byte {
	data, start := append(data, '"'), 0
	for i := range len(text) {
		if c := text[i]; c < ' ' || c == '"' || c == '\\' {
			data, start = fmt.Appendf(append(data, text[start:i]...), `\u%04x`, c), i+1
		}
	}
	return append(append(data, text[start:]...), '"')
}
