package logdb

import (
	"context"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/sitelog/logrules"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Limits of the result of [LockOutdated]. They keep the site log locked only briefly.
const (
	maxOutdated      = 200
	maxOutdatedBytes = 4 * federation.MaxEntryBody
)

// outdated adds the condition that an older version has stored the entries. The order makes the database use the index.
func outdated(q *bun.SelectQuery) *bun.SelectQuery {
	return q.Where("derived_by < ?", logrules.Current).Order("derived_by")
}

// HasOutdated reports whether data was derived from an entry by older rules than [logrules.Current].
func HasOutdated(ctx context.Context, db bun.IDB) (bool, error) {
	var numbers []int
	err := outdated(db.NewSelect().Model((*Row)(nil)).Column("derived_by")).Limit(1).Scan(ctx, &numbers)
	return len(numbers) > 0, err
}

// LockOutdated locks and returns a batch of the entries from which data was derived by older rules.
func LockOutdated(ctx context.Context, tx bun.Tx) (entries []federation.Entry, err error) {
	var rows []Row
	err = sqldb.ForUpdateSkipping(outdated(tx.NewSelect().Model(&rows)).Limit(maxOutdated)).Scan(ctx)
	size := 0
	for _, r := range rows {
		entries = append(entries, r.Entry())
		if size += len(r.Body); size >= maxOutdatedBytes {
			break
		}
	}
	return entries, err
}

// DeriveAgain adds the erasures and the names of files that an older version has missed in stored entries. It marks the
// entries as derived by the current rules, so the transaction must also call the steps of all other derived tables.
func DeriveAgain(ctx context.Context, tx bun.Tx, entries []federation.Entry) error {
	if err := noteErasures(ctx, tx, entries...); err != nil {
		return err
	}
	if err := nameFiles(ctx, tx, entries...); err != nil {
		return err
	}
	ids := make([]string, len(entries))
	for i, e := range entries {
		ids[i] = e.ID
	}
	_, err := tx.NewUpdate().Model((*Row)(nil)).Set("derived_by = ?", logrules.Current).Where("id IN ?", bun.Tuple(ids)).
		Exec(ctx)
	return err
}

// ReadFile returns the content of a small file. It is empty if the file is not stored.
func ReadFile(ctx context.Context, tx bun.IDB, sum string) (data []byte, err error) {
	var chunks []fileChunkRow
	err = tx.NewSelect().Model(&chunks).
		Where("file_id IN (?)", tx.NewSelect().Model((*fileRow)(nil)).Column("id").Where("sha256 = ?", sum)).
		Order("number").Scan(ctx)
	for _, c := range chunks {
		data = append(data, c.Data...)
	}
	return data, err
}
