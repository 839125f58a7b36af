package alerts

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/prompt"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/siteclient"
	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// runQuery lists or groups the alerts that match a query.
func (c *listCmd) runQuery(ctx context.Context, env *program.Env, text string) error {
	if c.Skip > 0 {
		return fault.New(fault.Invalid, "--skip does not work with --query, --owner or --group-by: use --all")
	}
	client, err := c.Client(env)
	if err != nil {
		return err
	}
	if c.GroupBy != "" {
		return c.group(ctx, env, client, text)
	}
	r := ask.QueryRequest{Query: text, Sort: federation.AlertOrder(c.Sort), Limit: c.Limit, Quick: true}
	page, err := c.readMatches(ctx, env, client, r)
	if err != nil {
		return err
	}
	if !c.JSON { // the rows do not wait for their total
		if err := writeAlerts(env.Out, page.Items, r.Sort); err != nil {
			return err
		}
	}
	if !c.JSON && output.IsRowsOnly(env.Out) {
		fmt.Fprint(env.Err, whyPartial(federation.QueryTotal{SearchedTo: page.SearchedTo, Indexing: page.Indexing}))
		return nil
	}
	if page.Uncounted {
		if err := addTotal(ctx, client, r, &page); err != nil {
			return err
		}
	}
	if c.JSON {
		return output.WriteJSON(env.Out, page)
	}
	total := federation.QueryTotal{
		Total: page.Total, More: page.More, SearchedTo: page.SearchedTo, Indexing: page.Indexing,
	}
	hint := ""
	if page.Next != "" {
		hint = ": use --all"
	}
	return env.Printf("\n%d of %s%s\n%s", len(page.Items), matchCount(total), hint, whyPartial(total))
}

// readMatches returns as many matches as the flags ask for. This takes several requests if the site stops early.
func (c *listCmd) readMatches(ctx context.Context, env *program.Env, client *apiclient.Client,
	r ask.QueryRequest) (ask.List[federation.Alert], error) {
	if c.All {
		r.Limit = ask.MaxLimit
	}
	page, err := client.QueryAlerts(ctx, r)
	output.WriteHints(env.Err, page.Hints, query.HintsOf(r.Query)...)
	needsMore := func() bool { return err == nil && page.Next != "" && (c.All || len(page.Items) < c.Limit) }
	bar := output.NewProgress(env.Err, "searching")
	if needsMore() {
		bar.BeginCount(-1)
		defer bar.End()
	}
	for needsMore() {
		bar.Set(int64(len(page.Items)))
		if r.After, err = federation.ParseCursor("next", page.Next); err != nil {
			return page, err
		}
		if !c.All {
			r.Limit = c.Limit - len(page.Items)
		}
		before := page
		page, err = client.QueryAlerts(ctx, r)
		page.Items, page.Total, page.Limit = append(before.Items, page.Items...), len(before.Items)+page.Total, c.Limit
		if !before.More && page.More && page.SearchedTo == nil { // a later page counts only up to a limit
			page.Total, page.More = before.Total, false
		}
	}
	return page, err
}

// addTotal adds the number of matches after an uncounted page to its total.
func addTotal(ctx context.Context, client *apiclient.Client, r ask.QueryRequest,
	page *ask.List[federation.Alert]) (err error) {
	r.Quick, r.Limit = false, 1
	if r.After, err = federation.ParseCursor("next", page.Next); err != nil {
		return err
	}
	rest, err := client.QueryAlerts(ctx, r)
	if err != nil {
		return err
	}
	page.Total = len(page.Items) + rest.Total
	page.More, page.SearchedTo, page.Uncounted = rest.More, rest.SearchedTo, false
	return nil
}

func (c *listCmd) group(ctx context.Context, env *program.Env, client *apiclient.Client, text string) error {
	r := ask.GroupRequest{Query: text, By: c.GroupBy, Limit: c.Limit}
	groups, err := client.GroupAlerts(ctx, r)
	switch {
	case err != nil:
		return err
	case c.JSON:
		return output.WriteJSON(env.Out, groups)
	}
	t := output.NewTable(env.Out, "HIGHEST", "ALERTS", strings.ToUpper(c.GroupBy))
	for _, g := range groups.Items {
		t.Row(output.Plain(string(g.Severity)), strconv.Itoa(g.Alerts), output.Short(g.Value, 100))
	}
	if err := t.Print(env.Out); err != nil {
		return err
	}
	return env.Printf("\n%d of %d groups, %s\n%s", len(groups.Items), groups.Groups,
		matchCount(groups.QueryTotal), whyPartial(groups.QueryTotal))
}

// matchCount returns a text such as "at least 12 matching alerts".
func matchCount(t federation.QueryTotal) string {
	switch {
	case t.More:
		return fmt.Sprintf("at least %d matching alerts", t.Total)
	case t.Total == 1:
		return "1 matching alert"
	}
	return fmt.Sprintf("%d matching alerts", t.Total)
}

// whyPartial returns a line that says why further alerts may match, or an empty text.
func whyPartial(t federation.QueryTotal) string {
	switch {
	case t.SearchedTo != nil:
		return "The site has searched up to the alerts that it received at " + output.Stamp(t.SearchedTo) +
			". It has not sorted or counted the others.\n"
	case t.Indexing:
		return "The site is indexing the alerts from before its upgrade. In these, it has found only equal values.\n"
	case t.More:
		return "Too many indicators match, so the site has considered only the newest.\n"
	}
	return ""
}

type statusAllCmd struct {
	seenFlag
	siteclient.Flags
	output.JSONFlag
	prompt.YesFlag
	Query     string `arg:"" help:"Query that selects the alerts, as for --query."`
	Status    string `predict:"status" arg:"" help:"new, triaged, investigating, escalated, resolved or false_positive."`
	Reason    string `placeholder:"TEXT" help:"Reason, for the timelines of the alerts."`
	Duplicate bool   `help:"Close the alerts as duplicates. Needs the status resolved."`
}

func (*statusAllCmd) Help() string {
	return `The command shows how many alerts match, and asks before it changes them. Alerts that
arrive or change in the meantime keep their status. If it is interrupted, repeat it.

Example:
  auroramesh alerts set-status-all 'status:open ioc:192.0.2.0/28' false_positive --reason "our scanner"`
}

// Run changes the status of all matching alerts.
func (c *statusAllCmd) Run(ctx context.Context, env *program.Env, client *apiclient.Client) error {
	u := ask.MatchingUpdate{
		Query: c.Query, Status: federation.AlertStatus(c.Status), Reason: c.Reason, Duplicate: c.Duplicate, Seen: c.seen(),
	}
	if err := u.Validate(); err != nil {
		return err
	}
	output.WriteHints(env.Err, query.HintsOf(c.Query))
	// The last change among the matches gives the time by the clock of the site.
	page, err := client.QueryAlerts(ctx, ask.QueryRequest{Query: c.Query, Sort: federation.LatestChangeFirst, Limit: 1})
	if err != nil {
		return err
	}
	if u.SeenAt = new(time.Now()); len(page.Items) > 0 && !page.More {
		u.SeenAt = &page.Items[0].UpdatedAt
	}
	count := matchCount(federation.QueryTotal{Total: page.Total, More: page.More})
	all := ask.MatchingUpdated{Failed: []ask.AlertUpdated{}}
	if page.Total > 0 || page.More {
		if !c.CanConfirm(env) {
			return fault.New(fault.Invalid, "nothing was changed: to set the status of %s, add --yes", count)
		}
		if err := c.Confirm(ctx, env, "Set the status of "+count+" to "+c.Status+"?"); err != nil {
			return err
		}
		bar, total := output.NewProgress(env.Err, "changing"), int64(page.Total)
		if page.More {
			total = -1
		}
		bar.BeginCount(total)
		if all, err = changeAll(ctx, client, u, bar); err != nil {
			return fmt.Errorf("%w; %d alerts were changed before: repeat the command to change the rest", err, all.Changed)
		}
	}
	if c.JSON {
		err = output.WriteJSON(env.Out, all)
	} else {
		_, err = fmt.Fprintf(env.Out, "%d of %s changed to %s.\n", all.Changed, count, c.Status)
	}
	if len(all.Failed) > 1 && !c.JSON {
		for _, a := range all.Failed {
			fmt.Fprintf(env.Err, "%s: %s\n", output.Plain(a.ID), output.Plain(cmp.Or(a.Worse, a.Problem)))
		}
	}
	if len(all.Failed) == 1 {
		return fault.New(fault.Conflict, "the alert %s was not changed: %s", all.Failed[0].ID, all.Failed[0].Problem)
	}
	if len(all.Failed) > 0 {
		return fault.New(fault.Conflict, "%d alerts were not changed, among them %s: %s", len(all.Failed),
			all.Failed[0].ID, all.Failed[0].Problem)
	}
	return err
}

// changeAll repeats a change until it is complete.
func changeAll(ctx context.Context, client *apiclient.Client, u ask.MatchingUpdate,
	bar *output.Progress) (ask.MatchingUpdated, error) {
	all := ask.MatchingUpdated{Failed: []ask.AlertUpdated{}}
	defer bar.End()
	for {
		done, err := client.UpdateMatching(ctx, u)
		all.Changed, all.Failed = all.Changed+done.Changed, append(all.Failed, done.Failed...)
		all.Unchanged += done.Unchanged
		if u.After = done.Next; err != nil || done.Next == "" {
			return all, err
		}
		bar.Set(int64(all.Changed + all.Unchanged + len(all.Failed)))
	}
}

type relatedCmd struct {
	siteclient.Flags
	output.JSONFlag
	ID string `arg:"" name:"id" idof:"alert" help:"ID of the alert, or its end."`
}

func (*relatedCmd) Help() string {
	return `Example:
  auroramesh alerts related 0192f3a0-7c1e-7d5a-9b1e-3f6c2a1d4e5f`
}

// Run shows the alerts and cases that have the hosts and IOCs of an alert.
func (c *relatedCmd) Run(ctx context.Context, env *program.Env, client *apiclient.Client) error {
	r, err := client.Related(ctx, c.ID)
	switch {
	case err != nil:
		return err
	case c.JSON:
		return output.WriteJSON(env.Out, r)
	}
	t := output.NewTable(env.Out, "VALUE", "OTHER ALERTS", "RESOLVED", "FALSE POSITIVE")
	for _, v := range r.Values {
		alerts := strconv.Itoa(v.Alerts)
		if v.More {
			alerts += "+"
		}
		t.Row(output.Short(v.Value, 64), alerts, strconv.Itoa(v.Resolved), strconv.Itoa(v.FalsePositive))
	}
	if err := t.Print(env.Out); err != nil {
		return err
	}
	if r.Skipped > 0 {
		fmt.Fprintf(env.Out, "%d further values were not looked up.\n", r.Skipped)
	}
	for _, of := range r.Cases {
		fmt.Fprintf(env.Out, "Case %s: %s\n", output.Plain(of.ID), output.Plain(of.Title))
	}
	if len(r.Alerts) == 0 {
		return nil
	}
	fmt.Fprintln(env.Out)
	t = output.NewTable(env.Out, "SEVERITY", "STATUS", "SITE", "CREATED", "LAST SEEN", "TITLE", "REASON", "ID")
	for _, a := range r.Alerts {
		status, site := string(a.Status), string(a.SiteID)
		if a.ClosedAtOrigin && !output.IsRowsOnly(env.Out) {
			status += ", closed at " + site
		}
		t.Row(output.Plain(string(a.Severity)), output.Plain(status), output.OrDash(site), output.Stamp(&a.CreatedAt),
			output.Stamp(&a.LastSeenAt),
			output.Short(a.Title, 80), output.Short(cmp.Or(a.Reason, "-"), 40), output.Plain(a.ID))
	}
	if err = t.Print(env.Out); err == nil && len(r.Unlisted) > 0 {
		_, err = fmt.Fprintln(output.Remarks(env.Out), r.UnlistedText())
	}
	return err
}
