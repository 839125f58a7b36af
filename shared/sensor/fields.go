package sensor

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/auroramesh/auroramesh/internal/rules/label"
)

// lineFields collects the fields of a line as JSON.
type lineFields struct {
	data  []byte // without the closing brace
	names map[string]bool
}

// freeFields has the results of [newLineFields] that can be used again.
var freeFields sync.Pool

// newLineFields returns the fields that each line has. The caller must call free.
func newLineFields(format string, text message) *lineFields {
	f, ok := freeFields.Get().(*lineFields)
	if !ok {
		f = &lineFields{names: map[string]bool{}}
	}
	f.add(lineFormatField, format)
	f.add("syslog_time", text.time)
	f.add("syslog_host", text.host)
	f.add("syslog_program", text.program)
	f.add("tlp", labelInHeader(text.structured))
	return f
}

// free keeps the memory for the next line.
func (f *lineFields) free() {
	const usualFields = 200 // it takes long to clear a larger map
	if len(f.names) <= usualFields {
		f.data = f.data[:0]
		clear(f.names)
		freeFields.Put(f)
	}
}

// add adds a field. The first value of a name counts, because a later one can be part of a text from an attacker. All
// labels are added, because the strictest counts.
func (f *lineFields) add(name, value string) {
	before := len(f.names)
	if f.names[name] = true; value == "" || len(f.names) == before && label.FieldOf(name) == label.Other {
		return
	}
	f.data = appendString(append(f.data, ','), name)
	f.data = appendString(append(f.data, ':'), value)
}

// isFull reports whether the record exceeds [maxFields].
func (f *lineFields) isFull() bool { return len(f.names) > maxFields }

// object returns the fields as a JSON object, which is valid until the next call of add or free.
func (f *lineFields) object() []byte {
	f.data[0] = '{'
	return append(f.data, '}')
}

// encodeFields returns the same bytes as [json.Marshal], which would take a third of the time for a line of CEF.
func encodeFields(fields map[string]string, size int) []byte {
	names := slices.AppendSeq(make([]string, 0, len(fields)), maps.Keys(fields))
	slices.Sort(names)
	data := append(make([]byte, 0, size), '{')
	for i, name := range names {
		if i > 0 {
			data = append(data, ',')
		}
		data = appendString(append(appendString(data, name), ':'), fields[name])
	}
	return append(data, '}')
}

// isPlain contains the bytes that [json.Marshal] never escapes.
var isPlain = func() (all [256]bool) {
	for c := ' '; c <= '~'; c++ {
		all[c] = !strings.ContainsRune(`"\<>&`, c)
	}
	return all
}()

// appendString appends a text as [json.Marshal] encodes it.
func appendString(data []byte, text string) []byte {
	for i := range len(text) {
		if !isPlain[text[i]] {
			escaped, _ := json.Marshal(text) // any text can be encoded
			return append(data, escaped...)
		}
	}
	return append(append(append(data, '"'), text...), '"')
}
