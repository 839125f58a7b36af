package renewal

import (
	"context"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/internal/mesh/roster"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// adoptTimeout limits the requests to the standby, and adoptPause is the time between two of them.
const adoptTimeout, adoptPause = 8 * time.Second, 300 * time.Millisecond

// follow gets a certificate from the next primary, and lets the site leave the old one.
func (r *renewal) follow(ctx context.Context, c enrol.Choice) (struct{}, error) {
	ctx, cancel := context.WithTimeout(ctx, adoptTimeout)
	defer cancel()
	own := r.bus.Site().ID
	err := r.dir.Follow(c, func(q enrol.AdoptionRequest) (enrol.Adoption, error) {
		for { // the site may be moving to the standby
			answer, err := function.Ask(ctx, r.bus, c.Site, enrol.AdoptEndpoint(own), q)
			if !fault.Is(err, fault.Unavailable) || backoff.Sleep(ctx, adoptPause) != nil {
				return answer, err
			}
		}
	})
	if fault.Is(err, fault.Unavailable) || fault.Is(err, fault.Timeout) {
		err = fault.New(fault.Unavailable, "%s does not answer (%v). Check the link with `auroramesh topology`. If %[1]s is "+
			"already the primary, run `auroramesh invite %[3]s` there, and join with the token", c.Site, err, own)
	}
	if err != nil {
		return struct{}{}, err
	}
	r.log.WarnContext(ctx, "administrator confirmed the next primary", "peer", c.Site, "fingerprint", c.Fingerprint)
	return struct{}{}, r.bus.Wake(roster.Follower)
}

// adopt issues a certificate of the prepared authority to the site that has signed the request.
func (r *renewal) adopt(ctx context.Context, q enrol.AdoptionRequest) (enrol.Adoption, error) {
	site := subject.ReconcilePeer(function.SubjectOf(ctx))
	answer, err := r.dir.Adopt(site, q, r.now())
	if err == nil {
		r.log.InfoContext(ctx, "certificate of the next authority issued", "peer", site)
	}
	return answer, err
}
