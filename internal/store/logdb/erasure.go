package logdb

import (
	"context"
	"slices"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// ErasureRow says what this site has done about an erasure.
type ErasureRow struct {
	bun.BaseModel `bun:"table:erasures,alias:er"`
	ID            string                   `bun:"id,pk"`
	About         string                   `bun:"about"`
	At            sqldb.Timestamp          `bun:"at"`
	Target        federation.ErasureTarget `bun:"target"`    // empty until this site has obeyed the erasure
	MatchKey      string                   `bun:"match_key"` // see [federation.Alert.ErasureKey]
	FirstAt       sqldb.Timestamp          `bun:"first_at"`
	CheckedAt     sqldb.Timestamp          `bun:"checked_at"`
	DueAt         sqldb.Timestamp          `bun:"due_at"`
}

// dueAtOnce is the time at which a new erasure is due.
var dueAtOnce = time.Unix(1, 0)

// noteErasures adds the work for those of the new entries that are erasures.
func noteErasures(ctx context.Context, tx bun.IDB, entries ...federation.Entry) error {
	var rows []ErasureRow
	for _, e := range entries {
		if e.Kind == federation.EntryErasure { // due at once, even if the clock of its author is ahead
			rows = append(rows, ErasureRow{ID: e.ID, About: e.About, At: sqldb.Stamp(e.At), DueAt: sqldb.Stamp(dueAtOnce)})
		}
	}
	if len(rows) == 0 {
		return nil
	}
	_, err := tx.NewInsert().Model(&rows).On("CONFLICT DO NOTHING").Exec(ctx)
	return err
}

// SaveErasure writes the given columns of an erasure.
func SaveErasure(ctx context.Context, tx bun.IDB, row ErasureRow, columns ...string) error {
	_, err := tx.NewUpdate().Model(&row).Column(columns...).WherePK().Exec(ctx)
	return err
}

// RepeatErasure makes an erasure due at the given time, unless it is due earlier.
func RepeatErasure(ctx context.Context, tx bun.IDB, id string, at time.Time) error {
	_, err := tx.NewUpdate().Model(&ErasureRow{ID: id, DueAt: sqldb.Stamp(at)}).Column("due_at").WherePK().
		Where("(due_at IS NULL OR due_at > ?)", sqldb.Stamp(at)).Exec(ctx)
	return err
}

// RetryRejectedErasures makes the erasures due that this site has not obeyed. An older version may have rejected them.
func (s Tables) RetryRejectedErasures(ctx context.Context) error {
	const doing, isRejected = "retrying the rejected erasures", "target = '' AND checked_at IS NOT NULL"
	exists, err := s.db.Reader.NewSelect().Model((*ErasureRow)(nil)).Where(isRejected).Exists(ctx)
	if err != nil || !exists {
		return sqldb.Failed(doing, err)
	}
	return s.db.Write(ctx, doing, func(ctx context.Context, tx bun.Tx) error {
		_, err := tx.NewUpdate().Model((*ErasureRow)(nil)).Set("due_at = checked_at").Where(isRejected).Exec(ctx)
		return err
	})
}

// SaveErasureKey stores the key of an erased alert, unless the erasure has one. An alert that a peer has returned after
// its erasure has another key than its records.
func SaveErasureKey(ctx context.Context, tx bun.IDB, id, key string) error {
	_, err := tx.NewUpdate().Model(&ErasureRow{ID: id, MatchKey: key}).Column("match_key").WherePK().
		Where("match_key = ''").Exec(ctx)
	return err
}

// WithoutErasedAlerts returns those IDs of local alerts that this site has not erased as a whole.
func (s Tables) WithoutErasedAlerts(ctx context.Context, own federation.SiteID, ids []string) ([]string, error) {
	if len(ids) == 0 {
		return nil, nil
	}
	abouts := make([]string, len(ids))
	for i, id := range ids {
		abouts[i] = federation.AboutAlert(own, id)
	}
	parts, err := ErasedParts(ctx, s.db.Reader, abouts)
	isErased := func(id string) bool { return parts[federation.AboutAlert(own, id)] == federation.EraseAlert }
	return slices.DeleteFunc(slices.Clone(ids), isErased), sqldb.Failed("reading the erasures of alerts", err)
}

// ErasedParts returns which part of each of the given alerts this site has erased, by [federation.Entry.About].
func ErasedParts(ctx context.Context, tx bun.IDB, abouts []string) (map[string]federation.ErasureTarget, error) {
	var rows []ErasureRow
	err := tx.NewSelect().Model(&rows).Where("about IN ?", bun.Tuple(abouts)).
		Where("target IN (?, ?)", federation.EraseRawLog, federation.EraseAlert).Scan(ctx)
	parts := map[string]federation.ErasureTarget{}
	for _, r := range rows {
		if parts[r.About] != federation.EraseAlert {
			parts[r.About] = r.Target
		}
	}
	return parts, err
}

// AddErasedQuery queues the query whether any local alert was erased. The result is valid after [sqldb.Pipe.Flush].
func AddErasedQuery(p *sqldb.Pipe) *bool {
	exists := new(bool)
	p.AddFixed("erased alerts", func(db bun.IDB) *bun.SelectQuery {
		return db.NewSelect().Model((*ErasureRow)(nil)).Column("match_key").Where("match_key <> ''").Limit(1)
	}, func(func(...any) error) error {
		*exists = true
		return nil
	})
	return exists
}

// ErasuresOf returns the erasures of local alerts with the given match keys.
func ErasuresOf(ctx context.Context, tx bun.IDB, matchKeys []string) (rows []ErasureRow, err error) {
	err = tx.NewSelect().Model(&rows).Where("match_key IN ?", bun.Tuple(matchKeys)).Where("match_key <> ''").Scan(ctx)
	return rows, err
}

// Find returns the row of an entry. ok is false if it is not stored.
func Find(ctx context.Context, tx bun.IDB, id string) (row Row, ok bool, err error) {
	var rows []Row
	if err := tx.NewSelect().Model(&rows).Where("id = ?", id).Scan(ctx); err != nil || len(rows) == 0 {
		return Row{}, false, err
	}
	return rows[0], true, nil
}

// Replace stores a row instead of the entry with its ID, if there is one. It returns the number of files of this entry
// that remain because other entries name them.
func Replace(ctx context.Context, tx bun.IDB, row Row) (remaining int, err error) {
	remaining, err = deleteWithFiles(ctx, tx, []string{row.ID})
	if err == nil {
		_, err = tx.NewInsert().Model(&row).Exec(ctx)
	}
	return remaining, err
}

// EraseTimeline deletes all entries about an alert except for erasures, with their files. It returns the number of
// files that remain because other entries name them.
func EraseTimeline(ctx context.Context, tx bun.IDB, erasure Row) (remaining int, err error) {
	var ids []string
	if err := tx.NewSelect().Model((*Row)(nil)).Column("id").Where("about_id = ?", erasure.AboutID).
		Where("about = ?", erasure.About).Where("kind <> ?", federation.EntryErasure).
		Scan(ctx, &ids); err != nil || len(ids) == 0 {
		return 0, err
	}
	return deleteWithFiles(ctx, tx, ids)
}

// deleteWithFiles deletes entries and the files that only they name. It returns the number of their other files.
func deleteWithFiles(ctx context.Context, tx bun.IDB, ids []string) (remaining int, err error) {
	var sums []string
	if err := tx.NewSelect().Model((*EntryFileRow)(nil)).Column("sha256").Where("entry_id IN ?", bun.Tuple(ids)).
		Scan(ctx, &sums); err != nil {
		return 0, err
	}
	if _, err := tx.NewDelete().Model((*Row)(nil)).Where("id IN ?", bun.Tuple(ids)).Exec(ctx); err != nil {
		return 0, err
	}
	for _, sum := range sqldb.Distinct(sums) {
		isUsed, err := tx.NewSelect().Model((*EntryFileRow)(nil)).Where("sha256 = ?", sum).Exists(ctx)
		if isUsed {
			remaining++
		} else if err == nil { // a file that is being fetched has its SHA-256 as ID
			_, err = tx.NewDelete().Model((*fileRow)(nil)).Where("sha256 = ?", sum).WhereOr("id = ?", sum).Exec(ctx)
		}
		if err != nil {
			return 0, err
		}
	}
	return remaining, nil
}
