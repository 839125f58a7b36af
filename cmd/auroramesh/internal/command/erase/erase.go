// Package erase implements "auroramesh erase": remove a note, a file, a raw log, an alert or an indicator at all sites.
package erase

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/prompt"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/siteclient"
	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/sitelog/entrytext"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Command contains the subcommands of "auroramesh erase".
type Command struct {
	List      listCmd      `cmd:"" help:"List the notes, files and erasures of an alert or a case, with their IDs."`
	Entry     entryCmd     `cmd:"" help:"Erase a note, a file, or the copy of an alert in a case."`
	RawLog    rawLogCmd    `cmd:"" help:"Erase the raw logs of an alert."`
	Alert     alertCmd     `cmd:"" help:"Erase an alert with its timeline, its files and its copies in cases."`
	Indicator indicatorCmd `cmd:"" help:"Erase an indicator with its sightings."`
	Status    statusCmd    `cmd:"" help:"Show which sites have confirmed an erasure."`
}

// Help returns the details for --help.
func (*Command) Help() string {
	return `An erasure removes content at every site that may have it, and cannot be undone. It needs the scope admin.
The author of an entry, the origin of an alert and the owner of a case may order it. Other sites can erase their own copy.
For an alert of a retired or rebuilt site, run the command with the whole ID and --this-site-only at each site.
` + federation.ErasureLimits + `

Examples:
  auroramesh erase list 0192f3a0-7c1e-7d5a-9b1e-3f6c2a1d4e5f
  auroramesh erase entry 0192f3a1-52b4-7e0c-8a77-90d1c3b5e6f2 --reason "the note contains a password"
  auroramesh erase raw-log 0192f3a0-7c1e-7d5a-9b1e-3f6c2a1d4e5f --reason "personal data"`
}

// pollInterval is the time between two requests for the state of an erasure.
const pollInterval = 200 * time.Millisecond

// orderFlags are the flags of the commands that erase.
type orderFlags struct {
	siteclient.Flags
	output.JSONFlag
	prompt.YesFlag
	Reason       string        `required:"" placeholder:"TEXT" help:"Reason, which the other sites see too. Do not repeat the secret in it."`
	ThisSiteOnly bool          `help:"Erase only the copy of this site."`
	Wait         time.Duration `default:"10s" placeholder:"DURATION" help:"How long to wait for the confirmations."`
}

type entryCmd struct {
	orderFlags
	ID string `arg:"" name:"id" help:"ID of the entry, from auroramesh erase list."`
}

// Run erases an entry.
func (c *entryCmd) Run(ctx context.Context, env *program.Env) error {
	return c.order(ctx, env, federation.EraseEntry, c.ID)
}

type rawLogCmd struct {
	orderFlags
	ID string `arg:"" name:"id" idof:"alert" help:"ID of the alert, or its end."`
}

// Run erases the raw logs of an alert.
func (c *rawLogCmd) Run(ctx context.Context, env *program.Env) error {
	return c.order(ctx, env, federation.EraseRawLog, c.ID)
}

type alertCmd struct {
	orderFlags
	ID string `arg:"" name:"id" idof:"alert" help:"ID of the alert, or its end."`
}

// Run erases an alert.
func (c *alertCmd) Run(ctx context.Context, env *program.Env) error {
	return c.order(ctx, env, federation.EraseAlert, c.ID)
}

// order erases content, waits for the reachable sites, and prints the result.
func (f orderFlags) order(ctx context.Context, env *program.Env, target federation.ErasureTarget, id string) error {
	n := ask.NewErasure{Target: target, ID: id, Reason: f.Reason, ThisSiteOnly: f.ThisSiteOnly}
	if err := n.Validate(); err != nil {
		return err
	}
	client, err := f.Client(env)
	if err != nil {
		return err
	}
	if err := f.Confirm(ctx, env, "Erase "+entrytext.Erased(target)+"? This cannot be undone."); err != nil {
		return err
	}
	e, err := client.Erase(ctx, n)
	if n.LacksRight(err) {
		return fault.New(fault.Conflict, "%s. You can erase the copy of this site with --this-site-only",
			fault.Of(err).Message)
	}
	if err != nil {
		return err
	}
	for end := time.Now().Add(f.Wait); e.IsWaiting() && time.Now().Before(end); {
		if backoff.Sleep(ctx, pollInterval) != nil {
			return ctx.Err()
		}
		next, err := client.Erasure(ctx, e.ID)
		if err != nil {
			return fmt.Errorf("the erasure %s was ordered, but its state is unknown: %w", e.ID, err)
		}
		e.Sites = next.Sites
	}
	return write(env.Out, e, f.JSON)
}

type statusCmd struct {
	siteclient.Flags
	output.JSONFlag
	ID string `arg:"" name:"id" help:"ID of the erasure."`
}

// Run shows the state of an erasure.
func (c *statusCmd) Run(ctx context.Context, env *program.Env, client *apiclient.Client) error {
	e, err := client.Erasure(ctx, c.ID)
	if err != nil {
		return err
	}
	return write(env.Out, e, c.JSON)
}

// remains describes what an erasure leaves in the files of a database, and how to remove it.
var remains = []struct {
	kind federation.ErasureRemains
	text string
}{
	{federation.RemainsInPostgres, `the content stays in the files of PostgreSQL and of its replicas.
To remove it from the tables, stop the site, and run this with the DATABASE_URL in site.env:
  psql URL -c 'SET client_min_messages = error' -c 'VACUUM FULL'
The write-ahead log keeps it until PostgreSQL reuses its files. Archives of that log keep it too.`},
	{federation.RemainsInLargeSQLite, `fragments can stay in the large SQLite file. To remove them, stop the site and run:
  sqlite3 auroramesh.db VACUUM`},
}

func write(w io.Writer, e federation.Erasure, asJSON bool) error {
	if asJSON {
		return output.WriteJSON(w, e)
	}
	fmt.Fprintf(w, "Erasure %s of %s\n\n", e.ID, entrytext.Erased(e.Target))
	t := output.NewTable(w, "SITE", "ANSWERED", "STATE")
	for _, s := range e.Sites {
		t.Row(output.Plain(string(s.Site)), output.Stamp(s.At), output.Plain(entrytext.ErasureState(s.State)))
	}
	if err := t.Print(w); err != nil {
		return err
	}
	fmt.Fprintln(w)
	if e.Warning != "" {
		fmt.Fprintln(w, output.Plain(e.Warning))
	}
	isOpen := func(s federation.SiteErasure) bool { return s.State != federation.ErasureConfirmed }
	if slices.ContainsFunc(e.Sites, isOpen) {
		fmt.Fprintf(w, "Not all sites have confirmed. Check again with: auroramesh erase status %s\n", e.ID)
	}
	for _, r := range remains {
		var sites []string
		for _, s := range e.Sites {
			if s.Remains == r.kind {
				sites = append(sites, output.Plain(string(s.Site)))
			}
		}
		if len(sites) > 0 {
			fmt.Fprintf(w, "At %s, %s\n", strings.Join(sites, ", "), r.text)
		}
	}
	fmt.Fprintln(w, "If a site was restored or moved, auroramesh doctor there lists the old data to delete.")
	_, err := fmt.Fprintln(w, federation.ErasureLimits)
	return err
}

type listCmd struct {
	siteclient.Flags
	ID string `arg:"" name:"id" idof:"alert or case" help:"ID of the alert or the case."`
}

// Run lists the entries that can be erased, and the erasures.
func (c *listCmd) Run(ctx context.Context, env *program.Env, client *apiclient.Client) error {
	timeline, err := client.Timeline(ctx, c.ID)
	entries := timeline.Items
	if fault.Is(err, fault.NotFound) {
		var d ask.CaseDocument
		d, err = client.Case(ctx, c.ID)
		if entries = d.Entries; fault.Is(err, fault.NotFound) || fault.Is(err, fault.Invalid) {
			err = fault.New(fault.NotFound, "this site has no alert and no case with the ID %q", c.ID)
		}
	}
	if err != nil {
		return err
	}
	t := output.NewTable(env.Out, "ID", "TIME", "SITE", "ENTRY")
	for _, e := range entries {
		if _, err := e.Erasable(); err == nil || e.Kind == federation.EntryErasure {
			t.Row(e.ID, output.Stamp(&e.At), output.Plain(string(e.Site)), output.Short(entrytext.Line(e.Entry), 100))
		}
	}
	return t.Print(env.Out)
}
