package upkeep

import (
	"context"

	"github.com/uptrace/bun"
)

// MigrateReporting is [sqldb.Database.Migrate], and calls begin before each migration.
func (s Tables) MigrateReporting(ctx context.Context, begin func(name string)) (applied []string, err error) {
	err = s.db.Write(ctx, "migrating the database", func(ctx context.Context, tx bun.Tx) error {
		applied, err = s.db.Apply(ctx, tx, func(name string) bool {
			begin(name)
			return true
		})
		return err
	})
	if err != nil {
		return nil, err
	}
	return applied, nil
}
