package accessdb

import (
	"context"
	"net/netip"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// Limits of the failed attempts to sign in. Many people can share an address.
const (
	attemptWindow                       = 15 * time.Minute
	attemptsPerName, attemptsPerAddress = 10, 50
)

type attemptRow struct {
	bun.BaseModel `bun:"table:sign_in_attempts,alias:sa"`
	Hash          string          `bun:"hash,pk"`
	Attempts      int             `bun:"attempts"`
	Since         sqldb.Timestamp `bun:"since"`
}

func nameHash(name string) string { return access.Hash("name " + access.FoldName(name)) }

// addressHash treats a network of IPv6 as one address, because a client can choose any address in it.
func addressHash(address string) string {
	if ip, err := netip.ParseAddr(address); err == nil && ip.Unmap().Is6() {
		address = netip.PrefixFrom(ip, 64).Masked().String()
	}
	return access.Hash("address " + address)
}

// CountAttempt counts an attempt to sign in, or returns a TooMany error. Call it before checking the password, so that
// concurrent attempts cannot exceed the limits. It does not matter whether the name exists.
func (s Tables) CountAttempt(ctx context.Context, name, address string, at time.Time) error {
	return s.db.Write(ctx, "counting an attempt to sign in", func(ctx context.Context, tx bun.Tx) error {
		if err := countAttempt(ctx, tx, addressHash(address), attemptsPerAddress, at); err != nil {
			return err
		}
		return countAttempt(ctx, tx, nameHash(name), attemptsPerName, at)
	})
}

func countAttempt(ctx context.Context, tx bun.Tx, hash string, limit int, at time.Time) error {
	row := attemptRow{Hash: hash, Since: sqldb.Stamp(at)}
	if _, err := tx.NewInsert().Model(&row).On("CONFLICT (hash) DO UPDATE").Set("attempts = sa.attempts"). // locks it
														Returning("attempts, since").Exec(ctx); err != nil {
		return err
	}
	if at.Sub(row.Since.Time).Abs() >= attemptWindow {
		row.Attempts, row.Since = 0, sqldb.Stamp(at)
	}
	if row.Attempts++; row.Attempts > limit {
		return fault.New(fault.TooMany, "too many failed attempts: try again at %s UTC, or ask an administrator for a "+
			"new link", row.Since.Add(attemptWindow+time.Minute).UTC().Format("15:04"))
	}
	return sqldb.Update(ctx, tx, &row)
}
