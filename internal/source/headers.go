package source

import (
	"net/http"
	"strings"

	"golang.org/x/net/http/httpguts"
)

// AddHeaders adds the HTTP headers in a text to h, one NAME: VALUE per line. It reports whether each line is a header
// or empty.
func AddHeaders(h http.Header, text string) bool {
	isValid := true
	for line := range strings.Lines(text) {
		name, value, ok := strings.Cut(strings.TrimSpace(line), ":")
		switch value = strings.TrimSpace(value); {
		case !ok && name == "":
		case !ok || !httpguts.ValidHeaderFieldName(name) || !httpguts.ValidHeaderFieldValue(value):
			isValid = false
		default:
			h.Add(name, value)
		}
	}
	return isValid
}
