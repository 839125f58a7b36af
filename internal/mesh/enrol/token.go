package enrol

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/asn1"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/mesh/authority"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/identity"
)

// A token is TokenPrefix, followed by [tokenContent] in DER and its checksum, both in base64.
const (
	// TokenPrefix is the start of each token.
	TokenPrefix  = "amjoin1_"
	checksumSize = 6
)

type tokenContent struct {
	Primary, PrimaryKey string
	Hubs                []string
	Predecessor         string
	CA, Cert, Key       []byte
	TLSFirst            bool `asn1:"optional,tag:0"`
	Standby             bool `asn1:"optional,tag:5"`
	// Add fields only at the end, where older versions ignore them.
	PolicyPublisher string `asn1:"optional,tag:6"`
}

// Token contains all that a site needs to join a mesh.
type Token struct {
	Site, Primary federation.SiteID
	// PrimaryKey is the public key with which the primary signs its messages.
	PrimaryKey string
	// Standby is set if the site becomes the standby.
	Standby bool
	// PolicyPublisher is the site whose policies the primary applies. It is empty if there is none, and in the tokens
	// of versions up to 0.5.0.
	PolicyPublisher federation.SiteID
	// Hubs are the addresses of the primary or of the relays.
	Hubs        []string
	predecessor string
	tlsFirst    bool
	ca, cert    *x509.Certificate
	key         *ecdsa.PrivateKey
}

// serial returns the serial number of the invitation.
func (t Token) serial() string { return t.cert.SerialNumber.Text(16) }

// Invite returns the token for a site. primaryKey is the public signing key of the primary. The fields Hosts, Hubs,
// Region and Valid of the layout apply to the site. Call [Apply] afterwards, so that the hubs accept the invitation.
func Invite(a *authority.Authority, site federation.SiteID, primaryKey string, l Layout, lifetime time.Duration,
	now time.Time) (token string, err error) {
	if err := l.check(); err != nil {
		return "", err
	}
	if len(l.Hubs) == 0 {
		if l.Hubs, err = hubAddresses(a, l.Region); err != nil {
			return "", err
		}
	}
	ca, err := a.Cert()
	if err != nil {
		return "", err
	}
	pair, err := invite(a, site, &l, lifetime, now)
	if err != nil {
		return "", err
	}
	der := func(text []byte) []byte {
		block, _ := pem.Decode(text)
		return block.Bytes
	}
	content, err := asn1.Marshal(tokenContent{
		string(a.Primary()), primaryKey, l.Hubs, a.Predecessor(), der(ca), der(pair.Cert), der(pair.Key), l.TLSFirst,
		l.Standby, string(l.PolicyPublisher),
	})
	if err != nil {
		return "", fmt.Errorf("encoding the token: %w", err)
	}
	sum := sha256.Sum256(content)
	return TokenPrefix + base64.RawURLEncoding.EncodeToString(append(content, sum[:checksumSize]...)), writeAccess(a, now)
}

// ParseToken reads a token. It ignores the line breaks that mail programs add, and the command before the token.
func ParseToken(text string) (Token, error) {
	_, rest, ok := strings.Cut(text, TokenPrefix)
	if !ok {
		return Token{}, fault.New(fault.Invalid, "this is not a token of auroramesh: a token starts with %s. "+
			"`auroramesh invite SITE` at the primary prints one", TokenPrefix)
	}
	var encoded string
	for word := range strings.FieldsSeq(rest) { // other text may follow the token
		encoded += strings.Trim(word, `"'>`)
		data, err := base64.RawURLEncoding.DecodeString(encoded)
		if err != nil || len(data) < checksumSize {
			continue
		}
		content, checksum := data[:len(data)-checksumSize], data[len(data)-checksumSize:]
		if sum := sha256.Sum256(content); bytes.Equal(sum[:checksumSize], checksum) {
			t, err := decodeToken(content)
			if err != nil {
				return t, fault.New(fault.Invalid, "the token cannot be read: %v", err)
			}
			return t, nil
		}
	}
	return Token{}, fault.New(fault.Invalid, "the token is incomplete or was changed, because its checksum does not "+
		"match: copy the whole token again")
}

func decodeToken(der []byte) (t Token, err error) {
	var c tokenContent
	if _, err := asn1.Unmarshal(der, &c); err != nil {
		return t, err
	}
	t = Token{Primary: federation.SiteID(c.Primary), PrimaryKey: c.PrimaryKey, Hubs: c.Hubs, predecessor: c.Predecessor}
	t.tlsFirst = c.TLSFirst
	if t.ca, err = x509.ParseCertificate(c.CA); err != nil {
		return t, err
	}
	if t.cert, err = x509.ParseCertificate(c.Cert); err != nil {
		return t, err
	}
	if t.key, err = parseKey(c.Key); err != nil {
		return t, err
	}
	t.Standby, t.PolicyPublisher = c.Standby, federation.SiteID(c.PolicyPublisher)
	if t.PolicyPublisher != "" && !t.PolicyPublisher.Valid() {
		return t, fmt.Errorf("its policy publisher %q is no site ID", t.PolicyPublisher)
	}
	t.Site = federation.SiteID(t.cert.Subject.CommonName)
	if !t.Site.Valid() || !t.Primary.Valid() || !identity.ValidKey(t.PrimaryKey) || len(t.Hubs) == 0 {
		return t, errors.New("it lacks a site, a key or an address")
	}
	return t, nil
}

// parseKey parses a private key in the form of PKCS #8.
func parseKey(der []byte) (*ecdsa.PrivateKey, error) {
	key, err := x509.ParsePKCS8PrivateKey(der)
	if err != nil {
		return nil, err
	}
	ec, ok := key.(*ecdsa.PrivateKey)
	if !ok {
		return nil, errors.New("the key is not an ECDSA key")
	}
	return ec, nil
}
