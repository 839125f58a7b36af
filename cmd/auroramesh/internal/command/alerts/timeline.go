package alerts

import (
	"context"
	"fmt"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/siteclient"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/timeline"
	"github.com/auroramesh/auroramesh/internal/sitelog/entrytext"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

type timelineCmd struct {
	siteclient.Flags
	output.JSONFlag
	ID string `arg:"" name:"id" idof:"alert" help:"ID of the alert, or its end."`
}

func (*timelineCmd) Help() string {
	return `The timeline contains the entries of all sites, in the same order at every site. An entry of
this site is "pending at" the sites that have not read it yet.

Example:
  auroramesh alerts timeline 0192f3a0-7c1e-7d5a-9b1e-3f6c2a1d4e5f`
}

// Run shows the timeline of one alert.
func (c *timelineCmd) Run(ctx context.Context, env *program.Env, client *apiclient.Client) error {
	t, err := client.Timeline(ctx, c.ID)
	switch {
	case err != nil:
		return err
	case c.JSON:
		return output.WriteJSON(env.Out, t)
	}
	timeline.WriteAway(env.Err, t)
	if len(t.Items) == 0 {
		return env.Println("Nobody has written about this alert yet.")
	}
	if t.Truncated {
		if _, err := fmt.Fprintln(env.Out, "Older entries are not shown."); err != nil {
			return err
		}
	}
	return timeline.Table(env.Out, t.Items).Print(env.Out)
}

type noteCmd struct {
	changeFlags
	output.JSONFlag
	ID           string `arg:"" name:"id" idof:"alert" help:"ID of the alert, or its end."`
	Text         string `arg:"" help:"Text of the note."`
	ThisSiteOnly bool   `help:"Keep the note at this site."`
}

func (*noteCmd) Help() string {
	return `The note goes to the sites that have the alert. The command warns if one is unreachable.
A note cannot be changed; auroramesh erase removes it.

Example:
  auroramesh alerts note 0192f3a0-7c1e-7d5a-9b1e-3f6c2a1d4e5f "the host is isolated"`
}

// Run adds a note to an alert.
func (c *noteCmd) Run(ctx context.Context, env *program.Env) error {
	return c.write(ctx, env, c.ID,
		ask.TimelineInput{Kind: federation.EntryNote, Text: c.Text, ThisSiteOnly: c.ThisSiteOnly}, c.JSON)
}

type assignCmd struct {
	changeFlags
	output.JSONFlag
	ID       string  `arg:"" name:"id" idof:"alert" help:"ID of the alert, or its end."`
	To       *string `placeholder:"NAME" help:"Name of the new owner, or NAME@SITE for a person of another site (default: you)."`
	TakeOver bool    `help:"Replace another owner."`
}

func (*assignCmd) Help() string {
	return `The sites that have the alert learn who works on it. The command warns if one is unreachable:
somebody there can take the alert too, and it then has both owners. It also warns if the
owner cannot act: they are unknown or a viewer, or their site does not get the alert.

Examples:
  auroramesh alerts assign 0192f3a0-7c1e-7d5a-9b1e-3f6c2a1d4e5f
  auroramesh alerts assign 0192f3a0-7c1e-7d5a-9b1e-3f6c2a1d4e5f --to ana --take-over`
}

// Run chooses the owner of an alert.
func (c *assignCmd) Run(ctx context.Context, env *program.Env) error {
	return c.choose(ctx, env, c.ID,
		ask.TimelineInput{Kind: federation.EntryOwner, Owner: c.To, TakeOver: c.TakeOver}, c.JSON)
}

// choose changes the owner of an alert. If somebody else is the owner, the error names the flag that replaces them.
func (s changeFlags) choose(ctx context.Context, env *program.Env, id string, n ask.TimelineInput, asJSON bool) error {
	err := s.write(ctx, env, id, n, asJSON)
	if fault.Is(err, fault.Conflict) {
		return fmt.Errorf("%w with --take-over", err)
	}
	return err
}

type unassignCmd struct {
	changeFlags
	output.JSONFlag
	ID       string `arg:"" name:"id" idof:"alert" help:"ID of the alert, or its end."`
	TakeOver bool   `help:"Also remove another person."`
}

// Run removes the owner of an alert.
func (c *unassignCmd) Run(ctx context.Context, env *program.Env) error {
	return c.choose(ctx, env, c.ID,
		ask.TimelineInput{Kind: federation.EntryOwner, Owner: new(""), TakeOver: c.TakeOver}, c.JSON)
}

// write adds an entry to the timeline of an alert and prints it.
func (s changeFlags) write(ctx context.Context, env *program.Env, id string, n ask.TimelineInput, asJSON bool) error {
	client, err := s.Client(env)
	if err != nil {
		return err
	}
	e, err := client.AppendTimeline(ctx, id, n)
	if err != nil {
		return err
	}
	if asJSON {
		return output.WriteJSON(env.Out, e)
	}
	output.WriteWarnings(env.Err, e.Warnings...)
	_, err = fmt.Fprintf(env.Out, "%s, %s: %s\n", output.Plain(string(e.Site)), output.Person(e.Person, e.Verified),
		output.Plain(entrytext.Line(e.Entry)))
	if e.TLP.Shareable() {
		warnOfDelays(ctx, env, client, id)
	}
	return err
}

// warnOfDelays says on standard error if the entries about an alert do not reach all sites. It ignores errors, because
// the command has succeeded, and its API key may not permit reading.
func warnOfDelays(ctx context.Context, env *program.Env, client *apiclient.Client, id string) {
	if t, err := client.Timeline(ctx, id); err == nil {
		timeline.WriteDelays(env.Err, t)
	}
}
