// Package migrate implements "auroramesh migrate": migrate the database of a site.
package migrate

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/auroramesh/auroramesh/app/site"
	"github.com/auroramesh/auroramesh/app/sitedb"
	"github.com/auroramesh/auroramesh/app/sitedir"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/sitestore"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/store"
)

// Command contains the flags of "auroramesh migrate".
type Command struct {
	Status bool `help:"Only list the migrations and when they were applied."`
}

// Run migrates the database, or lists its migrations.
func (c Command) Run(ctx context.Context, env *program.Env) error {
	s, err := sitedir.Settings()
	if err != nil {
		return err
	}
	if c.Status {
		return migrationStatus(ctx, s, env)
	}
	applied, err := sitedb.Migrate(ctx, s, sitestore.InLines(output.NewProgress(env.Err, "migrating")))
	for _, name := range applied {
		fmt.Fprintln(env.Out, "applied", name)
	}
	if err == nil && len(applied) == 0 {
		fmt.Fprintln(env.Out, "The database is up to date.")
	}
	return err
}

func migrationStatus(ctx context.Context, s settings.Settings, env *program.Env) (err error) {
	if err := store.CheckExists(s.DatabaseURL); err != nil {
		return err
	}
	st, err := site.OpenStore(ctx, s)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, st.Close()) }()
	all, err := st.Migrations(ctx)
	if err != nil {
		return err
	}
	t := output.NewTable(env.Out, "MIGRATION", "APPLIED")
	for _, m := range all {
		at := "no"
		if m.AppliedAt != nil {
			at = m.AppliedAt.UTC().Format(time.RFC3339)
		}
		t.Row(m.Name, at)
	}
	return t.Print(env.Out)
}
