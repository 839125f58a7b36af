// Package alerts implements "auroramesh alerts": list, follow, show, export and triage alerts, and write their
// timelines.
package alerts

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/flagvalue"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/siteclient"
	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Command contains the subcommands of "auroramesh alerts".
type Command struct {
	List         listCmd      `cmd:"" default:"withargs" help:"List alerts, newest first (the default)."`
	Show         showCmd      `cmd:"" help:"Show one alert in full."`
	Export       exportCmd    `cmd:"" help:"Export alerts as CSV, JSON, OCSF or CEF."`
	SetStatus    statusCmd    `cmd:"" help:"Change the status of an alert."`
	SetStatusAll statusAllCmd `cmd:"" help:"Change the status of all alerts that match a query."`
	Related      relatedCmd   `cmd:"" help:"Show other alerts and cases with the hosts and IOCs of an alert."`
	Timeline     timelineCmd  `cmd:"" help:"Show notes, owners and status changes of an alert at all sites."`
	Note         noteCmd      `cmd:"" help:"Write a note about an alert."`
	Attach       attachCmd    `cmd:"" help:"Attach a file to an alert."`
	Assign       assignCmd    `cmd:"" help:"Assign an alert to yourself or to another person."`
	Unassign     unassignCmd  `cmd:"" help:"Remove the owner of an alert."`
	Edit         editCmd      `cmd:"" help:"Change the content of an alert of this site."`
	Retract      retractCmd   `cmd:"" help:"Retract an alert of this site, here and at every peer."`
}

// Help returns the details for --help.
func (*Command) Help() string {
	return `Without a subcommand it lists alerts: see "auroramesh alerts list --help" for the flags.

` + alertsExamples
}

const alertsExamples = `Examples:
  auroramesh alerts --query 'severity:>=high asset:10.9.0.0/16 status:open'
  auroramesh alerts --query 'received:>7d' --group-by title
  auroramesh alerts --severity critical,high --status new
  auroramesh alerts --source federation:site-b --json
  auroramesh alerts --ioc 203.0.113.7 --since 30d
  auroramesh alerts --search "beacon https" --origin site-b --all
  auroramesh alerts --status open --sort severity
  auroramesh alerts --follow
  auroramesh alerts show 0192f3a0-7c1e-7d5a-9b1e-3f6c2a1d4e5f
  auroramesh alerts set-status 0192f3a0-7c1e-7d5a-9b1e-3f6c2a1d4e5f triaged
  auroramesh alerts edit 0192f3a0-7c1e-7d5a-9b1e-3f6c2a1d4e5f --severity critical
  auroramesh alerts retract 0192f3a0-7c1e-7d5a-9b1e-3f6c2a1d4e5f "a test of the sensor"`

type listCmd struct {
	siteclient.Flags
	output.JSONFlag
	Filters filterFlags `embed:""`
	GroupBy string      `placeholder:"FIELD" help:"Count the matching alerts by title, source, severity, status, origin, tlp, asset, ioc or technique."`
	Sort    string      `predict:"order" placeholder:"WORD" help:"Order: newest (default), oldest, severity (highest first), updated (latest change first), seen (latest record first) or seen_oldest."`
	Limit   int         `default:"50" help:"Maximum number of alerts, 1 to 200 (default ${default})."`
	Skip    int         `default:"0" help:"Number of alerts to skip (default ${default})."`
	Follow  bool        `short:"f" help:"Print new alerts until Ctrl-C."`
	siteclient.AllFlag
}

func (*listCmd) Help() string { return alertsExamples }

// Run lists existing alerts or, with --follow, prints new alerts as they arrive.
func (c *listCmd) Run(ctx context.Context, env *program.Env) error {
	if err := flagvalue.CheckNotZero("limit", c.Limit, ask.MaxLimit); err != nil {
		return err
	}
	selected, err := c.Filters.filter(env.Err)
	filter := selected.List()
	filter.Page, filter.Sort = ask.Page{Skip: c.Skip, Limit: c.Limit}, federation.AlertOrder(c.Sort)
	switch err := cmp.Or(err, filter.Validate()); {
	case err != nil:
		return err
	case c.Follow:
		return c.follow(ctx, env, selected.String())
	case !selected.IsList() || c.GroupBy != "":
		return c.runQuery(ctx, env, selected.String())
	}
	client, err := c.Client(env)
	if err != nil {
		return err
	}
	page, err := client.Alerts(ctx, filter)
	output.WriteHints(env.Err, page.Hints, selected.Hints()...)
	for err == nil && c.All && page.Next != "" {
		filter.Skip, filter.Limit = 0, ask.MaxLimit
		if filter.After, err = federation.ParseCursor("next", page.Next); err != nil {
			return err
		}
		var next ask.List[federation.Alert]
		next, err = client.Alerts(ctx, filter)
		page.Items, page.Next = append(page.Items, next.Items...), next.Next
		page.Total, page.More, page.SearchedTo = len(page.Items), false, next.SearchedTo
	}
	if err != nil {
		return err
	}
	if c.JSON {
		return output.WriteJSON(env.Out, page)
	}
	if err := writeAlerts(env.Out, page.Items, filter.Sort); err != nil {
		return err
	}
	if !filter.IsCounted() && page.Next != "" {
		return env.Printf("\n%d alerts; there may be more: use --all\n", len(page.Items))
	}
	if why := whyPartial(federation.QueryTotal{SearchedTo: page.SearchedTo, Indexing: page.Indexing}); why != "" {
		fmt.Fprint(env.Err, why)
	}
	return output.WritePosition(env.Out, page, "matching alerts")
}

// writeAlerts writes a table of alerts with the time by which they are sorted.
func writeAlerts(w io.Writer, alerts []federation.Alert, order federation.AlertOrder) error {
	at := "CREATED"
	if order == federation.LatestChangeFirst {
		at = "UPDATED"
	}
	if order == federation.LastSeenFirst || order == federation.EarliestSeenFirst {
		at = "SEEN"
	}
	t := output.NewTable(w, "SEVERITY", "TLP", "STATUS", at, "SOURCE", "TITLE", "ID")
	for _, a := range alerts {
		cells := alertCells(w, a)
		cells[3] = output.Stamp(new(ask.AlertFilter{Sort: order}.Position(a).At))
		t.Row(cells...)
	}
	return t.Print(w)
}

// alertCells returns the cells of an alert in the table of alerts.
func alertCells(w io.Writer, a federation.Alert) []string {
	title := a.Title
	if a.Retraction != nil {
		title = "(retracted) " + title
	}
	return []string{output.Plain(string(a.Severity)), output.Plain(string(a.TLP)), output.Plain(formatStatus(w, a)),
		output.Stamp(&a.CreatedAt), output.Short(a.Source, 28), output.Short(title, 64), output.Plain(a.ID)}
}

// follow prints new alerts until ctx ends, and then returns nil.
func (c *listCmd) follow(ctx context.Context, env *program.Env, text string) error {
	terms, err := query.Parse(text, time.Now(), query.Me)
	if err != nil {
		return err
	}
	if !terms.FitsEvents() || c.Sort+c.GroupBy != "" {
		return fault.New(fault.Invalid, "--follow prints new alerts as they arrive: omit --search, --ioc, --since and --sort, "+
			"and select only by severity, status, source, origin and tlp")
	}
	outage := siteclient.NewOutage(func(format string, args ...any) { fmt.Fprintf(env.Err, format+"\n", args...) })
	client, err := c.Client(env, apiclient.OnRetry(outage.Retry))
	if err != nil {
		return err
	}
	var own federation.SiteID
	if len(terms.Of(query.Origin)) > 0 {
		if mesh, err := client.Topology(ctx); err == nil { // without the scope for it, only "local" names this site
			own = mesh.SiteID
		}
	}
	widths := []int{8, 12, 14, 20, 28, 64, 36}
	colour := output.WantsColour(env.Out)
	err = client.Events(ctx, "", func(_ string, e federation.Event) error {
		outage.Over()
		if e.Kind == apiclient.EventGap {
			_, err := fmt.Fprintln(env.Err, "auroramesh: the site has already deleted some events, so alerts may be missing")
			return err
		}
		a := e.Alert
		if e.Kind != federation.AlertStored || a == nil || !terms.MatchesEvent(own, *a) {
			return nil
		}
		if c.JSON {
			return output.WriteJSONLine(env.Out, a)
		}
		_, err := fmt.Fprint(env.Out, output.FormatRow(alertCells(env.Out, *a), widths, colour))
		return err
	})
	if errors.Is(err, context.Canceled) && ctx.Err() != nil {
		return nil
	}
	return err
}

type showCmd struct {
	siteclient.Flags
	output.JSONFlag
	ID string `arg:"" name:"id" idof:"alert" help:"ID of the alert, or its end."`
}

func (*showCmd) Help() string {
	return `Example:
  auroramesh alerts show 0192f3a0-7c1e-7d5a-9b1e-3f6c2a1d4e5f`
}

// Run shows one alert.
func (c *showCmd) Run(ctx context.Context, env *program.Env, client *apiclient.Client) error {
	a, err := client.Alert(ctx, c.ID)
	if err != nil {
		return err
	}
	if c.JSON {
		return output.WriteJSON(env.Out, a)
	}
	err = alertSheet(env.Out, a)
	warnOfDelays(ctx, env, client, c.ID)
	return err
}

// alertSheet writes all fields of an alert, one per line.
func alertSheet(w io.Writer, a federation.Alert) error {
	var b output.Sheet
	severity, status := string(a.Severity), formatStatus(w, a)
	b.Field("Title", a.Title)
	if output.WantsColour(w) {
		fmt.Fprintf(&b, "%-18s%s\n%-18s%s\n", "Severity:", output.Paint(output.Plain(severity)), "Status:",
			output.Paint(output.Plain(status)))
	} else {
		b.Field("Severity", severity)
		b.Field("Status", status)
	}
	for _, o := range a.Owners {
		b.Field("Owner", o.Person+" ("+string(o.Site)+") since "+output.Stamp(&o.Since))
	}
	if r := a.Retraction; r != nil {
		b.Field("Retracted", output.Stamp(&r.At)+": "+r.Reason)
	}
	b.Field("TLP", string(a.TLP))
	b.Field("Source", a.Source)
	if o := a.Origin; o != nil {
		b.Field("Origin", fmt.Sprintf("%s (%s), alert %s\nraised %s, received %s\nstatus %s, last changed %s",
			o.SiteName, o.SiteID, o.AlertID, output.Stamp(&o.RaisedAt), output.Stamp(&o.ReceivedAt), o.Status,
			output.Stamp(&o.UpdatedAt)))
	}
	if a.ObservedAt != nil {
		b.Field("Observed", output.Stamp(a.ObservedAt))
	}
	if a.Occurrences > 1 {
		b.Field("Records", fmt.Sprintf("%d, from %s to %s", a.Occurrences, output.Stamp(a.FirstSeenAt),
			output.Stamp(a.LastSeenAt)))
	}
	if a.Attention != nil {
		b.Field("Attention", attentionText(*a.Attention))
	}
	b.Field("Recovered from", string(a.RecoveredFrom))
	b.Field("Previous alert", a.PreviousID)
	b.Field("Created", output.Stamp(&a.CreatedAt))
	b.Field("Updated", output.Stamp(&a.UpdatedAt))
	b.Field("Version", strconv.Itoa(a.Version))
	b.Field("Asset type", a.AssetType)
	assets := strings.Join(a.AffectedAssets, "\n")
	if more := a.AssetsTotal - len(a.AffectedAssets); more > 0 {
		assets += fmt.Sprintf("\nand %d more", more)
	}
	b.Field("Assets", assets)
	var iocs []string
	for _, i := range a.IOCs {
		iocs = append(iocs, fmt.Sprintf("%-13s %s", i.Type, strings.ReplaceAll(i.Value, "\n", " ")))
	}
	b.Field("IOCs", strings.Join(iocs, "\n"))
	b.Field("ATT&CK", strings.Join(a.MitreTechniques, ", "))
	b.Field("Verdicts", verdictLines(a.Verdicts))
	b.Field("Fields", fieldLines(a.Fields))
	b.Field("Description", a.Description)
	b.Field("Raw log", a.RawLog)
	b.Field("ID", a.ID)
	b.Field("Sensor's ID", a.ExternalID)
	return b.Print(w)
}

// attentionText describes what has changed in an alert since an analyst started to work on it.
func attentionText(a federation.Attention) string {
	if a.Reason == federation.AttentionSeverity {
		return "the severity has risen at " + output.Stamp(&a.At)
	}
	return "another asset is affected since " + output.Stamp(&a.At)
}

// formatStatus returns the status of an alert and says if a mute rule hides the alert, or its origin has closed it.
// Scripts compare the status, so they do not get the latter.
func formatStatus(w io.Writer, a federation.Alert) string {
	if a.IsMuted() {
		return string(a.Status) + ", muted"
	}
	if federation.WorkClosedAtOrigin.Matches(a) && a.Retraction == nil && !output.IsRowsOnly(w) {
		return string(a.Status) + ", closed at origin"
	}
	return string(a.Status)
}
