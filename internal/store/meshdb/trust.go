package meshdb

import (
	"context"
	"database/sql"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/restrictiondb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

type trustRow struct {
	bun.BaseModel `bun:"table:trusted_keys,alias:k"`
	Site          federation.SiteID   `bun:"site,pk"`
	Key           string              `bun:"key"`
	PinnedBy      federation.PinnedBy `bun:"pinned_by"`
	PinnedAt      sqldb.Timestamp     `bun:"pinned_at"`
	RefusedReason string              `bun:"refused_reason"`
	RefusedKey    string              `bun:"refused_key"`
	RefusedAt     sqldb.Timestamp     `bun:"refused_at"`
}

func (r trustRow) trusted(own federation.SiteID) federation.TrustedKey {
	t := federation.TrustedKey{
		Site: r.Site, Local: r.Site == own, Key: r.Key, PinnedBy: r.PinnedBy, PinnedAt: r.PinnedAt.Time,
	}
	if !r.RefusedAt.IsZero() {
		t.Refused = &federation.KeyRefusal{Reason: r.RefusedReason, Key: r.RefusedKey, At: r.RefusedAt.Time}
	}
	return t
}

// TrustedKeys returns all pinned keys, sorted by site.
func (s Tables) TrustedKeys(ctx context.Context, own federation.SiteID) ([]federation.TrustedKey, error) {
	var rows []trustRow
	if err := s.db.Reader.NewSelect().Model(&rows).Order("site").Scan(ctx); err != nil {
		return nil, sqldb.Failed("listing the pinned keys", err)
	}
	keys := make([]federation.TrustedKey, len(rows))
	for i, r := range rows {
		keys[i] = r.trusted(own)
	}
	return keys, nil
}

// TrustedKey returns the pinned key of a site. The error is NotFound if no key is pinned.
func (s Tables) TrustedKey(ctx context.Context, site federation.SiteID) (string, error) {
	var key string
	err := s.db.Reader.NewSelect().Model((*trustRow)(nil)).Column("key").Where("site = ?", site).Scan(ctx, &key)
	if errors.Is(err, sql.ErrNoRows) {
		return "", fault.New(fault.NotFound, "no key is pinned for %s", site)
	}
	return key, sqldb.Failed("reading the pinned key of "+string(site), err)
}

// TrustedKeysOf returns the pinned keys of the given sites. Sites without a pinned key are omitted.
func (s Tables) TrustedKeysOf(ctx context.Context, sites []federation.SiteID) (map[federation.SiteID]string, error) {
	keys := make(map[federation.SiteID]string, len(sites))
	if len(sites) == 0 {
		return keys, nil
	}
	var rows []trustRow
	if err := s.db.Reader.NewSelect().Model(&rows).Column("site", "key").Where("site IN ?", bun.Tuple(sites)).
		Scan(ctx); err != nil {
		return nil, sqldb.Failed("reading pinned keys", err)
	}
	for _, r := range rows {
		keys[r.Site] = r.Key
	}
	return keys, nil
}

// PinFirstSeen pins the keys of sites that have no pinned key yet. The parameter heard contains the first key that was
// seen from each site. The result contains the pinned keys of the same sites. If several callers pin a key for the same
// site, the first caller succeeds.
func (s Tables) PinFirstSeen(ctx context.Context, heard map[federation.SiteID]string,
	at time.Time) (map[federation.SiteID]string, error) {
	sites := slices.Sorted(maps.Keys(heard)) // a fixed order prevents deadlocks
	rows := make([]trustRow, len(sites))
	for i, site := range sites {
		rows[i] = trustRow{Site: site, Key: heard[site], PinnedBy: federation.FirstSeen, PinnedAt: sqldb.Stamp(at)}
	}
	err := s.db.Write(ctx, "pinning the keys of sites", func(ctx context.Context, tx bun.Tx) error {
		return sqldb.InsertAll(ctx, tx, rows, true, "", nil)
	})
	if err != nil {
		return nil, err
	}
	return s.TrustedKeysOf(ctx, sites)
}

// PinKey replaces the pinned key of a site on request of an administrator. It also deletes what is stored about the
// last message that was rejected because of its key.
func (s Tables) PinKey(ctx context.Context, own, site federation.SiteID, key string,
	at time.Time) (federation.TrustedKey, error) {
	row := trustRow{Site: site, Key: key, PinnedBy: federation.Administrator, PinnedAt: sqldb.Stamp(at)}
	err := s.db.Write(ctx, "pinning the key of "+string(site), func(ctx context.Context, tx bun.Tx) error {
		if err := SetPin(ctx, tx, site, key, at); err != nil {
			return err
		}
		return restrictiondb.Record(ctx, tx, restrictiondb.KeyPin+string(site), key, at)
	})
	if err == nil { // the peers may have entries of this site, which only this key proves
		err = logdb.New(s.db).ReadLogsAgain(ctx)
	}
	return row.trusted(own), err
}

// SetPin replaces the pinned key of a site for an administrator. With an empty key, it deletes the pinned one.
func SetPin(ctx context.Context, tx bun.IDB, site federation.SiteID, key string, at time.Time) error {
	if err := errors.Join(keepFormerKey(ctx, tx, site, key), deleteUnconfirmed(ctx, tx, site, key)); err != nil {
		return err
	}
	row := trustRow{Site: site, Key: key, PinnedBy: federation.Administrator, PinnedAt: sqldb.Stamp(at)}
	if key == "" {
		_, err := tx.NewDelete().Model(&row).WherePK().Exec(ctx)
		return err
	}
	_, err := tx.NewInsert().Model(&row).On("CONFLICT (site) DO UPDATE").
		Set("key = EXCLUDED.key").Set("pinned_by = EXCLUDED.pinned_by").Set("pinned_at = EXCLUDED.pinned_at").
		Set("refused_reason = EXCLUDED.refused_reason").Set("refused_key = EXCLUDED.refused_key").
		Set("refused_at = EXCLUDED.refused_at").Exec(ctx)
	return err
}

// RecordPins records each key that an administrator has pinned as a restriction.
func RecordPins(ctx context.Context, tx bun.IDB, at time.Time) error {
	var rows []trustRow
	if err := tx.NewSelect().Model(&rows).Where("pinned_by = ?", federation.Administrator).Scan(ctx); err != nil {
		return err
	}
	for _, r := range rows {
		if err := restrictiondb.Record(ctx, tx, restrictiondb.KeyPin+string(r.Site), r.Key, at); err != nil {
			return err
		}
	}
	return nil
}

// formerKeyRow is a key that was pinned for a site before its current one.
type formerKeyRow struct {
	bun.BaseModel `bun:"table:former_keys,alias:fk"`
	Site          federation.SiteID `bun:"site,pk"`
	Key           string            `bun:"key,pk"`
}

// keepFormerKey stores the pinned key of a site that the given key replaces, because it proves who wrote older entries
// of the site log.
func keepFormerKey(ctx context.Context, tx bun.IDB, site federation.SiteID, next string) error {
	_, err := tx.NewRaw("INSERT INTO former_keys (site, key) SELECT site, key FROM trusted_keys WHERE site = ? AND key <> ? ON CONFLICT DO NOTHING",
		site, next).Exec(ctx)
	return err
}

// KeysOf returns the pinned key and all former keys of each site.
func (s Tables) KeysOf(ctx context.Context, sites []federation.SiteID) (map[federation.SiteID][]string, error) {
	keys := map[federation.SiteID][]string{}
	if len(sites) == 0 {
		return keys, nil
	}
	var rows []trustRow
	in := bun.Tuple(sites)
	err := s.db.Reader.NewSelect().Model((*trustRow)(nil)).Column("site", "key").Where("site IN ?", in).
		UnionAll(s.db.Reader.NewSelect().Model((*formerKeyRow)(nil)).Column("site", "key").Where("site IN ?", in)).
		Scan(ctx, &rows)
	for _, r := range rows {
		keys[r.Site] = append(keys[r.Site], r.Key)
	}
	return keys, sqldb.Failed("reading the keys of sites", err)
}

// UnpinKey deletes the pinned key of a site, so that the next key that is seen from the site is pinned. The error is
// NotFound if no key is pinned.
func (s Tables) UnpinKey(ctx context.Context, own, site federation.SiteID) (federation.TrustedKey, error) {
	var row trustRow
	err := s.db.Write(ctx, "unpinning the key of "+string(site), func(ctx context.Context, tx bun.Tx) error {
		if err := errors.Join(keepFormerKey(ctx, tx, site, ""), deleteUnconfirmed(ctx, tx, site, "")); err != nil {
			return err
		}
		err := tx.NewDelete().Model(&row).Where("site = ?", site).Returning("?Columns").Scan(ctx)
		if errors.Is(err, sql.ErrNoRows) {
			return fault.New(fault.NotFound, "no key is pinned for %s", site)
		}
		if err != nil {
			return err
		}
		return restrictiondb.Record(ctx, tx, restrictiondb.KeyPin+string(site), "", row.PinnedAt.Time)
	})
	return row.trusted(own), err
}

// RecordKeyRejection stores that a message in the name of a site was rejected, if the site has a pinned key. It also
// stores the time of the rejection in the link to that site, because the rejection explains why no heartbeat arrives.
func (s Tables) RecordKeyRejection(ctx context.Context, own, site federation.SiteID, r federation.KeyRefusal) error {
	return s.db.Write(ctx, "recording a rejected key of "+string(site), func(ctx context.Context, tx bun.Tx) error {
		known, err := sqldb.Changed(tx.NewUpdate().Model((*trustRow)(nil)).Set("refused_reason = ?", r.Reason).
			Set("refused_key = ?", r.Key).Set("refused_at = ?", sqldb.Stamp(r.At)).Where("site = ?", site).Exec(ctx))
		if err != nil || !known || site == own {
			return err
		}
		link := LinkRow{ID: federation.LinkID(own, site)}
		err = sqldb.ForUpdate(tx.NewSelect().Model(&link).WherePK()).Scan(ctx)
		if errors.Is(err, sql.ErrNoRows) {
			return nil
		}
		if err != nil {
			return err
		}
		link.Probe.V.KeyRefusedAt = sqldb.Stamp(r.At).Time
		_, err = tx.NewUpdate().Model(&link).Column("probe").WherePK().Exec(ctx)
		return err
	})
}
