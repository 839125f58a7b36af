// Package backup implements "auroramesh backup" and "auroramesh restore".
package backup

import (
	"context"
	"fmt"
	"time"

	"github.com/auroramesh/auroramesh/app/sitedb"
	"github.com/auroramesh/auroramesh/app/sitedir"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/archive"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/prompt"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/sitestore"
	"github.com/auroramesh/auroramesh/internal/admin/activity"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/recoverydb"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// Command contains the flags of "auroramesh backup".
type Command struct {
	File string `arg:"" type:"path" help:"File to write. It replaces an older backup only when it is complete."`
}

// Help returns the details for --help.
func (Command) Help() string {
	return `The file contains the database, the settings and all private keys of the site, and at
the primary the authority. Keep it secret. The site can keep running.

  auroramesh backup site-a.tar.gz`
}

// Run writes the backup.
func (c Command) Run(ctx context.Context, env *program.Env) error {
	dir, s, err := sitedir.Open()
	if err != nil {
		return err
	}
	bar := output.NewProgress(env.Err, "Writing")
	omitted, err := archive.Write(ctx, c.File, dir, env.Version, bar)
	bar.End()
	if err != nil {
		return err
	}
	if dir.LacksAuthority() {
		fmt.Fprintln(env.Err, "warning: only a backup on the machine with the authority counts as the last one")
	} else {
		note(ctx, env, dir, func(s *recoverydb.State) { s.BackupAt = time.Now().UTC() })
	}
	sitestore.Record(ctx, env, "backup", activity.BackUpSite.Of(string(s.ID)))
	for _, text := range omitted {
		fmt.Fprintf(env.Err, "warning: not in the backup: %s\n", text)
	}
	fmt.Fprintf(env.Out, "Wrote the backup of %s to %s. It contains private keys: keep it secret.\n", s.ID, c.File)
	return nil
}

// note changes the state of the site for doctor. It is no error if that fails, because the work of the command is done.
func note(ctx context.Context, env *program.Env, dir enrol.Dir, change func(*recoverydb.State)) {
	var s settings.Settings
	var ignored error
	variables, err := sitedir.Read(dir)
	if err == nil {
		s, ignored, err = settings.LoadForData(variables)
	}
	if ignored != nil {
		fmt.Fprintf(env.Err, "warning: the site cannot start like this: %v\n", ignored)
	}
	if err == nil {
		err = sitedb.With(ctx, s, func(st *store.Store) error { return st.ChangeRecoveryState(ctx, change) })
	}
	if err != nil && !fault.Is(err, fault.Unavailable) && !fault.Is(err, fault.NotFound) { // not migrated yet
		fmt.Fprintf(env.Err, "warning: auroramesh doctor will not show this: %v\n", err)
	}
}

// RestoreCommand contains the flags of "auroramesh restore".
type RestoreCommand struct {
	File         string `arg:"" type:"path" help:"File that auroramesh backup has written."`
	Check        bool   `help:"Only check that the file is complete, and print its site and time."`
	KeepDatabase bool   `help:"Restore only the keys and settings, for a site whose database has survived."`
	prompt.YesFlag
}

// Help returns the details for --help.
func (RestoreCommand) Help() string {
	return `Stop the site first. The command replaces the database, and keeps the replaced one. It
restores only those keys and settings that are missing, because existing ones may be
newer. After its start, the site gets newer alerts back from its peers. A backup of
SQLite also fits PostgreSQL, and the other way round. See docs/operate/restore.md.

Removals of people, revocations of keys and the other restrictions of the replaced
database stay in force. The command says whether you must confirm who has access.

On a new machine, it replaces a database with data only if DATABASE_URL names it.`
}

// Run checks a backup and restores it.
func (c RestoreCommand) Run(ctx context.Context, env *program.Env) error {
	bar := output.NewProgress(env.Err, "Checking")
	b, err := archive.Read(ctx, c.File, bar)
	bar.End()
	if err != nil {
		return err
	}
	about := fmt.Sprintf("backup of %s from %sZ", b.Site, b.CreatedAt.UTC().Format(time.DateTime))
	if c.Check {
		fmt.Fprintf(env.Out, "The %s is complete. Version %s has written it.\n", about, output.Plain(b.Version))
		return nil
	}
	dir, err := sitedir.Find()
	if err != nil {
		return err
	}
	plan, err := b.Plan(ctx, dir, c.KeepDatabase)
	if err != nil {
		return err
	}
	question := fmt.Sprintf("Restore the %s to %s?", about, dir)
	if plan.Database != "" {
		question = fmt.Sprintf("Replace the database %s with the %s?", plan.Database, about)
	}
	if err := c.Confirm(ctx, env, question); err != nil {
		return err
	}
	bar = output.NewProgress(env.Err, "Restoring")
	done, err := plan.Restore(ctx, time.Now(), bar)
	bar.End()
	for _, path := range done.Replaced {
		fmt.Fprintf(env.Out, "Kept the replaced data in %s. Erasures do not reach it: delete it when the site works.\n", path)
	}
	if err != nil {
		return err
	}
	if !c.KeepDatabase {
		note(ctx, env, dir, func(s *recoverydb.State) { s.BackupAt, s.IsRestored = b.CreatedAt, true })
	}
	fmt.Fprintf(env.Out, "Restored the %s.\n", about)
	for _, text := range done.Warnings {
		fmt.Fprintf(env.Err, "warning: %s\n", text)
	}
	if done.Authority {
		fmt.Fprintf(env.Out, "The list of sites is that of the backup. The site learns later changes from its peers. "+
			"So that a revoked site cannot connect first, revoke each site again that was revoked later, before the "+
			"start.\n  %s\n", sitedir.Command("authority list"))
	}
	printAccess(env, done.Access)
	if c, err := dir.Cluster(); err == nil && c.IsManaged() { // the start reports an error
		fmt.Fprintf(env.Out, "This is the machine %s. If it has another name, or others are new, first run:\n  %s\n", c.Own,
			sitedir.Command("machines set HOST HOST HOST"))
	}
	start := sitedir.Command("serve")
	if sitedir.HasService(dir) {
		start = "sudo systemctl enable --now auroramesh"
	}
	fmt.Fprintf(env.Out, "Start the site. It recovers by itself, and doctor shows what has returned:\n"+
		"  %s\n  %s\n", start, sitedir.Command("doctor"))
	return nil
}

// printAccess says who can use a restored site, and what the operator must do about it.
func printAccess(env *program.Env, a archive.Access) {
	const repeat = "repeat the removals, resets, lower roles and revocations since the backup"
	switch a {
	case archive.AccessUnused:
	case archive.AccessCurrent:
		fmt.Fprintln(env.Out, "Access that had ended in the replaced database stays ended.")
	case archive.AccessSuspended:
		fmt.Fprintf(env.Out, "The passwords, links, sessions and API keys of the backup are suspended, except for keys "+
			"that only raise alerts. To let them in again, %s, and confirm them:\n  %s\n",
			repeat, sitedir.Command("sharing resume"))
	case archive.AccessOfBackup:
		fmt.Fprintf(env.Out, "The backup is of version 0.4.0 or older, so its people and API keys work until JetStream "+
			"or a peer reports a later change. Before the start, %s:\n  %s\n  %s\n",
			repeat, sitedir.Command("people"), sitedir.Command("api-key list"))
	}
}
