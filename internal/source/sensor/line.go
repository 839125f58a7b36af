package sensor

import (
	"bytes"
	"slices"
	"strings"
	"sync"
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
	if len(line) == 0 || line[0] == '{' || len(line) > maxText || o.version > version040 {
		return v, false
	}
	text := splitMessage(string(asUTF8(line, current)), o.version)
	isAuto := o.Format == "" || o.Format == Auto
	for _, mappings := range [][]*Mapping{o.Mappings, builtInForLines()} {
		for _, m := range mappings {
			isUnknown := o.version != current && Format(m.Format) == wazuhSyslog
			if isUnknown || (!isAuto && o.Format != Format(m.Format)) {
				continue
			}
			m = m.in(o.version)
			for i := 0; i < len(m.Encodings) && !ok; i++ {
				v, ok = m.readLine(text, &m.Encodings[i], o.dropsSkipped)
			}
			if !ok && m.Line != nil && (!isAuto || m.detectsLines()) {
				v, ok = m.readLine(text, nil, o.dropsSkipped)
			}
			if ok {
				v.raw, v.mapping = line, m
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

// readLine returns the record in a line with the encoding e, which can be nil. ok is false if the line has another
// format.
func (m *Mapping) readLine(text message, e *encoding, dropsSkipped bool) (v value, ok bool) {
	l, when, extractsFirst := m.Line, m.when, m.extractsFirst
	if e != nil {
		l, when, extractsFirst = e.Line, e.when, true
	}
	isInLine := func(s string) bool { return strings.Contains(text.line, s) }
	if l == nil || len(l.Contains) > 0 && !slices.ContainsFunc(l.Contains, isInLine) {
		return v, false
	}
	fields := newLineFields(m.Format, text)
	defer fields.free()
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
	if extractsFirst {
		extract()
	}
	if fields.isFull() {
		return value{err: exceeded(maxFields, "fields")}, true
	}
	record, err := fields.tree.parse(fields.object())
	if err != nil {
		return value{err: err}, true
	}
	if !matches(record, when) {
		return v, false
	}
	if strings.ContainsAny(text.line, "\r\n") {
		return value{err: errSeveralEvents}, true
	}
	if _, isSkipped := m.skips(m.view(record, e)); isSkipped {
		if v.skipped = m.skippedKind(); dropsSkipped {
			return v, true
		}
	} else if !extractsFirst { // patterns are slow, and most lines are skipped
		extract()
	}
	v.data = bytes.Clone(fields.object())
	return v, true
}
