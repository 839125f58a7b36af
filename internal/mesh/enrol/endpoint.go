package enrol

import (
	"github.com/auroramesh/auroramesh/internal/mesh/authority"
	"github.com/auroramesh/auroramesh/internal/mesh/roster"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// Certificate is a request or response with the certificate of a site.
type Certificate struct {
	PEM string `json:"certificate,omitempty"`
	// Roster is set in the response to a join.
	Roster roster.Signed `json:"roster,omitzero"`
	// Machines contains the hosts of a site that asks for a renewal, if it has several. It is nil up to version 0.5.0.
	Machines []string `json:"machines,omitzero"`
}

// The endpoints for peers use the subjects for requests between sites, which the hubs of all versions permit.

// JoinEndpoint returns the endpoint at which an invited site gets its first certificate. The function uses the site *.
func JoinEndpoint(site federation.SiteID) ask.Endpoint[authority.JoinRequest, Certificate] {
	return ask.Endpoint[authority.JoinRequest, Certificate]{
		Function: "authority", Name: "join", Doc: "issue the first certificate of an invited site",
		Subject: func(primary federation.SiteID) string { return subject.Reconcile(primary, site, "join") },
	}
}

// RenewEndpoint returns the endpoint at which a site renews its certificate. The response is empty if the renewal is
// not due. The function uses the site *.
func RenewEndpoint(site federation.SiteID) ask.Endpoint[Certificate, Certificate] {
	return ask.Endpoint[Certificate, Certificate]{
		Function: "authority", Name: "renew", Doc: "renew the certificate of a site after two thirds of its lifetime",
		Subject: func(primary federation.SiteID) string { return subject.Reconcile(primary, site, "renew") },
		Asker:   subject.ReconcilePeer,
	}
}

// Choice names the next primary, and the fingerprint of its authority.
type Choice struct {
	Site        federation.SiteID `json:"site_id"`
	Fingerprint string            `json:"fingerprint"`
}

// FollowEndpoint is the endpoint at which a command lets its own site call [Dir.Follow].
var FollowEndpoint = ask.Endpoint[Choice, struct{}]{
	Function: "renewal", Name: "follow", Doc: "get a certificate from the next primary, and keep it ready",
}

// UnfollowEndpoint is the endpoint at which a command lets its site inform the next primary that it will not follow.
var UnfollowEndpoint = ask.Endpoint[struct{}, struct{}]{
	Function: "renewal", Name: "unfollow", Doc: "give up the certificate from the next primary",
}

// AdoptionRequest asks the next primary for a certificate.
type AdoptionRequest struct {
	Fingerprint string `json:"fingerprint"`
	PublicKey   []byte `json:"public_key"` // in PKIX form
	// Cancels is set if the site gives up its certificate for this key.
	Cancels bool `json:"cancels,omitempty"`
}

// Adoption contains the certificates of the next authority and of a site, in PEM.
type Adoption struct {
	CA   []byte `json:"ca"`
	Cert []byte `json:"certificate"`
}

// AdoptEndpoint returns the endpoint at which a site gets a certificate from the next primary. The function uses the
// site *.
func AdoptEndpoint(site federation.SiteID) ask.Endpoint[AdoptionRequest, Adoption] {
	return ask.Endpoint[AdoptionRequest, Adoption]{
		Function: "renewal", Name: "adopt", Doc: "issue a certificate of the authority that promote --prepare has created",
		Subject: func(standby federation.SiteID) string { return subject.Reconcile(standby, site, "adopt") },
		Asker:   subject.ReconcilePeer,
	}
}

// joinInbox returns the prefix of the subjects at which an invitation receives its answers.
func joinInbox(site federation.SiteID, serial string) string {
	return subject.Inbox(site) + ".join-" + serial
}
