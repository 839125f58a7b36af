package authority

import (
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/sha256"
	"slices"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// Sign returns the signature of a message with the key of the authority, as ECDSA with SHA-256.
func (a *Authority) Sign(message []byte) ([]byte, error) {
	sum := sha256.Sum256(message)
	return ecdsa.SignASN1(rand.Reader, a.ca.key, sum[:])
}

// Merge adds the enrolments, revocations and the standby from another state of this register. It repairs a register
// that was restored from a backup. A certificate that has ended in either state stays invalid.
func (a *Authority) Merge(sites map[string]Enrolee, standby Standby) error {
	if standby.ChangedAt.After(a.register.Standby.ChangedAt) {
		a.register.Standby = standby
	}
	for id, other := range sites {
		own := a.register.Sites[id]
		e := own.merge(other)
		a.register.Sites[id] = e
		i := a.register.Invitations[id]
		wasUsed := i.UsedBy == "" && e.certificate(i.Serial) >= 0
		if wasUsed || e.RevokedAt != nil && own.RevokedAt == nil {
			delete(a.register.Invitations, id)
		}
		if e.RevokedAt != nil {
			a.endStandby(federation.SiteID(id), *e.RevokedAt)
		}
	}
	return a.save()
}

// merge returns the later of two enrolments of a site, with the certificates and revocations of both.
func (e Enrolee) merge(other Enrolee) Enrolee {
	if other.EnrolledAt.After(e.EnrolledAt) {
		e, other = other, e
	}
	if other.EnrolledAt.Before(e.EnrolledAt) {
		other.Certificates = endBy(other.Certificates, e.EnrolledAt.Add(rejoinGrace))
	}
	e.Certificates = slices.Clone(e.Certificates)
	for _, c := range other.Certificates {
		i := e.certificate(c.Serial)
		if i < 0 {
			e.Certificates = append(e.Certificates, c)
			continue
		}
		own := &e.Certificates[i]
		if c.NotAfter.After(own.NotAfter) {
			own.IssuedAt, own.NotAfter = c.IssuedAt, c.NotAfter
		}
		if c.Until != nil && (own.Until == nil || c.Until.Before(*own.Until)) {
			own.Until = c.Until
		}
	}
	slices.SortStableFunc(e.Certificates, func(a, b Certificate) int { return a.IssuedAt.Compare(b.IssuedAt) })
	if e.RevokedAt == nil && other.RevokedAt != nil &&
		(other.EnrolledAt.Equal(e.EnrolledAt) || other.RevokedAt.After(e.EnrolledAt)) {
		e.RevokedAt = other.RevokedAt
	}
	if e.RevokedAt != nil {
		e.Certificates = endBy(e.Certificates, *e.RevokedAt)
	}
	return e
}

// certificate returns the index of the certificate with a serial number, or -1.
func (e Enrolee) certificate(serial string) int {
	return slices.IndexFunc(e.Certificates, func(c Certificate) bool { return c.Serial == serial })
}
