package logdb

import (
	"cmp"
	"context"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/admin/activity"
	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// entriesAboutAll returns the entries about the alerts with the given IDs at their origins, by
// [federation.Entry.About].
func entriesAboutAll(ctx context.Context, tx bun.IDB, ids []string) (map[string][]federation.Entry, error) {
	var rows []Row
	err := tx.NewSelect().Model(&rows).Where("?", sqldb.In("about_id", ids)).Order("ord", "site", "id").Scan(ctx)
	all := map[string][]federation.Entry{}
	for _, r := range rows {
		all[r.About] = append(all[r.About], r.Entry())
	}
	return all, err
}

// AppendEntries is [Tables.AppendEntry] for many alerts in one transaction, and for entries without files. It skips
// missing and erased alerts, and those for which create returns false. It returns the number of new entries.
func (s Tables) AppendEntries(ctx context.Context, own federation.SiteID, alertIDs []string, at time.Time,
	create func(a federation.Alert, existing []federation.Entry) (NewEntry, bool)) (int, error) {
	var alerts []federation.Alert
	err := s.db.Write(ctx, "writing to the timelines of alerts", func(ctx context.Context, tx bun.Tx) error {
		rows, err := alertdb.LockRows(ctx, tx, "id", alertIDs)
		if alerts = nil; err != nil {
			return err
		}
		atOrigin := make([]string, len(rows))
		for i, r := range rows {
			atOrigin[i] = *cmp.Or(r.OriginAlertID, &r.ID)
		}
		timelines, err := entriesAboutAll(ctx, tx, atOrigin)
		if err != nil {
			return err
		}
		var entries []federation.Entry
		for _, r := range rows {
			a := r.Alert()
			if n, ok := create(a, timelines[federation.AboutOf(own, a)]); ok && a.Erased != federation.EraseAlert {
				e, err := n.about(own, a)
				if alerts, entries = append(alerts, a), append(entries, e); err != nil {
					return err
				}
			}
		}
		return appendEach(ctx, tx, own, alerts, entries, at)
	})
	if err != nil {
		return 0, err
	}
	return len(alerts), nil
}

// appendEach stores one entry about each alert.
func appendEach(ctx context.Context, tx bun.Tx, own federation.SiteID, alerts []federation.Alert,
	entries []federation.Entry, at time.Time) error {
	if len(entries) == 0 {
		return nil
	}
	return WithHead(ctx, tx, func(head *Head) error {
		rows, err := newRows(ctx, tx, head, own, access.PersonOf(ctx), at, entries...)
		if err != nil {
			return err
		}
		ids := make([]string, len(rows))
		for i, r := range rows {
			ids[i], entries[i] = alerts[i].ID, r.Entry()
		}
		access.ChangeRecordOf(ctx).SetObjectIDs(activity.Alert, ids...)
		if err := sqldb.InsertAll(ctx, tx, rows, false, "", nil); err != nil {
			return err
		}
		return announce(ctx, tx, own, alerts, entries, at)
	})
}

// announce adds the events for one new entry about each alert, and deletes the touches that no queue needs.
func announce(ctx context.Context, tx bun.Tx, own federation.SiteID, alerts []federation.Alert,
	entries []federation.Entry, at time.Time) error {
	var needless []string
	messages := make([]outboxdb.Outgoing, len(alerts))
	for i, a := range alerts {
		if a.Origin != nil && a.Status != federation.New { // the trigger that has added it cannot see the alert
			needless = append(needless, entries[i].ID)
		}
		event := federation.Event{Kind: federation.AlertUpdated, At: entries[i].At, Alert: &a}
		messages[i] = outboxdb.EventMessage(own, event, a.ID, entries[i].ID)
	}
	if len(needless) > 0 {
		if _, err := tx.NewDelete().Model((*touchRow)(nil)).Where("?", sqldb.In("entry_id", needless)).Exec(ctx); err != nil {
			return err
		}
	}
	return outboxdb.Enqueue(ctx, tx, at, messages...)
}
