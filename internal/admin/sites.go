package admin

import (
	"context"
	"time"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// Endpoints for the sites of the mesh. Only the function authority reads the key of the authority.
var (
	IssuedCertificates = ask.Endpoint[ask.None, CertificateList]{
		Function: "authority", Name: "certificates", Doc: "list the certificates and the open invitations",
	}
	RosterCertificates = ask.Endpoint[ask.None, CertificateList]{
		Function: "trust", Name: "certificates", Doc: "list the certificates in the roster",
	}
	InviteSite = ask.Endpoint[SiteChange, Invitation]{
		Function: "authority", Name: "invite", Doc: "invite a new site, for a person who has just signed in",
	}
	RevokeSite = ask.Endpoint[SiteChange, Revocation]{
		Function: "authority", Name: "revoke", Doc: "revoke a site or its invitation, for a person who has just signed in",
	}
)

// Certificates returns the list of the authority if this site runs it, and otherwise that in the roster.
func Certificates(ctx context.Context, bus *function.Bus) (CertificateList, error) {
	all, err := function.Ask(ctx, bus, bus.Site().ID, IssuedCertificates, ask.None{})
	if fault.Is(err, fault.Unavailable) {
		return function.Ask(ctx, bus, bus.Site().ID, RosterCertificates, ask.None{})
	}
	return all, err
}

// SiteCertificate is the newest certificate of a site, or an invitation.
type SiteCertificate struct {
	Site    federation.SiteID `json:"site_id" doc:"ID of the site, or name of the relay"`
	Status  string            `json:"status" enum:"primary,relay,invited,enrolled,rotating,expiring,expired,revoked" doc:"State of the certificate"`
	Serial  string            `json:"serial" doc:"Serial number"`
	Expires time.Time         `json:"expires_at" doc:"End of the validity"`
	Days    int               `json:"days_left" doc:"Whole days until then; 0 for an invitation"`
	Until   *time.Time        `json:"old_holds_until,omitempty" doc:"End of the grace period of the previous certificate"`
}

// CertificateList contains the certificates that a site knows.
type CertificateList struct {
	Items    []SiteCertificate `json:"items" doc:"The certificates. Only the primary lists hubs and invitations"`
	ReadOnly string            `json:"read_only,omitempty" doc:"Why sites cannot be invited or revoked here; absent if they can"`
}

// NewInvitation describes a site to invite.
type NewInvitation struct {
	Site  federation.SiteID `json:"site_id" doc:"ID of the new site. It cannot be changed later"`
	Hosts []string          `json:"hosts,omitempty" doc:"Names or addresses at which people open the console of the new site"`
}

// Validate returns an error for an invalid ID. The authority checks the hosts.
func (n NewInvitation) Validate() error {
	var wrong fault.Fields
	if !n.Site.Valid() {
		wrong.Add("site_id", string(n.Site), federation.SiteIDForm)
	}
	return wrong.Err("the site is not valid")
}

// SiteChange is the request to invite or revoke a site.
type SiteChange struct {
	NewInvitation
	Session string `json:"session"` // see [SessionOf]
}

// Invitation is a new invitation.
type Invitation struct {
	Command   string    `json:"command" doc:"Command to run at the new site. It is secret, and shown only once"`
	ExpiresAt time.Time `json:"expires_at" doc:"When the invitation expires"`
	Warning   string    `json:"warning,omitempty" doc:"Why a hub does not accept the invitation yet"`
}

// Revocation is the result of revoking a site.
type Revocation struct {
	Warning string `json:"warning,omitempty" doc:"Why the site may still be connected"`
}
