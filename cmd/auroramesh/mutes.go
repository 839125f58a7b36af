package main

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

type mutesCmd struct {
	List   mutesListCmd   `cmd:"" default:"withargs" help:"List the mute rules and how many alerts each has hidden (the default)."`
	Add    mutesAddCmd    `cmd:"" help:"Hide matching alerts until a date."`
	Delete mutesDeleteCmd `cmd:"" help:"Delete a rule and return its open alerts to the queue."`
}

func (*mutesCmd) Help() string {
	return `A mute rule hides known noise, such as the alerts of a scanner, from the queue. Muted alerts are stored, but not shared.

Examples:
  auroramesh mutes
  auroramesh mutes add --source suricata --asset scan-02 --reason "weekly scan" --until 30d`
}

type mutesListCmd struct {
	siteFlags
	jsonFlag
}

// Run lists the mute rules of a site.
func (c *mutesListCmd) Run(ctx context.Context, io *stdio) error {
	client, err := c.client()
	if err != nil {
		return err
	}
	all, err := client.MuteRules(ctx)
	if err != nil {
		return err
	}
	if c.JSON {
		return writeJSON(io.out, all)
	}
	return mutesTable(io.out, all)
}

// mutesTable writes one row per rule.
func mutesTable(w io.Writer, all ask.MuteRuleList) error {
	if len(all.Items) == 0 {
		_, err := fmt.Fprintln(w, "No mute rules.")
		return err
	}
	t := newTable(w, "HIDES", "REASON", "UNTIL", "ADDED BY", "HIDDEN", "ID")
	for _, r := range all.Items {
		until, by := r.Until, formatPerson(r.Person, r.Verified)
		if r.Policy > 0 {
			by = "policy " + strconv.FormatInt(r.Policy, 10)
		}
		t.row(describeMute(r.NewMuteRule), short(r.Reason, 60), stamp(&until), by, strconv.Itoa(r.Hidden), r.ID)
	}
	return t.write(w)
}

// describeMute returns the fields that an alert must match, for example "source=suricata asset=scan-02".
func describeMute(n federation.NewMuteRule) string {
	var fields []string
	for _, f := range n.Fields() {
		fields = append(fields, f.Name+"="+short(f.Pattern, 60))
	}
	return strings.Join(fields, " ")
}

// formatStatus returns the status of an alert and says if a mute rule hides the alert.
func formatStatus(a federation.Alert) string {
	if a.IsMuted() {
		return string(a.Status) + ", muted"
	}
	return string(a.Status)
}

type mutesAddCmd struct {
	siteFlags
	jsonFlag
	Source string `placeholder:"TEXT" help:"Source of the alerts."`
	Title  string `placeholder:"TEXT" help:"Title of the alerts."`
	Asset  string `placeholder:"TEXT" help:"Affected asset of the alerts."`
	IOC    string `name:"ioc" placeholder:"TEXT" help:"IOC of the alerts."`
	Reason string `placeholder:"TEXT" help:"Why the alerts need no attention (required)."`
	Until  string `default:"30d" placeholder:"END" help:"Last day, such as 2027-01-23, or a period of at most 90 days, such as 12h or 30d (default ${default})."`
}

func (*mutesAddCmd) Help() string {
	return `The rule hides the alerts of this site that match all given fields. In a field, * stands for any text, and upper and lower case
are equal.

Examples:
  auroramesh mutes add --source suricata --asset scan-02 --reason "weekly scan"
  auroramesh mutes add --title "Agent restarted*" --reason "agents are updated" --until 2027-01-23`
}

// Run adds a mute rule.
func (c *mutesAddCmd) Run(ctx context.Context, io *stdio) error {
	until, err := parseUntil(c.Until, time.Now())
	if err != nil {
		return err
	}
	n := federation.NewMuteRule{Source: c.Source, Title: c.Title, Asset: c.Asset, IOC: c.IOC, Reason: c.Reason}
	if until != nil {
		n.Until = *until
	}
	if err := n.Validate(); err != nil {
		return err
	}
	client, err := c.client()
	if err != nil {
		return err
	}
	r, err := client.AddMuteRule(ctx, n)
	if err != nil {
		return err
	}
	if c.JSON {
		return writeJSON(io.out, r)
	}
	more := ""
	if r.Applying {
		more = " so far; the site is still comparing older ones"
	}
	_, err = fmt.Fprintf(io.out, "Muted %s until %s. Hidden open alerts: %d%s.\nTo undo this, run: auroramesh mutes delete %s\n",
		describeMute(r.NewMuteRule), stamp(&r.Until), r.Hidden, more, r.ID)
	return err
}

type mutesDeleteCmd struct {
	siteFlags
	jsonFlag
	ID string `arg:"" name:"id" help:"ID of the rule."`
}

// Run deletes a mute rule.
func (c *mutesDeleteCmd) Run(ctx context.Context, io *stdio) error {
	client, err := c.client()
	if err != nil {
		return err
	}
	r, err := client.DeleteMuteRule(ctx, c.ID)
	if err != nil {
		return err
	}
	if c.JSON {
		return writeJSON(io.out, r)
	}
	_, err = fmt.Fprintf(io.out, "Deleted the rule for %s. Its open alerts return to the queue, unless another rule matches them.\n",
		describeMute(r.NewMuteRule))
	return err
}
