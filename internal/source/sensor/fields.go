package sensor

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/auroramesh/auroramesh/internal/sharing/label"
)

// lineFields collects the fields of a line as JSON.
type lineFields struct {
	data  []byte // without the closing brace
	names nameSet
	tree  tree // its memory serves the next line too
}

// nameSet is a set that is faster than a map for the names in a usual line.
type nameSet struct {
	first  [128]string
	count  int
	seen   [64]uint64      // has a bit for each of the first names, by its length and its outer letters
	others map[string]bool // nil until first is full
}

// add adds a name, and reports whether it is new.
func (s *nameSet) add(name string) bool {
	word, bit := &s.seen[0], uint64(1)
	if n := len(name); n > 0 {
		word, bit = &s.seen[(int(name[0])+7*n)%len(s.seen)], 1<<((name[n-1]+3*name[n/2])%64)
	}
	switch {
	case *word&bit != 0 && slices.Contains(s.first[:s.count], name), s.others != nil && s.others[name]:
		return false
	case s.count < len(s.first):
		s.first[s.count], s.count, *word = name, s.count+1, *word|bit
	case s.others == nil:
		s.others = map[string]bool{name: true}
	default:
		s.others[name] = true
	}
	return true
}

// freeFields has the results of [newLineFields] that can be used again.
var freeFields sync.Pool

// newLineFields returns the fields that each line has. The caller must call free.
func newLineFields(format string, text message) *lineFields {
	f, ok := freeFields.Get().(*lineFields)
	if !ok {
		f = new(lineFields)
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
	if f.names.others == nil {
		f.data, f.names = f.data[:0], nameSet{}
		freeFields.Put(f)
	}
}

// add adds a field. The first value of a name counts, because a later one can be part of a text from an attacker. All
// labels are added, because the strictest counts.
func (f *lineFields) add(name, value string) {
	if isNew := f.names.add(name); value == "" || !isNew && label.FieldOf(name) == label.Other {
		return
	}
	f.data = appendString(append(f.data, ','), name)
	f.data = appendString(append(f.data, ':'), value)
}

// isFull reports whether the record exceeds [maxFields].
func (f *lineFields) isFull() bool { return f.names.count+len(f.names.others) > maxFields }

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
