package sensor

import (
	"encoding/json"
	"regexp"
	"strings"
)

var (
	// stashStart matches the time at the beginning of a row that a search of Splunk has stored in an index.
	stashStart = regexp.MustCompile(`^([0-9.]+), search_name="`)
	// stashField matches a field of such a row.
	stashField   = regexp.MustCompile(`, ([^\s=,"]+)="((?s:[^"\\]|\\.)*)"`)
	stashEscapes = strings.NewReplacer(`\\`, `\`, `\"`, `"`)
)

// stashedNotable returns the notable event of Splunk in the field _raw as a JSON object, or nil if there is none. The
// API of Splunk returns only this text unless the search names the fields.
//
// The object lacks the other fields of the result. Some of them differ in each search, so that the site would not
// recognise the event again.
func (r *record) stashedNotable() []byte {
	if !r.has("_raw") || len(r.fields["_raw"]) > maxText {
		return nil
	}
	text := r.root.text("_raw")
	start := stashStart.FindStringSubmatch(text)
	if start == nil {
		return nil
	}
	fields := map[string][]string{"_time": {start[1]}}
	for _, m := range stashField.FindAllStringSubmatch(text, -1) { // a field with several values is repeated
		fields[m[1]] = append(fields[m[1]], stashEscapes.Replace(m[2]))
	}
	object, err := json.Marshal(fields)
	if err != nil { // texts are always valid
		return nil
	}
	return object
}
