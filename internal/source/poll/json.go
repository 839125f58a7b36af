package poll

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// fieldsOf returns the fields of a JSON object. isObject is false for anything else.
func fieldsOf(data []byte) (fields map[string]json.RawMessage, isObject bool) {
	err := json.Unmarshal(data, &fields)
	return fields, err == nil && fields != nil
}

// fieldAt returns the value at a path such as meta.next, or nil. A key can contain dots itself. A number selects an
// element of a list, from 0. An empty path gives the whole value.
func fieldAt(data json.RawMessage, path string) json.RawMessage {
	if path == "" {
		return data
	}
	fields, _ := fieldsOf(data)
	if value, ok := fields[path]; ok {
		return value
	}
	if outer, inner, ok := strings.Cut(path, "."); ok && fields[outer] != nil {
		return fieldAt(fields[outer], inner)
	}
	var list []json.RawMessage
	if i, err := strconv.Atoi(path); err == nil && json.Unmarshal(data, &list) == nil && i >= 0 && i < len(list) {
		return list[i]
	}
	return nil
}

// withField returns an object with a value at a path. It creates missing objects.
func withField(data json.RawMessage, path string, value json.RawMessage) (_ json.RawMessage, err error) {
	fields, isObject := fieldsOf(data)
	if !isObject {
		if !isEmpty(data) {
			return nil, fmt.Errorf("the field %s cannot be set, because its parent is no object", path)
		}
		fields = map[string]json.RawMessage{}
	}
	outer, inner, isNested := strings.Cut(path, ".")
	if isNested {
		if value, err = withField(fields[outer], inner, value); err != nil {
			return nil, err
		}
	}
	fields[outer] = value
	return federation.Marshal(fields)
}

// isEmpty reports whether a value is missing, null, false, or an empty text, list or object.
func isEmpty(value json.RawMessage) bool {
	switch string(bytes.Join(bytes.Fields(value), nil)) {
	case "", "null", "false", `""`, "[]", "{}":
		return true
	}
	return false
}

// textOf returns a string without its quotes, and any other value as JSON.
func textOf(value json.RawMessage) string {
	var text string
	if json.Unmarshal(value, &text) != nil {
		return string(value)
	}
	return text
}

// jsonEscaped returns a text as the content of a JSON string.
func jsonEscaped(text string) string {
	data, _ := json.Marshal(text) // a string is always valid
	return string(data[1 : len(data)-1])
}
