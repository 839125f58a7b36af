package enrol

import (
	"maps"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/internal/mesh/authority"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Status is the state of a site's certificate.
type Status struct {
	Site    federation.SiteID `json:"site_id"`
	Status  string            `json:"status"` // primary, relay, invited, enrolled, rotating, expiring, expired or revoked
	Serial  string            `json:"serial"`
	Expires time.Time         `json:"expires_at"`
	Days    int               `json:"days_left"`
	Until   *time.Time        `json:"old_holds_until,omitempty"` // end of the old certificate's grace period
}

// Statuses returns the status of each certificate. The primary or the relays come first, then the sites ordered by ID,
// and then the open invitations.
func Statuses(a *authority.Authority, now time.Time) []Status {
	all := []Status{}
	if certs := a.ServerCertificates(); len(certs) > 0 && isHub(a, a.Primary()) {
		all = append(all, status(a.Primary(), certs[len(certs)-1:], "primary", now))
	}
	relays := a.Relays()
	for _, name := range slices.Sorted(maps.Keys(relays)) {
		certs := relays[name].Certificates
		all = append(all, status(federation.SiteID(name), certs[len(certs)-1:], "relay", now))
	}
	all = append(all, SiteStatuses(a.Enrolled(), now)...)
	invitations := a.Invitations(now)
	for _, site := range slices.Sorted(maps.Keys(invitations)) {
		if i := invitations[site]; !i.Used {
			all = append(all, Status{Site: site, Status: "invited", Serial: i.Serial, Expires: i.ExpiresAt})
		}
	}
	return all
}

// SiteStatuses returns the status of each site in a register or a roster, ordered by ID.
func SiteStatuses(enrolled map[string]authority.Enrolee, now time.Time) (all []Status) {
	for _, id := range slices.Sorted(maps.Keys(enrolled)) {
		e := enrolled[id]
		if len(e.Certificates) == 0 {
			if e.RevokedAt != nil { // a site of the former authority
				all = append(all, Status{Site: federation.SiteID(id), Status: "revoked", Expires: *e.RevokedAt})
			}
			continue
		}
		state := "enrolled"
		if e.RevokedAt != nil {
			state = "revoked"
		}
		all = append(all, status(federation.SiteID(id), e.Certificates, state, now))
	}
	return all
}

// status describes a site by its newest certificate, which is the last one in certs. The result has the first status
// that applies: "revoked" if state says so, "expired", "expiring", "rotating" while an older certificate is still
// valid, or else state.
func status(site federation.SiteID, certs []authority.Certificate, state string, now time.Time) Status {
	newest := certs[len(certs)-1]
	s := Status{Site: site, Status: state, Serial: newest.Serial, Expires: newest.NotAfter,
		Days: int(newest.NotAfter.Sub(now) / (24 * time.Hour))}
	if state == "revoked" {
		return s
	}
	for _, c := range certs[:len(certs)-1] {
		if c.HoldsAt(now) && c.Until != nil {
			s.Status, s.Until = "rotating", c.Until
		}
	}
	switch left := newest.NotAfter.Sub(now); {
	case left <= 0:
		s.Status = "expired"
	case left < WarnDays*24*time.Hour:
		s.Status = "expiring"
	}
	return s
}
