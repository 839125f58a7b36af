// Package links implements "auroramesh links": list links and show their history.
package links

import (
	"context"
	"fmt"
	"strings"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/flagvalue"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/siteclient"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Command contains the subcommands of "auroramesh links".
type Command struct {
	List    listCmd    `cmd:"" default:"withargs" help:"List the links of a site (the default)."`
	History historyCmd `cmd:"" help:"Show the status changes and the availability of a link."`
}

// Help returns the details for --help.
func (*Command) Help() string { return linksExamples }

const linksExamples = `Examples:
  auroramesh links
  auroramesh links history link-site-a-site-b
  auroramesh links history link-site-a-site-b --hours 168 --json | jq .availability`

type listCmd struct {
	siteclient.Flags
	output.JSONFlag
}

func (*listCmd) Help() string { return linksExamples }

// Run lists the links of a site.
func (c *listCmd) Run(ctx context.Context, env *program.Env, client *apiclient.Client) error {
	topology, err := client.Topology(ctx)
	if err != nil {
		return err
	}
	if c.JSON {
		return output.WriteJSON(env.Out, topology.Links)
	}
	if len(topology.Links) == 0 {
		return env.Println("The site has no links yet.")
	}
	t := output.NewTable(env.Out, "LINK", "STATUS")
	for _, l := range topology.Links {
		t.Row(output.Plain(l.ID), output.Plain(string(l.Status)))
	}
	return t.Print(env.Out)
}

type historyCmd struct {
	siteclient.Flags
	output.JSONFlag
	Hours int    `default:"24" help:"Length of the history in hours, 1 to 2160."`
	Link  string `arg:"" name:"link" predict:"link" help:"ID of the link, with its sites in either order."`
}

func (*historyCmd) Help() string { return linksExamples }

// Run shows the history of a link.
func (c *historyCmd) Run(ctx context.Context, env *program.Env) error {
	if err := flagvalue.CheckNotZero("hours", c.Hours, ask.MaxHistoryHours); err != nil {
		return err
	}
	if err := (ask.HistoryOf{LinkID: c.Link, Hours: c.Hours}).Validate(); err != nil {
		return err
	}
	client, err := c.Client(env)
	if err != nil {
		return err
	}
	h, err := linkHistory(ctx, client, c.Link, c.Hours)
	if err != nil {
		return err
	}
	if c.JSON {
		return output.WriteJSON(env.Out, h)
	}
	fmt.Fprintf(env.Out, "%s from %s to %s: available %s %% (healthy %s s, degraded %s s, down %s s)\n\n",
		output.Plain(h.LinkID), output.Stamp(&h.From), output.Stamp(&h.To),
		output.Decimal(100*h.Availability, 3), output.Decimal(h.HealthySeconds, 0), output.Decimal(h.DegradedSeconds, 0),
		output.Decimal(h.DownSeconds, 0))
	if len(h.Transitions) == 0 {
		fmt.Fprintln(env.Out, "The status did not change during this time.")
		return nil
	}
	t := output.NewTable(env.Out, "AT", "FROM", "TO", "CAUSE", "HEARTBEAT AGE")
	for _, tr := range h.Transitions {
		t.Row(output.Stamp(&tr.At), output.Plain(tr.From), output.Plain(tr.To), output.OrDash(string(tr.Cause)),
			output.Decimal(tr.HeartbeatAgeSeconds, 1)+" s")
	}
	return t.Print(env.Out)
}

// linkHistory returns the history of a link. If the link does not exist, the error lists all links.
func linkHistory(ctx context.Context, client *apiclient.Client, id string, hours int) (federation.History, error) {
	h, err := client.LinkHistory(ctx, id, hours)
	if !fault.Is(err, fault.NotFound) {
		return h, err
	}
	topology, topologyErr := client.Topology(ctx)
	if topologyErr != nil {
		return h, topologyErr
	}
	known := make([]string, len(topology.Links))
	for i, l := range topology.Links {
		known[i] = l.ID
	}
	if len(known) == 0 {
		return h, err
	}
	return h, fault.New(fault.NotFound, "%s; the links are %s", fault.Of(err).Message, strings.Join(known, ", "))
}
