package enrol

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"

	"github.com/auroramesh/auroramesh/internal/mesh/authority"
)

// Certificate returns the current certificate of the site.
func (d Dir) Certificate() (*x509.Certificate, error) {
	s, err := d.Read()
	if err != nil {
		return nil, err
	}
	return ReadCertificate(s.CertFile)
}

// Renew calls ask to renew the certificate of the site, and returns the new certificate or nil. Even if ask fails, the
// NATS server then uses the certificate in the file.
func (d Dir) Renew(ctx context.Context, ask func(Certificate) (Certificate, error)) (*x509.Certificate, error) {
	s, err := d.Read()
	if err != nil {
		return nil, err
	}
	renewed, err := d.replaceCertificate(s, ask)
	return renewed, errors.Join(err, d.loadCertificate(ctx, s))
}

func (d Dir) replaceCertificate(s Site, ask func(Certificate) (Certificate, error)) (*x509.Certificate, error) {
	c, errCluster := d.Cluster()
	current, err := ReadCertificate(s.CertFile)
	if err := errors.Join(errCluster, err); err != nil {
		return nil, err
	}
	answer, err := ask(Certificate{PEM: string(encodePEM("CERTIFICATE", current.Raw)), Machines: c.Running()})
	if err != nil || answer.PEM == "" {
		return nil, err
	}
	ca, err := ReadCertificate(d.File(authority.CertFile))
	if err != nil {
		return nil, err
	}
	if err := checkIssued([]byte(answer.PEM), ca, current.PublicKey); err != nil {
		return nil, err
	}
	if err := authority.Write(s.CertFile, []byte(answer.PEM), 0o600); err != nil {
		return nil, err
	}
	return ParseCertificate([]byte(answer.PEM))
}

// loadCertificate reloads the NATS server of the site if it uses another certificate than the one in the file. A reload
// keeps all connections.
func (d Dir) loadCertificate(ctx context.Context, s Site) error {
	stored, err := ReadCertificate(s.CertFile)
	if err != nil {
		return err
	}
	nc, err := connectSystem(string(d), string(s.ID), "")
	if err != nil {
		return err
	}
	defer nc.Close()
	state, err := nc.TLSConnectionState()
	if err != nil {
		return fmt.Errorf("reading the certificate of the NATS server: %w", err)
	}
	if state.PeerCertificates[0].Equal(stored) {
		return nil
	}
	return wrap(request(ctx, nc, "RELOAD", nil, nil), "reloading the NATS server")
}
