package authority

import (
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"maps"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// InheritHosts records the sites of the predecessor with their host names, except for revoked sites. The names are the
// default when such a site is invited.
func (a *Authority) InheritHosts(sites map[string]Enrolee) error {
	a.register.InheritedHosts = map[string][]string{}
	for id, e := range sites {
		if e.RevokedAt == nil {
			a.register.InheritedHosts[id] = e.Hosts
		}
	}
	return a.save()
}

// Missing returns the sites of the predecessor that have no certificate of this authority and are not revoked, in
// order.
func (a *Authority) Missing() (sites []federation.SiteID) {
	for _, id := range slices.Sorted(maps.Keys(a.register.InheritedHosts)) {
		if _, isKnown := a.register.Sites[id]; !isKnown && id != string(a.register.Primary) {
			sites = append(sites, federation.SiteID(id))
		}
	}
	return sites
}

// Exclude revokes sites, also those that have no certificate of this authority. It skips the primary.
func (a *Authority) Exclude(now time.Time, sites ...federation.SiteID) error {
	for _, site := range sites {
		if site == a.register.Primary {
			continue
		}
		e, isKnown := a.register.Sites[string(site)]
		e.Joined = e.Joined || !isKnown
		delete(a.register.Invitations, string(site))
		a.revoke(site, e, now)
	}
	return a.save()
}

// Adopt enrols a site of the predecessor without an invitation, and returns its certificate in PEM. publicKey is in
// PKIX form. The caller must have verified that it comes from this site. A certificate for another key becomes invalid.
func (a *Authority) Adopt(site federation.SiteID, publicKey []byte, now time.Time,
	valid time.Duration) ([]byte, error) {
	if _, isInherited := a.register.InheritedHosts[string(site)]; !isInherited || site == a.register.Primary ||
		a.register.Sites[string(site)].RevokedAt != nil {
		return nil, fault.New(fault.Forbidden, "%s is excluded from the mesh of %s, or has joined after the preparation. "+
			"It needs an invitation when %[2]s is the primary", site, a.register.Primary)
	}
	key, err := x509.ParsePKIXPublicKey(publicKey)
	if err != nil {
		return nil, fault.New(fault.Invalid, "the public key is not valid: %v", err)
	}
	serial, hosts := serialOf(publicKey), a.hostsOf(site, nil, now)
	user := func(string) string { return User(site, serial) }
	pair, err := a.ca.sign(holder{string(site), key, slices.Concat(loopback, hosts), user}, now, valid)
	if err != nil {
		return nil, err
	}
	pair.Serial = serial
	a.register.Sites[string(site)] = Enrolee{
		Hosts: hosts, EnrolledAt: now.UTC(), Joined: true, Certificates: []Certificate{issued(pair, now)},
	}
	return pair.Cert, a.save()
}

// serialOf returns the serial number of an adopted site, so that a repeated request gets the same NATS user.
func serialOf(publicKey []byte) string {
	sum := sha256.Sum256(publicKey)
	return hex.EncodeToString(sum[:16])
}

// CancelAdoption undoes [Authority.Adopt], unless the site has got a certificate for another key since, or is revoked.
func (a *Authority) CancelAdoption(site federation.SiteID, publicKey []byte) error {
	if e := a.register.Sites[string(site)]; e.RevokedAt == nil && e.certificate(serialOf(publicKey)) >= 0 {
		delete(a.register.Sites, string(site))
	}
	return a.save()
}
