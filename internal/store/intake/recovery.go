package intake

import (
	"context"
	"slices"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/internal/store/recoverydb"
	"github.com/auroramesh/auroramesh/internal/store/restrictiondb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// RecoverAlerts stores local alerts that a peer has returned, by the rules of [federation.Alert.Recover]. It returns
// how many of them were missing or changed. The transaction also contains the events about these alerts. The parameter
// own is this site, and stripped has the types of IOCs that the gate for the peer removes.
//
// No messages for the peers are needed, because reconciliation sends each peer the versions that it lacks.
func (s Tables) RecoverAlerts(ctx context.Context, own federation.SiteID, returned []federation.Record,
	at time.Time, stripped ...federation.IOCType) (n int, err error) {
	if len(returned) == 0 {
		return 0, nil
	}
	ids, abouts := make([]string, len(returned)), make([]string, len(returned))
	for i, r := range returned {
		ids[i], abouts[i] = r.Alert.ID, federation.AboutOf(own, r.Alert)
	}
	err = s.db.Piped(ctx, "recovering "+countAlerts(len(returned)), func(ctx context.Context, p *sqldb.Pipe) error {
		p.LockNewRecords() // a record may arrive at the same time
		tx, err := p.Flush(ctx)
		if err != nil {
			return err
		}
		var rows []alertdb.Row
		if err := sqldb.ForUpdate(tx.NewSelect().Model(&rows).Where("id IN ?", bun.Tuple(ids)).Order("id")).
			Scan(ctx); err != nil {
			return err
		}
		stored := make(map[string]alertdb.Row, len(rows))
		for _, r := range rows {
			stored[r.ID] = r
		}
		if err := extendErasures(ctx, tx, own, returned, abouts, at); err != nil {
			return err
		}
		erased, err := logdb.ErasedParts(ctx, tx, abouts)
		if err != nil {
			return err
		}
		restrictions, err := restrictiondb.NewestOf[federation.AlertRestriction](ctx, tx, restrictiondb.KeyAlert, ids)
		if err != nil {
			return err
		}
		n = 0
		var events []outboxdb.Outgoing
		for i, r := range returned {
			row, isStored := stored[r.Alert.ID]
			if restriction, ok := restrictions[r.Alert.ID]; ok && !isStored { // the peer may have missed it
				r.Alert = r.Alert.RestrictReturned(restriction, at)
			}
			if part := erased[abouts[i]]; part != "" && !isStored {
				r.Alert = r.Alert.Erase(part, at, at)
			}
			alert, isChanged := r.Alert, true
			if isStored {
				alert, isChanged = row.Alert().Recover(r.Alert, stripped...)
			}
			if !isChanged {
				continue
			}
			n++
			if isStored {
				err = updateRecovered(ctx, p, own, row, alert, at)
				events = append(events,
					outboxdb.EventMessage(own, federation.Event{Kind: federation.AlertUpdated, At: at, Alert: &alert}, alert.ID))
			} else {
				if err = alertdb.InsertRecovered(p, r, at); err == nil { // peers may have returned notes about the alert before
					err = logdb.OfferTimeline(ctx, p, federation.Alert{}, alert)
				}
				events = append(events, outboxdb.StoredMessages(own, at, []federation.Alert{alert})...)
			}
			if err != nil {
				return err
			}
			stored[alert.ID] = alertdb.RowOf(alert) // the peer may return an alert twice
		}
		return outboxdb.Add(p, outboxdb.Rows(ctx, at, events))
	})
	if err != nil {
		return 0, err
	}
	return n, nil
}

// extendErasures sends the peers the erasures of content that they have got; see [logdb.Extend]. The parameter abouts
// has the [federation.Entry.About] of each returned alert.
func extendErasures(ctx context.Context, tx bun.IDB, own federation.SiteID, returned []federation.Record,
	abouts []string, at time.Time) error {
	erasures, err := logdb.OwnErasuresSince(ctx, tx, own, time.Time{}, abouts...)
	if err != nil || len(erasures) == 0 {
		return err
	}
	state, err := recoverydb.ReadState(ctx, tx)
	if err != nil {
		return err
	}
	for _, e := range erasures {
		if !e.IsNeededByHolderOf(returned[slices.Index(abouts, e.About)].Alert, state.Last.NoticedAt) {
			continue
		}
		err := logdb.WithHead(ctx, tx, func(head *logdb.Head) error { return logdb.Extend(ctx, tx, head, e, at) })
		if err != nil {
			return err
		}
	}
	return nil
}

// updateRecovered replaces a stored alert by the version that a peer has returned.
func updateRecovered(ctx context.Context, p *sqldb.Pipe, own federation.SiteID, before alertdb.Row,
	after federation.Alert, at time.Time) error {
	tx, err := p.Flush(ctx)
	if err != nil {
		return err
	}
	change := alertdb.Change{Was: before, Now: after}
	if err := alertdb.Replace(ctx, tx, p, at, change); err != nil {
		return err
	}
	if err := logdb.ShareOwners(ctx, tx, own, []alertdb.Change{change}, at); err != nil {
		return err
	}
	if after.Withheld() {
		if err := outboxdb.DeleteUnpublished(ctx, tx, after.ID, after.Version); err != nil {
			return err
		}
	}
	return logdb.OfferTimeline(ctx, p, before.Alert(), after)
}

// RestoreAlert applies decisions about a local alert that the database has lost. A missing alert gets them when a
// peer returns it.
func RestoreAlert(ctx context.Context, p *sqldb.Pipe, id string, r federation.AlertRestriction, at time.Time) error {
	tx, err := p.Flush(ctx)
	if err != nil {
		return err
	}
	row, err := alertdb.Lock(ctx, tx, id)
	if fault.Is(err, fault.NotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	a := row.Alert().Restrict(r, at)
	if a.Withheld() {
		if err := outboxdb.DeleteUnpublished(ctx, tx, id, a.Version+1); err != nil {
			return err
		}
	}
	return alertdb.Replace(ctx, tx, p, at, alertdb.Change{Was: row, Now: a})
}
