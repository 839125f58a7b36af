// Package relay has the part of alertsink for relay mode, in which the primary forwards the alerts of its peers with
// the signature of their origin.
package relay

import (
	"context"
	"slices"

	"github.com/auroramesh/auroramesh/functions/alertsink/internal/inbound"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/intake"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/identity"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// Relay checks the forwarded alerts that a site receives, and lets a primary forward alerts.
type Relay struct {
	own        federation.Identity
	mesh       store.MeshTables
	deliveries store.DeliveryTables
}

// New returns the relay of the site own.
func New(own federation.Identity, st *store.Store) Relay {
	return Relay{own: own, mesh: st.MeshTables, deliveries: st.DeliveryTables}
}

// Check returns an [identity.Rejection] if a batch from a peer contains alerts of other sites that the peer
// must not forward: only a primary may forward alerts, and only to the sites that the origin permits.
func (r Relay) Check(ctx context.Context, from federation.SiteID, batch []inbound.Alert) error {
	own := r.own.ID
	isForwarded := func(signed inbound.Alert) bool { return signed.Proof.Site != from && signed.Proof.Site != own }
	first := slices.IndexFunc(batch, isForwarded)
	if first < 0 {
		return nil
	}
	sites, err := r.mesh.Sites(ctx, own)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(sites, func(s federation.Site) bool { return s.ID == from && s.Tier == federation.Primary }) {
		return &identity.Rejection{Reason: identity.Misdirected, Site: string(batch[first].Proof.Site)}
	}
	for _, signed := range batch {
		// An alert that its origin addressed to this site alone needs no permission.
		_, recipient, _ := subject.ForwardTarget(signed.Proof.Subject)
		if isForwarded(signed) && recipient != own && !signed.Said.Relay.Admits(from, own) {
			return &identity.Rejection{Reason: identity.Misdirected, Site: string(signed.Proof.Site)}
		}
	}
	return nil
}

// Forwarder builds the messages with which a primary forwards alerts between its peers in relay mode.
type Forwarder struct {
	primary federation.SiteID // this site; empty on a secondary, which forwards nothing
	// peers are the sites between which this site forwards alerts. They come from the database and not from the settings,
	// because replicas may run with different settings while these are being changed.
	peers []federation.SiteID
	// newRejected contains the indexes of the alerts that this site receives for the first time and does not store,
	// because its gate rejects them. The site forwards them nevertheless.
	newRejected map[int]bool
}

// ForBatch returns the forwarder for a batch. The keys of rejected are the indexes of the alerts that the gate
// rejects.
func (r Relay) ForBatch(ctx context.Context, peers []federation.SiteID, batch []inbound.Alert,
	rejected function.Rejected) (Forwarder, error) {
	if r.own.Tier != federation.Primary {
		return Forwarder{}, nil
	}
	f := Forwarder{primary: r.own.ID, peers: peers, newRejected: map[int]bool{}}
	if len(peers) == 0 {
		return f, nil
	}
	ids := map[federation.SiteID][]string{} // of the rejected alerts, by origin
	for i := range rejected {
		alert := batch[i].Said
		ids[alert.OriginSite] = append(ids[alert.OriginSite], alert.OriginID)
	}
	for origin := range ids {
		known, err := r.deliveries.ReceivedVersions(ctx, origin, ids[origin])
		if err != nil {
			return Forwarder{}, err
		}
		for i := range rejected {
			if alert := batch[i].Said; alert.OriginSite == origin {
				f.newRejected[i] = known[alert.OriginID].Version < max(alert.AlertVersion, 1)
			}
		}
	}
	return f, nil
}

// Messages returns the messages that forward the alerts of a batch. It skips alerts that did not come directly from
// their origin. It also skips replays, which were already forwarded, unless the origin has retracted them or sent them
// again for one peer.
func (f Forwarder) Messages(from federation.SiteID, batch []inbound.Alert,
	arrived []intake.ReceivedAlert) (messages []outboxdb.Outgoing) {
	if f.primary == "" {
		return nil
	}
	versions := make(map[string]int, len(arrived)) // stored with this batch, by replay hash
	for _, a := range arrived {
		versions[a.Alert.DedupHash] = a.Alert.Version
	}
	for i, signed := range batch {
		alert := signed.Said
		isRetracted := alert.Retraction != nil
		isFromOrigin := signed.Proof.Site == from && alert.OriginSite == from
		if !isFromOrigin || (len(f.peers) == 0 && !isRetracted) {
			continue
		}
		_, recipient, _ := subject.ForwardTarget(signed.Proof.Subject)
		isStored := versions[inbound.ReplayHash(signed)] == max(alert.AlertVersion, 1)
		if isStored || f.newRejected[i] || recipient != "" || isRetracted {
			messages = append(messages, f.forward(signed)...)
		}
	}
	return messages
}

// forward returns the messages that forward one alert as its origin signed it:
//   - If the origin sent the alert again for one site, it returns one message to this site.
//   - If the origin excludes no peer, it returns one message to all peers.
//   - Otherwise it returns one message to each permitted peer.
//
// If the alert is retracted, each message also withdraws it from the stream of this site. If there is no recipient for
// a retracted alert, forward returns one message without a subject, which only withdraws the alert.
func (f Forwarder) forward(signed inbound.Alert) (messages []outboxdb.Outgoing) {
	alert := signed.Said
	severity, recipient, ok := subject.ForwardTarget(signed.Proof.Subject)
	if !ok {
		return nil
	}
	version := max(alert.AlertVersion, 1)
	// resentID is the message ID of an alert that the origin sent again; otherwise it is empty.
	add := func(subj string, to federation.SiteID, resentID string) {
		messages = append(messages, outboxdb.Outgoing{
			Subject: subj, MsgID: federation.ForwardedMsgID(f.primary, alert.OriginSite, alert.OriginID, version, to, resentID),
			Priority: severity.Rank(), AlertID: federation.ForwardedAlertID(alert.OriginSite, alert.OriginID),
			Version: version, Peer: to,
			Withdraws: alert.Retraction != nil, Payload: signed.Payload, Proof: signed.FullProof(),
		})
	}
	switch {
	case !slices.Contains(f.peers, alert.OriginSite):
	case recipient != "":
		if slices.Contains(f.peers, recipient) {
			add(subject.AlertTo(severity, recipient), recipient, signed.ID())
		}
	case alert.Relay != nil && len(alert.Relay.Except) == 0:
		add(subject.AlertFrom(severity, alert.OriginSite), "", "")
	default:
		for _, peer := range f.peers {
			if peer != alert.OriginSite && alert.Relay.Admits(f.primary, peer) {
				add(subject.AlertTo(severity, peer), peer, "")
			}
		}
	}
	if len(messages) == 0 && alert.Retraction != nil {
		add("", "", "")
	}
	return messages
}
