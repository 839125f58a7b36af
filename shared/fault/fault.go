// Package fault defines the error type of the mesh. The code of a fault determines what a caller sees: the error header
// of a NATS micro response, the status of an HTTP problem, and the exit code of the command. The table in this file
// defines the mapping.
//
// Functions return a fault if the caller can act on the error. Any other error counts as [Internal]: the caller gets a
// general message and a request ID, and the log contains the details.
package fault

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"unicode/utf8"
)

// Code is the kind of a fault. Codes are part of the wire format.
type Code string

// The codes.
const (
	// Invalid: the request has invalid values. Repeating it cannot succeed.
	Invalid Code = "invalid"
	// Malformed: the request cannot be parsed, for example because it is not valid JSON.
	Malformed Code = "malformed"
	// Unauthorized: the credentials are missing, invalid or expired.
	Unauthorized Code = "unauthorized"
	// Forbidden: the caller lacks a permission, the request comes from a rejected origin, or the NATS server does not
	// permit the message.
	Forbidden Code = "forbidden"
	// NotFound: the site does not have the requested item.
	NotFound Code = "not_found"
	// NotAllowed: the HTTP method does not apply to the path.
	NotAllowed Code = "not_allowed"
	// Conflict: the request is valid, but the current state does not permit it.
	Conflict Code = "conflict"
	// TooLarge: the request exceeds a size limit.
	TooLarge Code = "too_large"
	// Unsupported: the media type or payload version is not supported.
	Unsupported Code = "unsupported"
	// TooMany: the caller exceeds its request rate. Later requests can succeed.
	TooMany Code = "too_many"
	// Unavailable: a required function or server is not available. A retry can succeed.
	Unavailable Code = "unavailable"
	// Timeout: a required function did not answer in time.
	Timeout Code = "timeout"
	// Internal: an unexpected error at the site. Its log contains the details.
	Internal Code = "internal"
)

// properties maps each code to its HTTP status, exit code and HTTP problem title.
var properties = map[Code]struct {
	status int
	exit   int
	title  string
}{
	Invalid:      {http.StatusUnprocessableEntity, 2, "Invalid request"},
	Malformed:    {http.StatusBadRequest, 2, "Malformed request"},
	Unauthorized: {http.StatusUnauthorized, 2, "Authentication required"},
	Forbidden:    {http.StatusForbidden, 2, "Permission denied"},
	NotFound:     {http.StatusNotFound, 3, "Not found"},
	NotAllowed:   {http.StatusMethodNotAllowed, 2, "Method not allowed"},
	Conflict:     {http.StatusConflict, 4, "Conflict"},
	TooLarge:     {http.StatusRequestEntityTooLarge, 2, "Request too large"},
	Unsupported:  {http.StatusUnsupportedMediaType, 2, "Unsupported format"},
	TooMany:      {http.StatusTooManyRequests, 5, "Too many requests"},
	Unavailable:  {http.StatusServiceUnavailable, 5, "Service unavailable"},
	Timeout:      {http.StatusGatewayTimeout, 5, "Timeout"},
	Internal:     {http.StatusInternalServerError, 1, "Internal error"},
}

// Codes returns every code, ordered by HTTP status.
func Codes() []Code {
	return slices.SortedFunc(maps.Keys(properties),
		func(a, b Code) int { return cmp.Compare(a.HTTPStatus(), b.HTTPStatus()) })
}

// HTTPStatus returns the HTTP status for c.
func (c Code) HTTPStatus() int { return c.properties().status }

// ExitCode returns the exit code of a command that fails with c.
func (c Code) ExitCode() int { return c.properties().exit }

// Title returns the title of HTTP problems with code c.
func (c Code) Title() string { return c.properties().title }

func (c Code) properties() struct {
	status int
	exit   int
	title  string
} {
	if k, ok := properties[c]; ok {
		return k
	}
	return properties[Internal]
}

// Permanent reports whether a retry can never succeed. The function runtime does not redeliver a message whose handler
// returns such a fault.
func (c Code) Permanent() bool {
	switch c {
	case Invalid, Malformed, Unauthorized, Forbidden, NotFound, NotAllowed, Conflict, TooLarge, Unsupported:
		return true
	}
	return false
}

// Field describes one invalid field of a request.
type Field struct {
	// Name is the path of the field in the request, for example "iocs[2].type".
	Name string `json:"field"`
	// Value is the invalid value, shortened to 100 characters.
	Value string `json:"value,omitempty"`
	// Allowed describes the accepted values. It completes the sentence "use …", for example "a whole number from 1 to
	// 200".
	Allowed string `json:"allowed"`
}

// String names the field, the value and what to use instead: `invalid severity "hgh": use critical, high, …`.
// Without a value it is the name followed by Allowed: `title: is required`.
func (f Field) String() string {
	if f.Value == "" {
		return f.Name + ": " + f.Allowed
	}
	return fmt.Sprintf("invalid %s %q: use %s", f.Name, f.Value, f.Allowed)
}

// Error is a fault: a code, a message and the invalid fields.
type Error struct {
	Code    Code    `json:"code"`
	Message string  `json:"message"`
	Fields  []Field `json:"fields,omitempty"`
	// Cause distinguishes faults with the same code for programs. It is empty unless the endpoint documents its values.
	Cause string `json:"cause,omitempty"`
}

// New returns a fault with a formatted message.
func New(code Code, format string, args ...any) *Error {
	return &Error{Code: code, Message: fmt.Sprintf(format, args...)}
}

// Error returns the message followed by the invalid fields.
func (e *Error) Error() string {
	if len(e.Fields) == 0 {
		return e.Message
	}
	parts := make([]string, len(e.Fields))
	for i, f := range e.Fields {
		parts[i] = f.String()
	}
	return e.Message + ": " + strings.Join(parts, "; ")
}

// Of returns the fault that err is or wraps. An exceeded deadline becomes Timeout. Any other error becomes Internal
// with a general message, which does not reveal details. Of(nil) is nil.
func Of(err error) *Error {
	var f *Error
	switch {
	case err == nil:
		return nil
	case errors.As(err, &f):
		return f
	case errors.Is(err, context.DeadlineExceeded):
		return New(Timeout, "the request timed out")
	default:
		return New(Internal, "internal error; see the log of the function")
	}
}

// Is reports whether err is or wraps a fault with the given code.
func Is(err error, code Code) bool {
	f := Of(err)
	return f != nil && f.Code == code
}

// JSON returns the wire format of the fault.
func (e *Error) JSON() []byte {
	b, err := json.Marshal(e)
	if err != nil { // cannot fail, because all fields are strings
		panic(err)
	}
	return b
}

// Parse decodes the wire format of a fault. ok is false if data is not a fault.
func Parse(data []byte) (f *Error, ok bool) {
	f = new(Error)
	if json.Unmarshal(data, f) != nil || f.Code == "" {
		return nil, false
	}
	if _, known := properties[f.Code]; !known {
		f.Code = Internal
	}
	return f, true
}

// Fields collects all invalid fields of a request, so that one error reports them together.
type Fields []Field

// Add records an invalid field. allowed describes the accepted values; see [Field].
func (fs *Fields) Add(name, value, allowed string) {
	*fs = append(*fs, Field{Name: shorten(name), Value: shorten(value), Allowed: allowed})
}

// Err returns an Invalid fault with all fields, or nil if there are none.
func (fs Fields) Err(message string) error {
	if len(fs) == 0 {
		return nil
	}
	return &Error{Code: Invalid, Message: message, Fields: fs}
}

func shorten(s string) string {
	s = strings.ToValidUTF8(s, "\uFFFD")
	if r := []rune(s[:min(len(s), 101*utf8.UTFMax)]); len(r) > 100 {
		return string(r[:97]) + "..."
	}
	return s
}
