// Package problems implements "auroramesh problems": list the problems, and mark one as known.
package problems

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/flagvalue"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/siteclient"
	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Command contains the subcommands of "auroramesh problems".
type Command struct {
	List   listCmd   `cmd:"" default:"withargs" help:"List the problems of a site and its peers (the default)."`
	Mark   markCmd   `cmd:"" help:"Mark a problem as known, so that it leaves the header and the pager of this site."`
	Unmark unmarkCmd `cmd:"" help:"Let a known problem page again."`
}

// Help returns the details for --help.
func (*Command) Help() string {
	return `A mark holds only at this site, and ends with its problem.

Examples:
  auroramesh problems
  auroramesh problems mark lisbon.lost_site --reason "new firewall" --until 12h`
}

type listCmd struct {
	siteclient.Flags
	output.JSONFlag
}

// Run lists the problems.
func (c *listCmd) Run(ctx context.Context, env *program.Env, client *apiclient.Client) error {
	all, err := client.Problems(ctx)
	switch {
	case err != nil:
		return err
	case c.JSON:
		return output.WriteJSON(env.Out, all)
	case len(all.Items) == 0:
		_, err = fmt.Fprintln(env.Out, "The mesh has no problem.")
	}
	for i, p := range all.Items {
		all.Items[i].Title = p.ID + ": " + p.Title
	}
	output.WriteProblems(env.Out, all.Items)
	return err
}

type markCmd struct {
	siteclient.Flags
	output.JSONFlag
	ID     string `arg:"" name:"id" help:"ID of the problem."`
	Reason string `placeholder:"TEXT" help:"Why the problem needs no attention (required)."`
	Until  string `placeholder:"END" help:"Last day, such as 2027-01-23, or a period, such as 12h. Default and limit: 30d."`
}

// Run marks a problem.
func (c *markCmd) Run(ctx context.Context, env *program.Env, client *apiclient.Client) error {
	until, err := flagvalue.ParseUntil(c.Until, time.Now())
	if err != nil {
		return err
	}
	p, err := client.MarkProblem(ctx, c.ID, federation.ProblemMark{Reason: c.Reason, Until: *cmp.Or(until, &time.Time{})})
	if err != nil {
		return err
	}
	return c.Reportf(env.Out, p, "%s\n%s\nTo undo this, run: auroramesh problems unmark %s\n",
		output.Plain(p.Title+". "+problems.KnownText(p)), output.Plain(problems.Scope(p)), output.Plain(p.ID))
}

type unmarkCmd struct {
	siteclient.Flags
	output.JSONFlag
	ID string `arg:"" name:"id" help:"ID of the problem."`
}

// Run removes a mark.
func (c *unmarkCmd) Run(ctx context.Context, env *program.Env, client *apiclient.Client) error {
	p, err := client.UnmarkProblem(ctx, c.ID)
	if err != nil {
		return err
	}
	return c.Reportf(env.Out, p, "Needs attention again: %s.\n", output.Plain(p.Title))
}
