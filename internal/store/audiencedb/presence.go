package audiencedb

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/sharing/audience"
	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// reached selects the peers for which [audience.IsAway] is false.
func reached(tx bun.IDB, own federation.SiteID) *bun.SelectQuery {
	return tx.NewSelect().Model((*meshdb.LinkRow)(nil)).
		ColumnExpr("CASE WHEN site_a = ? THEN site_b ELSE site_a END", own).
		Where("status = ? OR cause IN ?", federation.Healthy, bun.Tuple(audience.HarmlessCauses()))
}

// ReadPresence is [Tables.Presence] within a transaction.
func ReadPresence(ctx context.Context, tx bun.IDB, own federation.SiteID) (p audience.Presence, err error) {
	q := tx.NewSelect().Model((*StatementRow)(nil)).ColumnExpr("site, site IN (?)", reached(tx, own)).
		Where("site <> ?", own).Order("site")
	err = sqldb.ReadRows(q.Rows(ctx))(func(scan func(...any) error) error {
		var site federation.SiteID
		var isPresent bool
		err := scan(&site, &isPresent)
		if isPresent {
			p.Present = append(p.Present, site)
		} else {
			p.Away = append(p.Away, site)
		}
		return err
	})
	return p, err
}

// Presence returns which origins are away.
func (s Tables) Presence(ctx context.Context, own federation.SiteID) (audience.Presence, error) {
	p, err := ReadPresence(ctx, s.db.Reader, own)
	return p, sqldb.Failed("looking for sites that are away", err)
}

// Absent returns the origins that are away for more than a moment. The result next is the time after which a further
// one will be, or 0.
func (s Tables) Absent(ctx context.Context, own federation.SiteID, p audience.Presence,
	now time.Time) (absent []federation.SiteID, next time.Duration, err error) {
	links, err := meshdb.New(s.db).LinksTo(ctx, own, p.Away)
	absent = slices.Clone(p.Away)
	for _, l := range links {
		if left := audience.UntilAbsent(l, now); left > 0 {
			absent = slices.DeleteFunc(absent, func(s federation.SiteID) bool { return s == l.Peer(own) })
			next = min(cmp.Or(next, left), left)
		}
	}
	return absent, next, err
}

// AsReader returns what this site has of the sites whose keys it has pinned.
//
// A site with a pinned key is unknown if it was forgotten, retired or rebuilt. Or it was lost before this site joined,
// and an administrator has pinned its key.
func (s Tables) AsReader(ctx context.Context) (audience.Reader, error) {
	r := audience.Reader{Sites: map[federation.SiteID]audience.Progress{}, KnowsRecalls: true}
	q := s.db.Reader.NewSelect().TableExpr("trusted_keys AS k").
		ColumnExpr("k.site, COALESCE(lp.read_upto, 0), COALESCE(st.number, 0)").
		ColumnExpr("s.id IS NULL AND (COALESCE(st.forgotten, FALSE) OR k.pinned_by = ? AND k.site NOT IN "+
			"(SELECT site FROM revoked_sites WHERE retired AND st.site IS NOT NULL))", federation.FirstSeen).
		Join("LEFT JOIN log_peers AS lp ON lp.peer = k.site").Join("LEFT JOIN sites AS s ON s.id = k.site").
		Join("LEFT JOIN audience_statements AS st ON st.site = k.site")
	err := sqldb.ReadRows(q.Rows(ctx))(func(scan func(...any) error) error {
		var site federation.SiteID
		var p audience.Progress
		err := scan(&site, &p.Read, &p.Statement, &p.IsForgotten)
		r.Sites[site] = p
		return err
	})
	return r, sqldb.Failed("reading the positions in the logs of the peers", err)
}

// SilentSince returns the time of the last heartbeat for each peer that this site does not reach.
func SilentSince(ctx context.Context, tx bun.IDB, own federation.SiteID) (map[federation.SiteID]time.Time, error) {
	var rows []meshdb.SiteRow
	err := tx.NewSelect().Model(&rows).Column("id", "last_heartbeat_at").Where("id NOT IN (?)", reached(tx, own)).Scan(ctx)
	since := map[federation.SiteID]time.Time{}
	for _, r := range rows {
		since[r.ID] = r.LastHeartbeatAt.Time
	}
	return since, err
}
