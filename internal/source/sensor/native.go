package sensor

import (
	"bytes"
	"encoding/json"
	"errors"
	"maps"
	"reflect"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/timetext"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// nativeFields contains the JSON names of the fields of an alert.
var nativeFields = func() map[string]bool {
	names := map[string]bool{}
	for _, field := range reflect.VisibleFields(reflect.TypeFor[federation.NewAlert]()) {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		names[name] = true
	}
	return names
}()

// isNative reports whether a record is meant as the body of POST /api/v1/alerts. Many other formats also have a title
// and a severity. So a native record must have the three required fields as text, or more fields of an alert than other
// fields.
func isNative(r *record) bool {
	texts, known := 0, 0
	for _, name := range []string{"title", "severity", "source"} {
		if bytes.HasPrefix(r.fields[name], []byte(`"`)) {
			texts++
		}
	}
	for name := range r.fields {
		if nativeFields[strings.ToLower(name)] {
			known++
		}
	}
	return texts == 3 || (r.has("title") || texts == 2) && known > len(r.fields)-known
}

// mapNative decodes the body of POST /api/v1/alerts. It rejects unknown fields, because they are usually spelling
// errors.
func mapNative(r *record, d *draft) (skipped string) {
	dec := json.NewDecoder(bytes.NewReader(withRepairedTime(r)))
	dec.DisallowUnknownFields()
	err := dec.Decode(&d.NewAlert)
	if err == nil {
		if d.trace != nil {
			d.trace("the field with the same name")
		}
		return ""
	}
	if name, ok := strings.CutPrefix(err.Error(), "json: unknown field "); ok {
		d.reject(strings.Trim(name, `"`), "", "is no field of an alert")
	} else if strings.Contains(err.Error(), "time") { // package time does not name the field
		field := "observed_at"
		if raw := r.fields["changed_at"]; raw != nil && json.Unmarshal(raw, new(time.Time)) != nil {
			field = "changed_at"
		}
		var value text
		_ = json.Unmarshal(r.fields[field], &value) // never fails
		d.reject(field, string(value), "a time in RFC 3339, such as 2026-01-31T12:00:00Z")
	} else {
		d.err = decodeError(Native, err)
	}
	return ""
}

// withRepairedTime returns a record with its time of observation in RFC 3339.
func withRepairedTime(r *record) []byte {
	at, ok := timetext.RepairJSON(r.fields["observed_at"])
	if !ok {
		return r.data
	}
	fields := maps.Clone(r.fields)
	fields["observed_at"] = at
	data, err := federation.Marshal(fields)
	if err != nil { // the fields were decoded from JSON
		return r.data
	}
	return data
}

// invalidRecord is the message of errors that list invalid fields of a record.
const invalidRecord = "invalid record"

// decode decodes a record into the struct of its format, and reports whether it can be mapped. A field with another
// type stays empty and causes a warning.
func (d *draft) decode(format Format, r *record, into any) bool {
	err := json.Unmarshal(r.data, into)
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		d.warn(wrong.Field, "", "its type is "+wrong.Value+", so the alert lacks this field")
	} else if err != nil {
		d.err = decodeError(format, err)
	}
	return d.err == nil
}

// decodeError returns the error for a record whose fields do not have the types of its format.
func decodeError(format Format, err error) error {
	if t, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		var wrong fault.Fields
		wrong.Add(t.Field, t.Value, "a value of the type that the format defines")
		return wrong.Err("invalid " + string(format) + " record")
	}
	return fault.New(fault.Invalid, "invalid %s record: %v", format, err)
}
