// Package indicators implements "auroramesh indicators": list, add, import, export, adopt and withdraw indicators.
package indicators

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/flagvalue"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/siteclient"
	"github.com/auroramesh/auroramesh/internal/indicator/blocklist"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Command contains the subcommands of "auroramesh indicators".
type Command struct {
	List     listCmd     `cmd:"" default:"withargs" help:"List the indicators of all sites and their sightings (the default)."`
	Add      addCmd      `cmd:"" help:"Let all sites watch for values."`
	Withdraw withdrawCmd `cmd:"" help:"Withdraw indicators of this site at all sites."`
	Adopt    adoptCmd    `cmd:"" help:"Add the indicators of a retired or rebuilt site as own ones."`
	Import   importCmd   `cmd:"" help:"Import a list, and withdraw what it does not contain any more."`
	Export   exportCmd   `cmd:"" help:"Write the active values of one type as a list for firewalls, sensors or DNS resolvers."`
}

// Help returns the details for --help.
func (*Command) Help() string {
	return `Each site searches its stored and its new alerts for the indicators of all sites, and reports what it finds to the
site that added the indicator.

` + indicatorExamples
}

const indicatorExamples = `Examples:
  auroramesh indicators
  auroramesh indicators add 203.0.113.7 --reason "advisory 2026-41"
  auroramesh indicators withdraw 203.0.113.7`

type listCmd struct {
	siteclient.Flags
	output.JSONFlag
	siteclient.AllFlag
	Type   []string `placeholder:"WORD" help:"List only indicators of these types, for example ip or domain."`
	Search string   `placeholder:"TEXT" help:"List only indicators whose value, reason or list contains this text."`
	State  string   `default:"active" placeholder:"WORD" help:"List active, ended or all indicators (default ${default}). Withdrawn ones are ended."`
	Site   string   `placeholder:"SITE" help:"List only the indicators that this site added."`
	Name   string   `name:"list" placeholder:"NAME" help:"List only the indicators of this import."`
	Limit  int      `default:"50" help:"Maximum number of indicators, 1 to 200 (default ${default})."`
	Skip   int      `default:"0" help:"Number of indicators to skip (default ${default})."`
}

func (*listCmd) Help() string { return indicatorExamples }

// Run lists indicators, those with the newest sightings first.
func (c *listCmd) Run(ctx context.Context, env *program.Env, client *apiclient.Client) error {
	if err := flagvalue.CheckNotZero("limit", c.Limit, ask.MaxLimit); err != nil {
		return err
	}
	q := federation.IndicatorQuery{
		Page: ask.Page{Skip: c.Skip, Limit: c.Limit}, Text: c.Search, State: federation.IndicatorState(c.State),
		Site: federation.SiteID(c.Site), List: c.Name, Types: c.Type,
	}
	if err := q.Validate(); err != nil {
		return err
	}
	page, err := readList(ctx, client, c.AllFlag, q)
	if err != nil {
		return err
	}
	if c.JSON {
		return output.WriteJSON(env.Out, page)
	}
	if page.Total == 0 {
		siteclient.WarnOfUnknownSite(ctx, env.Err, client, q.Site)
	}
	err = indicatorTable(env.Out, page)
	if !output.IsRowsOnly(env.Out) && slices.ContainsFunc(page.Items, blocklist.AwaitsConfirmation) {
		fmt.Fprintln(env.Err, blocklist.HowToConfirm)
	}
	return err
}

// indicatorTable writes one row per indicator.
func indicatorTable(w io.Writer, page ask.List[federation.Indicator]) error {
	t := output.NewTable(w, "VALUE", "ADDED BY", "REASON", "UNTIL", "SEEN AT")
	for _, i := range page.Items {
		reason, until := cmp.Or(i.Reason, "list: "+i.List), i.Until.UTC().Format(time.DateOnly)
		if i.Withdrawn {
			until = "withdrawn " + i.Updated.UTC().Format(time.DateOnly)
		}
		seen := seenAt(i.Sightings)
		if i.AllowList != "" {
			seen = "not searched: in allow list " + output.Plain(i.AllowList)
		}
		if state := blocklist.State(i); state != "" && !output.IsRowsOnly(w) {
			seen += " (" + output.Plain(state) + ")"
		}
		t.Row(output.Short(i.Value, 80), output.Plain(string(i.Site)), output.Short(reason, 60), until, seen)
	}
	return output.WritePage(w, t, page, "matching indicators")
}

// seenAt lists the sites with the number of their alerts and the day of the last one.
func seenAt(sightings []federation.Sighting) string {
	var sites []string
	for _, s := range sightings {
		if s.IsEmpty() {
			continue
		}
		number := strconv.Itoa(s.Alerts)
		if s.State == federation.SearchPartial {
			number += "+"
		}
		text := output.Plain(string(s.Site)) + " (" + number
		if s.NotShared != nil && *s.NotShared > 0 {
			text += ", " + strconv.Itoa(*s.NotShared) + " not shared"
		}
		if s.Last != nil {
			text += ", last " + output.Day(s.Last)
		}
		sites = append(sites, text+")")
	}
	return cmp.Or(strings.Join(sites, ", "), "-")
}

type addCmd struct {
	siteclient.Flags
	output.JSONFlag
	Values    []string `arg:"" name:"value" help:"IP address, domain, URL, hash, e-mail address, technique or asset. It may be defanged."`
	Reason    string   `required:"" placeholder:"TEXT" help:"Why the sites watch for it, for example the number of an advisory."`
	Until     string   `placeholder:"TIME" help:"End, for example 30d or 2027-01-31 (default: 30 days for an IP address, 365 for a hash, 90 for others)."`
	TLP       string   `name:"tlp" placeholder:"WORD" help:"Label: clear, green, amber, amber+strict or red (default: the stored label, or amber). With the last two, only this site watches."`
	Type      string   `placeholder:"WORD" help:"Type of the values, if it cannot be inferred, for example asset or file_path."`
	Yes       bool     `short:"y" help:"Confirm the values for block lists, and add values that occur here only in alerts that must not leave this site."`
	Unconfirm bool     `help:"End the confirmation for block lists, also with --yes. The sites keep watching."`
}

func (*addCmd) Help() string {
	return `Some values are watched, but stay out of block lists until you confirm them: very large networks, public
resolvers, essential services, public suffixes, hashes of harmless files, private addresses, and those in INGEST_HOME.

Examples:
  auroramesh indicators add 203.0.113.7 --reason "advisory 2026-41"
  auroramesh indicators add 'hxxp://evil[.]example/a' srv-dc-01 --reason "phishing" --until 14d`
}

// Run adds indicators.
func (c *addCmd) Run(ctx context.Context, env *program.Env, client *apiclient.Client) error {
	until, err := flagvalue.ParseUntil(c.Until, time.Now())
	if err != nil {
		return err
	}
	n := ask.NewIndicators{
		Reason: c.Reason, Until: until, TLP: federation.ParseTLP(c.TLP), Confirm: c.Yes, Unconfirm: c.Unconfirm,
	}
	for _, v := range c.Values {
		n.Items = append(n.Items, ask.IndicatorInput{Value: v, Type: c.Type})
	}
	if err := n.Validate(); err != nil {
		return err
	}
	added, err := client.AddIndicators(ctx, n)
	switch {
	case fault.Is(err, fault.Conflict):
		return fmt.Errorf("%w with --yes", err)
	case err != nil:
		return err
	case c.JSON:
		return output.WriteJSON(env.Out, added)
	}
	for _, line := range blocklist.Notes(added.LeftOut, "") {
		fmt.Fprintln(env.Err, output.Plain(line))
	}
	if c.Unconfirm && added.LeftOut == nil {
		fmt.Fprintln(env.Err, "warning: no value has left the block lists. Either it needs no confirmation, or a list or a "+
			"peer has confirmed it too. To overrule a peer, run: auroramesh indicators withdraw VALUE --site SITE_ID")
	}
	return env.Printf("%d added, %d unchanged.\n", added.Added, added.Unchanged)
}

type withdrawCmd struct {
	siteclient.Flags
	output.JSONFlag
	Values []string          `arg:"" name:"value" help:"Value of an indicator."`
	Site   federation.SiteID `predict:"site" placeholder:"SITE_ID" help:"Peer that has added the indicators. They then end only at this site."`
	Type   string            `placeholder:"WORD" help:"Type of the values, if it cannot be inferred."`
}

func (*withdrawCmd) Help() string {
	return `No site watches for a withdrawn value any more. Only the site that added an indicator can withdraw it.
With --site, an indicator of a peer ends at this site, also if that peer is gone. To undo this, add it here.

Examples:
  auroramesh indicators withdraw 203.0.113.7
  auroramesh indicators withdraw 203.0.113.7 --site madrid`
}

// Run withdraws indicators.
func (c *withdrawCmd) Run(ctx context.Context, env *program.Env, client *apiclient.Client) error {
	w := ask.WithdrawnIndicators{Site: c.Site}
	for _, v := range c.Values {
		w.Items = append(w.Items, ask.IndicatorInput{Value: v, Type: c.Type})
	}
	if err := w.Validate(); err != nil {
		return err
	}
	result, err := client.WithdrawIndicators(ctx, w)
	switch {
	case err != nil:
		return err
	case result.Withdrawn == 0 && c.Site != "":
		return fault.New(fault.NotFound, "%s is no active indicator of %s: `auroramesh indicators --site %[2]s` lists them",
			strings.Join(result.Missing, ", "), c.Site)
	case result.Withdrawn == 0:
		return fault.New(fault.NotFound,
			"%s is no active indicator of this site; only the site that added an indicator can withdraw it. "+
				"To end that of a peer here, add --site SITE_ID",
			strings.Join(result.Missing, ", "))
	case c.JSON:
		return output.WriteJSON(env.Out, result)
	}
	if _, err = fmt.Fprintf(env.Out, "%d withdrawn.\n", result.Withdrawn); err == nil && len(result.Missing) > 0 {
		_, err = fmt.Fprintf(env.Out, "No active indicators of %s: %s\n", cmp.Or(c.Site, "this site"),
			output.Plain(strings.Join(result.Missing, ", ")))
	}
	return err
}
