package accessdb

import (
	"context"
	"slices"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/admin/people"
	"github.com/auroramesh/auroramesh/internal/store/restrictiondb"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// suspension identifies a hold during which older credentials do not work. It is the start of the hold in microseconds
// since 1970, or 0 for none. Each credential stores the suspension in which it was issued. These values are compared
// only for equality, so that a wrong clock does not affect access.
type suspension int64

func currentSuspension(ctx context.Context, tx bun.IDB) (suspension, error) {
	holds, err := restrictiondb.Holds(ctx, tx)
	if since := people.SuspendedSince(holds); !since.IsZero() {
		return suspension(since.UnixMicro()), err
	}
	return 0, err
}

// blocks reports whether a credential is suspended.
func (s suspension) blocks(issuedIn suspension) bool { return s != 0 && s != issuedIn }

// checkSuspension returns an Unauthorized error if a credential is suspended.
func checkSuspension(ctx context.Context, tx bun.IDB, issuedIn suspension) error {
	current, err := currentSuspension(ctx, tx)
	if err == nil && current.blocks(issuedIn) {
		return fault.New(fault.Unauthorized, "access is suspended after a restore, until an administrator runs "+
			"auroramesh sharing resume on the machine of the site")
	}
	return err
}

func onlyRaises(k access.Key) bool { return slices.Equal(k.Scopes, []access.Scope{access.AlertsRaise}) }

// CheckKeySuspension returns an Unauthorized error if a hold suspends a key. A key that only raises alerts is never
// suspended, because the site would miss the alerts of its sensors.
func (s Tables) CheckKeySuspension(ctx context.Context, k access.Key) error {
	if onlyRaises(k) {
		return nil
	}
	row := keyRow{ID: k.ID}
	if err := s.db.Reader.NewSelect().Model(&row).Column("issued_in").WherePK().Scan(ctx); err != nil {
		return unknownKey(k.ID, err)
	}
	return checkSuspension(ctx, s.db.Reader, row.IssuedIn)
}

// CloseSuspendedSessions closes the sessions that a hold suspends, because their sign-outs may be lost.
func CloseSuspendedSessions(ctx context.Context, tx bun.IDB, at time.Time) error {
	current, err := currentSuspension(ctx, tx)
	if err != nil || current == 0 {
		return err
	}
	var hashes []string
	if err := tx.NewRaw(`SELECT hash FROM issuer_sessions WHERE issued_in <> ?0
		UNION ALL SELECT s.hash FROM sessions s JOIN api_keys k ON k.id = s.key_id WHERE k.issued_in <> ?0
		UNION ALL SELECT s.hash FROM person_sessions s JOIN people p ON p.id = s.person_id WHERE p.issued_in <> ?0`,
		current).Scan(ctx, &hashes); err != nil {
		return err
	}
	return closeSessions(ctx, tx, at, hashes...)
}
