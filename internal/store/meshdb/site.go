package meshdb

import (
	"context"
	"database/sql"
	"errors"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// SiteRow is a stored site: this one or a peer.
type SiteRow struct {
	bun.BaseModel   `bun:"table:sites,alias:s"`
	ID              federation.SiteID     `bun:"id,pk"`
	Name            string                `bun:"name"`
	Tier            federation.Tier       `bun:"tier"`
	Status          federation.SiteStatus `bun:"status"`
	Reason          federation.SiteReason `bun:"reason"`
	AgentsTotal     int                   `bun:"agents_total"`
	AgentsOnline    int                   `bun:"agents_online"`
	Version         string                `bun:"version"`
	LastHeartbeatAt sqldb.Timestamp       `bun:"last_heartbeat_at"`
	HeartbeatSentAt sqldb.Timestamp       `bun:"heartbeat_sent_at"`
	FirstSeenAt     sqldb.Timestamp       `bun:"first_seen_at"`
	// Heartbeats is the highest heartbeat number of the site. NewestSentAt is the latest send time of its heartbeats.
	// After the clock of the site was set back, it is later than HeartbeatSentAt, which is the send time of the last
	// heartbeat.
	Heartbeats   int64           `bun:"heartbeats"`
	NewestSentAt sqldb.Timestamp `bun:"newest_sent_at"`

	Exchange  federation.Exchange           `bun:"exchange"`
	PassesFor sqldb.List[federation.SiteID] `bun:"passes_for"`
	SharedAt  sqldb.Timestamp               `bun:"shared_at"`

	Policy  sqldb.Document[*federation.PolicyState]  `bun:"policy"`
	Sharing sqldb.Document[*federation.SharingState] `bun:"sharing"`
	Roster  sqldb.Document[*federation.RosterState]  `bun:"roster"`
	Hub     federation.SiteID                        `bun:"hub"`

	Problems sqldb.Document[[]federation.ProblemKind] `bun:"problems"`

	// Only sitesInOrder reads these, from the roster.
	IsStandby bool `bun:"is_standby,scanonly"`
	IsRevoked bool `bun:"is_revoked,scanonly"`
}

// newestSentAt returns the latest send time of all heartbeats of the site.
func (r SiteRow) newestSentAt() time.Time {
	if r.NewestSentAt.IsZero() {
		return r.HeartbeatSentAt.Time
	}
	return r.NewestSentAt.Time
}

func (r SiteRow) site(own federation.SiteID) federation.Site {
	s := federation.Site{
		ID: r.ID, Name: r.Name, Tier: r.Tier, Status: r.Status, Reason: r.Reason, Local: r.ID == own,
		AgentsTotal: r.AgentsTotal, AgentsOnline: r.AgentsOnline, Version: r.Version, Exchange: r.Exchange,
		LastHeartbeatAt: r.LastHeartbeatAt.Pointer(), FirstSeenAt: r.FirstSeenAt.Time,
		HeartbeatSentAt: r.HeartbeatSentAt.Time, SharedAt: r.SharedAt.Time, Heartbeats: r.Heartbeats, Policy: r.Policy.V,
		Sharing: r.Sharing.V, Roster: r.Roster.V, Standby: r.IsStandby, Revoked: r.IsRevoked, Hub: r.Hub,
		Problems: r.Problems.V,
	}
	if len(r.PassesFor) > 0 {
		s.PassesFor = r.PassesFor
	}
	return s
}

// LinkRow is a stored link to a peer.
type LinkRow struct {
	bun.BaseModel   `bun:"table:links,alias:l"`
	ID              string                `bun:"id,pk"`
	SiteA           federation.SiteID     `bun:"site_a"`
	SiteB           federation.SiteID     `bun:"site_b"`
	Status          federation.LinkStatus `bun:"status"`
	LastHeartbeatAt sqldb.Timestamp       `bun:"last_heartbeat_at"`
	Cause           federation.Cause      `bun:"cause"`

	Probe    sqldb.Document[federation.Probe]    `bun:"probe"`
	PeerView sqldb.Document[federation.LinkView] `bun:"peer_view"` // zero value: the peer's view is unknown

	PeerKeeps bool `bun:"peer_keeps"`
}

func (r LinkRow) link() federation.Link {
	l := federation.Link{
		ID: r.ID, SiteA: r.SiteA, SiteB: r.SiteB, Status: r.Status, Cause: r.Cause,
		LastHeartbeatAt: r.LastHeartbeatAt.Pointer(), Probe: r.Probe.V, PeerKeeps: r.PeerKeeps,
	}
	if r.PeerView.V.Peer != "" {
		l.PeerView = &r.PeerView.V
	}
	return l
}

// RecordOwnHeartbeat stores a heartbeat of this site. It sets the site to online and updates its name, tier and
// version, but keeps the agent counts. If the site was not online before, the outbox gets an event.
func (s Tables) RecordOwnHeartbeat(ctx context.Context, id federation.Identity, at time.Time) (federation.Site, error) {
	row := ownRow(id, at)
	row.Status, row.LastHeartbeatAt, row.HeartbeatSentAt, row.Heartbeats = federation.Online,
		sqldb.Stamp(at), sqldb.Stamp(at), 1
	err := s.db.Write(ctx, "recording the heartbeat of this site", func(ctx context.Context, tx bun.Tx) error {
		prev, err := insertSite(ctx, tx, &row)
		if err != nil || prev == nil {
			return err
		}
		row.AgentsTotal, row.AgentsOnline, row.FirstSeenAt = prev.AgentsTotal, prev.AgentsOnline, prev.FirstSeenAt
		row.Heartbeats = prev.Heartbeats + 1
		if prev.Tier == row.Tier { // a promoted site has left its hub
			row.Hub = prev.Hub
		}
		if err := sqldb.Update(ctx, tx, &row); err != nil {
			return err
		}
		if prev.Status == federation.Online {
			return nil
		}
		return saveChanges(ctx, tx, id.ID, at, []Change{siteChange(row.ID, prev.Status, federation.Online, at, 0)})
	})
	if err != nil {
		return federation.Site{}, err
	}
	return row.site(id.ID), nil
}

// SetAgents stores the agent counts of this site. If the site has not sent a heartbeat yet, SetAgents creates it as
// offline.
func (s Tables) SetAgents(ctx context.Context, id federation.Identity, a federation.Agents,
	at time.Time) (federation.Site, error) {
	row := ownRow(id, at)
	row.Status, row.AgentsTotal, row.AgentsOnline = federation.Offline, a.Total, a.Online
	err := s.db.Write(ctx, "setting the agent counts", func(ctx context.Context, tx bun.Tx) error {
		prev, err := insertSite(ctx, tx, &row)
		if err != nil || prev == nil {
			return err
		}
		row = *prev
		row.AgentsTotal, row.AgentsOnline = a.Total, a.Online
		return sqldb.Update(ctx, tx, &row)
	})
	if err != nil {
		return federation.Site{}, err
	}
	return row.site(id.ID), nil
}

func ownRow(id federation.Identity, at time.Time) SiteRow {
	return SiteRow{
		ID: id.ID, Name: id.Name, Tier: id.Tier, Version: id.Version, Exchange: id.Exchange.OrDefault(),
		FirstSeenAt: sqldb.Stamp(at),
	}
}

// Sites returns all sites. This site comes first, and the others follow by ID.
func (s Tables) Sites(ctx context.Context, own federation.SiteID) (sites []federation.Site, err error) {
	err = s.db.Read(ctx, "listing the sites", func(ctx context.Context, tx bun.Tx) error {
		sites, err = ReadSites(ctx, tx, own)
		return err
	})
	return sites, err
}

// ReadSites is [Tables.Sites] within a transaction.
func ReadSites(ctx context.Context, tx bun.Tx, own federation.SiteID) ([]federation.Site, error) {
	var rows []SiteRow
	err := sitesInOrder(tx, own).Scan(ctx, &rows)
	sites := make([]federation.Site, len(rows))
	for i, r := range rows {
		sites[i] = r.site(own)
	}
	return sites, err
}

// OwnSite returns this site as its last heartbeat recorded it, or the zero value if there was no heartbeat yet.
func (s Tables) OwnSite(ctx context.Context, own federation.SiteID) (federation.Site, error) {
	var rows []SiteRow
	if err := sitesInOrder(s.db.Reader, own).Where("id = ?", own).Scan(ctx, &rows); err != nil || len(rows) == 0 {
		return federation.Site{}, sqldb.Failed("reading the local site", err)
	}
	return rows[0].site(own), nil
}

// sitesInOrder selects all sites: this one first, then the others by ID.
func sitesInOrder(tx bun.IDB, own federation.SiteID) *bun.SelectQuery {
	return tx.NewSelect().Model((*SiteRow)(nil)).ColumnExpr("?TableColumns").
		ColumnExpr("id IN (SELECT standby FROM roster) AS is_standby, id IN (SELECT site FROM revoked_sites) AS is_revoked").
		OrderExpr("CASE WHEN id = ? THEN 0 ELSE 1 END, id", own)
}

// Peers returns the IDs of all other sites in order.
func (s Tables) Peers(ctx context.Context, own federation.SiteID) ([]federation.SiteID, error) {
	var peers []federation.SiteID
	err := s.db.Reader.NewSelect().Model((*SiteRow)(nil)).Column("id").Where("id <> ?", own).Order("id").Scan(ctx, &peers)
	return peers, sqldb.Failed("listing the peers", err)
}

// Links returns all links in the order of their IDs, with the status that was last stored.
func (s Tables) Links(ctx context.Context) ([]federation.Link, error) {
	var rows []LinkRow
	if err := s.db.Reader.NewSelect().Model(&rows).Order("id").Scan(ctx); err != nil {
		return nil, sqldb.Failed("listing the links", err)
	}
	return linksOf(rows), nil
}

// SelectOlderLinks returns a query for the links for which [federation.Probe.IsOfOlderPeer] is true.
func SelectOlderLinks(db bun.IDB) *bun.SelectQuery {
	return db.NewSelect().Model((*LinkRow)(nil)).Where(`probe NOT LIKE '%"reach":%'`)
}

// FindLink returns the link with the given ID and whether it exists. The ID may name the two sites in either order.
func (s Tables) FindLink(ctx context.Context, id string) (l federation.Link, found bool, err error) {
	links, err := s.linksOf(ctx, federation.LinkIDs(id))
	if err != nil {
		return federation.Link{}, false, err
	}
	l, found = federation.FindLink(links, id)
	return l, found, nil
}

// LinksTo returns the existing links to the given peers, in the order of the link IDs.
func (s Tables) LinksTo(ctx context.Context, own federation.SiteID,
	peers []federation.SiteID) ([]federation.Link, error) {
	if len(peers) == 0 {
		return nil, nil
	}
	ids := make([]string, len(peers))
	for i, p := range peers {
		ids[i] = federation.LinkID(own, p)
	}
	return s.linksOf(ctx, ids)
}

// linksOf returns the existing links with the given IDs, in the order of the IDs.
func (s Tables) linksOf(ctx context.Context, ids []string) ([]federation.Link, error) {
	var rows []LinkRow
	if err := s.db.Reader.NewSelect().Model(&rows).Where("id IN ?", bun.Tuple(ids)).Order("id").Scan(ctx); err != nil {
		return nil, sqldb.Failed("listing links", err)
	}
	return linksOf(rows), nil
}

func linksOf(rows []LinkRow) []federation.Link {
	links := make([]federation.Link, len(rows))
	for i, r := range rows {
		links[i] = r.link()
	}
	return links
}

// insertSite inserts row. If the site exists, it locks and returns the stored row instead.
func insertSite(ctx context.Context, tx bun.Tx, row *SiteRow) (prev *SiteRow, err error) {
	inserted, err := sqldb.Insert(ctx, tx, row)
	if err != nil || inserted {
		return nil, err
	}
	prev = &SiteRow{ID: row.ID}
	return prev, sqldb.ForUpdate(tx.NewSelect().Model(prev).WherePK()).Scan(ctx)
}

// DeleteSite deletes a peer with its link, its violations and its routes, and returns it. It returns the zero value if
// the peer is unknown.
func DeleteSite(ctx context.Context, tx bun.Tx, own, peer federation.SiteID) (federation.Site, error) {
	var row SiteRow
	err := tx.NewDelete().Model(&row).Where("id = ?", peer).Returning("?Columns").Scan(ctx)
	if errors.Is(err, sql.ErrNoRows) {
		return federation.Site{}, nil
	}
	if err != nil {
		return federation.Site{}, err
	}
	_, err = sqldb.DeleteInOrder(ctx,
		tx.NewDelete().Model((*LinkRow)(nil)).Where("id = ?", federation.LinkID(own, peer)),
		tx.NewDelete().Model((*violationRow)(nil)).Where("site = ?", peer),
		tx.NewDelete().Model((*sentViewRow)(nil)).Where("peer = ?", peer),
		tx.NewDelete().Model((*relayedRow)(nil)).Where("peer = ?", peer),
		tx.NewDelete().Model((*forwardingRow)(nil)).Where("peer = ?", peer),
	)
	return row.site(own), err
}

// SkipHeartbeats gives the next heartbeats of this site higher numbers than any that its database has lost. The peers
// need that if its clock has once been ahead: see [federation.Gossip.Follows].
func (s Tables) SkipHeartbeats(ctx context.Context, own federation.SiteID, at time.Time) error {
	_, err := s.db.Writer.NewUpdate().Model((*SiteRow)(nil)).Set("heartbeats = ?", at.UnixMilli()).Where("id = ?", own).
		Where("heartbeats < ?", at.UnixMilli()).Exec(ctx)
	return sqldb.Failed("advancing the number of the heartbeats", err)
}

// FirstSeen returns since when this site knows a peer.
func FirstSeen(ctx context.Context, tx bun.IDB, peer federation.SiteID) (at time.Time, isKnown bool, err error) {
	var first sqldb.Timestamp
	err = tx.NewSelect().Model((*SiteRow)(nil)).ColumnExpr("min(first_seen_at)").Where("id = ?", peer).Scan(ctx, &first)
	return first.Time, !first.IsZero(), err
}
