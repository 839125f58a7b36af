package upkeep

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
	"uuid"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/admin/activity"
	"github.com/auroramesh/auroramesh/internal/alert/assignment"
	"github.com/auroramesh/auroramesh/internal/store/accessdb"
	"github.com/auroramesh/auroramesh/internal/store/casedb"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/internal/store/workdb"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// ChangePerson changes the role of a person of the site own, or removes them. If they cannot work any more, the same
// transaction frees their open alerts, cases and tasks. If they lose rights, the account has the field Released.
func (s Tables) ChangePerson(ctx context.Context, own federation.SiteID, c accessdb.RoleChange,
	at time.Time) (access.Account, error) {
	return accessdb.ChangeRole(ctx, s.db, c, at,
		func(ctx context.Context, tx bun.Tx, a *access.Account, to access.Role) (err error) {
			a.Released = new(access.Release)
			if a.Released.Keys, err = accessdb.KeysCreatedBy(ctx, tx, a.ID, at); err != nil || !access.OnlyReads(to.Scopes()) {
				return err
			}
			return releaseWork(ctx, tx, assignment.Person{Name: a.Name, Site: own}, a.Released, at)
		})
}

// restorePerson repeats a change of a person that the database has lost, and frees their work as that change did.
func restorePerson(ctx context.Context, tx bun.Tx, own federation.SiteID, id string, state accessdb.PersonState,
	at time.Time) error {
	was, err := accessdb.RestorePerson(ctx, tx, id, state)
	if err != nil || was.ID == "" || was.Role == state.Role || !access.OnlyReads(state.Role.Scopes()) {
		return err
	}
	return releaseWork(ctx, tx, assignment.Person{Name: was.Name, Site: own}, new(access.Release), at)
}

func releaseWork(ctx context.Context, tx bun.Tx, p assignment.Person, r *access.Release, at time.Time) error {
	// A command that has only DATABASE_URL assumes the default ID. It must not write entries in the name of that site.
	var candidates []federation.SiteID
	if err := tx.NewSelect().Model((*meshdb.SiteRow)(nil)).Column("id").
		Where("id NOT IN (?)", tx.NewSelect().Model((*logdb.PeerRow)(nil)).Column("peer")).
		Scan(ctx, &candidates); err != nil {
		return err
	}
	switch {
	case len(candidates) == 0, slices.Contains(candidates, p.Site):
	case len(candidates) == 1:
		p.Site = candidates[0]
	default:
		r.Warnings = append(r.Warnings, fmt.Sprintf("Their work stays assigned, because FEDERATION_SITE_ID %q does not "+
			"fit the database. The query owner:%q finds their alerts.", p.Site, p.Name))
		return nil
	}
	return logdb.WithHead(ctx, tx, func(head *logdb.Head) error {
		among, err := openAssignments(ctx, tx, p.Site)
		if err != nil {
			return err
		}
		alerts, err := logdb.ReleaseAlerts(ctx, tx, head, p, among, at)
		if r.Alerts = len(alerts); err != nil {
			return err
		}
		cases, withTasks, err := casedb.Release(ctx, tx, head, p, r, at)
		if err != nil {
			return err
		}
		return errors.Join(auditAlso(ctx, tx, activity.UnassignAlert, alerts),
			auditAlso(ctx, tx, activity.UnassignCase, cases), auditAlso(ctx, tx, activity.UnassignTask, withTasks))
	})
}

// openAssignments selects the entries with the owners of unfinished alerts, or of all alerts during a storm.
func openAssignments(ctx context.Context, tx bun.IDB, own federation.SiteID) (sqldb.Condition, error) {
	all := bun.SafeQuery("kind = ?", federation.EntryOwner)
	ids, areFew, err := workdb.Unfinished(ctx, tx, own, federation.MaxCountedAlerts)
	if err != nil || !areFew {
		return all, err
	}
	return bun.SafeQuery("about_id IN (?) AND (?) IS TRUE",
		workdb.Among(tx, ids).ColumnExpr("COALESCE(origin_alert_id, id)"), all), nil
}

// idsPerRecord is the number of objects that one audit record names.
const idsPerRecord = 1000

// auditAlso records a further effect of the request that ctx serves, if its transaction is audited.
func auditAlso(ctx context.Context, tx bun.Tx, a access.Activity, ids []string) error {
	record := access.ChangeRecordOf(ctx)
	if !record.Pending() {
		return nil
	}
	var entries []access.Entry
	for some := range slices.Chunk(ids, idsPerRecord) {
		e := record.Entry()
		e.ID, e.Activity = uuid.New().String(), a.Of(some...)
		entries = append(entries, e)
	}
	_, err := sqldb.AppendAudit(ctx, tx, entries)
	return err
}
