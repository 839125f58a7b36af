package machines

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"
)

// A route carries all subjects of a site, so the authority of the mesh must not be able to open one. The machines have
// an authority of their own. They share its key, as they share all keys of their site, so nothing needs a renewal.

func template(name string) *x509.Certificate {
	return &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, KeyUsage: x509.KeyUsageDigitalSignature,
		NotBefore: time.Unix(0, 0), NotAfter: time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC), // RFC 5280: no expiry
	}
}

func encode(kind string, der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
}

// NewAuthority returns the certificate and the key of a new authority for routes, in PEM.
func NewAuthority() (cert, key []byte, err error) {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, fmt.Errorf("generating the key of the routes: %w", err)
	}
	ca := template("auroramesh routes")
	ca.IsCA, ca.BasicConstraintsValid, ca.KeyUsage = true, true, x509.KeyUsageCertSign
	cert, errCert := x509.CreateCertificate(rand.Reader, ca, ca, private.Public(), private)
	key, errKey := x509.MarshalPKCS8PrivateKey(private)
	return encode("CERTIFICATE", cert), encode("PRIVATE KEY", key), errors.Join(errCert, errKey)
}

// Issue returns the certificate of a machine in PEM. It has the key of the authority.
func Issue(ca tls.Certificate, host string) ([]byte, error) {
	c := template("machine")
	c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
	if ip := net.ParseIP(host); ip != nil {
		c.IPAddresses = []net.IP{ip}
	} else {
		c.DNSNames = []string{host}
	}
	der, err := x509.CreateCertificate(rand.Reader, c, ca.Leaf, ca.Leaf.PublicKey, ca.PrivateKey)
	return encode("CERTIFICATE", der), err
}

const (
	// waiting is the greeting of a machine that waits for its site.
	waiting = "PING\r\n"
	// probeTimeout limits one connection to such a machine.
	probeTimeout = 3 * time.Second
)

// Wait listens at the address for routes until the NATS server of another machine connects, or until ctx ends. New
// machines would otherwise form a second site while the first one still runs alone.
func Wait(ctx context.Context, listen string, config *tls.Config) error {
	l, err := tls.Listen("tcp", listen, config)
	if err != nil {
		return fmt.Errorf("listening for the other machines: %w", err)
	}
	var greetings sync.WaitGroup
	defer greetings.Wait()
	listening, stop := context.WithCancel(ctx)
	defer stop()
	greetings.Go(func() {
		<-listening.Done()
		l.Close()
	})
	for {
		conn, err := l.Accept()
		if err != nil && listening.Err() != nil {
			return ctx.Err()
		} else if err != nil {
			return fmt.Errorf("waiting for the other machines: %w", err)
		}
		greetings.Go(func() {
			if isServer(conn) {
				stop()
			}
		})
	}
}

// isServer greets a connection, and closes it. It reports whether the other end has sent data, which [Probe] does not.
func isServer(conn net.Conn) bool {
	defer conn.Close()
	errDeadline := conn.SetDeadline(time.Now().Add(probeTimeout))
	_, errWrite := io.WriteString(conn, waiting)
	_, errRead := conn.Read(make([]byte, 1))
	return errors.Join(errDeadline, errWrite, errRead) == nil
}

// ErrRuns is the result of [Probe] for a machine whose NATS server runs.
var ErrRuns = errors.New("its NATS server runs")

// Probe returns nil if the machine at an address is in [Wait].
func Probe(ctx context.Context, address string, config *tls.Config) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	conn, err := (&tls.Dialer{Config: config}).DialContext(ctx, "tcp", address)
	if err != nil {
		return err
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(probeTimeout)); err != nil {
		return err
	}
	greeting := make([]byte, len(waiting))
	if _, err = io.ReadFull(conn, greeting); err == nil && string(greeting) != waiting {
		return ErrRuns
	}
	return err
}
