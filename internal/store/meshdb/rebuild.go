package meshdb

import (
	"context"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/mesh/rebuild"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

type unconfirmedRow struct {
	bun.BaseModel `bun:"table:unconfirmed_keys,alias:uk"`
	Site          federation.SiteID `bun:"site,pk"`
	Key           string            `bun:"key"`
}

// UnconfirmedKeys returns the new keys of rebuilt peers that an administrator has yet to pin.
func (s Tables) UnconfirmedKeys(ctx context.Context) (map[federation.SiteID]string, error) {
	var rows []unconfirmedRow
	err := s.db.Reader.NewSelect().Model(&rows).Scan(ctx)
	keys := map[federation.SiteID]string{}
	for _, r := range rows {
		keys[r.Site] = r.Key
	}
	return keys, sqldb.Failed("reading the keys of rebuilt sites", err)
}

// SaveUnconfirmed adds a key to [Tables.UnconfirmedKeys], until it is pinned, or the site is unpinned.
func SaveUnconfirmed(ctx context.Context, tx bun.IDB, site federation.SiteID, key string) error {
	_, err := tx.NewInsert().Model(&unconfirmedRow{Site: site, Key: key}).On("CONFLICT (site) DO UPDATE").
		Set("key = EXCLUDED.key").Exec(ctx)
	return err
}

// DeleteUnconfirmed removes the key of a site from [Tables.UnconfirmedKeys] without pinning it.
func (s Tables) DeleteUnconfirmed(ctx context.Context, site federation.SiteID) error {
	return sqldb.Failed("deleting the unconfirmed key of "+string(site), deleteUnconfirmed(ctx, s.db.Writer, site, ""))
}

// deleteUnconfirmed deletes the unconfirmed key of a site if it is the given one, or if that is empty.
func deleteUnconfirmed(ctx context.Context, tx bun.IDB, site federation.SiteID, key string) error {
	_, err := tx.NewDelete().Model(&unconfirmedRow{Site: site}).WherePK().Where("? IN ('', key)", key).Exec(ctx)
	return err
}

type rebuildRow struct {
	bun.BaseModel `bun:"table:rebuilt_sites,alias:rb"`
	Site          federation.SiteID                `bun:"site,pk"`
	Key           string                           `bun:"key"`
	At            sqldb.Timestamp                  `bun:"at"`
	FormerKeys    sqldb.Document[[]string]         `bun:"former_keys"`
	Statement     sqldb.Document[federation.Entry] `bun:"statement"`
}

// Rebuilds returns the confirmed rebuilds of peers.
func (s Tables) Rebuilds(ctx context.Context) (rebuild.Sites, error) {
	all, err := ReadRebuilds(ctx, s.db.Reader)
	return all, sqldb.Failed("reading the rebuilt sites", err)
}

// ReadRebuilds is [Tables.Rebuilds] within a transaction.
func ReadRebuilds(ctx context.Context, tx bun.IDB) (rebuild.Sites, error) {
	var rows []rebuildRow
	err := tx.NewSelect().Model(&rows).Scan(ctx)
	all := rebuild.Sites{}
	for _, r := range rows {
		all[r.Site] = rebuild.Site{Key: r.Key, At: r.At.Time, FormerKeys: r.FormerKeys.V, Statement: r.Statement.V}
	}
	return all, err
}

// IsFormerOrigin reports whether the origin of an alert that was stored at the given time has since been retired or
// rebuilt. A rebuild counts before its key is pinned.
func IsFormerOrigin(ctx context.Context, tx bun.IDB, origin federation.SiteID, storedAt time.Time) (bool, error) {
	for _, q := range []*bun.SelectQuery{
		tx.NewSelect().Model(&revokedRow{Site: origin}).WherePK().Where("retired"),
		tx.NewSelect().Model(&unconfirmedRow{Site: origin}).WherePK(),
	} {
		if exists, err := q.Exists(ctx); err != nil || exists {
			return exists, err
		}
	}
	rebuilt, err := ReadRebuilds(ctx, tx)
	return rebuilt.IsFormerAlert(origin, storedAt), err
}

// SaveRebuild stores the rebuild of a peer, and reports whether it is new.
func SaveRebuild(ctx context.Context, tx bun.IDB, peer federation.SiteID, r rebuild.Site) (bool, error) {
	row := rebuildRow{Site: peer, Key: r.Key, At: sqldb.Stamp(r.At)}
	row.FormerKeys.V, row.Statement.V = r.FormerKeys, r.Statement
	return sqldb.Changed(tx.NewInsert().Model(&row).On("CONFLICT (site) DO UPDATE").
		Set("key = EXCLUDED.key, at = EXCLUDED.at, former_keys = EXCLUDED.former_keys, statement = EXCLUDED.statement").
		Where("rb.key <> EXCLUDED.key").Exec(ctx))
}
