// Package late has the part of alertsink for an origin that is away. The primary and the standby store the signed
// messages of alerts, and other sites those of retractions. The function reconcile fetches the missing ones from there.
package late

import (
	"context"
	"encoding/json"

	"github.com/auroramesh/auroramesh/functions/alertsink/internal/inbound"
	"github.com/auroramesh/auroramesh/internal/mesh/lostsite"
	"github.com/auroramesh/auroramesh/internal/sharing/audience"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/identity"
)

// Alerts selects the messages that a site stores for others, and verifies those that it gets from others.
type Alerts struct {
	own       federation.Identity
	mesh      store.MeshTables
	audiences store.AudienceTables
}

// New returns the late alerts of the site own.
func New(own federation.Identity, st *store.Store) Alerts {
	return Alerts{own: own, mesh: st.MeshTables, audiences: st.AudienceTables}
}

// ForPeers returns the messages that this site stores for the time in which their origin is away. A hub also stores
// those that its inbound gate rejects, because the gates of other sites may admit them.
func (l Alerts) ForPeers(ctx context.Context, batch []inbound.Alert) (all []audience.SignedAlert, err error) {
	own := l.own
	isHub := own.Tier == federation.Primary
	if !isHub {
		site, err := l.mesh.OwnSite(ctx, own.ID)
		if err != nil {
			return nil, err
		}
		isHub = lostsite.IsHub(site)
	}
	for i := range batch {
		signed := &batch[i]
		alert, proof := &signed.Said, &signed.Proof
		isOfPeer := proof.Site != own.ID && alert.OriginSite == proof.Site
		isKept := alert.Retraction != nil || (isHub && alert.Audience != nil)
		if !isOfPeer || !isKept {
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

// Verified is a delivery after its checks.
type Verified struct {
	Alerts    []inbound.Alert // that this site may have
	Rejection error           // says why it may not have the others, or is nil
}

// Verify checks alerts that another site has stored for an origin. This site trusts that site in nothing: the pinned
// key of the origin must have signed each alert, and this site must be in its audience.
func (l Alerts) Verify(ctx context.Context, d lostsite.Delivery) (Verified, error) {
	key, err := l.mesh.TrustedKey(ctx, d.Origin)
	if err != nil {
		return Verified{}, err
	}
	statement, err := l.audiences.AudienceStatement(ctx, d.Origin)
	if err != nil {
		return Verified{}, err
	}
	var verifier identity.Verifier
	var batch []inbound.Alert
	var reason string
	for _, m := range d.Messages {
		var a federation.SharedAlert
		switch {
		case m.Proof.Site != d.Origin || !function.IsProofValid(&verifier, key, m.Proof, m.Payload):
			reason = "the pinned key has not signed them"
		case json.Unmarshal(m.Payload, &a) != nil || a.Validate() != nil || a.OriginSite != d.Origin:
			reason = "they are not valid"
		case !statement.ForwardsAlert(a.Audience, a.Retraction != nil, d.From, l.own.ID):
			reason = "their audience does not include both sites"
		default:
			batch = append(batch, inbound.Alert{Said: a, Proof: m.Proof, Payload: m.Payload})
		}
	}
	v := Verified{Alerts: batch}
	if reason != "" {
		v.Rejection = fault.New(fault.Forbidden, "rejected %d alerts of %s from %s, because %s",
			len(d.Messages)-len(batch), d.Origin, d.From, reason)
	}
	return v, nil
}
