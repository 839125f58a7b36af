package renewal

import (
	"context"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/internal/mesh/roster"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// adoptTimeout limits the requests to the standby, and adoptPause is the time between two of them.
const adoptTimeout, adoptPause = 8 * time.Second, 300 * time.Millisecond

// follow gets a certificate from the next primary, and lets the site leave the old one.
func (r *renewal) follow(ctx context.Context, c enrol.Choice) (struct{}, error) {
	own := r.bus.Site().ID
	err := r.dir.Follow(c, func(q enrol.AdoptionRequest) (enrol.Adoption, error) { return r.askStandby(ctx, c.Site, q) })
	switch {
	case fault.Is(err, fault.Unavailable), fault.Is(err, fault.Timeout):
		err = fault.New(fault.Unavailable, "%s does not answer (%v). Check the link with `auroramesh topology`. If %[1]s is "+
			"already the primary, run `auroramesh invite %[3]s --again` there, and join with the token", c.Site, err, own)
	case fault.Is(err, fault.Forbidden) && strings.Contains(err.Error(), "pinned key"):
		err = fault.New(fault.Forbidden, "%v. `auroramesh doctor` at %s and here names the key to pin", err, c.Site)
	}
	if err != nil {
		return struct{}{}, err
	}
	r.log.WarnContext(ctx, "administrator confirmed the next primary", "peer", c.Site, "fingerprint", c.Fingerprint)
	return struct{}{}, r.bus.Wake(roster.Follower)
}

// askStandby repeats the request while the site may be moving to the standby.
func (r *renewal) askStandby(ctx context.Context, standby federation.SiteID,
	q enrol.AdoptionRequest) (enrol.Adoption, error) {
	ctx, cancel := context.WithTimeout(ctx, adoptTimeout)
	defer cancel()
	for {
		answer, err := function.Ask(ctx, r.bus, standby, enrol.AdoptEndpoint(r.bus.Site().ID), q)
		if !fault.Is(err, fault.Unavailable) || backoff.Sleep(ctx, adoptPause) != nil {
			return answer, err
		}
	}
}

// unfollow informs the next primary, so that it does not list this site as ready.
func (r *renewal) unfollow(ctx context.Context, none struct{}) (struct{}, error) {
	next, err := r.dir.Successor()
	if next == nil {
		return none, err
	}
	cert, err := enrol.ParseCertificate(next.Cert)
	if err == nil {
		q := enrol.AdoptionRequest{Fingerprint: next.Fingerprint, PublicKey: cert.RawSubjectPublicKeyInfo, Cancels: true}
		_, err = r.askStandby(ctx, next.Site, q)
	}
	return none, err
}

// adopt issues a certificate of the prepared authority to the site that has signed the request.
func (r *renewal) adopt(ctx context.Context, q enrol.AdoptionRequest) (enrol.Adoption, error) {
	site := subject.ReconcilePeer(function.SubjectOf(ctx))
	answer, err := r.dir.Adopt(site, q, r.now())
	if err == nil && !q.Cancels {
		r.log.InfoContext(ctx, "certificate of the next authority issued", "peer", site)
	}
	return answer, err
}
