package store

import (
	"context"
	"errors"
	"path/filepath"

	"github.com/auroramesh/auroramesh/internal/store/copydb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
)

// CopyToFile writes the rows of the site at dsn from one snapshot to a new file, while the site may run. The copy of an
// SQLite database is a complete database. For PostgreSQL, it reports its progress by calling copied with the number of
// further rows.
func CopyToFile(ctx context.Context, dsn, file string, copied func(rows int64)) error {
	return withFile(ctx, dsn, file, func(db *sqldb.DB, path string) error { return copydb.Export(ctx, db, path, copied) })
}

// CopyFromFile replaces the tables of the site at dsn with a copy that [CopyToFile] has made of either database, and
// changes nothing if it fails. An SQLite database must be new. Migrate the database afterwards.
func CopyFromFile(ctx context.Context, dsn, file string, copied func(rows int64)) error {
	return withFile(ctx, dsn, file, func(db *sqldb.DB, path string) error { return copydb.Load(ctx, db, path, copied) })
}

func withFile(ctx context.Context, dsn, file string, do func(db *sqldb.DB, path string) error) error {
	path, err := filepath.Abs(file)
	if err != nil {
		return err
	}
	db, err := sqldb.Open(ctx, dsn, DefaultLimits)
	if err != nil {
		return err
	}
	return errors.Join(do(db, path), sqldb.NewDatabase(db).Close())
}
