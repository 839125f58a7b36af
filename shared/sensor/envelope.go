package sensor

import (
	"bytes"
	"encoding/json"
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
	for range attempts {
		n := bytes.IndexByte(line[start:min(len(line), maxHeader)], '{')
		if n < 0 {
			break
		}
		if start += n; json.Valid(line[start:]) {
			return line[start:]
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
// EventBridge, and automations of Sentinel.
var envelopes = []string{"_source", "fields", "result", "_raw", "detail", "event", "object", "message", "log"}

// maxEnvelopes is the maximum number of envelopes around a record.
const maxEnvelopes = 4

// enveloped returns the record in the first envelope, or nil.
func (r *record) enveloped() (*record, error) {
	if r.has("suricata") {
		return fromFilebeat(r)
	}
	for _, name := range envelopes {
		value := []byte(r.fields[name])
		if len(value) > 0 && value[0] == '"' {
			value, _ = parseText([]byte(unquote(value)))
		}
		if len(value) > 0 && value[0] == '{' && json.Valid(value) {
			return newRecord(value)
		}
	}
	return nil, nil //nolint:nilnil // a record without an envelope is no error
}
