package meshdb

import (
	"context"
	"slices"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/restrictiondb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Roster is the signed roster of a site, with the facts from it that queries need. The zero value stands for no roster.
type Roster struct {
	ID      string              `json:"id"`
	Number  int                 `json:"number"`
	Signed  string              `json:"signed"`
	Standby federation.SiteID   `json:"standby"`
	Revoked []federation.SiteID `json:"revoked"`
	// ValidUntil is the end of the certificate of this site.
	ValidUntil time.Time `json:"valid_until"`
}

type rosterRow struct {
	bun.BaseModel `bun:"table:roster,alias:ro"`
	One           int                                    `bun:"one,pk"`
	State         sqldb.Document[federation.RosterState] `bun:"state"`
	Standby       federation.SiteID                      `bun:"standby"`
	Signed        string                                 `bun:"signed"`
}

type revokedRow struct {
	bun.BaseModel `bun:"table:revoked_sites,alias:rv"`
	Site          federation.SiteID `bun:"site,pk"`
	Retired       bool              `bun:"retired"`
}

// SignedRoster returns [Roster.Signed] of the stored roster, and its state.
func (s Tables) SignedRoster(ctx context.Context) (string, federation.RosterState, error) {
	row := rosterRow{One: 1}
	err := s.db.Reader.NewSelect().Model(&row).WherePK().Scan(ctx)
	return row.Signed, row.State.V, sqldb.Failed("reading the roster", err)
}

// RosterState returns the state of the stored roster.
func (s Tables) RosterState(ctx context.Context) (federation.RosterState, error) {
	row := rosterRow{One: 1}
	err := s.db.Reader.NewSelect().Model(&row).Column("state").WherePK().Scan(ctx)
	return row.State.V, sqldb.Failed("reading the state of the roster", err)
}

// RevokedSites returns the peers that the roster revokes, in order.
func (s Tables) RevokedSites(ctx context.Context) ([]federation.SiteID, error) {
	all, err := ReadRevoked(ctx, s.db.Reader)
	return all, sqldb.Failed("reading the revoked sites", err)
}

// ReadRevoked is [Tables.RevokedSites] within a transaction.
func ReadRevoked(ctx context.Context, tx bun.IDB) (all []federation.SiteID, err error) {
	err = tx.NewSelect().Model((*revokedRow)(nil)).Column("site").Scan(ctx, &all)
	slices.Sort(all)
	return all, err
}

// RetiredSites returns the revoked sites that this site has deleted because the roster retires them.
func (s Tables) RetiredSites(ctx context.Context) (all []federation.SiteID, err error) {
	err = s.db.Reader.NewSelect().Model((*revokedRow)(nil)).Column("site").Where("retired").Scan(ctx, &all)
	return all, sqldb.Failed("reading the retired sites", err)
}

// MarkRetired adds a revoked site to [Tables.RetiredSites].
func MarkRetired(ctx context.Context, tx bun.IDB, site federation.SiteID) error {
	return sqldb.Update(ctx, tx, &revokedRow{Site: site, Retired: true})
}

// ReplaceRoster stores a roster, unless the stored one has another ID than old. A change of the revoked sites and the
// removal of a standby are restrictions. Other changes are not, so that their loss in a restore needs no person.
func (s Tables) ReplaceRoster(ctx context.Context, old string, r Roster, at time.Time) error {
	return s.withRoster(ctx, old, func(ctx context.Context, tx bun.Tx, was rosterRow) error {
		revoked, err := ReadRevoked(ctx, tx)
		if err != nil {
			return err
		}
		if err := SetRoster(ctx, tx, r); err != nil {
			return err
		}
		if slices.Equal(revoked, r.Revoked) && (was.Standby == "" || was.Standby == r.Standby) {
			return nil
		}
		return restrictiondb.Record(ctx, tx, restrictiondb.KeyRoster, r, at)
	})
}

// SetRoster stores a roster, which is then neither enforced nor applied.
func SetRoster(ctx context.Context, tx bun.IDB, r Roster) error {
	row := rosterRow{One: 1, Standby: r.Standby, Signed: r.Signed}
	row.State.V = federation.RosterState{ID: r.ID, Number: r.Number, ValidUntil: r.ValidUntil}
	if err := sqldb.Update(ctx, tx, &row); err != nil {
		return err
	}
	kept := bun.Tuple(append([]federation.SiteID{""}, r.Revoked...)) // they stay retired
	if _, err := tx.NewDelete().Model((*revokedRow)(nil)).Where("site NOT IN ?", kept).Exec(ctx); err != nil {
		return err
	}
	for _, site := range r.Revoked {
		if _, err := tx.NewInsert().Model(&revokedRow{Site: site}).On("CONFLICT DO NOTHING").Exec(ctx); err != nil {
			return err
		}
	}
	return nil
}

// ChangeRosterState lets change edit the state of the stored roster, if it has the given ID.
func (s Tables) ChangeRosterState(ctx context.Context, id string, change func(*federation.RosterState)) error {
	return s.withRoster(ctx, id, func(ctx context.Context, tx bun.Tx, row rosterRow) error {
		change(&row.State.V)
		return sqldb.Update(ctx, tx, &row)
	})
}

// withRoster locks the stored roster, and calls write if it has the given ID.
func (s Tables) withRoster(ctx context.Context, id string, write func(context.Context, bun.Tx, rosterRow) error) error {
	return s.db.Write(ctx, "storing the roster", func(ctx context.Context, tx bun.Tx) error {
		row := rosterRow{One: 1}
		if err := sqldb.ForUpdate(tx.NewSelect().Model(&row).WherePK()).Scan(ctx); err != nil || row.State.V.ID != id {
			return err
		}
		return write(ctx, tx, row)
	})
}
