package sqldb

import (
	"context"
	"embed"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/uptrace/bun"
)

// migrations contains one folder per dialect with the same file names. The files run in the order of their names and
// never change after a release.
//
//go:embed migrations
var migrations embed.FS

const (
	// MigrationsTable lists the applied migrations.
	MigrationsTable = "auroramesh_migrations"
	// TableComment marks new tables in PostgreSQL, so that the restore of an older version recognises them.
	TableComment = "auroramesh"
)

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
	err = d.db.Write(ctx, "migrating the database", func(ctx context.Context, tx bun.Tx) error {
		applied, err = d.db.Apply(ctx, tx, func(string) bool { return true })
		return err
	})
	if err != nil {
		return nil, err
	}
	return applied, nil
}

// Apply applies the missing migrations that are wanted, and returns their names. It records the same time for all of
// them, so that the table shows which versions a site has skipped.
func (db *DB) Apply(ctx context.Context, tx bun.Tx, wanted func(name string) bool) (applied []string, err error) {
	all := migrationsByDialect()[db.Dialect.Name]
	if db.Dialect.lockMigrations != "" {
		if _, err := tx.Tx.ExecContext(ctx, db.Dialect.lockMigrations); err != nil {
			return nil, fmt.Errorf("waiting for other migrations: %w", err)
		}
	}
	done, err := db.applied(ctx, tx)
	if err != nil {
		return nil, err
	}
	if done == nil {
		if _, err := tx.NewRaw("CREATE TABLE auroramesh_migrations (name text PRIMARY KEY, applied_at ? NOT NULL)",
			bun.Safe(db.Dialect.TimeType)).Exec(ctx); err != nil {
			return nil, fmt.Errorf("creating the migrations table: %w", err)
		}
	}
	var now Timestamp
	if err := tx.QueryRowContext(ctx, "SELECT ?", bun.Safe(db.Dialect.Now)).Scan(&now); err != nil {
		return nil, fmt.Errorf("reading the time: %w", err)
	}
	for _, m := range all {
		if _, ok := done[m.name]; ok || !wanted(m.name) {
			continue
		}
		statements := []string{m.sql}
		if db.Dialect.Name == postgres.Name {
			for _, table := range m.changeTables(nil) {
				statements = append(statements, fmt.Sprintf("COMMENT ON TABLE %s IS '%s'", table, TableComment))
			}
		}
		if _, err := tx.Tx.ExecContext(ctx, strings.Join(statements, "\n;")); err != nil {
			return nil, fmt.Errorf("applying %s: %w", m.name, err)
		}
		if _, err := tx.NewInsert().Model(&migrationRow{Name: m.name, AppliedAt: now}).Exec(ctx); err != nil {
			return nil, fmt.Errorf("recording %s: %w", m.name, err)
		}
		applied = append(applied, m.name)
	}
	return applied, nil
}

// Tables returns [MigrationsTable] and the tables that the applied migrations have created, in that order.
func (db *DB) Tables(ctx context.Context, tx bun.Tx) ([]string, error) {
	all := migrationsByDialect()[db.Dialect.Name]
	done, err := db.applied(ctx, tx)
	tables := []string{MigrationsTable}
	for _, m := range all {
		if _, ok := done[m.name]; ok {
			tables = m.changeTables(tables)
		}
	}
	return tables, err
}

var tableStatement = regexp.MustCompile(`(?m)^(CREATE|DROP) TABLE (\w+)`)

// changeTables returns the tables that exist after the migration, given those before it.
func (m migration) changeTables(tables []string) []string {
	for _, s := range tableStatement.FindAllStringSubmatch(m.sql, -1) {
		if tables = slices.DeleteFunc(tables, func(name string) bool { return name == s[2] }); s[1] == "CREATE" {
			tables = append(tables, s[2])
		}
	}
	return tables
}

// Migrations returns the state of all migrations of this program in their order.
func (d Database) Migrations(ctx context.Context) ([]MigrationState, error) {
	all := migrationsByDialect()[d.db.Dialect.Name]
	done, err := d.db.applied(ctx, d.db.Reader)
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
func (db *DB) applied(ctx context.Context, tx bun.IDB) (map[string]*time.Time, error) {
	var tables int
	if err := tx.NewRaw(db.Dialect.tableExists, MigrationsTable).Scan(ctx, &tables); err != nil {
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

// migrationsByDialect returns the migrations in their order.
var migrationsByDialect = sync.OnceValue(func() map[string][]migration {
	all := map[string][]migration{}
	files, _ := fs.Glob(migrations, "migrations/*/*.sql") // it sorts, and fails only for a wrong pattern
	for _, f := range files {
		text, _ := migrations.ReadFile(f) // the file is embedded
		dialect := path.Base(path.Dir(f))
		all[dialect] = append(all[dialect], migration{strings.TrimSuffix(path.Base(f), ".sql"), string(text)})
	}
	return all
})

// hasAllMigrations is a quick test for the checks of all functions. It returns false after an error.
func (d Database) hasAllMigrations(ctx context.Context) bool {
	all := migrationsByDialect()[d.db.Dialect.Name]
	n, err := d.db.Reader.NewSelect().Model((*migrationRow)(nil)).Where("name <= ?", all[len(all)-1].name).Count(ctx)
	return err == nil && int(n) == len(all)
}
