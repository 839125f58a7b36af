package gateway

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"mime"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/danielgtaylor/huma/v2"

	"github.com/auroramesh/auroramesh/internal/kit/badfield"
	"github.com/auroramesh/auroramesh/internal/kit/textfile"
	"github.com/auroramesh/auroramesh/internal/kit/timetext"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// body is the input of an operation with a JSON body: the decoded body and the parameters. Huma calls Resolve before
// the handler, so a handler only gets valid bodies.
//
// The gateway decodes bodies itself, because encoding/json silently accepts or corrects much that must be rejected:
// invalid UTF-8, half of a surrogate pair, repeated fields, field names in different case, and data after the first
// value. It validates the body against the schema in the OpenAPI document.
type body[T validator] struct {
	Value T `json:"-"`
	params
}

type validator interface{ Validate() error }

// bodySchema is the key of the schema of the body in the metadata of an operation.
const bodySchema = "body"

// Resolve implements huma.Resolver.
func (b *body[T]) Resolve(ctx huma.Context) []error {
	b.params.Resolve(ctx)
	schema, ok := ctx.Operation().Metadata[bodySchema].(*huma.Schema)
	if !ok {
		return []error{errors.New("the operation declares no body")}
	}
	if err := checkMediaType(ctx); err != nil {
		return []error{err}
	}
	var data []byte
	plain, err := uncompressed(ctx)
	if err == nil {
		data, err = readBody(plain, ctx.Header("Content-Length"))
	}
	setCallDeadline(ctx.Context(), time.Now().Add(CallTimeout))
	if err != nil {
		return []error{err}
	}
	release, err := reserveForJSON(ctx.Context(), data)
	if err != nil {
		return []error{err}
	}
	defer release()
	if err := decode(data, schema, &b.Value); err != nil {
		return []error{err}
	}
	return nil
}

// checkMediaType returns an error unless the headers declare a body of JSON in UTF-8, optionally compressed with gzip.
func checkMediaType(ctx huma.Context) error {
	var wrong fault.Fields
	if v := ctx.Header("Content-Type"); v != "" {
		media, params, err := mime.ParseMediaType(v)
		// RFC 7396, which PATCH follows
		isPatch := ctx.Method() == http.MethodPatch && media == "application/merge-patch+json"
		if err != nil || media != "application/json" && !isPatch || !isUTF8(params["charset"]) {
			wrong.Add("Content-Type", v, "application/json with charset utf-8")
		}
	}
	if v := ctx.Header("Content-Encoding"); v != "" && !strings.EqualFold(v, "identity") && !isGzip(v) {
		wrong.Add("Content-Encoding", v, "gzip, or an uncompressed body")
	}
	if len(wrong) == 0 {
		return nil
	}
	return &fault.Error{Code: fault.Unsupported, Message: "unsupported body format", Fields: wrong}
}

// isUTF8 reports whether a charset parameter allows UTF-8: it is a common spelling of UTF-8 or ASCII, or it is missing.
func isUTF8(charset string) bool {
	return slices.Contains([]string{"", "utf-8", "utf8", "utf_8", "us-ascii", "ascii"}, strings.ToLower(charset))
}

func isGzip(encoding string) bool {
	return strings.EqualFold(encoding, "gzip") || strings.EqualFold(encoding, "x-gzip")
}

// uncompressed returns a reader of the decompressed body. [MaxBody] limits both the compressed and the decompressed
// size.
func uncompressed(ctx huma.Context) (io.Reader, error) {
	if !isGzip(ctx.Header("Content-Encoding")) {
		return ctx.BodyReader(), nil
	}
	plain, err := gzip.NewReader(ctx.BodyReader())
	if err != nil {
		return nil, fault.New(fault.Malformed, "the body is not gzip, which its Content-Encoding declares")
	}
	return http.MaxBytesReader(nil, plain, MaxBody), nil
}

// maxPreallocated is the maximum size in bytes of the buffer that is allocated before the body arrives.
const maxPreallocated = 64 << 10

// readBody reads a body and checks that it is valid UTF-8. length is the value of Content-Length, which may be empty.
func readBody(r io.Reader, length string) ([]byte, error) {
	declared, _ := strconv.ParseUint(length, 10, 63) // if it is not a number, the buffer starts small and grows
	body := bytes.NewBuffer(make([]byte, 0, min(declared, maxPreallocated)+bytes.MinRead))
	_, err := body.ReadFrom(r)
	data, errText := textfile.Decode(body.Bytes())
	var over *http.MaxBytesError
	switch {
	case errors.As(err, &over):
		return nil, fault.New(fault.TooLarge, "the body exceeds the limit of %d bytes", over.Limit)
	case err != nil:
		return nil, fault.New(fault.Malformed, "the body is incomplete or damaged")
	case errText != nil:
		return nil, fault.New(fault.Malformed, "%v", errText)
	case !utf8.Valid(data):
		return nil, fault.New(fault.Malformed, "the body is not valid UTF-8")
	case len(bytes.TrimSpace(data)) == 0:
		return nil, fault.New(fault.Malformed, "the body is empty; it must be a JSON object")
	}
	return data, checkStructure(data)
}

// checkStructure rejects nesting deeper than [MaxDepth] and escapes that are half of a surrogate pair. It leaves all
// other syntax errors to the decoder.
func checkStructure(data []byte) error {
	depth := 0
	for i := 0; i < len(data); i++ {
		switch data[i] {
		case '[', '{':
			if depth++; depth > MaxDepth {
				return fault.New(fault.Malformed, "the JSON is nested deeper than %d levels", MaxDepth)
			}
		case ']', '}':
			depth--
		case '"':
			end, ok := stringEnd(data, i+1)
			if !ok {
				return fault.New(fault.Malformed, "incomplete surrogate pair at byte %d of the JSON", end)
			}
			i = end
		}
	}
	return nil
}

// stringEnd returns the index of the quote that ends the string whose content starts at i. If the string contains half
// of a surrogate pair, it returns the index of that escape and false.
func stringEnd(data []byte, i int) (end int, ok bool) {
	for ; i < len(data); i++ {
		switch data[i] {
		case '"':
			return i, true
		case '\\':
			unit, isUnit := codeUnit(data[i:])
			if !isUnit || unit < 0xD800 || unit > 0xDFFF {
				i++
				continue
			}
			low, isUnit := codeUnit(data[min(i+6, len(data)):])
			if unit > 0xDBFF || !isUnit || low < 0xDC00 || low > 0xDFFF {
				return i, false
			}
			i += 11
		}
	}
	return i, true
}

// codeUnit parses the escape at the start of b that consists of \u and four hexadecimal digits.
func codeUnit(b []byte) (uint64, bool) {
	if len(b) < 6 || b[0] != '\\' || b[1] != 'u' {
		return 0, false
	}
	unit, err := strconv.ParseUint(string(b[2:6]), 16, 16)
	return unit, err == nil
}

// maxFieldErrors is the approximate maximum number of field errors in a problem, which keeps the response to a
// malicious body small.
const maxFieldErrors = 20

// decode decodes data into v and validates it. The error lists all invalid fields.
func decode[T validator](data []byte, schema *huma.Schema, v *T) error {
	fields, err := topLevel(data)
	if err != nil {
		return err
	}
	data = withRepairedTimes(data, fields, schema)
	const message = "invalid body"
	var wrong fault.Fields
	given := map[string]bool{}
	for _, f := range fields {
		if len(wrong) >= maxFieldErrors {
			break
		}
		property := schema.Properties[f.name]
		switch {
		case property == nil:
			wrong.Add(f.name, string(f.raw), "one of the fields "+strings.Join(fieldNames(schema), ", "))
		case given[f.name]:
			wrong.Add(f.name, string(f.raw), "each field once")
		case slices.Contains(schema.Required, f.name) && string(f.raw) == "null" && !property.Nullable:
			wrong.Add(f.name, "null", describeValue(property))
		default:
			checkType(&wrong, f.name, f.raw, property)
		}
		given[f.name] = true
	}
	if len(wrong) > 0 {
		return wrong.Err(message)
	}
	for _, name := range schema.Required {
		if !given[name] {
			wrong.Add(name, "", "is required: "+describeValue(schema.Properties[name]))
		}
	}
	if err := json.Unmarshal(data, v); err != nil {
		if t, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
			wrong.Add(t.Field, t.Value, "a value of the type in the schema")
			return wrong.Err(message)
		}
		return fault.New(fault.Malformed, "invalid JSON: %v", err)
	}
	return merge(wrong, message, (*v).Validate())
}

// merge returns one error with the given field errors and those in err. If both contain an error for the same field,
// the given one remains. If err is not about invalid fields, merge returns err unchanged.
func merge(wrong fault.Fields, message string, err error) error {
	var f *fault.Error
	if err != nil && !errors.As(err, &f) || f != nil && f.Code != fault.Invalid {
		return err
	}
	if f != nil {
		message = f.Message
		for _, field := range f.Fields {
			if !slices.ContainsFunc(wrong, func(w fault.Field) bool { return w.Name == field.Name }) {
				wrong = append(wrong, field)
			}
		}
	}
	return wrong.Err(message)
}

type member struct {
	name string
	raw  json.RawMessage
}

// topLevel returns the members of a JSON object in their order.
func topLevel(data []byte) ([]member, error) {
	if members, ok := splitMembers(data); ok {
		return members, nil
	}
	return decodeMembers(data)
}

// splitMembers is the fast path of topLevel and takes a fifth of the time of decodeMembers. It supports only valid
// objects whose names contain no escapes, and returns false for all other data.
func splitMembers(data []byte) (members []member, ok bool) {
	if !json.Valid(data) { // the code below relies on valid JSON
		return nil, false
	}
	data = bytes.Trim(data, jsonSpace)
	if data[0] != '{' {
		return nil, false
	}
	for rest := bytes.TrimLeft(data[1:], jsonSpace); rest[0] == '"'; rest = bytes.TrimLeft(rest, jsonSpace+",") {
		end, complete := stringEnd(rest, 1)
		name := rest[1:end]
		if !complete || bytes.IndexByte(name, '\\') >= 0 {
			return nil, false
		}
		rest = bytes.TrimLeft(rest[end+1:], jsonSpace+":")
		n := valueEnd(rest)
		members = append(members, member{string(name), rest[:n:n]})
		rest = rest[n:]
	}
	return members, true
}

const jsonSpace = " \t\r\n"

// valueEnd returns the length of the JSON value at the start of data.
func valueEnd(data []byte) int {
	depth := 0
	for i := 0; ; i++ {
		switch data[i] {
		case '"':
			i, _ = stringEnd(data, i+1)
		case '[', '{':
			depth++
			continue
		case ']', '}':
			depth--
		default:
			if depth > 0 {
				continue
			}
			return i + bytes.IndexAny(data[i:], jsonSpace+",]}") // a number, true, false or null
		}
		if depth == 0 {
			return i + 1
		}
	}
}

// decodeMembers is the slow path of topLevel. It uses the decoder of encoding/json, whose errors contain the position.
func decodeMembers(data []byte) ([]member, error) {
	malformed := func(err error, at int64) error {
		return fault.New(fault.Malformed, "the body is not valid JSON: %v, near byte %d", err, at)
	}
	dec := json.NewDecoder(bytes.NewReader(data))
	first, err := dec.Token()
	if err != nil {
		return nil, malformed(err, dec.InputOffset())
	}
	if first != json.Delim('{') {
		if !json.Valid(data) {
			return nil, fault.New(fault.Malformed, "the body is not valid JSON")
		}
		return nil, badfield.Error("invalid body", "body", string(bytes.TrimSpace(data)), "a JSON object")
	}
	var members []member
	for dec.More() {
		key, err := dec.Token()
		if err != nil {
			return nil, malformed(err, dec.InputOffset())
		}
		m := member{}
		m.name, _ = key.(string) // the decoder accepts only strings as keys
		if err := dec.Decode(&m.raw); err != nil {
			return nil, malformed(err, dec.InputOffset())
		}
		members = append(members, m)
	}
	if _, err := dec.Token(); err != nil {
		return nil, malformed(err, dec.InputOffset())
	}
	if _, err := dec.Token(); !errors.Is(err, io.EOF) {
		return nil, fault.New(fault.Malformed, "unexpected data after the JSON object, at byte %d", dec.InputOffset())
	}
	return members, nil
}

// withRepairedTimes converts the times among the fields of a body to RFC 3339, and returns the body with these times.
func withRepairedTimes(data []byte, fields []member, schema *huma.Schema) []byte {
	isChanged := false
	for i, f := range fields {
		if property := schema.Properties[f.name]; property != nil && property.Format == "date-time" {
			if at, ok := timetext.RepairJSON(f.raw); ok {
				fields[i].raw, isChanged = at, true
			}
		}
	}
	if !isChanged {
		return data
	}
	data = nil
	for _, f := range fields {
		data = fmt.Appendf(data, ",%q:%s", f.name, f.raw) // decode rejects names that are not in the schema
	}
	data[0] = '{'
	return append(data, '}')
}

// checkType adds a field error if the value does not have the type of its schema, or if a list is too long. Validate
// checks all other limits. null means that the field is absent.
func checkType(wrong *fault.Fields, name string, raw json.RawMessage, schema *huma.Schema) {
	if string(raw) == "null" {
		return
	}
	ok := true
	switch schema.Type {
	case huma.TypeString:
		ok = raw[0] == '"'
		if ok && schema.Format == "date-time" {
			var t time.Time
			ok = json.Unmarshal(raw, &t) == nil
		}
	case huma.TypeInteger:
		_, err := strconv.Atoi(string(raw))
		ok = err == nil
	case huma.TypeArray:
		var elements []json.RawMessage
		ok = json.Unmarshal(raw, &elements) == nil
		if limit := schema.MaxItems; ok && limit != nil && len(elements) > *limit {
			wrong.Add(name, strconv.Itoa(len(elements))+" entries", "at most "+strconv.Itoa(*limit)+" entries")
			return
		}
		if ok {
			for i, e := range elements {
				if len(*wrong) >= maxFieldErrors {
					break
				}
				at := name + "[" + strconv.Itoa(i) + "]"
				if string(e) == "null" {
					wrong.Add(at, "null", describeValue(schema.Items))
					continue
				}
				checkType(wrong, at, e, schema.Items)
			}
		}
	}
	if !ok {
		value := string(raw)
		if raw[0] == '"' {
			_ = json.Unmarshal(raw, &value) // cannot fail: the JSON is valid
		}
		wrong.Add(name, value, describeValue(schema))
	}
}

// fieldNames returns the sorted names of all fields of a schema.
func fieldNames(schema *huma.Schema) []string {
	return slices.Sorted(maps.Keys(schema.Properties))
}
