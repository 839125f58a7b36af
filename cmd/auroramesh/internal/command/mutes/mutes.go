// Package mutes implements "auroramesh mutes": list, add and delete mute rules.
package mutes

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/flagvalue"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/siteclient"
	"github.com/auroramesh/auroramesh/internal/alert/alertrule"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Command contains the subcommands of "auroramesh mutes".
type Command struct {
	List   listCmd   `cmd:"" default:"withargs" help:"List the mute rules and how many alerts each has hidden (the default)."`
	Add    addCmd    `cmd:"" help:"Hide matching alerts until a date."`
	Delete deleteCmd `cmd:"" help:"Delete a rule and return its open alerts to the queue."`
}

// Help returns the details for --help.
func (*Command) Help() string {
	return `A mute rule hides known noise, such as the alerts of a scanner, from the queue. Muted alerts are stored, but not shared.

Examples:
  auroramesh mutes
  auroramesh mutes add --source suricata --asset scan-02 --reason "weekly scan" --until 30d`
}

type listCmd struct {
	siteclient.Flags
	output.JSONFlag
}

// Run lists the mute rules of a site.
func (c *listCmd) Run(ctx context.Context, env *program.Env, client *apiclient.Client) error {
	all, err := client.MuteRules(ctx)
	if err != nil {
		return err
	}
	if c.JSON {
		return output.WriteJSON(env.Out, all)
	}
	for _, r := range all.Items {
		output.WriteWarnings(env.Err, r.Warning)
	}
	return mutesTable(env.Out, all)
}

// mutesTable writes one row per rule.
func mutesTable(w io.Writer, all ask.MuteRuleList) error {
	if len(all.Items) == 0 {
		_, err := fmt.Fprintln(w, "No mute rules.")
		return err
	}
	return output.MuteTable(w, all.Items).Print(w)
}

type addCmd struct {
	siteclient.Flags
	output.JSONFlag
	Source string `placeholder:"TEXT" help:"Sensor of the alerts, such as suricata."`
	Title  string `placeholder:"TEXT" help:"Title of the alerts."`
	Asset  string `placeholder:"TEXT" help:"Affected asset of the alerts, or a network such as 10.9.0.0/24."`
	IOC    string `name:"ioc" placeholder:"TEXT" help:"IOC of the alerts, or a network."`
	Origin string `placeholder:"SITE" help:"Hide the alerts of this peer, at this site only. Default: the alerts of this site."`
	Reason string `placeholder:"TEXT" help:"Why the alerts need no attention (required)."`
	Until  string `default:"30d" placeholder:"END" help:"Last day, such as 2027-01-23, or a period of at most 90 days, such as 12h or 30d (default ${default})."`

	MaxSeverity string `predict:"severity" placeholder:"WORD" help:"Highest severity that the rule hides, or all. Default: high, or critical if --title matches a critical alert."`
}

func (*addCmd) Help() string {
	return `The rule hides the alerts of this site that match all given fields. In a field, * stands for any text, and upper and lower case
are equal. With --origin, it hides those of a peer instead.

Examples:
  auroramesh mutes add --source suricata --asset scan-02 --reason "weekly scan"
  auroramesh mutes add --title "Agent restarted*" --reason "agents are updated" --until 2027-01-23
  auroramesh mutes add --origin lisbon --title "LOCAL Possible*" --reason "broken rule" --until 1d`
}

// Run adds a mute rule.
func (c *addCmd) Run(ctx context.Context, env *program.Env, client *apiclient.Client) error {
	until, err := flagvalue.ParseUntil(c.Until, time.Now())
	if err != nil {
		return err
	}
	n := federation.NewMuteRule{Source: c.Source, Title: c.Title, Asset: c.Asset, IOC: c.IOC, Reason: c.Reason}
	n.MaxSeverity = federation.ParseSeverity(c.MaxSeverity)
	if n.Origin = federation.SiteID(c.Origin); until != nil {
		n.Until = *until
	}
	if err := n.Validate(); err != nil {
		return err
	}
	r, err := client.AddMuteRule(ctx, n)
	if err != nil {
		return err
	}
	if r.Origin == "" && r.Hidden > alertrule.MaxUnfolded {
		fmt.Fprintln(env.Err, "Sites that have these alerts keep them in their queues until you close them: "+
			"use auroramesh alerts set-status-all with status:muted in the query.")
	}
	if r.Hint != "" {
		fmt.Fprintf(env.Err, "%s (--origin).\n", output.Plain(r.Hint))
	}
	if r.Notice != "" {
		fmt.Fprintf(env.Err, "%s (--max-severity).\n", output.Plain(r.Notice))
	}
	if c.JSON {
		return output.WriteJSON(env.Out, r)
	}
	output.WriteWarnings(env.Err, r.Warning)
	more := ""
	if r.Applying {
		more = " so far; the site is still comparing older ones"
	}
	return env.Printf(
		"Muted %s until %s. Hidden open alerts: %d%s.\nTo undo this, run: auroramesh mutes delete %s\n",
		output.DescribeMute(r.NewMuteRule), output.Stamp(&r.Until), r.Hidden, more, r.ID)
}

type deleteCmd struct {
	siteclient.Flags
	output.JSONFlag
	ID string `arg:"" name:"id" help:"ID of the rule."`
}

// Run deletes a mute rule.
func (c *deleteCmd) Run(ctx context.Context, env *program.Env, client *apiclient.Client) error {
	r, err := client.DeleteMuteRule(ctx, c.ID)
	if err != nil {
		return err
	}
	return c.Reportf(env.Out, r,
		"Deleted the rule for %s. Its open alerts return to the queue, unless another rule matches them.\n",
		output.DescribeMute(r.NewMuteRule))
}
