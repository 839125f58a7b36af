package accessdb

import (
	"context"
	"database/sql"
	"errors"
	"time"
	"uuid"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/admin/people"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/fault"
)

type personSessionRow struct {
	bun.BaseModel `bun:"table:person_sessions,alias:ps"`
	Hash          string          `bun:"hash,pk"`
	PersonID      string          `bun:"person_id"`
	CreatedAt     sqldb.Timestamp `bun:"created_at"`
	ExpiresAt     sqldb.Timestamp `bun:"expires_at"`
}

// NewSession is a session that a person opens.
type NewSession struct {
	Hash      string
	At, Until time.Time
}

// openSession adds a session, and forgets the failed attempts with the name. The caller stores the row.
func (r *personRow) openSession(ctx context.Context, tx bun.IDB, n NewSession) error {
	r.SignedInAt = sqldb.Stamp(n.At)
	if _, err := tx.NewDelete().Model(&attemptRow{Hash: nameHash(r.Name)}).WherePK().Exec(ctx); err != nil {
		return err
	}
	_, err := tx.NewInsert().Model(&personSessionRow{
		Hash: n.Hash, PersonID: r.ID, CreatedAt: r.SignedInAt, ExpiresAt: sqldb.Stamp(n.Until),
	}).Exec(ctx)
	return err
}

func (r *personRow) endSessions(ctx context.Context, tx bun.IDB) error {
	_, err := tx.NewDelete().Model((*personSessionRow)(nil)).Where("person_id = ?", r.ID).Exec(ctx)
	return err
}

func findLink(ctx context.Context, q *bun.SelectQuery, hash string, at time.Time) (row personRow, err error) {
	err = q.Model(&row).Where("link_hash = ?", hash).Where("link_expires_at > ?", sqldb.Stamp(at)).
		Where("link_expires_at < ?", sqldb.Horizon(at, people.LinkLifetime+time.Minute)).Scan(ctx)
	if errors.Is(err, sql.ErrNoRows) {
		err = fault.New(fault.NotFound, "this link was used, has expired or is incomplete: ask an administrator for a new one")
	}
	return row, err
}

// AccountOfLink returns the person whose valid link has a secret with this hash, or a NotFound error. The error is
// Unauthorized if the link is suspended.
func (s Tables) AccountOfLink(ctx context.Context, hash string, at time.Time) (access.Account, error) {
	row, err := findLink(ctx, s.db.Reader.NewSelect(), hash, at)
	if err == nil {
		err = checkSuspension(ctx, s.db.Reader, row.IssuedIn)
	}
	return row.account(), sqldb.Failed("reading a link", err)
}

// UseLink replaces a link by credentials and opens a session. Only one call succeeds; the others return NotFound.
func (s Tables) UseLink(ctx context.Context, hash string, c people.Credentials, n NewSession) error {
	return s.db.Write(ctx, "using a link", func(ctx context.Context, tx bun.Tx) error {
		row, err := findLink(ctx, sqldb.ForUpdate(tx.NewSelect()), hash, n.At)
		if err == nil {
			err = checkSuspension(ctx, tx, row.IssuedIn)
		}
		if err != nil {
			return err
		}
		if err := row.openSession(ctx, tx, n); err != nil {
			return err
		}
		row.setCredentials(uuid.New().String(), c)
		return row.record(ctx, tx, n.At)
	})
}

// Credentials returns a person with their secrets, or a NotFound error.
func (s Tables) Credentials(ctx context.Context, name string) (access.Account, people.Credentials, error) {
	row, err := findPerson(ctx, s.db.Reader.NewSelect(), name)
	return row.account(), people.Credentials{PasswordHash: row.PasswordHash, Factor: row.Factor, Step: row.Step},
		sqldb.Failed("reading a person", err)
}

// OpenPersonSession opens a session for a person whose credentials the caller has checked, and takes back the attempt
// of the address. The error is NotFound if they have changed since, or if the step of the code was used before. It
// is Unauthorized if they are suspended.
func (s Tables) OpenPersonSession(ctx context.Context, name, address string, checked people.Credentials,
	n NewSession) error {
	return s.db.Write(ctx, "opening a session", func(ctx context.Context, tx bun.Tx) error {
		row, err := acceptAttempt(ctx, tx, name, address, checked)
		if err != nil {
			return err
		}
		if err := row.openSession(ctx, tx, n); err != nil {
			return err
		}
		row.Step = checked.Step
		return row.store(ctx, tx)
	})
}

// ChangeCredentials is [Tables.OpenPersonSession] that also ends the other sessions of the person, and replaces their
// credentials by next. A restore does not bring the old ones back.
func (s Tables) ChangeCredentials(ctx context.Context, name, address string, checked, next people.Credentials,
	n NewSession) error {
	return s.db.Write(ctx, "changing credentials", func(ctx context.Context, tx bun.Tx) error {
		row, err := acceptAttempt(ctx, tx, name, address, checked)
		if err != nil {
			return err
		}
		if err := row.endSessions(ctx, tx); err != nil {
			return err
		}
		if err := row.openSession(ctx, tx, n); err != nil {
			return err
		}
		row.setCredentials(uuid.New().String(), next)
		return row.record(ctx, tx, n.At)
	})
}

// acceptAttempt locks a person whose checked credentials still work, and takes back the attempt of the address.
func acceptAttempt(ctx context.Context, tx bun.Tx, name, address string,
	checked people.Credentials) (personRow, error) {
	row, err := findPerson(ctx, sqldb.ForUpdate(tx.NewSelect()), name)
	if err != nil {
		return row, err
	}
	if row.PasswordHash != checked.PasswordHash || row.Factor != "" && checked.Step <= row.Step {
		return row, fault.New(fault.NotFound, "the credentials are outdated")
	}
	if err := checkSuspension(ctx, tx, row.IssuedIn); err != nil {
		return row, err
	}
	_, err = tx.NewUpdate().Model(&attemptRow{Hash: addressHash(address)}).WherePK().Set("attempts = attempts - 1").
		Exec(ctx)
	return row, err
}

// PersonSession returns the person of a session and its end, or a NotFound error. The error is Unauthorized if the
// session is suspended.
func (s Tables) PersonSession(ctx context.Context, hash string) (a access.Account, until time.Time, err error) {
	session, row := personSessionRow{Hash: hash}, personRow{}
	if err = s.db.Reader.NewSelect().Model(&session).WherePK().Scan(ctx); err == nil {
		err = s.db.Reader.NewSelect().Model(&row).Where("id = ?", session.PersonID).Scan(ctx)
	}
	if errors.Is(err, sql.ErrNoRows) {
		err = fault.New(fault.NotFound, "the session does not exist")
	}
	if err == nil {
		err = checkSuspension(ctx, s.db.Reader, row.IssuedIn)
	}
	return row.account(), session.ExpiresAt.Time, sqldb.Failed("reading a session", err)
}

// CheckRecentSignIn returns a Forbidden error unless a person has just opened the session with this hash, with their
// password or at the identity provider. The session of an API key never counts.
func (s Tables) CheckRecentSignIn(ctx context.Context, hash string, at time.Time) error {
	for _, q := range []*bun.SelectQuery{
		s.db.Reader.NewSelect().Model((*personSessionRow)(nil)), s.db.Reader.NewSelect().Model((*issuerSessionRow)(nil)),
	} {
		isRecent, err := q.Where("hash = ?", hash).Where("created_at > ?", sqldb.Stamp(at.Add(-people.RecentSignIn))).
			Exists(ctx)
		if err != nil || isRecent {
			return sqldb.Failed("reading a session", err)
		}
	}
	return fault.New(fault.Forbidden, "this needs a person who has signed in within the last %.0f minutes, and not "+
		"with an API key: sign in again, or use the command on the machine of the site", people.RecentSignIn.Minutes())
}
