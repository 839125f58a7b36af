package archive

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/app/sitedb"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/sitestore"
	"github.com/auroramesh/auroramesh/internal/admin/people"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/restrictiondb"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// The migrations that have added the restrictions, and the suspension of access.
const (
	restrictionsMigration = "0043_restrictions"
	suspensionMigration   = "0060_suspended_access"
)

// Access says who can use a restored site.
type Access int

// The states of access after a restore.
const (
	AccessUnused    Access = iota // the database was kept, or has neither people nor API keys
	AccessCurrent                 // the replaced database had all later changes
	AccessSuspended               // later changes are unknown, so the site has a hold
	AccessOfBackup                // later changes are unknown, but a backup up to version 0.4.0 must work at once
)

// replaced contains the restrictions of the database that a restore replaces.
type replaced struct {
	restrictions []restrictiondb.Restriction
	isSuspended  bool // so it may lack changes itself
}

// readReplaced reads the present database without migrating it. The result is empty if none exists.
func (p *Plan) readReplaced(ctx context.Context) (r replaced, err error) {
	last, err := lastMigration(ctx, p.settings)
	if err != nil && !fault.Is(err, fault.NotFound) {
		return r, err
	}
	if last < restrictionsMigration {
		return r, nil
	}
	st, err := store.Open(ctx, p.settings.DatabaseURL)
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, st.Close()) }()
	holds, err := st.Holds(ctx)
	if err != nil {
		return r, err
	}
	all, err := st.Restrictions(ctx)
	if err != nil {
		return r, err
	}
	return replaced{all, !people.SuspendedSince(holds).IsZero()}, nil
}

// prepareDatabase migrates the restored database, and keeps the old restrictions. It ignores an interruption,
// because a second restore would not find these restrictions.
func (p *Plan) prepareDatabase(ctx context.Context, old replaced, now time.Time,
	bar *output.Progress) (a Access, err error) {
	ctx = context.WithoutCancel(ctx)
	if _, err := sitedb.Migrate(ctx, p.settings, sitestore.InLines(bar)); err != nil {
		return a, err
	}
	err = sitedb.With(ctx, p.settings, func(st *store.Store) (err error) {
		a, err = p.keepRestrictions(ctx, st, old, now)
		return err
	})
	return a, err
}

// keepRestrictions applies the restrictions of the replaced database to the restored one. It suspends access unless the
// replaced database has continued the history of the backup.
func (p *Plan) keepRestrictions(ctx context.Context, st *store.Store, old replaced, now time.Time) (Access, error) {
	newest, err := st.NewestRestriction(ctx)
	if err != nil {
		return AccessUnused, err
	}
	isSameSite := p.was.ID == p.backup.Site && !p.displace
	continues := slices.ContainsFunc(old.restrictions, func(r restrictiondb.Restriction) bool {
		return r.Number == newest
	})
	if isSameSite || continues {
		for _, r := range old.restrictions {
			r.Sequence = 0 // the site compares it with JetStream at its start
			if _, err := st.ImportRestriction(ctx, p.backup.Site, r, now); err != nil {
				return AccessUnused, err
			}
		}
	}
	holds, err := st.Holds(ctx)
	if err != nil {
		return AccessUnused, err
	}
	if !people.SuspendedSince(holds).IsZero() { // a new hold also suspends the credentials from the hold in the backup
		if _, err = st.SetHold(ctx, federation.HoldRestored, false, now); err == nil {
			_, err = st.SetHold(ctx, federation.HoldRestored, true, now)
		}
		return AccessSuspended, err
	}
	switch isUsed, err := hasCredentials(ctx, st, now); {
	case err != nil || !isUsed:
		return AccessUnused, err
	case continues && !old.isSuspended:
		return AccessCurrent, nil
	case p.backup.Migration < suspensionMigration && !old.isSuspended:
		return AccessOfBackup, nil
	}
	_, err = st.SetHold(ctx, federation.HoldRestored, true, now)
	return AccessSuspended, err
}

// hasCredentials reports whether a site has people, API keys or users of single sign-on.
func hasCredentials(ctx context.Context, st *store.Store, now time.Time) (bool, error) {
	keys, err := st.Keys(ctx, federation.Page{Limit: 1})
	if err != nil {
		return false, err
	}
	known, err := st.Colleagues(ctx, now)
	return keys.Total > 0 || known.HasAccounts || len(known.Names) > 0, err
}
