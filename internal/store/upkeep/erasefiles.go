package upkeep

import (
	"context"
	"errors"
	"time"

	"github.com/uptrace/bun"
	"github.com/uptrace/bun/dialect"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// maxRebuilt is the size up to which an erasure rebuilds a SQLite database. All writes wait for that.
const maxRebuilt = 128 << 20

// checkpointTime limits the attempts to empty the write-ahead log.
const checkpointTime = 3 * time.Second

// remainsIn returns what an erasure can leave in the files of the database.
func (s Tables) remainsIn(ctx context.Context, tx bun.IDB) (federation.ErasureRemains, error) {
	if s.db.Dialect.SupportsCopy {
		return federation.RemainsInPostgres, nil
	}
	var size int64
	err := tx.QueryRowContext(ctx, "SELECT page_count * page_size FROM pragma_page_count(), pragma_page_size()").Scan(&size)
	if size > maxRebuilt {
		return federation.RemainsInLargeSQLite, err
	}
	return "", err
}

// cleanFiles removes deleted content from the files of SQLite, and returns what can remain. With isFirst, it rebuilds
// a small database, because secure_delete misses the old bytes of rows that have moved to another page.
func (s Tables) cleanFiles(ctx context.Context, isFirst bool) (federation.ErasureRemains, error) {
	remains, err := s.remainsIn(ctx, s.db.Reader)
	if err != nil || remains == federation.RemainsInPostgres {
		return remains, err
	}
	if isFirst && remains == "" {
		err = s.db.Rebuild(ctx)
	} else {
		err = s.overwriteFreePages(ctx, isFirst)
	}
	if err != nil {
		return "", err
	}
	// A checkpoint waits for readers, but fails at once if another process runs one.
	for begun := time.Now(); time.Since(begun) < checkpointTime && err == nil; err = backoff.Sleep(ctx, time.Second/20) {
		var isBusy bool
		err := s.db.Writer.QueryRowContext(ctx, "PRAGMA wal_checkpoint = TRUNCATE").Scan(&isBusy, new(int), new(int))
		if err != nil || !isBusy {
			return remains, err
		}
	}
	return "", errors.Join(err, fault.New(fault.Unavailable, "a long read, such as a backup, still uses erased content"))
}

type fillerRow struct {
	bun.BaseModel `bun:"table:filler"`
	ID            int64  `bun:"id,pk"`
	Zeros         []byte `bun:"zeros"`
}

// fillerSize limits the bytes that one transaction overwrites, so that other writes need not wait long.
const fillerSize = 8 << 20

// overwriteFreePages fills the free pages of SQLite with zeros and frees them again. Unless all is set, it stops after
// one transaction, which reaches the pages that were freed last.
func (s Tables) overwriteFreePages(ctx context.Context, all bool) error {
	var free int64
	err := s.db.Reader.QueryRowContext(ctx,
		"SELECT freelist_count * page_size FROM pragma_freelist_count(), pragma_page_size()").Scan(&free)
	if all {
		free += 16 << 10 // SQLite does not clear the end of the last page, so that must be a new one
	} else {
		free = min(free, fillerSize)
	}
	for ; free > 0 && err == nil; free -= fillerSize {
		_, err = s.db.Writer.ExecContext(ctx, "INSERT INTO filler (zeros) VALUES (zeroblob(?))", min(free, fillerSize))
	}
	_, freed := s.db.Writer.NewDelete().Model((*fillerRow)(nil)).Where("id > 0").Exec(ctx)
	return errors.Join(err, freed)
}

// zeroingFreedPages calls f while SQLite overwrites each page that becomes free. Another row could otherwise take the
// page, and keep a part of its content.
func zeroingFreedPages(ctx context.Context, tx bun.Tx, f func() error) error {
	if tx.Dialect().Name() != dialect.SQLite {
		return f()
	}
	err := tx.QueryRowContext(ctx, "PRAGMA secure_delete = ON").Scan(new(int))
	if err == nil {
		err = f()
	}
	if reset := tx.QueryRowContext(ctx, "PRAGMA secure_delete = FAST").Scan(new(int)); err == nil {
		err = reset
	}
	return err
}
