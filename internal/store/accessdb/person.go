package accessdb

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"slices"
	"time"
	"uuid"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/admin/people"
	"github.com/auroramesh/auroramesh/internal/store/restrictiondb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/fault"
)

type personRow struct {
	bun.BaseModel `bun:"table:people,alias:pe"`
	ID            string          `bun:"id,pk"`
	Name          string          `bun:"name"`
	Folded        string          `bun:"folded"`
	Role          access.Role     `bun:"role"`
	Generation    string          `bun:"generation"`
	PasswordHash  string          `bun:"password_hash"`
	Factor        string          `bun:"factor"`
	Step          int64           `bun:"step"`
	LinkHash      string          `bun:"link_hash"`
	LinkExpiresAt sqldb.Timestamp `bun:"link_expires_at"`
	SignedInAt    sqldb.Timestamp `bun:"signed_in_at"`
	IssuedIn      suspension      `bun:"issued_in"` // of the last link
}

func (r *personRow) account() access.Account {
	return access.Account{
		ID: r.ID, Name: r.Name, Role: r.Role, HasPassword: r.PasswordHash != "", HasSecondFactor: r.Factor != "",
		LinkExpiresAt: r.LinkExpiresAt.Pointer(), SignedInAt: r.SignedInAt.Pointer(),
	}
}

// setCredentials begins a generation, in which no earlier password, second factor or link works.
func (r *personRow) setCredentials(generation string, c people.Credentials) {
	r.Generation, r.PasswordHash, r.Factor, r.Step = generation, c.PasswordHash, c.Factor, c.Step
	r.LinkHash, r.LinkExpiresAt = "", sqldb.Timestamp{}
}

// newLink replaces the credentials by a link.
func (r *personRow) newLink(at time.Time) access.AccountLink {
	secret := access.NewSession()
	r.setCredentials(uuid.New().String(), people.Credentials{})
	r.LinkHash, r.LinkExpiresAt = access.Hash(secret), sqldb.Stamp(at.Add(people.LinkLifetime))
	return access.AccountLink{Account: r.account(), Path: people.LinkPath + "?token=" + secret}
}

// PersonState is the restriction of a person. It contains nothing with which somebody could sign in or guess a
// password. A removed person has no role.
type PersonState struct {
	Role       access.Role `json:"role,omitempty"`
	Generation string      `json:"generation"`
}

// store updates a person, or deletes one without a role.
func (r *personRow) store(ctx context.Context, tx bun.IDB) error {
	if r.Role != "" {
		return sqldb.Update(ctx, tx, r)
	}
	_, err := tx.NewDelete().Model(r).WherePK().Exec(ctx)
	return err
}

// record stores a change so that a restore does not undo it.
func (r *personRow) record(ctx context.Context, tx bun.IDB, at time.Time) error {
	if err := r.store(ctx, tx); err != nil {
		return err
	}
	return restrictiondb.Record(ctx, tx, restrictiondb.KeyPerson+r.ID, PersonState{r.Role, r.Generation}, at)
}

// RestorePerson applies a change that the database has lost. If that has changed the credentials, the person needs a
// new link. It returns the account before the change, which is empty for an unknown person.
func RestorePerson(ctx context.Context, tx bun.IDB, id string, state PersonState) (was access.Account, _ error) {
	row := personRow{ID: id}
	if err := sqldb.ForUpdate(tx.NewSelect().Model(&row).WherePK()).Scan(ctx); errors.Is(err, sql.ErrNoRows) {
		return was, nil
	} else if err != nil {
		return was, err
	}
	was = row.account()
	if row.Role = state.Role; row.Generation != state.Generation {
		row.setCredentials(state.Generation, people.Credentials{})
	}
	if err := row.store(ctx, tx); err != nil {
		return was, err
	}
	return was, row.endSessions(ctx, tx)
}

func findPerson(ctx context.Context, q *bun.SelectQuery, name string) (row personRow, err error) {
	if err = sql.ErrNoRows; access.IsPersonName(name) {
		err = q.Model(&row).Where("folded = ?", access.FoldName(name)).Scan(ctx)
	}
	if errors.Is(err, sql.ErrNoRows) {
		err = fault.New(fault.NotFound, "there is no person %.100q at this site", name)
	}
	return row, err
}

// Accounts returns the people of the site by name.
func (s Tables) Accounts(ctx context.Context) (access.AccountList, error) {
	current, err := currentSuspension(ctx, s.db.Reader)
	if err != nil {
		return access.AccountList{}, err
	}
	var rows []personRow
	err = s.db.Reader.NewSelect().Model(&rows).Order("folded").Scan(ctx)
	all := access.AccountList{Items: make([]access.Account, len(rows))}
	for i, r := range rows {
		all.Items[i] = r.account()
		all.Items[i].Suspended = current.blocks(r.IssuedIn) && (r.PasswordHash != "" || r.LinkHash != "")
	}
	return all, sqldb.Failed("listing the people", err)
}

// AddPerson adds a person and returns their link. The error is Conflict if the name exists.
func (s Tables) AddPerson(ctx context.Context, n access.NewAccount, at time.Time) (access.AccountLink, error) {
	if err := n.Validate(); err != nil {
		return access.AccountLink{}, err
	}
	row := personRow{ID: uuid.New().String(), Name: n.Name, Folded: access.FoldName(n.Name), Role: n.Role}
	return row.newLink(at), s.db.Write(ctx, "adding a person", func(ctx context.Context, tx bun.Tx) (err error) {
		if row.IssuedIn, err = currentSuspension(ctx, tx); err != nil {
			return err
		}
		isNew, err := sqldb.Insert(ctx, tx, &row)
		if err == nil && !isNew {
			return fault.New(fault.Conflict, "a person with the name %q exists: choose another name, or reset this person", n.Name)
		}
		return err
	})
}

// ResetPerson replaces the password, the second factor and the sessions of a person by a new link.
func (s Tables) ResetPerson(ctx context.Context, name string, at time.Time) (link access.AccountLink, err error) {
	err = s.db.Write(ctx, "resetting a person", func(ctx context.Context, tx bun.Tx) error {
		row, err := findPerson(ctx, sqldb.ForUpdate(tx.NewSelect()), name)
		if err != nil {
			return err
		}
		if err := row.endSessions(ctx, tx); err != nil {
			return err
		}
		if row.IssuedIn, err = currentSuspension(ctx, tx); err != nil {
			return err
		}
		link = row.newLink(at)
		return row.record(ctx, tx, at)
	})
	return link, err
}

// SetRole changes the role of a person. A lower role ends their sessions. With keepAdmin, the error is Conflict if no
// administrator with a password would remain.
func (s Tables) SetRole(ctx context.Context, name string, to access.Role, keepAdmin bool,
	at time.Time) (access.Account, error) {
	return ChangeRole(ctx, s.db, RoleChange{Name: name, To: to, KeepAdmin: keepAdmin}, at, nil)
}

// RemovePerson deletes a person and their sessions. Their work stays assigned. For keepAdmin, see [Tables.SetRole].
func (s Tables) RemovePerson(ctx context.Context, name string, keepAdmin bool, at time.Time) (access.Account, error) {
	return ChangeRole(ctx, s.db, RoleChange{Name: name, Remove: true, KeepAdmin: keepAdmin}, at, nil)
}

// RoleChange gives a person another role, or removes them.
type RoleChange struct {
	Name      string
	To        access.Role
	Remove    bool
	KeepAdmin bool // see [Tables.SetRole]
}

// ChangeRole makes a change and returns the account, in which a removed person has their last role. If the person
// loses rights, the transaction also calls lowered with the new role, unless lowered is nil.
func ChangeRole(ctx context.Context, db *sqldb.DB, c RoleChange, at time.Time,
	lowered func(context.Context, bun.Tx, *access.Account, access.Role) error) (a access.Account, err error) {
	var to access.Role
	if !c.Remove {
		if to, err = access.ParseRole(string(c.To)); err != nil {
			return a, err
		}
	}
	err = db.Write(ctx, "changing a person", func(ctx context.Context, tx bun.Tx) error {
		var admins []personRow // locked, so that two of them cannot remove each other
		if err := sqldb.ForUpdate(tx.NewSelect().Model(&admins).Where("role = ?", access.RoleAdmin).
			Where("password_hash <> ''").Order("id")).Scan(ctx); err != nil {
			return err
		}
		row, err := findPerson(ctx, sqldb.ForUpdate(tx.NewSelect()), c.Name)
		if a = row.account(); err != nil || row.Role == to {
			return err
		}
		if c.KeepAdmin && len(admins) == 1 && admins[0].ID == row.ID {
			return fault.New(fault.Conflict, "the last administrator who can sign in is %s: add another one first, or "+
				"run `auroramesh people` on the machine of the site", row.Name)
		}
		if slices.Index(access.Roles, to) < slices.Index(access.Roles, row.Role) {
			if err := row.endSessions(ctx, tx); err != nil {
				return err
			}
			if lowered != nil {
				if err := lowered(ctx, tx, &a, to); err != nil {
					return err
				}
			}
		}
		row.Role, a.Role = to, cmp.Or(to, a.Role)
		return row.record(ctx, tx, at)
	})
	return a, err
}
