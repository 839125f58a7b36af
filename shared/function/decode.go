package function

import (
	"encoding/json"
	"errors"
	"reflect"
	"unicode/utf8"

	"github.com/auroramesh/auroramesh/shared/fault"
)

// decode decodes a JSON payload and calls Validate if the type has it. All its errors are faults. An empty payload
// means the empty object.
func decode[T any](data []byte) (T, error) {
	var v T
	if err := unmarshal(data, &v); err != nil {
		return v, err
	}
	if checked, ok := any(v).(interface{ Validate() error }); ok {
		return v, checked.Validate()
	}
	return v, nil
}

// unmarshal is the part of decode that needs no type parameter.
func unmarshal(data []byte, v any) error {
	if !utf8.Valid(data) {
		return fault.New(fault.Invalid, "the payload is not UTF-8")
	}
	if len(data) == 0 {
		data = []byte("{}")
	}
	err := json.Unmarshal(data, v)
	if err == nil {
		return nil
	}
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok && wrong.Field != "" {
		var fields fault.Fields
		fields.Add(wrong.Field, wrong.Value, "a value of type "+jsonType(wrong.Type))
		return fields.Err("the payload has a field of the wrong type")
	}
	return fault.New(fault.Invalid, "the payload is not the expected JSON: %v", err)
}

// jsonType returns the JSON name of a Go type for error messages.
func jsonType(t reflect.Type) string {
	switch t.Kind() {
	case reflect.String:
		return "string"
	case reflect.Bool:
		return "boolean"
	case reflect.Slice, reflect.Array:
		return "list"
	case reflect.Struct, reflect.Map:
		return "object"
	}
	return "number"
}
