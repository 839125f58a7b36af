package alertsink

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/auroramesh/auroramesh/internal/mesh/lostsite"
	"github.com/auroramesh/auroramesh/internal/sharing/audience"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/identity"
)

// forPeers returns the messages that this site stores for the time in which their origin is away. A hub also stores
// those that its inbound gate rejects, because the gates of other sites may admit them.
func (s sink) forPeers(ctx context.Context, batch []signedAlert) (all []audience.SignedAlert, err error) {
	own := s.bus.Site()
	isHub := own.Tier == federation.Primary
	if !isHub {
		site, err := s.store.OwnSite(ctx, own.ID)
		if err != nil {
			return nil, err
		}
		isHub = lostsite.IsHub(site)
	}
	for i := range batch {
		signed := &batch[i]
		alert, proof := &signed.Said, &signed.Proof
		if proof.Site == own.ID || alert.OriginSite != proof.Site ||
			alert.Retraction == nil && (!isHub || alert.Audience == nil) {
			continue
		}
		if proof.Headers == nil { // it has come from a stream
			proof = signed.FullProof()
		}
		message := audience.Message{Payload: signed.Payload, Proof: *proof}
		all = append(all, audience.SignedAlert{Message: message, Alert: alert})
	}
	return all, nil
}

// receiveLate stores alerts that another site has stored for an origin. This site trusts that site in nothing: the
// pinned key of the origin must have signed each alert, and this site must be in its audience.
func (s sink) receiveLate(ctx context.Context, d lostsite.Delivery) (ask.None, error) {
	key, err := s.store.TrustedKey(ctx, d.Origin)
	if err != nil {
		return ask.None{}, err
	}
	statement, err := s.store.AudienceStatement(ctx, d.Origin)
	if err != nil {
		return ask.None{}, err
	}
	var verifier identity.Verifier
	var batch []signedAlert
	var reason string
	for _, m := range d.Messages {
		var a federation.SharedAlert
		switch {
		case m.Proof.Site != d.Origin || !function.IsProofValid(&verifier, key, m.Proof, m.Payload):
			reason = "the pinned key has not signed them"
		case json.Unmarshal(m.Payload, &a) != nil || a.Validate() != nil || a.OriginSite != d.Origin:
			reason = "they are not valid"
		case !statement.ForwardsAlert(a.Audience, a.Retraction != nil, d.From, s.bus.Site().ID):
			reason = "their audience does not include both sites"
		default:
			batch = append(batch, signedAlert{Said: a, Proof: m.Proof, Payload: m.Payload})
		}
	}
	if err := s.storeVerified(ctx, d.From, batch, true); err != nil && !errors.As(err, new(function.Rejected)) {
		return ask.None{}, err
	}
	if reason != "" {
		return ask.None{}, fault.New(fault.Forbidden, "rejected %d alerts of %s from %s, because %s",
			len(d.Messages)-len(batch), d.Origin, d.From, reason)
	}
	return ask.None{}, nil
}
