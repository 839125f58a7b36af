package meshdb

import (
	"context"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/mesh/relaymode"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Routes describes how alerts travel between this site and its peers. They travel directly, or in relay mode through
// the primary, which forwards them.
type Routes struct {
	// Sites are all known sites, this one first.
	Sites []federation.Site
	// Primary is the site that forwards alerts in relay mode. It is empty if this site is not in relay mode, or if it
	// does not know exactly one primary.
	Primary federation.SiteID
	// To contains the peers that get this site's alerts from the primary.
	To map[federation.SiteID]RelayedPeer
	// From contains the peers whose alerts this site gets from the primary.
	From map[federation.SiteID]bool
	// ForwardsFor lists the peers between which this site, as the primary, forwards alerts. The list is sorted.
	ForwardsFor []federation.SiteID
}

// Peers returns the IDs of all known sites except this one, in order.
func (r Routes) Peers() []federation.SiteID {
	var peers []federation.SiteID
	for _, s := range r.Sites {
		if !s.Local {
			peers = append(peers, s.ID)
		}
	}
	return peers
}

// PullsFrom returns the peers from which this site pulls alerts directly, in order.
func (r Routes) PullsFrom() []federation.SiteID {
	var peers []federation.SiteID
	for _, s := range r.Sites {
		if !s.Local && !s.Revoked && !r.From[s.ID] {
			peers = append(peers, s.ID)
		}
	}
	return peers
}

// Routes returns the current routes. They depend on the settings of this site and the last heartbeats of its peers.
func (s Tables) Routes(ctx context.Context, own federation.Identity) (Routes, error) {
	var routes Routes
	err := s.db.Read(ctx, "reading the routes of alerts", func(ctx context.Context, tx bun.Tx) error {
		routes = Routes{To: map[federation.SiteID]RelayedPeer{}, From: map[federation.SiteID]bool{}}
		var sites []SiteRow
		if err := sitesInOrder(tx, own.ID).Scan(ctx, &sites); err != nil {
			return err
		}
		for _, r := range sites {
			routes.Sites = append(routes.Sites, r.site(own.ID))
		}
		var relayed []relayedRow
		if err := tx.NewSelect().Model(&relayed).Scan(ctx); err != nil {
			return err
		}
		for _, r := range relayed {
			routes.To[r.Peer] = RelayedPeer{Peer: r.Peer, Since: r.Since.Time, Sequence: uint64(r.Sequence), Direct: r.Direct}
		}
		if err := ForwardingPeers(tx).Scan(ctx, &routes.ForwardsFor); err != nil || own.Exchange != federation.ExchangeHub {
			return err
		}
		if primary, ok := (relaymode.Mesh{Own: own, Sites: routes.Sites}).Hub(); ok {
			routes.Primary = primary.ID
		}
		var links []LinkRow
		if err := tx.NewSelect().Model(&links).Column("site_a", "site_b", "peer_view").Scan(ctx); err != nil {
			return err
		}
		for _, r := range links {
			if l := r.link(); l.RelayedHere() {
				routes.From[l.Peer(own.ID)] = true
			}
		}
		return nil
	})
	return routes, err
}

// RelayedPeer is a peer that gets this site's alerts from the primary.
type RelayedPeer struct {
	Peer  federation.SiteID
	Since time.Time
	// Sequence is the last sequence that the stream of shared alerts had when relaying to the peer began. The peer gets
	// the messages up to this sequence directly from this site.
	Sequence uint64
	// Direct is set while the peer still pulls the messages up to Sequence.
	Direct bool
}

type relayedRow struct {
	bun.BaseModel `bun:"table:relayed_peers,alias:rp"`
	Peer          federation.SiteID `bun:"peer,pk"`
	Since         sqldb.Timestamp   `bun:"since"`
	Sequence      int64             `bun:"sequence"`
	Direct        bool              `bun:"direct"`
}

// StartRelaying records that a peer now gets this site's alerts from the primary. If this is already recorded, nothing
// changes.
func (s Tables) StartRelaying(ctx context.Context, p RelayedPeer) error {
	row := relayedRow{Peer: p.Peer, Since: sqldb.Stamp(p.Since), Sequence: int64(p.Sequence), Direct: p.Direct}
	_, err := s.db.Writer.NewInsert().Model(&row).On("CONFLICT DO NOTHING").Exec(ctx)
	return sqldb.Failed("recording a relayed peer", err)
}

// FinishDirect records that a peer has pulled all messages that were published before relaying to it began.
func (s Tables) FinishDirect(ctx context.Context, peer federation.SiteID) error {
	_, err := s.db.Writer.NewUpdate().Model((*relayedRow)(nil)).Set("direct = ?", false).Where("peer = ?", peer).Exec(ctx)
	return sqldb.Failed("updating a relayed peer", err)
}

// StopRelaying records that a peer now pulls this site's alerts directly again.
func (s Tables) StopRelaying(ctx context.Context, peer federation.SiteID) error {
	_, err := s.db.Writer.NewDelete().Model((*relayedRow)(nil)).Where("peer = ?", peer).Exec(ctx)
	return sqldb.Failed("deleting a relayed peer", err)
}

type forwardingRow struct {
	bun.BaseModel `bun:"table:passed_peers,alias:pp"`
	Peer          federation.SiteID `bun:"peer,pk"`
	Since         sqldb.Timestamp   `bun:"since"`
}

// ForwardingPeers selects the peers for which this site forwards alerts, in order.
func ForwardingPeers(db bun.IDB) *bun.SelectQuery {
	return db.NewSelect().Model((*forwardingRow)(nil)).Column("peer").Order("peer")
}

// SetForwarding records whether this site forwards alerts for a peer.
func (s Tables) SetForwarding(ctx context.Context, peer federation.SiteID, forwards bool, at time.Time) (err error) {
	row := forwardingRow{Peer: peer, Since: sqldb.Stamp(at)}
	if forwards {
		_, err = s.db.Writer.NewInsert().Model(&row).On("CONFLICT DO NOTHING").Exec(ctx)
	} else {
		_, err = s.db.Writer.NewDelete().Model(&row).WherePK().Exec(ctx)
	}
	return sqldb.Failed("recording whether alerts are forwarded", err)
}
