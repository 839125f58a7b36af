package console

import (
	"errors"
	"net/http"
	"net/url"
	"strings"

	"github.com/auroramesh/auroramesh/shared/fault"
)

// withForms makes each handler of a POST request parse its form first. Browsers send a line end as two characters,
// although the field counts one, so it also converts line ends. The handlers of files read their forms themselves.
func (k *Console) withForms(routes map[string]http.HandlerFunc) map[string]http.HandlerFunc {
	for pattern, next := range routes {
		if !strings.HasPrefix(pattern, "POST ") || pattern == "POST "+EvidencePath || pattern == "POST "+PolicyTryPath {
			continue
		}
		routes[pattern] = func(w http.ResponseWriter, r *http.Request) {
			if err := parseForm(r); err != nil {
				k.Rejected(w, r, err)
				return
			}
			next(w, r)
		}
	}
	return routes
}

func parseForm(r *http.Request) *fault.Error {
	var over *http.MaxBytesError
	if err := r.ParseForm(); errors.As(err, &over) {
		return fault.New(fault.TooLarge, "the form has more than %s: shorten its longest text", byteSize(over.Limit))
	} else if err != nil {
		return fault.New(fault.Malformed, "invalid form data")
	}
	for _, form := range []url.Values{r.PostForm, r.Form} {
		for _, values := range form {
			for i, v := range values {
				values[i] = strings.ReplaceAll(v, "\r\n", "\n")
			}
		}
	}
	return nil
}
