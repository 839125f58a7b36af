package logsync

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/sharing/audience"
	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/audiencedb"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// audiences has what decides about the entries that sites forward in place of their origin.
type audiences struct {
	statements map[federation.SiteID]audience.Statement
	ofAlerts   map[string]*federation.AlertAudience // by dedup hash
	// former contains the statement of each alert from before a rebuild of its origin, by dedup hash.
	former map[string]audience.Statement
}

// audiencesOf reads the statements and audiences for the given entries.
func audiencesOf(ctx context.Context, tx bun.IDB, rows []logdb.Row) (a audiences, err error) {
	a = audiences{
		map[federation.SiteID]audience.Statement{}, map[string]*federation.AlertAudience{}, map[string]audience.Statement{},
	}
	var hashes []string
	for _, r := range rows {
		hashes = append(hashes, federation.ReplayHash(r.AboutSite, r.AboutID))
		if _, isRead := a.statements[r.AboutSite]; !isRead {
			if a.statements[r.AboutSite], err = audiencedb.Statement(ctx, tx, r.AboutSite); err != nil {
				return a, err
			}
		}
	}
	if len(hashes) == 0 {
		return a, nil
	}
	rebuilt, err := meshdb.ReadRebuilds(ctx, tx)
	if err != nil {
		return a, err
	}
	former := map[federation.SiteID]audience.Statement{}
	for site, r := range rebuilt {
		if former[site], err = audiencedb.WithoutRevoked(ctx, tx, r.Statement); err != nil {
			return a, err
		}
	}
	var alerts []alertdb.Row
	err = tx.NewSelect().Model(&alerts).Column("dedup_hash", "tracking", "origin_site", "created_at").
		Where("dedup_hash IN ?", bun.Tuple(sqldb.Distinct(hashes))).Scan(ctx)
	for _, r := range alerts {
		a.ofAlerts[r.DedupHash] = r.Tracking.V.Audience
		if origin := r.OriginSite; origin != nil && rebuilt.IsFormerAlert(*origin, r.CreatedAt.Time) {
			a.former[r.DedupHash] = former[*origin]
		}
	}
	return a, err
}

// isFormer reports whether an entry is about an alert from before a rebuild of its origin.
func (a audiences) isFormer(r logdb.Row) bool {
	_, ok := a.former[federation.ReplayHash(r.AboutSite, r.AboutID)]
	return ok
}

func (a audiences) forward(r logdb.Row, from, to federation.SiteID) bool {
	hash := federation.ReplayHash(r.AboutSite, r.AboutID)
	if former, ok := a.former[hash]; ok {
		return to != r.AboutSite && former.ForwardsEntry(r.Entry(), a.ofAlerts[hash], from, to)
	}
	return a.statements[r.AboutSite].ForwardsEntry(r.Entry(), a.ofAlerts[hash], from, to)
}

// forwardedOffers returns the next entries that this site offers in place of their origin. A peer gets only those that
// it cannot have from the origin, so that the restart of a site causes little traffic.
func forwardedOffers(ctx context.Context, tx bun.IDB, own, peer federation.SiteID, q EntriesRequest,
	upto int64) (offers []offer, err error) {
	if q.Reader == nil {
		return nil, nil
	}
	var rows []logdb.Row
	err = tx.NewSelect().Model(&rows).Where("forward_position BETWEEN ? AND ?", q.After+1, upto).
		Where("forward_position > 0").Order("forward_position").Limit(logPageRows).Scan(ctx)
	if err != nil || len(rows) == 0 {
		return nil, err
	}
	all, err := audiencesOf(ctx, tx, rows)
	if err != nil {
		return nil, err
	}
	mustErase, err := logdb.HasNewErasures(ctx, tx)
	for _, r := range rows {
		hasIt := r.Site == peer || q.Reader.HasRead(r.AboutSite, r.OriginPosition) ||
			r.AboutSite == peer && (r.OriginPosition > 0 || r.Site == own)
		o := offer{Row: r, position: r.ForwardPosition}
		o.isForPeer = !hasIt && q.Reader.Accepts(r.Entry()) && all.forward(r, own, peer)
		o.isDeferred = o.isForPeer && r.Kind != federation.EntryErasure && (mustErase || !q.IsCaughtUp)
		offers = append(offers, o)
	}
	return offers, err
}

// updateReader sets the reader of a peer, which may be nil. If the peer has pinned a key or was upgraded, the entries
// that it has skipped are offered again.
func updateReader(ctx context.Context, tx bun.IDB, row *logdb.PeerRow, r *audience.Reader) error {
	was := row.Reader.V
	row.Reader.V = *cmp.Or(r, &audience.Reader{})
	pinned := slices.DeleteFunc(slices.Collect(maps.Keys(row.Reader.V.Sites)), was.Knows)
	if len(pinned) == 0 || row.Sent == 0 {
		return nil
	}
	return logdb.ResetForwarded(ctx, tx, "about_site IN ? OR site IN ?", bun.Tuple(pinned), bun.Tuple(pinned))
}

// forwardsFile returns a function that reports whether a site may give the file of the entries to another one, because
// the origin of its alert is away or was rebuilt.
func forwardsFile(ctx context.Context, tx bun.IDB, p audience.Presence,
	rows []logdb.Row) (func(from, to federation.SiteID) bool, error) {
	all, err := audiencesOf(ctx, tx, rows)
	rows = slices.DeleteFunc(slices.Clone(rows), func(r logdb.Row) bool {
		return !slices.Contains(p.Away, r.AboutSite) && !all.isFormer(r)
	})
	return func(from, to federation.SiteID) bool {
		return slices.ContainsFunc(rows, func(r logdb.Row) bool { return all.forward(r, from, to) })
	}, err
}

// MayForwardFile reports whether this site may give a file to a peer in place of an origin that is away.
func (s Tables) MayForwardFile(ctx context.Context, own, peer federation.SiteID, sum string) (may bool, err error) {
	err = s.db.Read(ctx, "looking for the audience of a file", func(ctx context.Context, tx bun.Tx) error {
		rows, err := entriesNaming(ctx, tx, sum)
		if err != nil {
			return err
		}
		p, err := audiencedb.ReadPresence(ctx, tx, own)
		if err != nil {
			return err
		}
		forwards, err := forwardsFile(ctx, tx, p, rows)
		may = err == nil && forwards(own, peer)
		return err
	})
	return may, err
}

// Needs returns for each origin what the given peers may lack, according to their last requests and heartbeats.
func (s Tables) Needs(ctx context.Context, own federation.SiteID,
	origins, peers []federation.SiteID) (needs []audience.Need, _ error) {
	const doing, wholeLog = "reading the progress of the peers", 1 << 62
	var rows []logdb.PeerRow
	err := s.db.Reader.NewSelect().Model(&rows).Column("peer", "reader").Where("?", sqldb.In("peer", peers)).Scan(ctx)
	if err != nil {
		return nil, sqldb.Failed(doing, err)
	}
	links, err := meshdb.New(s.db).LinksTo(ctx, own, peers)
	if err != nil {
		return nil, err
	}
	absentAt := map[federation.SiteID]map[federation.SiteID]int64{} // by peer, unless its version does not say
	for _, l := range links {
		if l.Probe.Reach != nil {
			absentAt[l.Peer(own)] = l.Probe.Reach.Absent
		}
	}
	for _, origin := range origins {
		statement, err := audiencedb.Statement(ctx, s.db.Reader, origin)
		if err != nil {
			return nil, sqldb.Failed(doing, err)
		}
		n := audience.Need{Origin: origin, Read: wholeLog, ReadByAll: wholeLog}
		if len(absentAt) == len(peers) {
			n.Reached = reachedByAll(origin, absentAt)
		}
		for _, r := range rows {
			read, isReported := absentAt[r.Peer][origin]
			if !isReported {
				read = r.Reader.V.Sites[origin].Read
			}
			// A peer without the key learns from its next request that it lacks it.
			n.ReadByAll = min(n.ReadByAll, read)
			if _, isNamed := statement.Peers[r.Peer]; isNamed && r.Reader.V.Knows(origin) {
				n.Read = min(n.Read, read)
			}
		}
		needs = append(needs, n)
	}
	return needs, nil
}

// reachedByAll returns the peers that miss an origin too, and that no other peer misses.
func reachedByAll(origin federation.SiteID,
	absentAt map[federation.SiteID]map[federation.SiteID]int64) (reached []federation.SiteID) {
	missed := map[federation.SiteID]int64{}
	for _, absent := range absentAt {
		maps.Copy(missed, absent)
	}
	for peer, absent := range absentAt {
		_, isMissed := missed[peer]
		if _, forwards := absent[origin]; forwards && !isMissed {
			reached = append(reached, peer)
		}
	}
	return reached
}
