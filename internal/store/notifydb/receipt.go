package notifydb

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/internal/store/recoverydb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// finish ends the notifications of a message. Unless own is empty, it adds their receipt to the outbox.
func finish(ctx context.Context, tx bun.Tx, own federation.SiteID, target, id string, at time.Time) error {
	var abouts []string
	if err := updatePending(tx, target).Where("message = ?", id).Set("done_at = ?", sqldb.Stamp(at)).Returning("about").
		Scan(ctx, &abouts); err != nil {
		return err
	}
	return addReceipt(ctx, tx, own, target, abouts, at)
}

func addReceipt(ctx context.Context, tx bun.Tx, own federation.SiteID, target string, abouts []string,
	at time.Time) error {
	if own == "" {
		return nil
	}
	aliases, err := aliasesOf(ctx, tx, abouts)
	if err != nil {
		return err
	}
	r := outboxdb.Receipt{Target: target}
	for _, about := range abouts {
		r.Items = append(r.Items, outboxdb.Completed{ID: about, Alias: aliases[about]})
	}
	return outboxdb.Enqueue(ctx, tx, at, r.Messages(own)...)
}

// aliasesOf returns the aliases of notifications by what they are about.
func aliasesOf(ctx context.Context, tx bun.IDB, abouts []string) (map[string]string, error) {
	const prefix = string(federation.NotifyAlert) + "/"
	var ids []string
	for _, about := range abouts {
		if id, ok := strings.CutPrefix(about, prefix); ok {
			ids = append(ids, id)
		}
	}
	records, err := alertdb.FirstRecords(ctx, tx, ids)
	aliases := map[string]string{}
	for id, record := range records {
		aliases[prefix+id] = outboxdb.Alias(prefix, record)
	}
	return aliases, err
}

// endRepeated ends those new notifications that their target has got for a lost alert with the same first record.
func endRepeated(ctx context.Context, tx bun.IDB, rows []notificationRow) error {
	if may, err := recoverydb.MayReread(ctx, tx, rows[0].At.Time); err != nil || !may {
		return err
	}
	for some := range slices.Chunk(rows, 500) {
		var abouts, targets []string
		for _, r := range some {
			abouts, targets = append(abouts, r.About), append(targets, r.Target)
		}
		aliases, err := aliasesOf(ctx, tx, abouts)
		var sent []notificationRow
		if err == nil && len(aliases) > 0 {
			err = tx.NewSelect().Model(&sent).Column("target", "about").Where("?", sqldb.In("target", sqldb.Distinct(targets))).
				Where("?", sqldb.In("about", slices.Collect(maps.Values(aliases)))).Scan(ctx)
		}
		if err != nil {
			return err
		}
		for i, r := range some {
			isSame := func(s notificationRow) bool { return s.Target == r.Target && s.About == aliases[r.About] }
			if slices.ContainsFunc(sent, isSame) {
				some[i].DoneAt = r.At
			}
		}
	}
	return nil
}

// Complete ends the notifications in a receipt, and stores the missing ones, so that they are never sent.
func Complete(ctx context.Context, tx bun.IDB, r outboxdb.Receipt, at time.Time) (err error) {
	var abouts, done []string
	for _, item := range r.Items {
		abouts = append(abouts, item.ID)
	}
	if err := tx.NewSelect().Model((*notificationRow)(nil)).Column("about").Where("target = ?", r.Target).
		Where("?", sqldb.In("about", abouts)).Where("done_at IS NOT NULL").Scan(ctx, &done); err != nil {
		return err
	}
	for _, item := range r.Items {
		if item.Alias != "" && !slices.Contains(done, item.ID) {
			abouts = append(abouts, item.Alias)
		}
	}
	var rows []notificationRow
	for _, about := range sqldb.Distinct(abouts) {
		if !slices.Contains(done, about) {
			rows = append(rows, notificationRow{
				Target: r.Target, About: about, At: sqldb.Stamp(at), DoneAt: sqldb.Stamp(at), Body: "{}",
			})
		}
	}
	if len(rows) > 0 {
		_, err = tx.NewInsert().Model(&rows).On("CONFLICT (target, about) DO UPDATE").Set("done_at = EXCLUDED.done_at").
			Returning("NULL").Exec(ctx)
	}
	return err
}
