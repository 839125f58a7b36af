package upkeep

import (
	"context"
	"errors"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/backoff"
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
// the database, because secure_delete misses the old bytes of rows that have moved to another page.
func (s Tables) cleanFiles(ctx context.Context, isFirst bool) (federation.ErasureRemains, error) {
	remains, err := s.remainsIn(ctx, s.db.Reader)
	if err != nil || remains == federation.RemainsInPostgres {
		return remains, err
	}
	if isFirst && remains == "" {
		if err := s.db.Rebuild(ctx); err != nil {
			return "", err
		}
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
