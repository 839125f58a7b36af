package notifydb

import (
	"context"
	"slices"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/store/internal/outboxdb"
	"github.com/auroramesh/auroramesh/shared/store/internal/sqldb"
)

// finish ends the notifications of a message. Unless own is empty, it adds their receipt to the outbox.
func finish(ctx context.Context, tx bun.Tx, own federation.SiteID, target, id string, at time.Time) error {
	var abouts []string
	if err := updatePending(tx, target).Where("message = ?", id).Set("done_at = ?", sqldb.Stamp(at)).Returning("about").
		Scan(ctx, &abouts); err != nil || own == "" {
		return err
	}
	r := outboxdb.Receipt{Target: target}
	for _, about := range abouts {
		r.Items = append(r.Items, outboxdb.Completed{ID: about})
	}
	return outboxdb.Enqueue(ctx, tx, at, r.Messages(own)...)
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
