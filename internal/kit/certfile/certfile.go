// Package certfile serves TLS with a certificate and a key from two files. It loads the files again when they change,
// so that a certificate can be renewed without a restart and without failed connections.
package certfile

import (
	"crypto/tls"
	"fmt"
	"log/slog"

	"github.com/auroramesh/auroramesh/internal/kit/reload"
)

// Files is a pair of a certificate file and a key file.
type Files struct {
	cert, key string
	log       *slog.Logger
	pair      *reload.Files[tls.Certificate]
}

// Open loads a certificate and its key.
func Open(cert, key string, log *slog.Logger) (*Files, error) {
	f := &Files{cert: cert, key: key, log: log}
	f.pair = reload.New(f.load, cert, key)
	if _, _, err := f.pair.Read(); err != nil {
		return nil, err
	}
	return f, nil
}

// Config returns a TLS configuration for a server. It always uses the current certificate.
func (f *Files) Config() *tls.Config {
	return &tls.Config{MinVersion: tls.VersionTLS12, GetCertificate: f.certificate}
}

// certificate returns the certificate for a handshake. If a file has changed, it loads both again. If that fails, for
// example because only one of them is renewed yet, it returns the previous certificate.
func (f *Files) certificate(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	pair, loaded, err := f.pair.Read()
	switch {
	case loaded && err != nil:
		f.log.Warn("failed to reload certificate, using the previous one",
			"cert_file", f.cert, "key_file", f.key, "error", err)
	case loaded:
		f.log.Info("certificate reloaded", "cert_file", f.cert, "not_after", pair.Leaf.NotAfter)
	}
	return pair, nil
}

func (f *Files) load() (*tls.Certificate, error) {
	pair, err := tls.LoadX509KeyPair(f.cert, f.key)
	if err != nil {
		return nil, fmt.Errorf("reading the certificate %s with the key %s: %w", f.cert, f.key, err)
	}
	return &pair, nil
}
