package authority

import (
	"crypto/x509"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Lifetime returns the time from the issue of a certificate of an authority to its expiry.
func Lifetime(c *x509.Certificate) time.Duration { return c.NotAfter.Sub(c.NotBefore) - backdate }

// RenewalDue reports whether two thirds of the lifetime of a certificate have passed, or whether it is not valid yet,
// because the clock was ahead when it was issued.
func RenewalDue(c *x509.Certificate, now time.Time) bool {
	return c.NotAfter.Sub(now) <= Lifetime(c)/3 || now.Before(c.NotBefore)
}

// Renew returns a new certificate in PEM for the current certificate of a site, or nil if the renewal is not due. The
// caller must have verified that the request comes from this site. The new certificate has the same key, NATS user,
// host names and lifetime, so the hubs need no new list, and a revocation covers both certificates.
//
// Renew also corrects a register that was restored from a backup and lacks the last renewal.
func (a *Authority) Renew(site federation.SiteID, current *x509.Certificate, now time.Time) ([]byte, error) {
	entry, err := a.entryOf(site, current)
	if err != nil {
		return nil, err
	}
	isUseless := now.Before(a.ca.cert.NotBefore) ||
		!now.Before(current.NotBefore) && !current.NotAfter.Before(a.NotAfter())
	if !RenewalDue(current, now) || isUseless {
		if !current.NotAfter.After(entry.NotAfter) {
			return nil, nil
		}
		entry.NotAfter = current.NotAfter.UTC()
		return nil, a.save()
	}
	h := holder{name: string(site), key: current.PublicKey, hosts: slices.Clone(current.DNSNames)}
	for _, ip := range current.IPAddresses {
		h.hosts = append(h.hosts, ip.String())
	}
	if len(current.URIs) > 0 {
		h.user = func(string) string { return User(site, entry.Serial) }
	}
	pair, err := a.ca.sign(h, now, Lifetime(current))
	if err != nil {
		return nil, err
	}
	entry.IssuedAt, entry.NotAfter = now.UTC(), pair.NotAfter
	return pair.Cert, a.save()
}

// entryOf returns the entry in the register for a certificate that a site may renew.
func (a *Authority) entryOf(site federation.SiteID, c *x509.Certificate) (*Certificate, error) {
	if c.CheckSignatureFrom(a.ca.cert) != nil || c.IsCA || c.Subject.CommonName != string(site) {
		return nil, fault.New(fault.Forbidden, "this authority has not issued the certificate to %s", site)
	}
	if servers := a.register.Server; len(c.URIs) == 0 && site == a.register.Primary && len(servers) > 0 {
		return &servers[len(servers)-1], nil
	}
	e, err := a.enrolled(site)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(e.Certificates, func(entry Certificate) bool {
		return len(c.URIs) == 1 && c.URIs[0].String() == User(site, entry.Serial) && entry.Until == nil
	})
	if i < 0 {
		return nil, fault.New(fault.Conflict, "the certificate of %s was replaced by a newer one: install that one, "+
			"or run `auroramesh invite %s --again` at the primary", site, site)
	}
	return &e.Certificates[i], nil
}
