package sqldb

import (
	"context"
	"embed"
	"fmt"
	"io/fs"
	"path"
	"strings"
	"time"

	"github.com/uptrace/bun"
)

// migrations contains one folder per dialect with the same file names. The files run in the order of their names and
// never change after a release.
//
//go:embed migrations
var migrations embed.FS

// MigrationState reports whether one migration of this program has been applied to the database.
type MigrationState struct {
	Name      string     `json:"name"`
	AppliedAt *time.Time `json:"applied_at"` // by the clock of the database; nil: not applied
}

type migration struct{ name, sql string }

type migrationRow struct {
	bun.BaseModel `bun:"table:auroramesh_migrations"`
	Name          string    `bun:"name,pk"`
	AppliedAt     Timestamp `bun:"applied_at"`
}

// Migrate applies the missing migrations in one transaction and returns their names. If two programs migrate at the
// same time, the second program waits and then finds no missing migrations.
func (d Database) Migrate(ctx context.Context) (applied []string, err error) {
	all, err := d.db.Dialect.migrations()
	if err != nil {
		return nil, fmt.Errorf("reading the migrations: %w", err)
	}
	err = d.db.Write(ctx, "migrating the database", func(ctx context.Context, tx bun.Tx) error {
		if d.db.Dialect.lockMigrations != "" {
			if _, err := tx.Tx.ExecContext(ctx, d.db.Dialect.lockMigrations); err != nil {
				return fmt.Errorf("waiting for other migrations: %w", err)
			}
		}
		done, err := d.applied(ctx, tx)
		if err != nil {
			return err
		}
		if done == nil {
			if _, err := tx.NewRaw("CREATE TABLE auroramesh_migrations (name text PRIMARY KEY, applied_at ? NOT NULL)",
				bun.Safe(d.db.Dialect.TimeType)).Exec(ctx); err != nil {
				return fmt.Errorf("creating the migrations table: %w", err)
			}
		}
		applied = nil
		for _, m := range all {
			if _, ok := done[m.name]; ok {
				continue
			}
			if _, err := tx.Tx.ExecContext(ctx, m.sql); err != nil {
				return fmt.Errorf("applying %s: %w", m.name, err)
			}
			if _, err := tx.NewRaw("INSERT INTO auroramesh_migrations (name, applied_at) VALUES (?, ?)", m.name,
				bun.Safe(d.db.Dialect.Now)).Exec(ctx); err != nil {
				return fmt.Errorf("recording %s: %w", m.name, err)
			}
			applied = append(applied, m.name)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return applied, nil
}

// Migrations returns the state of all migrations of this program in their order.
func (d Database) Migrations(ctx context.Context) ([]MigrationState, error) {
	all, err := d.db.Dialect.migrations()
	if err != nil {
		return nil, fmt.Errorf("reading the migrations: %w", err)
	}
	done, err := d.applied(ctx, d.db.Reader)
	if err != nil {
		return nil, Failed("reading the applied migrations", err)
	}
	states := make([]MigrationState, len(all))
	for i, m := range all {
		states[i] = MigrationState{Name: m.name, AppliedAt: done[m.name]}
	}
	return states, nil
}

// applied returns when each migration was applied, by name. The result is nil if the table of migrations does not
// exist.
func (d Database) applied(ctx context.Context, tx bun.IDB) (map[string]*time.Time, error) {
	var tables int
	if err := tx.NewRaw(d.db.Dialect.tableExists, "auroramesh_migrations").Scan(ctx, &tables); err != nil {
		return nil, err
	}
	if tables == 0 {
		return nil, nil
	}
	var rows []migrationRow
	if err := tx.NewSelect().Model(&rows).Scan(ctx); err != nil {
		return nil, err
	}
	done := make(map[string]*time.Time, len(rows))
	for _, r := range rows {
		done[r.Name] = r.AppliedAt.Pointer()
	}
	return done, nil
}

func (d Dialect) migrations() ([]migration, error) {
	files, err := fs.Glob(migrations, path.Join("migrations", d.Name, "*.sql"))
	if err != nil {
		return nil, err
	}
	all := make([]migration, len(files))
	for i, f := range files { // Glob sorts
		text, err := migrations.ReadFile(f)
		if err != nil {
			return nil, err
		}
		all[i] = migration{strings.TrimSuffix(path.Base(f), ".sql"), string(text)}
	}
	return all, nil
}
