package meshdb

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Change is a status change of a link or a site.
type Change struct {
	Kind federation.EventKind // LinkTransition or SiteTransition
	federation.Transition
}

// GossipResult is the result of storing one gossip message of a peer.
type GossipResult struct {
	// Stale is set if a newer heartbeat of the peer was already stored. In this case nothing changed.
	Stale bool
	// FirstSeen is set if the peer was unknown.
	FirstSeen bool
	// Exchanged is set if the peer switched between direct and relay mode, or if its [federation.HoldOlderPeer] began
	// or ended.
	Exchanged bool
	// Rerouted is set if the peer began or stopped to send its alerts to this site through the primary.
	Rerouted bool
	// Transitions are the status changes of the site and of the link.
	Transitions []Change
}

// RecordGossips stores heartbeats of peers that arrived at the given time, in their order, and returns one result for
// each. It sets the peer to online. It also sets the link to healthy, unless the echoes show a problem. If the peer
// announces its shutdown, the site is offline and the link is down until the next heartbeat.
//
// An older heartbeat never overwrites a newer one (see [federation.Gossip.Follows]), even if two replicas store
// heartbeats at the same time. The outbox gets an event for each change.
//
// A new peer is stored together with the position of its site log, so that each known peer is a reader of the log of
// this site. The caller stores later positions with [logdb.Tables.RecordLogPositions].
func (s Tables) RecordGossips(ctx context.Context, own federation.SiteID, gossips []federation.Gossip, at time.Time,
	t federation.Thresholds) (results []GossipResult, err error) {
	heard := map[federation.SiteID]bool{}
	for _, g := range gossips {
		if g.SiteID == own {
			return nil, fault.New(fault.Conflict, "the gossip comes from this site itself, %s", own)
		}
		heard[g.SiteID] = true
	}
	if len(heard) == 0 {
		return nil, nil
	}
	peers := slices.Sorted(maps.Keys(heard))
	err = s.db.Write(ctx, "recording gossip", func(ctx context.Context, tx bun.Tx) error {
		known, err := lockPeers(ctx, tx, own, peers, at)
		if err != nil {
			return err
		}
		names, err := usedNames(ctx, tx, known, gossips)
		if err != nil {
			return err
		}
		results = make([]GossipResult, len(gossips))
		var out []outboxdb.Outgoing
		var changes []Change
		var violations []federation.Violation
		newLogs := map[federation.SiteID]int64{}
		for i, g := range gossips {
			if user, used := names[g.SiteName]; used && user != g.SiteID {
				violations = append(violations, federation.Violation{Site: g.SiteID, Kind: federation.TakenSiteName,
					Value: string(user), Count: 1, At: at})
				g.SiteName = string(g.SiteID)
			} else if names != nil {
				names[g.SiteName] = g.SiteID
			}
			results[i] = known[g.SiteID].apply(g, own, cmp.Or(g.ArrivedAt, at), t)
			if results[i].FirstSeen {
				out = append(out, firstSeenEvent(own, g.SiteID, at))
				if g.LogPosition != nil {
					newLogs[g.SiteID] = *g.LogPosition
				}
			}
			changes = append(changes, results[i].Transitions...)
		}
		var sites []SiteRow
		var links []LinkRow
		for _, p := range peers {
			if k := known[p]; k.dirty {
				sites, links = append(sites, k.site), append(links, k.link)
			}
		}
		if err := sqldb.UpdateAll(ctx, tx, sites); err != nil {
			return err
		}
		if err := sqldb.UpdateAll(ctx, tx, links, "status", "cause", "last_heartbeat_at", "peer_view",
			"peer_keeps", "probe"); err != nil {
			return err
		}
		for _, p := range peers {
			if known[p].needsView {
				if err := deleteSentView(ctx, tx, p); err != nil {
					return err
				}
			}
		}
		if err := logdb.SavePositions(ctx, tx, newLogs); err != nil {
			return err
		}
		if err := outboxdb.Enqueue(ctx, tx, at, out...); err != nil {
			return err
		}
		if err := recordViolations(ctx, tx, violations); err != nil {
			return err
		}
		return saveChanges(ctx, tx, own, at, changes)
	})
	if err != nil {
		return nil, err
	}
	return results, nil
}

// usedNames finds display names in gossips that are new for the sending site, and returns which known site already uses
// each of them. The ID of a site counts as a name of that site too. The result is nil if no site sent a new name, which
// is the usual case.
func usedNames(ctx context.Context, tx bun.Tx, known map[federation.SiteID]*knownPeer,
	gossips []federation.Gossip) (map[string]federation.SiteID, error) {
	var names []string
	for _, g := range gossips {
		if known[g.SiteID].site.Name != g.SiteName && g.SiteName != string(g.SiteID) {
			names = append(names, g.SiteName)
		}
	}
	if len(names) == 0 {
		return nil, nil
	}
	var rows []SiteRow
	err := tx.NewSelect().Model(&rows).Column("id", "name").Where("name IN ?", bun.Tuple(names)).
		WhereOr("id IN ?", bun.Tuple(names)).Order("id").Scan(ctx)
	if err != nil {
		return nil, err
	}
	used := map[string]federation.SiteID{}
	for _, r := range rows {
		used[r.Name] = r.ID
	}
	for _, r := range rows { // an ID has priority over a name
		used[string(r.ID)] = r.ID
	}
	return used, nil
}

// knownPeer holds the row of a peer and the row of the link to that peer while heartbeats are applied to them.
type knownPeer struct {
	site SiteRow
	link LinkRow
	// newSite and newLink are set if the row was just created and no heartbeat has been applied to it yet.
	newSite, newLink bool
	// dirty is set if the rows contain changes that are not in the database.
	dirty bool
	// needsView is set if the peer does not know this site's view of the link.
	needsView bool
}

// lockPeers locks and returns the rows of peers and of the links to them. It creates missing rows. The parameter peers
// must be sorted. To prevent deadlocks, all transactions lock sites before links, and both in the order of their IDs.
func lockPeers(ctx context.Context, tx bun.Tx, own federation.SiteID, peers []federation.SiteID,
	at time.Time) (map[federation.SiteID]*knownPeer, error) {
	made, err := insertMissingSites(ctx, tx, peers, at)
	if err != nil {
		return nil, err
	}
	var sites []SiteRow
	if err := sqldb.ForUpdate(tx.NewSelect().Model(&sites).Where("id IN ?", bun.Tuple(peers)).Order("id")).
		Scan(ctx); err != nil {
		return nil, err
	}
	if len(sites) < len(peers) { // to insert the row now would break the order of the locks
		return nil, fault.New(fault.Unavailable, "a site was forgotten while its heartbeat arrived")
	}
	known, ids := map[federation.SiteID]*knownPeer{}, make([]string, len(sites))
	for i, site := range sites {
		l := federation.NewLink(own, site.ID, at)
		known[site.ID] = &knownPeer{
			site: site, newSite: slices.Contains(made, string(site.ID)),
			link:    LinkRow{ID: l.ID, SiteA: l.SiteA, SiteB: l.SiteB, Status: l.Status, LastHeartbeatAt: sqldb.Stamp(at)},
			newLink: true,
		}
		ids[i] = l.ID
	}
	var links []LinkRow
	if err := sqldb.ForUpdate(tx.NewSelect().Model(&links).Where("id IN ?", bun.Tuple(ids)).Order("id")).
		Scan(ctx); err != nil {
		return nil, err
	}
	for _, l := range links {
		k := known[l.link().Peer(own)]
		k.link, k.newLink = l, false
	}
	// No other transaction creates these links at the same time, because it would first need the lock of the site.
	var missing []LinkRow
	for _, p := range peers {
		if k := known[p]; k.newLink {
			missing = append(missing, k.link)
		}
	}
	return known, sqldb.InsertAll(ctx, tx, missing, false, "", nil)
}

// insertMissingSites creates rows for unknown peers and returns their IDs. To prevent deadlocks, it runs before any row
// is locked, and it inserts the rows in the order of their IDs.
func insertMissingSites(ctx context.Context, tx bun.Tx, peers []federation.SiteID,
	at time.Time) (made []string, err error) {
	var there []federation.SiteID
	if err := tx.NewSelect().Model((*SiteRow)(nil)).Column("id").Where("id IN ?", bun.Tuple(peers)).
		Scan(ctx, &there); err != nil {
		return nil, err
	}
	var missing []SiteRow
	for _, p := range peers {
		if !slices.Contains(there, p) {
			missing = append(missing, SiteRow{ID: p, FirstSeenAt: sqldb.Stamp(at)})
		}
	}
	err = sqldb.InsertAll(ctx, tx, missing, true, "id", &made)
	return made, err
}

// apply updates both rows with one heartbeat.
func (k *knownPeer) apply(g federation.Gossip, own federation.SiteID, at time.Time,
	t federation.Thresholds) (result GossipResult) {
	row := SiteRow{
		ID: g.SiteID, Name: g.SiteName, Tier: g.Tier, Status: federation.Online, AgentsTotal: g.AgentsTotal,
		AgentsOnline: g.AgentsOnline, Version: g.SoftwareVersion, LastHeartbeatAt: sqldb.Stamp(at),
		HeartbeatSentAt: sqldb.Stamp(g.SentAt), FirstSeenAt: k.site.FirstSeenAt, Exchange: g.Exchange.OrDefault(),
		PassesFor: g.PassesFor, SharedAt: sqldb.Stamp(g.SharedAt), Heartbeats: g.Number, Hub: g.Hub,
		Policy:  sqldb.Document[*federation.PolicyState]{V: g.Policy},
		Sharing: sqldb.Document[*federation.SharingState]{V: g.Sharing},
		Roster:  sqldb.Document[*federation.RosterState]{V: g.Roster},
	}
	row.Problems.V = g.Problems
	var cause federation.Cause
	if g.Leaving {
		row.Status, row.Reason, cause = federation.Offline, federation.Leaving, federation.PeerLeaving
		// The last gossip before a shutdown does not contain these fields.
		row.PassesFor, row.Policy, row.Sharing, row.Roster = k.site.PassesFor, k.site.Policy, k.site.Sharing, k.site.Roster
	}
	if result.FirstSeen = k.newSite; !result.FirstSeen {
		last := federation.LastHeartbeat{Number: k.site.Heartbeats, Newest: k.site.newestSentAt()}
		// Compare the truncated times: otherwise a repeated heartbeat would seem newer than its stored copy.
		g.SentAt = row.HeartbeatSentAt.Time
		if !g.Follows(last) {
			return GossipResult{Stale: true}
		}
		row.Heartbeats = max(g.Number, last.Number)
		if last.Newest.After(g.SentAt) {
			row.NewestSentAt = sqldb.Stamp(last.Newest)
		}
		result.Exchanged = row.Exchange != k.site.Exchange || row.Tier != k.site.Tier ||
			!slices.Equal(row.PassesFor, k.site.PassesFor)
		if k.site.Status != row.Status {
			c := siteChange(row.ID, k.site.Status, row.Status, at, 0)
			c.Cause = cause
			result.Transitions = append(result.Transitions, c)
		}
	}
	wasRelayed := k.link.link().RelayedHere()
	k.link.LastHeartbeatAt, k.link.PeerView.V = sqldb.Stamp(at),
		g.View(own, k.link.PeerView.V, k.site.HeartbeatSentAt.Time)
	result.Rerouted = wasRelayed != k.link.link().RelayedHere()
	if k.link.Probe.V.IsOfOlderPeer() != (g.Reach == nil) {
		k.link.Probe.V.Reach = g.Reach // also if the peer is leaving
		result.Exchanged = !result.FirstSeen
	}
	if !g.Leaving {
		k.link.Probe.V.Reach = g.Reach
		k.link.PeerKeeps, k.needsView = !g.LinksSince.IsZero(), k.needsView || slices.Contains(g.Lacks, own)
	}
	if c, changed := k.link.judge(g.Leaving, at, t); changed && !k.newLink {
		result.Transitions = append(result.Transitions, c)
	}
	k.site, k.newSite, k.newLink, k.dirty = row, false, false, true
	return result
}

// DowngradeSilent worsens the status of each site and link whose last heartbeat is too old. It updates the causes of
// the links and returns all changes. It never improves a status. If several replicas call it at the same time, only one
// of them returns each change. The outbox gets an event for each change.
func (s Tables) DowngradeSilent(ctx context.Context, own federation.SiteID, at time.Time,
	t federation.Thresholds) ([]Change, error) {
	if err := s.correctFutureHeartbeats(ctx, at); err != nil {
		return nil, err
	}
	// This runs without a transaction because there is usually nothing to change. The updates below check that the rows
	// are still the same.
	old := sqldb.Stamp(at.Add(-t.Degraded))
	var sites []SiteRow
	if err := s.db.Reader.NewSelect().Model(&sites).Where("last_heartbeat_at <= ?", old).
		Where("status <> ?", federation.Offline).Order("id").Scan(ctx); err != nil {
		return nil, sqldb.Failed("reading silent sites", err)
	}
	var links []LinkRow
	if err := s.db.Reader.NewSelect().Model(&links).Where("last_heartbeat_at <= ?", old).
		Where("status <> ?", federation.Down).Order("id").Scan(ctx); err != nil {
		return nil, sqldb.Failed("reading silent links", err)
	}

	// Sites come before links, each by ID. RecordGossips locks in the same order, which prevents deadlocks.
	var due []downgrade
	for _, r := range sites {
		age := at.Sub(r.LastHeartbeatAt.Time)
		if to := t.Site(age); to != r.Status {
			due = append(due, downgrade{r.LastHeartbeatAt, "", siteChange(r.ID, r.Status, to, at, age)})
		}
	}
	for _, r := range links {
		cause := r.Cause
		if c, changed := r.judge(r.leaving(), at, t); changed && r.Status.Worse(federation.LinkStatus(c.From)) == r.Status {
			due = append(due, downgrade{r.LastHeartbeatAt, cause, c})
		}
	}
	if len(due) == 0 {
		return nil, nil
	}
	var changes []Change
	err := s.db.Write(ctx, "updating silent sites and links", func(ctx context.Context, tx bun.Tx) error {
		for _, d := range due {
			q := updateStatusTable(tx, d.Kind).Set("status = ?", d.To)
			if d.Kind == federation.LinkTransition {
				q = q.Set("cause = ?", d.Cause).Where("cause = ?", d.was)
			}
			won, err := sqldb.Changed(q.Where("id = ?", d.ID).Where("status = ?", d.From).
				Where("last_heartbeat_at = ?", d.heard).Exec(ctx))
			if err != nil {
				return err
			}
			if won {
				changes = append(changes, d.Change)
			}
		}
		return saveChanges(ctx, tx, own, at, changes)
	})
	if err != nil {
		return nil, err
	}
	return changes, nil
}

// correctFutureHeartbeats replaces heartbeat times that are in the future by the given time. Such times exist after the
// clock was set back. They would make a dead site look alive until the clock catches up. Small differences between the
// clocks of replicas are ignored.
func (s Tables) correctFutureHeartbeats(ctx context.Context, at time.Time) error {
	late := sqldb.Stamp(at.Add(federation.FreshEcho))
	for kind, table := range map[federation.EventKind]string{
		federation.SiteTransition: "sites", federation.LinkTransition: "links",
	} {
		var ids []string
		if err := s.db.Reader.NewSelect().Table(table).Column("id").Where("last_heartbeat_at > ?", late).
			Scan(ctx, &ids); err != nil {
			return sqldb.Failed("reading heartbeats from the future", err)
		}
		for _, id := range ids {
			// One row per transaction, which prevents deadlocks.
			if _, err := updateStatusTable(s.db.Writer, kind).Set("last_heartbeat_at = ?", sqldb.Stamp(at)).Where("id = ?", id).
				Where("last_heartbeat_at > ?", late).Exec(ctx); err != nil {
				return sqldb.Failed("correcting a heartbeat from the future", err)
			}
		}
	}
	return nil
}

// updateStatusTable starts an update of the table whose status changes have the given kind: sites or links.
func updateStatusTable(tx bun.IDB, kind federation.EventKind) *bun.UpdateQuery {
	if kind == federation.LinkTransition {
		return tx.NewUpdate().Table("links")
	}
	return tx.NewUpdate().Table("sites")
}

// downgrade is a change to a worse status that is yet to be written. It is written only if no newer heartbeat has
// arrived and the cause of the link is still the same.
type downgrade struct {
	heard sqldb.Timestamp
	was   federation.Cause // previous cause of the link
	Change
}

func siteChange(id federation.SiteID, from, to federation.SiteStatus, at time.Time, age time.Duration) Change {
	return Change{federation.SiteTransition, transition(string(id), string(from), string(to), at, age)}
}

func linkChange(id string, from, to federation.LinkStatus, cause federation.Cause, at time.Time,
	age time.Duration) Change {
	t := transition(id, string(from), string(to), at, age)
	t.Cause = cause
	return Change{federation.LinkTransition, t}
}

func transition(id, from, to string, at time.Time, age time.Duration) federation.Transition {
	return federation.Transition{ID: id, From: from, To: to, At: sqldb.Stamp(at).Time, HeartbeatAgeSeconds: age.Seconds()}
}

// outgoing returns the outbox message with the event of a change.
func (c Change) outgoing(own federation.SiteID) outboxdb.Outgoing {
	return outboxdb.EventMessage(own, federation.Event{Kind: c.Kind, At: c.At, Transition: &c.Transition}, c.ID, c.To)
}

// firstSeenEvent returns the outbox message with the event that a peer's gossip arrived for the first time.
func firstSeenEvent(own, peer federation.SiteID, at time.Time) outboxdb.Outgoing {
	return outboxdb.EventMessage(own, federation.Event{Kind: federation.SiteSeen, At: sqldb.Stamp(at).Time, SiteID: peer},
		string(peer))
}
