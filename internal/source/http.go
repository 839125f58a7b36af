package source

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/source/headerlines"
)

// readSecret returns the content of a file without the spaces around it. The parameter field names the file in errors.
func readSecret(field, path string) (string, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return "", fmt.Errorf("reading %s: %w", field, err)
	}
	text := strings.TrimSpace(strings.TrimPrefix(string(data), "\uFEFF"))
	if text == "" {
		return "", fmt.Errorf("reading %s: %s is empty", field, path)
	}
	return text, nil
}

func readAuthorities(field, path string) (*x509.CertPool, error) {
	text, err := readSecret(field, path)
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM([]byte(text)) {
		return nil, fmt.Errorf("reading %s: %s has no certificate in PEM", field, path)
	}
	return pool, nil
}

// connection returns the transport and the headers for the requests of a poll or a download. The caller must close the
// idle connections of the transport.
func (s Source) connection() (t *http.Transport, header http.Header, err error) {
	t = &http.Transport{
		Proxy: http.ProxyFromEnvironment, ForceAttemptHTTP2: true, TLSHandshakeTimeout: 30 * time.Second,
		TLSClientConfig: &tls.Config{MinVersion: tls.VersionTLS12},
	}
	if s.CAFile != "" {
		if t.TLSClientConfig.RootCAs, err = readAuthorities("ca_file", s.CAFile); err != nil {
			return nil, nil, err
		}
	}
	header = http.Header{}
	if s.HeadersFile != "" {
		text, err := readSecret("headers_file", s.HeadersFile)
		if err != nil {
			return nil, nil, err
		}
		if !headerlines.Add(header, text) {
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
