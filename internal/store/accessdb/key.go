package accessdb

import (
	"context"
	"database/sql"
	"errors"
	"strings"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/restrictiondb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// usedEvery is the shortest interval between two updates of the time at which a key was last used. It avoids a write
// for each request.
const usedEvery = time.Minute

type keyRow struct {
	bun.BaseModel `bun:"table:api_keys,alias:k"`
	ID            string                   `bun:"id,pk"`
	Hash          string                   `bun:"hash"`
	Name          string                   `bun:"name"`
	Scopes        sqldb.List[access.Scope] `bun:"scopes"`
	CreatedBy     string                   `bun:"created_by"`
	CreatedByName string                   `bun:"created_by_name"`
	CreatedAt     sqldb.Timestamp          `bun:"created_at"`
	ExpiresAt     sqldb.Timestamp          `bun:"expires_at"`
	RevokedAt     sqldb.Timestamp          `bun:"revoked_at"`
	LastUsedAt    sqldb.Timestamp          `bun:"last_used_at"`
	IssuedIn      suspension               `bun:"issued_in"`
}

func (r keyRow) key() access.Key {
	return access.Key{
		ID: r.ID, Name: r.Name, Scopes: r.Scopes, CreatedBy: r.CreatedBy, CreatedAt: r.CreatedAt.Time,
		ExpiresAt: r.ExpiresAt.Pointer(), RevokedAt: r.RevokedAt.Pointer(), LastUsedAt: r.LastUsedAt.Pointer(),
		CreatedByName: r.CreatedByName,
	}
}

// CreateKey stores a key with the hash of its secret.
func (s Tables) CreateKey(ctx context.Context, k access.Key, hash string) error {
	row := keyRow{
		ID: k.ID, Hash: hash, Name: k.Name, Scopes: k.Scopes, CreatedBy: k.CreatedBy, CreatedByName: k.CreatedByName,
		CreatedAt: sqldb.Stamp(k.CreatedAt), ExpiresAt: sqldb.StampOf(k.ExpiresAt),
	}
	return s.db.Write(ctx, "storing the key "+k.ID, func(ctx context.Context, tx bun.Tx) (err error) {
		if row.IssuedIn, err = currentSuspension(ctx, tx); err != nil {
			return err
		}
		_, err = tx.NewInsert().Model(&row).Exec(ctx)
		return err
	})
}

// Key returns a key and the hash of its secret.
func (s Tables) Key(ctx context.Context, id string) (k access.Key, hash string, err error) {
	row := keyRow{ID: id}
	if err := s.db.Reader.NewSelect().Model(&row).WherePK().Scan(ctx); err != nil {
		return k, "", unknownKey(id, err)
	}
	return row.key(), row.Hash, nil
}

func unknownKey(id string, err error) error {
	if errors.Is(err, sql.ErrNoRows) {
		return fault.New(fault.NotFound, "there is no key %q at this site", id)
	}
	return sqldb.Failed("reading the key "+id, err)
}

// Keys returns a page of the keys, newest first.
func (s Tables) Keys(ctx context.Context, p federation.Page) (federation.List[access.Key], error) {
	current, err := currentSuspension(ctx, s.db.Reader)
	if err != nil {
		return federation.List[access.Key]{}, err
	}
	var rows []keyRow
	err = s.db.Reader.NewSelect().Model(&rows).OrderExpr("created_at DESC, id").Scan(ctx)
	keys, found := make([]access.Key, len(rows)), false
	for i, r := range rows {
		keys[i] = r.key()
		keys[i].Suspended = current.blocks(r.IssuedIn) && !onlyRaises(keys[i])
	}
	page := federation.PageOf(keys, p, func(k access.Key) string { return k.ID },
		func(k access.Key, position string) bool {
			before := found // whether the key at the position came before
			found = found || k.ID == position
			return before
		})
	return page, sqldb.Failed("listing the keys", err)
}

// KeysCreatedBy returns the valid keys that a person has created, also by means of another of their keys.
func KeysCreatedBy(ctx context.Context, tx bun.IDB, personID string, at time.Time) (keys []access.Key, err error) {
	var rows []keyRow
	err = tx.NewSelect().Model(&rows).Order("created_at", "id").Scan(ctx)
	creators := map[string]bool{personID: true}
	for _, r := range rows {
		_, by, _ := strings.Cut(r.CreatedBy, " ")
		if creators[r.ID] = creators[by]; creators[by] && r.key().Good(at) == nil {
			keys = append(keys, r.key())
		}
	}
	return keys, err
}

// UseKey records that a key was used, at most once per minute.
func (s Tables) UseKey(ctx context.Context, k access.Key, at time.Time) error {
	if k.LastUsedAt != nil && at.Sub(*k.LastUsedAt).Abs() < usedEvery {
		return nil
	}
	_, err := s.db.Writer.NewUpdate().Model((*keyRow)(nil)).Set("last_used_at = ?", sqldb.Stamp(at)).
		Where("id = ?", k.ID).Where("last_used_at IS NULL OR last_used_at < ? OR last_used_at > ?", sqldb.Stamp(at),
		sqldb.Horizon(at, usedEvery)).Exec(ctx)
	return sqldb.Failed("recording the use of the key "+k.ID, err)
}

// RevokeKey revokes a key and deletes its sessions. If the key is already revoked, the time of the revocation does not
// change.
func (s Tables) RevokeKey(ctx context.Context, id string, at time.Time) (k access.Key, err error) {
	row := keyRow{ID: id}
	err = s.db.Write(ctx, "revoking the key "+id, func(ctx context.Context, tx bun.Tx) error {
		isNew, err := Revoke(ctx, tx, id, at)
		if err != nil {
			return err
		}
		if err := tx.NewSelect().Model(&row).WherePK().Scan(ctx); err != nil {
			return unknownKey(id, err)
		}
		if !isNew {
			return nil
		}
		return restrictiondb.Record(ctx, tx, restrictiondb.KeyAPIKey+id, struct{}{}, at)
	})
	return row.key(), err
}

// Revoke revokes a key and deletes its sessions. isNew is false if the key does not exist or was revoked before.
func Revoke(ctx context.Context, tx bun.IDB, id string, at time.Time) (isNew bool, err error) {
	isNew, err = sqldb.Changed(tx.NewUpdate().Model(&keyRow{ID: id}).Set("revoked_at = ?", sqldb.Stamp(at)).WherePK().
		Where("revoked_at IS NULL").Exec(ctx))
	if err == nil {
		_, err = tx.NewDelete().Model((*sessionRow)(nil)).Where("key_id = ?", id).Exec(ctx)
	}
	return isNew, err
}

// RecordRevocations records each revoked key as a restriction.
func RecordRevocations(ctx context.Context, tx bun.IDB, at time.Time) error {
	var ids []string
	if err := tx.NewSelect().Model((*keyRow)(nil)).Column("id").Where("revoked_at IS NOT NULL").
		Scan(ctx, &ids); err != nil {
		return err
	}
	for _, id := range ids {
		if err := restrictiondb.Record(ctx, tx, restrictiondb.KeyAPIKey+id, struct{}{}, at); err != nil {
			return err
		}
	}
	return nil
}

type sessionRow struct {
	bun.BaseModel `bun:"table:sessions,alias:s"`
	Hash          string          `bun:"hash,pk"`
	KeyID         string          `bun:"key_id"`
	CreatedAt     sqldb.Timestamp `bun:"created_at"`
	ExpiresAt     sqldb.Timestamp `bun:"expires_at"`
}

// OpenSession stores a session that was opened with a key.
func (s Tables) OpenSession(ctx context.Context, hash, keyID string, at, until time.Time) error {
	row := sessionRow{Hash: hash, KeyID: keyID, CreatedAt: sqldb.Stamp(at), ExpiresAt: sqldb.Stamp(until)}
	return s.db.Write(ctx, "opening a session", func(ctx context.Context, tx bun.Tx) error {
		_, err := tx.NewInsert().Model(&row).Exec(ctx)
		return err
	})
}

// Session returns the API key with which a session was opened, and when the session ends. The error is Unauthorized if
// the session is suspended.
func (s Tables) Session(ctx context.Context, hash string) (k access.Key, until time.Time, err error) {
	err = s.db.Read(ctx, "reading a session", func(ctx context.Context, tx bun.Tx) error {
		session := sessionRow{Hash: hash}
		err := tx.NewSelect().Model(&session).WherePK().Scan(ctx)
		if errors.Is(err, sql.ErrNoRows) {
			return fault.New(fault.NotFound, "the session does not exist")
		}
		if err != nil {
			return err
		}
		row := keyRow{ID: session.KeyID}
		if err := tx.NewSelect().Model(&row).WherePK().Scan(ctx); err != nil {
			return err
		}
		k, until = row.key(), session.ExpiresAt.Time
		return checkSuspension(ctx, tx, row.IssuedIn)
	})
	return k, until, err
}

type issuerSessionRow struct {
	bun.BaseModel `bun:"table:issuer_sessions,alias:i"`
	Hash          string                   `bun:"hash,pk"`
	Subject       string                   `bun:"subject"`
	Name          string                   `bun:"name"`
	Scopes        sqldb.List[access.Scope] `bun:"scopes"`
	CreatedAt     sqldb.Timestamp          `bun:"created_at"`
	ExpiresAt     sqldb.Timestamp          `bun:"expires_at"`
	IssuedIn      suspension               `bun:"issued_in"`
}

func (r issuerSessionRow) principal() access.Principal {
	return access.Principal{Kind: access.KindSession, ID: r.Subject, Name: r.Name, Scopes: r.Scopes}
}

// OpenIssuerSession stores a session of a user who has no account: the OIDC issuer or a command has vouched for them.
func (s Tables) OpenIssuerSession(ctx context.Context, hash string, p access.Principal, at, until time.Time) error {
	row := issuerSessionRow{
		Hash: hash, Subject: p.ID, Name: p.Name, Scopes: p.Scopes, CreatedAt: sqldb.Stamp(at), ExpiresAt: sqldb.Stamp(until),
	}
	return s.db.Write(ctx, "opening a session", func(ctx context.Context, tx bun.Tx) (err error) {
		if row.IssuedIn, err = currentSuspension(ctx, tx); err != nil {
			return err
		}
		person := issuerPersonRow{Subject: p.ID, Name: p.Name, SignedInAt: row.CreatedAt, IsViewer: !canWork(p.Scopes)}
		if _, err := tx.NewInsert().Model(&person).On("CONFLICT (subject) DO UPDATE").
			Set("name = EXCLUDED.name, signed_in_at = EXCLUDED.signed_in_at, is_viewer = EXCLUDED.is_viewer").
			Exec(ctx); err != nil {
			return err
		}
		_, err = tx.NewInsert().Model(&row).Exec(ctx)
		return err
	})
}

// IssuerSession returns the user of a session that was opened through the OIDC issuer, and when the session ends.
// The error is Unauthorized if the session is suspended.
func (s Tables) IssuerSession(ctx context.Context, hash string) (p access.Principal, until time.Time, err error) {
	row := issuerSessionRow{Hash: hash}
	err = s.db.Reader.NewSelect().Model(&row).WherePK().Scan(ctx)
	if errors.Is(err, sql.ErrNoRows) {
		return p, until, fault.New(fault.NotFound, "the session does not exist")
	}
	if err == nil {
		err = checkSuspension(ctx, s.db.Reader, row.IssuedIn)
	}
	return row.principal(), row.ExpiresAt.Time, sqldb.Failed("reading a session", err)
}

// CloseSession deletes a session of any kind, if it exists. A restore does not undo this.
func (s Tables) CloseSession(ctx context.Context, hash string) error {
	return s.db.Write(ctx, "closing a session", func(ctx context.Context, tx bun.Tx) error {
		return closeSessions(ctx, tx, time.Now(), hash)
	})
}

// closeSessions deletes sessions, and records a restriction for each that existed.
func closeSessions(ctx context.Context, tx bun.IDB, at time.Time, hashes ...string) error {
	var closed []string
	for _, hash := range hashes {
		if existed, err := DeleteSession(ctx, tx, hash); err != nil {
			return err
		} else if existed {
			closed = append(closed, hash)
		}
	}
	for _, hash := range closed { // the lock of the restrictions comes last
		if err := restrictiondb.Record(ctx, tx, restrictiondb.KeySession+hash, struct{}{}, at); err != nil {
			return err
		}
	}
	return nil
}

// DeleteSession deletes a session of any kind, and reports whether it existed.
func DeleteSession(ctx context.Context, tx bun.IDB, hash string) (bool, error) {
	n, err := sqldb.DeleteInOrder(ctx,
		tx.NewDelete().Model((*sessionRow)(nil)).Where("hash = ?", hash),
		tx.NewDelete().Model((*issuerSessionRow)(nil)).Where("hash = ?", hash),
		tx.NewDelete().Model((*personSessionRow)(nil)).Where("hash = ?", hash),
	)
	return n > 0, err
}

// DeleteSessions deletes the sessions that ended before the given time and returns their number. It also deletes those
// that began after it, by a clock that was ahead, because they would last too long. Old attempts to sign in and old
// names from the identity provider go too.
func (s Tables) DeleteSessions(ctx context.Context, before time.Time) (n int64, err error) {
	ended := bun.SafeQuery("expires_at < ? OR created_at > ?", sqldb.Stamp(before), sqldb.Horizon(before, time.Minute))
	err = s.db.Write(ctx, "deleting expired sessions", func(ctx context.Context, tx bun.Tx) error {
		deleted, err := sqldb.DeleteInOrder(ctx,
			tx.NewDelete().Model((*sessionRow)(nil)).Where("?", ended),
			tx.NewDelete().Model((*issuerSessionRow)(nil)).Where("?", ended),
			tx.NewDelete().Model((*personSessionRow)(nil)).Where("?", ended),
		)
		if n = int64(deleted); err != nil {
			return err
		}
		_, err = sqldb.DeleteInOrder(ctx,
			tx.NewDelete().Model((*attemptRow)(nil)).Where("since < ?", sqldb.Stamp(before.Add(-attemptWindow))),
			tx.NewDelete().Model((*issuerPersonRow)(nil)).Where("signed_in_at < ?", sqldb.Stamp(before.Add(-issuerPersonAge))),
		)
		return err
	})
	return n, err
}
