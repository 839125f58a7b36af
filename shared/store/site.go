package store

import (
	"context"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/shared/federation"
)

type siteRow struct {
	bun.BaseModel   `bun:"table:sites,alias:s"`
	ID              federation.SiteID     `bun:"id,pk"`
	Name            string                `bun:"name"`
	Tier            federation.Tier       `bun:"tier"`
	Status          federation.SiteStatus `bun:"status"`
	Reason          federation.SiteReason `bun:"reason"`
	AgentsTotal     int                   `bun:"agents_total"`
	AgentsOnline    int                   `bun:"agents_online"`
	Version         string                `bun:"version"`
	LastHeartbeatAt timestamp             `bun:"last_heartbeat_at"`
	HeartbeatSentAt timestamp             `bun:"heartbeat_sent_at"`
	FirstSeenAt     timestamp             `bun:"first_seen_at"`
	// Heartbeats is the highest heartbeat number of the site. NewestSentAt is the latest send time of its heartbeats.
	// After the clock of the site was set back, it is later than HeartbeatSentAt, which is the send time of the last
	// heartbeat.
	Heartbeats   int64     `bun:"heartbeats"`
	NewestSentAt timestamp `bun:"newest_sent_at"`

	Exchange  federation.Exchange     `bun:"exchange"`
	PassesFor list[federation.SiteID] `bun:"passes_for"`
	SharedAt  timestamp               `bun:"shared_at"`

	Policy document[*federation.PolicyState] `bun:"policy"`
}

// newestSentAt returns the latest send time of all heartbeats of the site.
func (r siteRow) newestSentAt() time.Time {
	if r.NewestSentAt.IsZero() {
		return r.HeartbeatSentAt.Time
	}
	return r.NewestSentAt.Time
}

func (r siteRow) site(own federation.SiteID) federation.Site {
	s := federation.Site{
		ID: r.ID, Name: r.Name, Tier: r.Tier, Status: r.Status, Reason: r.Reason, Local: r.ID == own,
		AgentsTotal: r.AgentsTotal, AgentsOnline: r.AgentsOnline, Version: r.Version, Exchange: r.Exchange,
		LastHeartbeatAt: r.LastHeartbeatAt.pointer(), FirstSeenAt: r.FirstSeenAt.Time, HeartbeatSentAt: r.HeartbeatSentAt.Time, SharedAt: r.SharedAt.Time,
		Heartbeats: r.Heartbeats, Policy: r.Policy.V,
	}
	if len(r.PassesFor) > 0 {
		s.PassesFor = r.PassesFor
	}
	return s
}

type linkRow struct {
	bun.BaseModel   `bun:"table:links,alias:l"`
	ID              string                `bun:"id,pk"`
	SiteA           federation.SiteID     `bun:"site_a"`
	SiteB           federation.SiteID     `bun:"site_b"`
	Status          federation.LinkStatus `bun:"status"`
	LastHeartbeatAt timestamp             `bun:"last_heartbeat_at"`
	Cause           federation.Cause      `bun:"cause"`

	Probe    document[federation.Probe]    `bun:"probe"`
	PeerView document[federation.LinkView] `bun:"peer_view"` // zero value: the peer's view is unknown

	PeerKeeps bool `bun:"peer_keeps"`
}

func (r linkRow) link() federation.Link {
	l := federation.Link{
		ID: r.ID, SiteA: r.SiteA, SiteB: r.SiteB, Status: r.Status, Cause: r.Cause, LastHeartbeatAt: r.LastHeartbeatAt.pointer(), Probe: r.Probe.V, PeerKeeps: r.PeerKeeps,
	}
	if r.PeerView.V.Peer != "" {
		l.PeerView = &r.PeerView.V
	}
	return l
}

// RecordOwnHeartbeat stores a heartbeat of this site. It sets the site to online and updates its name, tier and
// version, but keeps the agent counts. If the site was not online before, the outbox gets an event.
func (s *Store) RecordOwnHeartbeat(ctx context.Context, id federation.Identity, at time.Time) (federation.Site, error) {
	row := ownRow(id, at)
	row.Status, row.LastHeartbeatAt, row.HeartbeatSentAt, row.Heartbeats = federation.Online, stamp(at), stamp(at), 1
	err := s.db.write(ctx, "recording the heartbeat of this site", func(ctx context.Context, tx bun.Tx) error {
		prev, err := insertSite(ctx, tx, &row)
		if err != nil || prev == nil {
			return err
		}
		row.AgentsTotal, row.AgentsOnline, row.FirstSeenAt = prev.AgentsTotal, prev.AgentsOnline, prev.FirstSeenAt
		row.Heartbeats = prev.Heartbeats + 1
		if err := update(ctx, tx, &row); err != nil {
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
func (s *Store) SetAgents(ctx context.Context, id federation.Identity, a federation.Agents, at time.Time) (federation.Site, error) {
	row := ownRow(id, at)
	row.Status, row.AgentsTotal, row.AgentsOnline = federation.Offline, a.Total, a.Online
	err := s.db.write(ctx, "setting the agent counts", func(ctx context.Context, tx bun.Tx) error {
		prev, err := insertSite(ctx, tx, &row)
		if err != nil || prev == nil {
			return err
		}
		row = *prev
		row.AgentsTotal, row.AgentsOnline = a.Total, a.Online
		return update(ctx, tx, &row)
	})
	if err != nil {
		return federation.Site{}, err
	}
	return row.site(id.ID), nil
}

func ownRow(id federation.Identity, at time.Time) siteRow {
	return siteRow{ID: id.ID, Name: id.Name, Tier: id.Tier, Version: id.Version, Exchange: id.Exchange.OrDefault(), FirstSeenAt: stamp(at)}
}

// Sites returns all sites. This site comes first, and the others follow by ID.
func (s *Store) Sites(ctx context.Context, own federation.SiteID) ([]federation.Site, error) {
	var rows []siteRow
	err := s.db.read(ctx, "listing the sites", func(ctx context.Context, tx bun.Tx) error {
		return sitesInOrder(tx, own).Scan(ctx, &rows)
	})
	sites := make([]federation.Site, len(rows))
	for i, r := range rows {
		sites[i] = r.site(own)
	}
	return sites, err
}

// OwnSite returns this site as its last heartbeat recorded it, or the zero value if there was no heartbeat yet.
func (s *Store) OwnSite(ctx context.Context, own federation.SiteID) (federation.Site, error) {
	var rows []siteRow
	err := s.db.read(ctx, "reading the local site", func(ctx context.Context, tx bun.Tx) error {
		return tx.NewSelect().Model(&rows).Where("id = ?", own).Scan(ctx)
	})
	if err != nil || len(rows) == 0 {
		return federation.Site{}, err
	}
	return rows[0].site(own), nil
}

// sitesInOrder selects all sites: this one first, then the others by ID.
func sitesInOrder(tx bun.Tx, own federation.SiteID) *bun.SelectQuery {
	return tx.NewSelect().Model((*siteRow)(nil)).OrderExpr("CASE WHEN id = ? THEN 0 ELSE 1 END, id", own)
}

// Peers returns the IDs of all other sites in order.
func (s *Store) Peers(ctx context.Context, own federation.SiteID) ([]federation.SiteID, error) {
	var peers []federation.SiteID
	err := s.db.reader.NewSelect().Model((*siteRow)(nil)).Column("id").Where("id <> ?", own).Order("id").Scan(ctx, &peers)
	return peers, failed("listing the peers", err)
}

// Links returns all links in the order of their IDs, with the status that was last stored.
func (s *Store) Links(ctx context.Context) ([]federation.Link, error) {
	var rows []linkRow
	if err := s.db.reader.NewSelect().Model(&rows).Order("id").Scan(ctx); err != nil {
		return nil, failed("listing the links", err)
	}
	return linksOf(rows), nil
}

// FindLink returns the link with the given ID and whether it exists. The ID may name the two sites in either order.
func (s *Store) FindLink(ctx context.Context, id string) (l federation.Link, found bool, err error) {
	links, err := s.linksOf(ctx, federation.LinkIDs(id))
	if err != nil {
		return federation.Link{}, false, err
	}
	l, found = federation.FindLink(links, id)
	return l, found, nil
}

// LinksTo returns the existing links to the given peers, in the order of the link IDs.
func (s *Store) LinksTo(ctx context.Context, own federation.SiteID, peers []federation.SiteID) ([]federation.Link, error) {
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
func (s *Store) linksOf(ctx context.Context, ids []string) ([]federation.Link, error) {
	var rows []linkRow
	if err := s.db.reader.NewSelect().Model(&rows).Where("id IN ?", bun.Tuple(ids)).Order("id").Scan(ctx); err != nil {
		return nil, failed("listing links", err)
	}
	return linksOf(rows), nil
}

func linksOf(rows []linkRow) []federation.Link {
	links := make([]federation.Link, len(rows))
	for i, r := range rows {
		links[i] = r.link()
	}
	return links
}

// insertSite inserts row. If the site exists, it locks and returns the stored row instead.
func insertSite(ctx context.Context, tx bun.Tx, row *siteRow) (prev *siteRow, err error) {
	inserted, err := insert(ctx, tx, row)
	if err != nil || inserted {
		return nil, err
	}
	prev = &siteRow{ID: row.ID}
	return prev, forUpdate(tx.NewSelect().Model(prev).WherePK()).Scan(ctx)
}

// insert inserts a row, or a slice of rows, and skips those whose key exists. It reports whether it inserted any.
func insert[R any](ctx context.Context, tx bun.Tx, row *R) (inserted bool, err error) {
	return changed(tx.NewInsert().Model(row).On("CONFLICT DO NOTHING").Exec(ctx))
}

// update writes all columns of an existing row.
func update[R any](ctx context.Context, tx bun.IDB, row *R) error {
	_, err := tx.NewUpdate().Model(row).WherePK().Exec(ctx)
	return err
}
