package trust

import (
	"context"
	"crypto/x509"
	"errors"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/functions/internal/extrabeat"
	"github.com/auroramesh/auroramesh/functions/internal/peerchange"
	"github.com/auroramesh/auroramesh/internal/admin"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/internal/mesh/roster"
	"github.com/auroramesh/auroramesh/internal/recovery/restriction"
	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// One round asks at most maxAsked peers for their roster, and waits askTimeout for each.
const maxAsked, askTimeout = 2, 3 * time.Second

// rosterTriggers returns the triggers that exchange the roster. healthsink wakes the function if a peer has another
// one.
func (t trust) rosterTriggers() []function.Trigger {
	return []function.Trigger{
		function.Reply(roster.Get(subject.AnySite), t.giveRoster, function.Parallel(1)),
		function.Reply(roster.Offer, t.receiveRoster, function.Parallel(1)),
		function.OnDue(time.Minute, t.updateRoster, function.CancelOnStop(), function.AsFallback()),
	}
}

// stored is the roster of the site, with the certificate that verifies rosters.
type stored struct {
	roster.Roster
	state federation.RosterState
	ca    *x509.Certificate
}

func (t trust) readRoster(ctx context.Context) (stored, error) {
	ca, err := enrol.ReadCertificate(t.caFile)
	if err != nil {
		return stored{}, err
	}
	text, state, err := t.store.SignedRoster(ctx)
	return stored{roster.Load(text, ca), state, ca}, err
}

func (t trust) giveRoster(ctx context.Context, _ struct{}) (roster.Signed, error) {
	revoked, err := t.store.RevokedSites(ctx)
	if err != nil {
		return roster.Signed{}, err
	}
	if peer := subject.ReconcilePeer(function.SubjectOf(ctx)); slices.Contains(revoked, peer) {
		return roster.Signed{}, fault.New(fault.Forbidden, "%s is revoked", peer)
	}
	own, err := t.readRoster(ctx)
	return own.Signed, err
}

// receiveRoster stores the roster of the authority if it is newer, and reports the rosters of the mesh.
func (t trust) receiveRoster(ctx context.Context, s roster.Signed) (spread roster.Spread, err error) {
	own, err := t.readRoster(ctx)
	if err != nil {
		return spread, err
	}
	offered, err := s.Verify(own.ca)
	if err != nil {
		return spread, err
	}
	if err := t.adopt(ctx, offered); err != nil {
		return spread, err
	}
	if spread.Peers, err = t.peers(ctx); err != nil {
		return spread, err
	}
	if spread.Other = own.Signed; offered.Covers(own.ID) {
		spread.Other = t.fetchOther(ctx, spread.Peers, offered, own.ca).Signed
	}
	if slices.ContainsFunc(spread.Peers, func(p roster.Peer) bool {
		return p.IsOnline && p.State != nil && p.State.ID != offered.ID
	}) {
		err = extrabeat.Ask(t.bus, extrabeat.Now, extrabeat.ToAll) // a peer that was reconnecting has missed the last one
	}
	return spread, err
}

// updateRoster gets a newer roster from a peer, and enforces the stored one.
func (t trust) updateRoster(ctx context.Context) error {
	own, err := t.readRoster(ctx)
	if err != nil {
		return err
	}
	next, err := enrol.Dir(filepath.Dir(t.caFile)).Successor()
	if err != nil {
		return err
	}
	if next != nil { // the old authority may be hostile
		return t.adopt(ctx, roster.Roster{})
	}
	peers, err := t.peers(ctx)
	if err != nil {
		return err
	}
	other := t.fetchOther(ctx, peers, own.Roster, own.ca)
	err = t.adopt(ctx, other)
	if other.ID != "" && t.bus.Site().Tier == federation.Primary { // the authority was restored from a backup
		err = errors.Join(err, t.bus.Wake(roster.Signer))
	}
	return err
}

// peers returns the state of the roster at each peer that is not revoked.
func (t trust) peers(ctx context.Context) ([]roster.Peer, error) {
	sites, err := t.store.Sites(ctx, t.bus.Site().ID)
	if err != nil {
		return nil, err
	}
	var peers []roster.Peer
	for _, s := range sites {
		if !s.Local && !s.Revoked {
			peers = append(peers, roster.Peer{
				ID: s.ID, Hub: s.Hub, IsOnline: s.Status != federation.Offline, State: s.Roster,
			})
		}
	}
	return peers, nil
}

// fetchOther returns a roster of a peer that known does not cover, or none. It asks in random order, so that a peer
// that announces a roster without giving it cannot block the others.
func (t trust) fetchOther(ctx context.Context, peers []roster.Peer, known roster.Roster,
	ca *x509.Certificate) roster.Roster {
	peers = slices.DeleteFunc(slices.Clone(peers), func(p roster.Peer) bool {
		return !p.IsOnline || p.State == nil || known.Covers(p.State.ID)
	})
	for _, i := range rand.Perm(len(peers))[:min(len(peers), maxAsked)] {
		askCtx, cancel := context.WithTimeout(ctx, askTimeout)
		signed, err := function.Ask(askCtx, t.bus, peers[i].ID, roster.Get(t.bus.Site().ID), struct{}{})
		cancel()
		if err != nil {
			t.log.DebugContext(ctx, "roster not received", "peer", peers[i].ID, "error", err)
			continue
		}
		if r, err := signed.Verify(ca); err != nil {
			t.log.WarnContext(ctx, "roster rejected", "peer", peers[i].ID, "error", err)
		} else if !known.Covers(r.ID) {
			return r
		}
	}
	return roster.Roster{}
}

// adopt stores r if it replaces the roster of the site, and discards the roster of a former authority. Then it enforces
// the stored roster.
func (t trust) adopt(ctx context.Context, r roster.Roster) error {
	own, err := t.readRoster(ctx)
	if err != nil {
		return err
	}
	if !r.Replaces(own.Roster) && own.ID == own.state.ID {
		return t.enforce(ctx, own)
	}
	revoked := slices.DeleteFunc(slices.Clone(r.Revoked), func(id federation.SiteID) bool { return id == t.bus.Site().ID })
	row := meshdb.Roster{
		ID: r.ID, Number: r.Number(), Signed: r.Signed.Encode(), Standby: r.Standby.Site, Revoked: revoked,
	}
	if certs := r.Sites[string(t.bus.Site().ID)].Certificates; len(certs) > 0 {
		row.ValidUntil = certs[len(certs)-1].NotAfter
	}
	if err := t.store.ReplaceRoster(ctx, own.state.ID, row, t.now()); err != nil {
		return err
	}
	t.log.InfoContext(ctx, "roster stored", "number", row.Number, "standby", row.Standby, "revoked", revoked)
	restriction.Wake(ctx, t.bus, t.log)
	// Another replica may have stored an older roster first, so compare again. The report comes last, because a
	// rebuilt site looks like a normal peer until the roster is enforced.
	return errors.Join(t.bus.Wake(roster.Follower), t.adopt(ctx, r), peerchange.ReportRoutes(t.bus))
}

// enforce lets peeradmit delete the consumers of the revoked sites, deletes the retired and rebuilt ones, and then
// confirms the roster to the hubs.
func (t trust) enforce(ctx context.Context, own stored) error {
	state := own.state
	if state.ID == "" || state.Enforced { // an older version may have enforced it
		return t.deleteFormerSites(ctx, own)
	}
	if _, err := function.Ask(ctx, t.bus, t.bus.Site().ID, ask.AdmitPeers, ask.None{}); err != nil {
		return err
	}
	if err := t.deleteFormerSites(ctx, own); err != nil {
		return err
	}
	err := t.store.ChangeRosterState(ctx, state.ID, func(s *federation.RosterState) { s.Enforced = true })
	return errors.Join(err, extrabeat.Ask(t.bus, extrabeat.Now, extrabeat.ToHubs))
}

// certificates returns the certificates in the roster, for a site that does not run the authority.
func (t trust) certificates(ctx context.Context, _ ask.None) (admin.CertificateList, error) {
	all := admin.CertificateList{
		Items: []admin.SiteCertificate{}, ReadOnly: "only a primary that runs the function authority invites and revokes sites",
	}
	if t.caFile == "" {
		return all, nil
	}
	own, err := t.readRoster(ctx)
	for _, s := range enrol.SiteStatuses(own.Sites, t.now()) {
		all.Items = append(all.Items, admin.SiteCertificate(s))
	}
	return all, err
}
