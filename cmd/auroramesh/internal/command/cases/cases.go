// Package cases implements "auroramesh cases": open, change, hand over, export and verify cases.
package cases

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/flagvalue"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/siteclient"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/timeline"
	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/kit/textutil"
	"github.com/auroramesh/auroramesh/internal/mesh/lostsite"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Command contains the subcommands of "auroramesh cases".
type Command struct {
	List        listCmd        `cmd:"" default:"withargs" help:"List cases, the most severe ones first (the default)."`
	Open        openCmd        `cmd:"" help:"Open a case, with alerts and other sites."`
	Show        showCmd        `cmd:"" help:"Show a case with its timeline."`
	Note        noteCmd        `cmd:"" help:"Write a note."`
	Attach      attachCmd      `cmd:"" help:"Attach a file."`
	AddAlert    addAlertCmd    `cmd:"" help:"Add alerts of this site to a case."`
	RemoveAlert removeAlertCmd `cmd:"" help:"Remove alerts from a case."`
	AddValue    addValueCmd    `cmd:"" help:"Add IOCs and assets to a case."`
	RemoveValue removeValueCmd `cmd:"" help:"Remove IOCs and assets that were added to a case."`
	Values      valuesCmd      `cmd:"" help:"List the IOCs and assets of a case, and other cases with the same IOC."`
	Watch       watchCmd       `cmd:"" help:"Add the IOCs of a case as indicators."`
	Task        taskCmd        `cmd:"" help:"Add, assign and finish tasks."`
	Edit        editCmd        `cmd:"" help:"Change the title, the severity, the summary, the verdict or the assignee."`
	Close       closeCmd       `cmd:"" help:"Close a case, and if you want its alerts."`
	Reopen      reopenCmd      `cmd:"" help:"Open a closed case again."`
	Invite      inviteCmd      `cmd:"" help:"Let another site see the case and work on it."`
	Offer       offerCmd       `cmd:"" help:"Offer a case to another site, which then owns it."`
	Accept      acceptCmd      `cmd:"" help:"Accept a case that another site offers."`
	Reject      rejectCmd      `cmd:"" help:"Reject a case that another site offers."`
	Withdraw    withdrawCmd    `cmd:"" help:"Withdraw an offer."`
	TakeOver    takeOverCmd    `cmd:"" help:"Become the owner of a case whose owner is down or was removed."`
	Export      exportCmd      `cmd:"" help:"Save a case with its evidence, so that others can check it."`
	Verify      verifyCmd      `cmd:"" help:"Check the signatures and files of an export, without a site."`
}

// Help returns the details for --help.
func (*Command) Help() string {
	return `Several sites work on a case together. Its owner is responsible for it, and can hand it over to another site.

` + casesExamples
}

const casesExamples = `Examples:
  auroramesh cases
  auroramesh cases open "Beacons to 203.0.113.7" --alert 01a21164-02be-7d82-8d9a-fd3e25ede450 --invite site-b
  auroramesh cases show 0192f3a0-7c1e-7d5a-9b1e-3f6c2a1d4e5f
  auroramesh cases --status offered`

type listCmd struct {
	siteclient.Flags
	output.JSONFlag
	Search   string `placeholder:"TEXT" help:"List only cases with these words in a title, note, summary, IOC or asset. * stands for any text."`
	Status   string `default:"open" placeholder:"WORD" predict:"case-status" help:"open, offered (to this site, without an answer), closed or all (default ${default})."`
	Severity string `placeholder:"WORD" predict:"severity" help:"List only this severity: critical, high, medium, low or info."`
	Owner    string `placeholder:"SITE" predict:"site" help:"List only cases that this site owns."`
	Site     string `placeholder:"SITE" predict:"site" help:"List only cases in which this site participates."`
	Alert    string `placeholder:"ID" idof:"alert" help:"List only cases with this alert."`
	Person   string `placeholder:"NAME" help:"List only cases that are assigned to this person or have an open task of this person."`
	Limit    int    `default:"50" help:"Maximum number of cases, 1 to 200 (default ${default})."`
	Skip     int    `default:"0" help:"Number of cases to skip (default ${default})."`
	siteclient.AllFlag
}

func (*listCmd) Help() string { return casesExamples }

// Run lists cases.
func (c *listCmd) Run(ctx context.Context, env *program.Env, client *apiclient.Client) error {
	if err := flagvalue.CheckNotZero("limit", c.Limit, ask.MaxLimit); err != nil {
		return err
	}
	q := ask.CaseQuery{
		Page: ask.Page{Skip: c.Skip, Limit: c.Limit}, Text: c.Search, Status: ask.CaseStatus(c.Status),
		Site: federation.SiteID(c.Site), Owner: federation.SiteID(c.Owner), Severity: federation.ParseSeverity(c.Severity),
		Alert: c.Alert, Person: c.Person,
	}
	if err := q.Validate(); err != nil {
		return err
	}
	page, err := siteclient.ReadList(ctx, c.AllFlag, q.Page,
		func(ctx context.Context, p ask.Page) (ask.List[federation.Case], error) {
			q.Page = p
			return client.Cases(ctx, q)
		})
	if err != nil {
		return err
	}
	output.WriteHints(env.Err, query.HintsOf(c.Search))
	if c.JSON {
		return output.WriteJSON(env.Out, page)
	}
	if page.Total == 0 {
		siteclient.WarnOfUnknownSite(ctx, env.Err, client, q.Owner)
		siteclient.WarnOfUnknownSite(ctx, env.Err, client, q.Site)
	}
	if q.Text != "" && q.Status == ask.CasesOpen {
		q.Status, q.Page = ask.CasesClosed, ask.Page{Limit: 1}
		closed, err := client.Cases(ctx, q)
		if err != nil {
			return err
		}
		if closed.Total > 0 && !output.IsRowsOnly(env.Out) {
			return writeWithClosed(env.Out, page, closed.Total)
		}
	}
	isFiltered := q != ask.CaseQuery{Page: q.Page, Status: ask.CasesOpen}
	if err := casesTable(env.Out, page); err != nil || page.Total > 0 || isFiltered {
		return err
	}
	_, err = fmt.Fprintln(env.Err, "To open a case, run: auroramesh cases open TITLE --alert ID")
	return err
}

// writeWithClosed writes the open cases that a search has found, and the number of the closed ones.
func writeWithClosed(w io.Writer, open ask.List[federation.Case], closed int) error {
	if open.Total == 0 {
		fmt.Fprintln(w, "No open case matches.")
	} else if err := casesTable(w, open); err != nil {
		return err
	}
	_, err := fmt.Fprintf(w, "%s: add --status all\n", count(closed, "closed case matches", "closed cases match"))
	return err
}

// casesTable writes one row per case.
func casesTable(w io.Writer, page ask.List[federation.Case]) error {
	t := output.NewTable(w, "SEVERITY", "STATUS", "OWNER", "SITES", "ALERTS", "OPEN TASKS", "LAST ENTRY", "TITLE", "ID")
	for _, c := range page.Items {
		t.Row(output.Plain(string(c.Severity)), caseStatus(c), output.Plain(string(c.Owner)),
			strconv.Itoa(len(c.Sites)), strconv.Itoa(len(c.Alerts)),
			strconv.Itoa(c.OpenTasks()), output.Stamp(&c.UpdatedAt), output.Short(c.Title, 64), output.Plain(c.ID))
	}
	return output.WritePage(w, t, page, "matching cases")
}

// caseStatus returns the status of a case in a few words.
func caseStatus(c federation.Case) string {
	switch o := c.Offer; {
	case c.Closed:
		return "closed"
	case o != nil && o.State == federation.OfferOpen && !o.Withdrawn:
		return "offered to " + output.Plain(string(o.To))
	}
	return "open"
}

// describeOffer describes the state of an offer.
func describeOffer(o federation.Offer) string {
	to := string(o.To)
	switch {
	case o.State == federation.OfferOpen && o.Withdrawn:
		return "withdrawn; " + to + " has not confirmed it yet"
	case o.State == federation.OfferOpen:
		return "offered to " + to + ", no answer"
	case o.State == federation.OfferAccepted && o.Withdrawn:
		return "withdrawn too late: " + to + " had accepted it"
	case o.State == federation.OfferAccepted:
		return to + " has accepted the case of " + string(o.From)
	case o.State == federation.OfferEnded:
		return "ended, because " + to + " will not answer"
	case o.Withdrawn:
		return "withdrawn"
	}
	text := "rejected by " + to
	if o.Reason != "" {
		text += ": " + o.Reason
	}
	return text
}

type showCmd struct {
	siteclient.Flags
	output.JSONFlag
	ID string `arg:"" name:"id" idof:"case" help:"ID of the case, or its end."`
}

func (*showCmd) Help() string {
	return `The timeline contains the entries of all sites, in the same order at every site. With --json, each entry has its
signature, which "auroramesh cases verify" checks.

Example:
  auroramesh cases show 0192f3a0-7c1e-7d5a-9b1e-3f6c2a1d4e5f`
}

// Run shows a case.
func (c *showCmd) Run(ctx context.Context, env *program.Env, client *apiclient.Client) error {
	d, err := client.Case(ctx, c.ID)
	if err != nil {
		return err
	}
	if c.JSON {
		return output.WriteJSON(env.Out, d)
	}
	addStoredAlerts(ctx, client, d.Alerts)
	return caseSheet(env.Out, d)
}

// addStoredAlerts fills in missing copies of alerts from the alerts that the site has stored. It stops at the first
// error.
func addStoredAlerts(ctx context.Context, client *apiclient.Client, alerts []federation.CaseAlert) {
	for i, a := range alerts {
		if a.Copy != nil {
			continue
		}
		found, err := client.Alerts(ctx, ask.AlertFilter{Text: a.ID, Page: ask.Page{Limit: ask.MaxLimit}})
		if err != nil {
			return
		}
		for _, stored := range found.Items {
			if stored.ID == a.ID || stored.Origin != nil && stored.Origin.AlertID == a.ID {
				alerts[i].Copy = &stored
			}
		}
	}
}

// caseSheet writes a case with its alerts, tasks and timeline.
func caseSheet(w io.Writer, d ask.CaseDocument) error {
	var b output.Sheet
	b.Field("Title", d.Title)
	b.Field("Severity", string(d.Severity))
	b.Field("Status", caseStatus(d.Case))
	b.Field("Verdict", d.Verdict.Words())
	b.Field("Owner", string(d.Owner))
	b.Field("Assignee", d.Assignee)
	b.Field("Sites", readers(d.Case, d.Entries...))
	b.Field("TLP", string(d.TLP))
	b.Field("Follows", d.Follows)
	b.Field("ID", d.ID)
	b.Field("Summary", d.Summary)
	if o := d.Offer; o != nil {
		b.Field("Hand-over", describeOffer(*o))
		b.Field("Assessment", o.Assessment)
		b.Field("Last action", o.LastAction)
		b.Field("Next step", o.NextStep)
		b.Field("Blockers", o.Blockers)
	}
	if err := b.Print(w); err != nil {
		return err
	}
	if len(d.Alerts) > 0 {
		t := output.NewTable(w, "ALERT OF", "SEVERITY", "TITLE", "ID THERE")
		for _, a := range d.Alerts {
			severity, title := "-", "not stored at this site; "+string(a.Origin)+" can add a copy"
			if a.Copy != nil {
				severity, title = string(a.Copy.Severity), a.Copy.Title
			}
			t.Row(output.Plain(string(a.Origin)), output.Plain(severity), output.Short(title, 80), output.Plain(a.ID))
		}
		if err := writeSection(w, t); err != nil {
			return err
		}
	}
	var alerts []federation.Alert
	for _, a := range d.Alerts {
		if a.Copy != nil {
			alerts = append(alerts, *a.Copy)
		}
	}
	if values := d.AllValues(alerts); len(values) > 0 {
		if err := writeSection(w, valuesTable(w, values)); err != nil {
			return err
		}
	}
	if len(d.Tasks) > 0 {
		t := output.NewTable(w, "TASK", "PERSON", "DONE")
		for _, task := range d.Tasks {
			done := "no"
			if task.Done {
				done = "yes"
			}
			t.Row(output.Short(task.Text, 100), output.OrDash(task.Person), done)
		}
		if err := writeSection(w, t); err != nil {
			return err
		}
	}
	return writeSection(w, timeline.Table(w, d.Entries))
}

// writeSection writes a table after an empty line.
func writeSection(w io.Writer, t *output.Table) error {
	if _, err := fmt.Fprintln(w); err != nil {
		return err
	}
	return t.Print(w)
}

func joinSites(sites []federation.SiteID) string { return strings.Join(textutil.Strings(sites), ", ") }

type openCmd struct {
	siteclient.Flags
	output.JSONFlag
	Title    string   `arg:"" help:"Short summary."`
	Alerts   []string `name:"alert" placeholder:"ID" idof:"alert" help:"Add this alert. Repeat the flag for several."`
	Severity string   `placeholder:"WORD" predict:"severity" help:"critical, high, medium, low or info (default: the highest severity of the alerts, or medium)."`
	TLP      string   `name:"tlp" placeholder:"WORD" predict:"tlp" help:"Label, which cannot be changed later: clear, green, amber, or for a case of this site only amber+strict or red (default: the strictest label of the alerts, or amber)."`
	Invite   []string `placeholder:"SITE" predict:"site" help:"Let this site see the case and work on it. Repeat the flag for several."`
	Follows  string   `placeholder:"ID" idof:"case" help:"Case that this one continues, for example because its owner is lost."`
}

func (*openCmd) Help() string {
	return `This site owns the new case. Invited sites see all of it, also alerts that they do not get otherwise.

Examples:
  auroramesh cases open "Phishing wave"
  auroramesh cases open "Beacons to 203.0.113.7" --alert 01a21164-02be-7d82-8d9a-fd3e25ede450 --invite site-b`
}

// Run opens a case.
func (c *openCmd) Run(ctx context.Context, env *program.Env, client *apiclient.Client) error {
	n := ask.NewCase{
		Title: c.Title, Severity: federation.ParseSeverity(c.Severity), TLP: federation.ParseTLP(c.TLP),
		Follows: c.Follows, Alerts: c.Alerts,
	}
	for _, site := range c.Invite {
		n.Sites = append(n.Sites, federation.SiteID(site))
	}
	if err := n.Validate(); err != nil {
		return err
	}
	opened, err := client.OpenCase(ctx, n)
	if err != nil {
		return err
	}
	return c.Reportf(env.Out, opened,
		"Opened the case %q with %s. Sites that see it: %s.\nTo show it, run: auroramesh cases show %s\n",
		output.Plain(opened.Title), count(len(opened.Alerts), "alert", "alerts"), output.Plain(joinSites(opened.Sites)),
		output.Plain(opened.ID))
}

// count returns a number with a noun in the right form, for example "1 entry" or "2 entries".
func count(n int, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return strconv.Itoa(n) + " " + many
}

// readers lists the sites that see a case.
func readers(c federation.Case, entries ...ask.TimelineEntry) string {
	return joinSites(lostsite.CaseReaders(c, entries))
}
