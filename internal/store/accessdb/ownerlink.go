package accessdb

import (
	"context"
	"database/sql"
	"errors"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/restrictiondb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// UseOwnerLink replaces the link of an owner with a session, and returns its principal. The link is stored as a
// session of [Tables.OpenIssuerSession]. The error is Unauthorized if it is unknown, used or expired.
func (s Tables) UseOwnerLink(ctx context.Context, linkHash, sessionHash string,
	at, until time.Time) (p access.Principal, err error) {
	err = s.db.Write(ctx, "using the link of an owner", func(ctx context.Context, tx bun.Tx) error {
		var row issuerSessionRow
		err := tx.NewUpdate().Model(&row).
			Set("hash = ?, created_at = ?, expires_at = ?", sessionHash, sqldb.Stamp(at), sqldb.Stamp(until)).
			Where("hash = ? AND expires_at > ?", linkHash, sqldb.Stamp(at)).Returning("?Columns").Scan(ctx)
		if errors.Is(err, sql.ErrNoRows) {
			return fault.New(fault.Unauthorized, "the link was used or has expired: `auroramesh console` prints a new one")
		}
		if err != nil {
			return err
		}
		if err := checkSuspension(ctx, tx, row.IssuedIn); err != nil {
			return err
		}
		p = row.principal()
		access.ChangeRecordOf(ctx).SetPrincipal(p)
		return restrictiondb.Record(ctx, tx, restrictiondb.KeySession+linkHash, struct{}{}, at)
	})
	return p, err
}
