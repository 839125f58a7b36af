// Package cafile lets a client trust the certificate authorities in a file instead of those of the system.
package cafile

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/textfile"
)

// Read returns the certificates in a PEM file. For an empty path it returns nil, which means those of the system.
func Read(path string) (*x509.CertPool, error) {
	if path == "" {
		return nil, nil //nolint:nilnil // see above
	}
	text, err := textfile.Read(path)
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(text) {
		return nil, fmt.Errorf("%s has no certificate in PEM", path)
	}
	return pool, nil
}

// Transport returns a transport that trusts the result of [Read]. The caller must close its idle connections.
func Transport(path string) (*http.Transport, error) {
	roots, err := Read(path)
	if err != nil {
		return nil, err
	}
	return &http.Transport{
		Proxy: http.ProxyFromEnvironment, ForceAttemptHTTP2: true, TLSHandshakeTimeout: 30 * time.Second,
		TLSClientConfig: &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: roots},
	}, nil
}

// WithRemedy adds the name of a setting to an error if its cause is an unknown authority.
func WithRemedy(err error, setting string) error {
	if _, isUnknown := errors.AsType[x509.UnknownAuthorityError](err); isUnknown {
		return fmt.Errorf("%w; name the certificate of this authority in %s", err, setting)
	}
	return err
}
