package source

import (
	"encoding/base64"
	"fmt"
	"net/http"

	"github.com/auroramesh/auroramesh/internal/kit/cafile"
	"github.com/auroramesh/auroramesh/internal/kit/textfile"
)

// readSecret is [textfile.ReadSecret]. The parameter field names the file in errors.
func readSecret(field, path string) (string, error) {
	text, err := textfile.ReadSecret(path)
	if err != nil {
		return "", fmt.Errorf("reading %s: %w", field, err)
	}
	return text, nil
}

// connection returns the transport and the headers for the requests of a poll or a download. The caller must close the
// idle connections of the transport.
func (s Source) connection() (t *http.Transport, header http.Header, err error) {
	if t, err = cafile.Transport(s.CAFile); err != nil {
		return nil, nil, fmt.Errorf("reading ca_file: %w", err)
	}
	header = http.Header{}
	if s.HeadersFile != "" {
		text, err := readSecret("headers_file", s.HeadersFile)
		if err != nil {
			return nil, nil, err
		}
		if !AddHeaders(header, text) {
			return nil, nil, fmt.Errorf("reading headers_file: each line of %s must be NAME: VALUE", s.HeadersFile)
		}
	}
	if s.User != "" {
		password, err := readSecret("password_file", s.PasswordFile)
		if err != nil {
			return nil, nil, err
		}
		header.Set("Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(s.User+":"+password)))
	}
	return t, header, nil
}
