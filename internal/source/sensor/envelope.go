package sensor

import (
	"bytes"
	"encoding/json"
	"iter"
)

// maxHeader is the maximum length in bytes of text before a record on the same line.
const maxHeader = 4096

// withoutHeader returns the JSON object at the end of a line that begins with something else, such as a syslog header.
// It returns other data unchanged.
func withoutHeader(line []byte) []byte {
	if len(line) == 0 || bytes.IndexByte([]byte(`{["`), line[0]) >= 0 {
		return line
	}
	const attempts = 8 // a header can contain braces, and each attempt reads the rest of the line
	start := 0
	for failed := 0; failed < attempts; {
		n := bytes.IndexByte(line[start:min(len(line), maxHeader)], '{')
		if n < 0 {
			break
		}
		start += n
		if bytes.Contains(line[:start], []byte("}\r")) || bytes.Contains(line[:start], []byte("}\n")) {
			break // the text before is no header, but another record
		}
		if json.Valid(line[start:]) {
			return withLabelOfHeader(line[:start], line[start:])
		}
		if bytes.HasPrefix(bytes.TrimLeft(line[start+1:], padding), []byte(`"`)) { // otherwise it has failed at once
			failed++
		}
		start++
	}
	if first := bytes.IndexByte(line, '{'); line[0] == '<' && first > 0 {
		return line[first:] // the error is in the record and not in the syslog header
	}
	return line
}

// envelopes are the fields in which other systems store a record, as an object or as text: documents of OpenSearch and
// Elasticsearch, exports of Splunk and events of its collector, events of Logstash, Filebeat, Fluent Bit and
// EventBridge, automations of Sentinel, and integrations of Wazuh.
var envelopes = []string{
	"_source", "fields", "result", "_raw", "detail", "event", "object", "message", "log", "original", "all_fields",
}

// maxEnvelopes is the maximum number of envelopes around a record.
const maxEnvelopes = 4

// enveloped returns the records in the envelopes of r.
func (r *record) enveloped(o Options) iter.Seq2[*record, error] {
	return func(yield func(*record, error) bool) {
		if r.has("suricata") {
			if inner, err := fromFilebeat(r); inner != nil || err != nil {
				yield(inner, err)
				return
			}
		}
		for _, name := range envelopes {
			if inner, err := o.recordIn(r.fields[name]); (inner != nil || err != nil) && !yield(inner, err) {
				return
			}
		}
		if object := r.stashedNotable(); object != nil && o.version != version020 {
			yield(newRecord(object))
		}
	}
}

// recordIn returns the record in a JSON value, which is an object or a text, or nil if it has none.
func (o Options) recordIn(field []byte) (inner *record, err error) {
	v := value{data: field}
	if len(field) > 0 && field[0] == '"' {
		text := unquote(field)
		if v = o.parse([]byte(text)); v.err != nil || o.carriers > 0 && isQuoted(text, v) {
			return nil, v.err
		}
	}
	if len(v.data) > 0 && v.data[0] == '{' && json.Valid(v.data) {
		if inner, err = newRecord(v.data); err == nil {
			inner.isLine = v.raw != nil
		}
	}
	return inner, err
}
