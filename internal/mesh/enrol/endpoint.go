package enrol

import (
	"github.com/auroramesh/auroramesh/internal/mesh/roster"
	"github.com/auroramesh/auroramesh/shared/authority"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// Certificate is a request or response with the certificate of a site.
type Certificate struct {
	PEM string `json:"certificate,omitempty"`
	// Roster is set in the response to a join.
	Roster roster.Signed `json:"roster,omitzero"`
}

// Both endpoints use the subjects for requests between sites, which the hubs of all versions permit.

// JoinEndpoint returns the endpoint at which an invited site gets its first certificate. The function uses the site *.
func JoinEndpoint(site federation.SiteID) function.Endpoint[authority.JoinRequest, Certificate] {
	return function.Endpoint[authority.JoinRequest, Certificate]{
		Function: "authority", Name: "join", Doc: "issue the first certificate of an invited site",
		Subject: func(primary federation.SiteID) string { return subject.Reconcile(primary, site, "join") },
	}
}

// RenewEndpoint returns the endpoint at which a site renews its certificate. The response is empty if the renewal is
// not due. The function uses the site *.
func RenewEndpoint(site federation.SiteID) function.Endpoint[Certificate, Certificate] {
	return function.Endpoint[Certificate, Certificate]{
		Function: "authority", Name: "renew", Doc: "renew the certificate of a site after two thirds of its lifetime",
		Subject: func(primary federation.SiteID) string { return subject.Reconcile(primary, site, "renew") },
		Asker:   subject.ReconcilePeer,
	}
}

// joinInbox returns the prefix of the subjects at which an invitation receives its answers.
func joinInbox(site federation.SiteID, serial string) string {
	return subject.Inbox(site) + ".join-" + serial
}
