// Package authority manages the certificate authority that decides which sites belong to a mesh.
//
// The authority is a directory at the primary site. It contains a key, a certificate and a register of all issued
// certificates: those of the primary's server, of the leafnode of each enrolled site, and of the relays. A certificate
// contains the name of its NATS user. The register determines which users are valid. Package infra/nats determines
// their permissions.
package authority

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
)

const (
	// caValid is long because every site has a copy of the authority's certificate. To replace it, all sites must be
	// enrolled again.
	caValid = 10 * 365 * 24 * time.Hour
	// backdate is subtracted from the start of validity, so that a site whose clock is slow accepts a new certificate.
	backdate = 5 * time.Minute
)

// siteUser is the prefix of the NATS users of all sites.
const siteUser = "spiffe://auroramesh/site/"

// User returns the NATS user for a certificate of a site. The certificate contains the user as its URI. It contains no
// other name that a NATS server accepts as a user.
func User(site federation.SiteID, serial string) string {
	return siteUser + string(site) + "/" + serial
}

// SiteOf returns the site of a user made by [User], or an empty ID for other users.
func SiteOf(user string) federation.SiteID {
	rest, ok := strings.CutPrefix(user, siteUser)
	site, _, serial := strings.Cut(rest, "/")
	if !ok || !serial {
		return ""
	}
	return federation.SiteID(site)
}

// RelayUser is the URI in the certificate of each relay. Relays recognise each other by this URI.
const RelayUser = "spiffe://auroramesh/relay"

// CA signs certificates.
type CA struct {
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

// Pair is a certificate with its key, both in PEM.
type Pair struct {
	Cert, Key []byte
	Serial    string
	NotAfter  time.Time
}

// newCA creates a key and a self-signed certificate.
func newCA(name string, now time.Time) (*CA, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("generating the key of the authority: %w", err)
	}
	number, _, err := serial()
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		SerialNumber: number, Subject: pkix.Name{CommonName: name, Organization: []string{"auroramesh"}},
		NotBefore: now.Add(-backdate), NotAfter: now.Add(caValid),
		IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		return nil, fmt.Errorf("creating the certificate of the authority: %w", err)
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, fmt.Errorf("reading the certificate of the authority: %w", err)
	}
	return &CA{cert, key}, nil
}

// pair returns the authority's own certificate and key.
func (c *CA) pair() (Pair, error) {
	key, err := x509.MarshalPKCS8PrivateKey(c.key)
	if err != nil {
		return Pair{}, fmt.Errorf("encoding the key of the authority: %w", err)
	}
	return Pair{Cert: encode("CERTIFICATE", c.cert.Raw), Key: encode("PRIVATE KEY", key), NotAfter: c.cert.NotAfter}, nil
}

// parseCA parses a certificate and a key that [CA.pair] returned.
func parseCA(cert, key []byte) (*CA, error) {
	block, _ := pem.Decode(cert)
	if block == nil {
		return nil, errors.New("the certificate of the authority is not PEM")
	}
	parsed, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return nil, fmt.Errorf("reading the certificate of the authority: %w", err)
	}
	block, _ = pem.Decode(key)
	if block == nil {
		return nil, errors.New("the key of the authority is not PEM")
	}
	private, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	if err != nil {
		return nil, fmt.Errorf("reading the key of the authority: %w", err)
	}
	ec, ok := private.(*ecdsa.PrivateKey)
	if !ok || !ec.PublicKey.Equal(parsed.PublicKey) {
		return nil, errors.New("the key of the authority does not belong to its certificate")
	}
	return &CA{parsed, ec}, nil
}

// leafnode issues the certificate of a site. The site's NATS server uses the certificate to connect to the primary as
// the NATS user that [User] returns, and to identify itself to the functions of the site.
func (c *CA) leafnode(site federation.SiteID, hosts []string, now time.Time, valid time.Duration) (Pair, error) {
	return c.issue(string(site), hosts, now, valid, func(serial string) string { return User(site, serial) })
}

// server issues the certificate of a primary's server. The certificate contains no NATS user, so no leafnode can use it
// to join the mesh.
func (c *CA) server(site federation.SiteID, hosts []string, now time.Time, valid time.Duration) (Pair, error) {
	return c.issue(string(site), hosts, now, valid, nil)
}

// relay issues the certificate of a relay. Other relays accept the certificate, but no leafnode can use it to join the
// mesh.
func (c *CA) relay(name string, hosts []string, now time.Time, valid time.Duration) (Pair, error) {
	return c.issue(name, hosts, now, valid, func(string) string { return RelayUser })
}

// issue creates a key and signs a certificate for it. The function user returns the NATS user for a serial number. If
// it is nil, the certificate has no NATS user.
func (c *CA) issue(
	name string, hosts []string, now time.Time, valid time.Duration, user func(serial string) string,
) (Pair, error) {
	return withNewKey(func(key crypto.PublicKey) (Pair, error) {
		return c.sign(holder{name, key, append(slices.Clone(loopback), hosts...), user}, now, valid)
	})
}

// loopback contains the names at which the functions of a site reach its server on the same machine.
var loopback = []string{"localhost", "127.0.0.1", "::1"}

// withNewKey creates a key and returns it with the certificate that sign issues for it.
func withNewKey(sign func(crypto.PublicKey) (Pair, error)) (Pair, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return Pair{}, fmt.Errorf("generating a key: %w", err)
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return Pair{}, fmt.Errorf("encoding a key: %w", err)
	}
	pair, err := sign(&key.PublicKey)
	pair.Key = encode("PRIVATE KEY", private)
	return pair, err
}

// holder describes for whom a certificate is issued.
type holder struct {
	name  string
	key   crypto.PublicKey
	hosts []string                   // without hosts, a server cannot use the certificate
	user  func(serial string) string // nil if a client cannot use the certificate
}

// sign issues a certificate that expires no later than the authority's certificate. The result has no key.
func (c *CA) sign(h holder, now time.Time, valid time.Duration) (Pair, error) {
	number, text, err := serial()
	if err != nil {
		return Pair{}, err
	}
	end := now.Add(valid)
	if end.After(c.cert.NotAfter) {
		end = c.cert.NotAfter
	}
	template := &x509.Certificate{
		SerialNumber: number, Subject: pkix.Name{CommonName: h.name, Organization: []string{"auroramesh"}},
		NotBefore: now.Add(-backdate), NotAfter: end, KeyUsage: x509.KeyUsageDigitalSignature,
	}
	if len(h.hosts) > 0 {
		template.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	}
	if h.user != nil {
		uri, err := url.Parse(h.user(text))
		if err != nil {
			return Pair{}, fmt.Errorf("parsing the user of %s: %w", h.name, err)
		}
		template.URIs = []*url.URL{uri}
		template.ExtKeyUsage = append(template.ExtKeyUsage, x509.ExtKeyUsageClientAuth)
	}
	for _, host := range h.hosts {
		if ip := net.ParseIP(host); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, host)
		}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, c.cert, h.key, c.key)
	if err != nil {
		return Pair{}, fmt.Errorf("signing the certificate of %s: %w", h.name, err)
	}
	return Pair{Cert: encode("CERTIFICATE", der), Serial: text, NotAfter: end.UTC().Truncate(time.Second)}, nil
}

// serial returns a random serial number as an integer and as 32 hexadecimal digits.
func serial() (*big.Int, string, error) {
	b := make([]byte, 16)
	if _, err := rand.Read(b); err != nil {
		return nil, "", fmt.Errorf("generating a serial number: %w", err)
	}
	b[0] &= 0x7f // positive, as RFC 5280 requires
	b[0] |= 0x40 // always 16 bytes long
	return new(big.Int).SetBytes(b), hex.EncodeToString(b), nil
}

func encode(kind string, der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
}
