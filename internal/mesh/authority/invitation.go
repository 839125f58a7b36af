package authority

import (
	"cmp"
	"crypto"
	"crypto/ecdsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"fmt"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// invitationUser is the prefix of the NATS users of all invitations.
const invitationUser = "spiffe://auroramesh/invitation/"

// rejoinGrace is the time for which the old certificate of a site stays valid after the site has joined again. The
// site needs it until its restart.
const rejoinGrace = 24 * time.Hour

// invitation is the entry of an invitation in the register.
type invitation struct {
	Serial    string    `json:"serial"` // also part of the NATS user that the site gets
	Hosts     []string  `json:"hosts,omitempty"`
	ExpiresAt time.Time `json:"expires_at"`
	// ValidSeconds is the validity of the certificate that the site gets.
	ValidSeconds int64  `json:"valid_seconds"`
	PublicKey    []byte `json:"public_key"` // of the invitation, in PKIX form
	// UsedBy is a hash of the keys in the first request, and Answer is the certificate that this request got.
	UsedBy string `json:"used_by,omitempty"`
	Answer string `json:"answer,omitempty"`
	// Standby and Port are set by [Authority.InviteStandby].
	Standby bool `json:"standby,omitempty"`
	Port    int  `json:"port,omitempty"`
}

// isOpen reports whether a site can still use the invitation for the first time.
func (i invitation) isOpen(now time.Time) bool { return i.UsedBy == "" && now.Before(i.ExpiresAt) }

// Invite issues the certificate of an invitation, which is valid for the given lifetime. It replaces an earlier
// invitation of the site. hosts and valid apply to the certificate that the site gets from [Authority.Join].
func (a *Authority) Invite(site federation.SiteID, hosts []string, now time.Time,
	lifetime, valid time.Duration) (Pair, error) {
	return a.invite(site, invitation{Hosts: hosts}, now, lifetime, valid)
}

// invite completes an invitation and issues its certificate.
func (a *Authority) invite(site federation.SiteID, i invitation, now time.Time,
	lifetime, valid time.Duration) (Pair, error) {
	if site == a.register.Primary {
		return Pair{}, fault.New(fault.Invalid, "%s is the primary itself: use the ID of the other site", site)
	}
	if err := a.checkSite(site, i.Hosts, now).Err("the site cannot be invited"); err != nil {
		return Pair{}, err
	}
	i.Hosts, i.ValidSeconds = a.hostsOf(site, i.Hosts, now), int64(valid/time.Second)
	pair, err := withNewKey(func(key crypto.PublicKey) (_ Pair, err error) {
		if i.PublicKey, err = x509.MarshalPKIXPublicKey(key); err != nil {
			return Pair{}, fmt.Errorf("encoding the key of the invitation: %w", err)
		}
		user := func(serial string) string { return invitationUser + string(site) + "/" + serial }
		return a.ca.sign(holder{name: string(site), key: key, user: user}, now, lifetime)
	})
	if err != nil {
		return Pair{}, err
	}
	i.Serial, i.ExpiresAt = pair.Serial, pair.NotAfter
	if a.register.Invitations == nil {
		a.register.Invitations = map[string]invitation{}
	}
	a.register.Invitations[string(site)] = i
	return pair, a.save()
}

// Invitation describes an invitation that has not expired.
type Invitation struct {
	Site      federation.SiteID
	Serial    string
	User      string // the NATS user in its certificate
	ExpiresAt time.Time
	Used      bool
}

// Invitations returns the invitations that have not expired, by site. A used invitation can still connect, so that an
// interrupted join can be repeated, and so that another request learns why it fails.
func (a *Authority) Invitations(now time.Time) map[federation.SiteID]Invitation {
	all := map[federation.SiteID]Invitation{}
	for id, i := range a.register.Invitations {
		if site := federation.SiteID(id); now.Before(i.ExpiresAt) {
			all[site] = Invitation{site, i.Serial, invitationUser + id + "/" + i.Serial, i.ExpiresAt, i.UsedBy != ""}
		}
	}
	return all
}

// JoinRequest asks for the first certificate of an invited site.
type JoinRequest struct {
	Site federation.SiteID `json:"site_id"`
	// Serial is the serial number of the invitation.
	Serial string `json:"serial"`
	// CertificateRequest is in the form of PKCS #10. Only its public key is used.
	CertificateRequest []byte `json:"certificate_request"`
	// SigningKey is the public key with which the site signs its messages.
	SigningKey string `json:"signing_key"`
	// Signature is the ECDSA signature of [JoinRequest.Digest] with the key of the invitation. It keeps a relay from
	// replacing the keys in the request.
	Signature []byte `json:"signature"`
	// StandbyPort is the port at which a site that is invited as the standby accepts the others.
	StandbyPort uint16 `json:"standby_port,omitempty"`
}

// Digest returns the hash of all fields except the signature.
func (r JoinRequest) Digest() []byte {
	text := fmt.Appendf(nil, "auroramesh join 1\n%q\n%q\n%q\n%x", r.Site, r.Serial, r.SigningKey, r.CertificateRequest)
	if r.StandbyPort != 0 {
		text = fmt.Appendf(text, "\n%d", r.StandbyPort)
	}
	sum := sha256.Sum256(text)
	return sum[:]
}

// Join enrols an invited site and returns its certificate in PEM. The first request uses up the invitation. Another
// request with the same keys gets the same certificate. Join calls accept before it stores the result of the first
// request; if accept fails, the invitation stays unused.
func (a *Authority) Join(r JoinRequest, now time.Time, accept func() error) ([]byte, error) {
	i, err := a.invitationOf(r, now)
	if err != nil {
		return nil, err
	}
	csr, err := x509.ParseCertificateRequest(r.CertificateRequest)
	if err == nil {
		err = csr.CheckSignature()
	}
	if err != nil {
		return nil, fault.New(fault.Invalid, "the certificate request is not valid: %v", err)
	}
	keys := sha256.Sum256(slices.Concat(csr.RawSubjectPublicKeyInfo, []byte(r.SigningKey)))
	usedBy := hex.EncodeToString(keys[:])
	if i.UsedBy == usedBy {
		return []byte(i.Answer), nil
	}
	if i.UsedBy != "" {
		return nil, fault.New(fault.Conflict, "the invitation was already used, with the keys of another directory. "+
			"If %s needs a new one, run `auroramesh invite %s --again` at the primary", r.Site, r.Site)
	}
	if i.Standby && r.StandbyPort == 0 {
		return nil, fault.New(fault.Forbidden, "the invitation is for a standby, but the request names no port: "+
			"upgrade %s, and run the command again", r.Site)
	}
	user := func(string) string { return User(r.Site, i.Serial) }
	pair, err := a.ca.sign(holder{string(r.Site), csr.PublicKey, slices.Concat(loopback, i.Hosts), user}, now,
		time.Duration(i.ValidSeconds)*time.Second)
	if err != nil {
		return nil, err
	}
	if err := accept(); err != nil {
		return nil, err
	}
	pair.Serial, i.UsedBy, i.Answer = i.Serial, usedBy, string(pair.Cert)
	older := endBy(a.register.Sites[string(r.Site)].Certificates, now.Add(rejoinGrace))
	a.register.Sites[string(r.Site)] = Enrolee{
		Hosts: i.Hosts, EnrolledAt: now.UTC(), Joined: true, Certificates: append(older, issued(pair, now)),
	}
	a.register.Invitations[string(r.Site)] = i
	a.endStandby(r.Site, now)
	if i.Standby {
		address := net.JoinHostPort(i.Hosts[0], strconv.Itoa(cmp.Or(i.Port, int(r.StandbyPort))))
		a.register.Standby = Standby{r.Site, address, now.UTC()}
	}
	return pair.Cert, a.save()
}

// invitationOf returns the valid invitation with whose key a request is signed.
func (a *Authority) invitationOf(r JoinRequest, now time.Time) (invitation, error) {
	i, ok := a.register.Invitations[string(r.Site)]
	if !ok || i.Serial != r.Serial {
		return i, fault.New(fault.Forbidden, "the invitation was withdrawn, or replaced by a newer one")
	}
	key, err := x509.ParsePKIXPublicKey(i.PublicKey)
	if err != nil {
		return i, fmt.Errorf("reading the key of the invitation of %s: %w", r.Site, err)
	}
	if ec, ok := key.(*ecdsa.PublicKey); !ok || !ecdsa.VerifyASN1(ec, r.Digest(), r.Signature) {
		return i, fault.New(fault.Forbidden, "the request is not signed with the key of the invitation")
	}
	if !now.Before(i.ExpiresAt) {
		return i, fault.New(fault.Forbidden, "the invitation expired at %s", i.ExpiresAt.Format(time.RFC3339))
	}
	return i, nil
}

// Predecessor returns the fingerprint of the authority that this one replaces, or an empty text.
func (a *Authority) Predecessor() string { return a.register.Predecessor }

// SetPredecessor records the fingerprint of the authority that this one replaces. Its sites can then join without
// confirming that they leave their mesh.
func (a *Authority) SetPredecessor(fingerprint string) error {
	a.register.Predecessor = fingerprint
	return a.save()
}
