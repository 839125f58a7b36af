// Package report implements "auroramesh report": summarise the alerts, cases and link failures of a shift.
package report

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/flagvalue"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/siteclient"
	"github.com/auroramesh/auroramesh/internal/alert/shiftreport"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Command contains the flags of "auroramesh report".
type Command struct {
	siteclient.Flags
	output.JSONFlag
	From string `placeholder:"TIME" help:"Start of the shift, as a time such as 2026-01-31T06:00:00Z or an age such as 12h (default: 8h before the end)."`
	To   string `placeholder:"TIME" help:"End of the shift (default: now)."`
}

// Help returns the details for --help.
func (*Command) Help() string {
	return `The page /report of the console shows the same for printing.

Examples:
  auroramesh report
  auroramesh report --from 12h
  auroramesh report --from 2026-01-31T06:00:00Z --to 2026-01-31T14:00:00Z --json`
}

// shiftLength is the length of a report without a start.
const shiftLength = 8 * time.Hour

// Run shows the report.
func (c *Command) Run(ctx context.Context, env *program.Env, client *apiclient.Client) error {
	p, err := c.period(time.Now())
	if err != nil {
		return err
	}
	r, err := client.ShiftReport(ctx, p)
	if err != nil {
		return err
	}
	return output.Write(env.Out, c.JSON, r, writeReport)
}

func (c *Command) period(now time.Time) (p federation.ReportPeriod, err error) {
	var wrong fault.Fields
	parse := func(name, text string, missing time.Time) time.Time {
		if text == "" {
			return missing
		}
		if age, err := flagvalue.ParseAge(text); err == nil {
			return now.Add(-age)
		}
		at, err := time.Parse(time.RFC3339, text)
		if err != nil {
			wrong.Add(name, text, "a time such as 2026-01-31T06:00:00Z, or an age such as 12h")
		}
		return at
	}
	p.To = parse("to", c.To, now)
	p.From = parse("from", c.From, p.To.Add(-shiftLength))
	if err := wrong.Err("the flags are not valid"); err != nil {
		return p, err
	}
	return p, p.Validate()
}

func writeReport(w io.Writer, r federation.ShiftReport) error {
	counts := func(all []federation.ReportCount) string {
		var texts []string
		for _, c := range all {
			if c.Alerts > 0 {
				texts = append(texts, strconv.Itoa(c.Alerts)+" "+c.Name)
			}
		}
		return cmp.Or(strings.Join(texts, ", "), "none")
	}
	median := func(m federation.ReportMedian) string {
		if m.Seconds == nil {
			return "no alerts"
		}
		noun := "alerts"
		if m.Alerts == 1 {
			noun = "alert"
		}
		return fmt.Sprintf("%s (median of %d %s)", time.Duration(*m.Seconds*float64(time.Second)).
			Round(time.Second), m.Alerts, noun)
	}
	var b output.Sheet
	b.Field("Site", string(r.SiteID))
	b.Field("Period", output.Stamp(&r.From)+" to "+output.Stamp(&r.To))
	if r.Partial {
		b.Field("Partial", "only the newest alerts are counted")
	}
	b.Field("Received", strconv.Itoa(r.Received))
	s := shiftreport.Summarise(r)
	if o := s.Outcome; r.Outcomes != nil {
		b.Field("By state", fmt.Sprintf("%d open, %d closed, %d settled at origin, %d still muted",
			o.Open, o.Closed, o.Settled, o.Muted))
	}
	b.Field("By severity", counts(r.BySeverity))
	b.Field("Muted", counts(r.Muted))
	b.Field("By source", counts(r.BySource))
	b.Field("By site", counts(r.BySite))
	b.Field("Open at the end", counts(r.Open))
	b.Field("Until owner", median(r.ToOwner))
	b.Field("Until closed", median(r.ToClose))
	b.Field("Closed", counts(r.Closed))
	if s.EarlierOpen+s.EarlierClosed > 0 {
		b.Field("From before", fmt.Sprintf("%d open, %d closed", s.EarlierOpen, s.EarlierClosed))
	}
	b.Field("Cases", caseFigures(r))
	for _, p := range r.Problems {
		b.Field("Present problem", p.Title+". "+p.Detail)
	}
	if err := b.Print(w); err != nil {
		return err
	}
	return writeLists(w, r, s)
}

func writeLists(w io.Writer, r federation.ShiftReport, s shiftreport.Summary) error {
	open, closed := output.NewTable(w, "OPEN", "SINCE", "OWNER", "TITLE", "ID"),
		output.NewTable(w, "CLOSED", "AT", "AS", "BY", "REASON", "TITLE")
	for _, row := range s.Open.Rows {
		a := row.Alert
		open.Row(string(a.Severity), output.Stamp(&row.FirstAt),
			cmp.Or(output.Plain(strings.Join(a.Owners, ", ")), "-"), rowTitle(row), output.Plain(a.ID))
	}
	for _, row := range s.Closed.Rows {
		a := row.Alert
		closed.Row(string(a.Severity), output.Stamp(a.ClosedAt), string(a.Status), cmp.Or(output.Plain(a.Person), "-"),
			cmp.Or(output.Short(a.Reason, 60), "-"), rowTitle(row))
	}
	links := output.NewTable(w, "LINK", "STATUS", "FROM", "TO", "CAUSE")
	for _, f := range r.LinkFailures {
		cause := cmp.Or(string(f.Cause), "-")
		if shiftreport.FollowsDowntime(r, f) {
			cause += " (after the downtime of this site)"
		}
		links.Row(output.Plain(f.LinkID), string(f.Status), cmp.Or(stampOrEmpty(f.From), "before"),
			cmp.Or(stampOrEmpty(f.To), "lasting"), cause)
	}
	settled, incidents := output.NewTable(w, "SETTLED", "SINCE", "ORIGIN", "TITLE"),
		output.NewTable(w, "INCIDENT", "FROM", "TO")
	for _, row := range s.Settled.Rows {
		settled.Row(string(row.Alert.Severity), output.Stamp(&row.FirstAt), output.Plain(string(row.Alert.SiteID)),
			rowTitle(row))
	}
	for _, i := range r.Incidents {
		incidents.Row(output.Plain(i.Title), output.Stamp(&i.From), cmp.Or(stampOrEmpty(i.To), "lasting"))
	}
	for _, part := range []struct {
		total, unlisted int
		write           func(io.Writer) error
	}{
		{s.Open.Total, s.Open.Unlisted, open.Print}, {len(r.Cases), 0, caseTable(w, r.Cases).Print},
		{s.Closed.Total, s.Closed.Unlisted, closed.Print}, {s.Settled.Total, s.Settled.Unlisted, settled.Print},
		{len(r.LinkFailures), 0, links.Print},
		{len(r.Incidents) + r.UnlistedIncidents, r.UnlistedIncidents, incidents.Print},
		{len(r.MuteRules) + r.UnlistedMuteRules, r.UnlistedMuteRules, output.MuteTable(w, r.MuteRules).Print},
	} {
		if part.total == 0 {
			continue
		}
		if _, err := fmt.Fprintln(w); err != nil {
			return err
		}
		if err := part.write(w); err != nil {
			return err
		}
		if part.unlisted > 0 {
			fmt.Fprintf(output.Remarks(w), "%d more, not listed (%d in all).\n", part.unlisted, part.total)
		}
	}
	return nil
}

func rowTitle(row federation.ReportRow) string {
	title := output.Short(row.Alert.MarkedTitle(), 64)
	if row.Rules > 1 {
		return fmt.Sprintf("%d alerts of %d rules, such as: %s", row.Alerts, row.Rules, title)
	}
	if row.Alerts > 1 {
		return fmt.Sprintf("%d alerts: %s", row.Alerts, title)
	}
	return title
}

func caseFigures(r federation.ShiftReport) string {
	n := r.CaseFigures()
	text := fmt.Sprintf("%d opened, %d handed over, %d closed, %d still open", n.Opened, n.HandedOver, n.Closed, n.Open)
	if r.MoreCases {
		text += fmt.Sprintf(" (of the %d most severe)", len(r.Cases))
	}
	return text
}

func caseTable(w io.Writer, cases []federation.ReportCase) *output.Table {
	t := output.NewTable(w, "CASE", "OPENED", "CLOSED", "OWNER", "HAND-OVER", "TITLE", "ID")
	for _, c := range cases {
		var steps []string
		for _, h := range c.HandOvers {
			steps = append(steps, fmt.Sprintf("%s to %s", h.From, h.To))
		}
		if c.OfferedTo != "" {
			steps = append(steps, "offered to "+string(c.OfferedTo))
		}
		t.Row(string(c.Severity), output.Stamp(&c.OpenedAt), cmp.Or(stampOrEmpty(c.ClosedAt), "-"),
			output.Plain(string(c.Owner)), cmp.Or(output.Plain(strings.Join(steps, ", ")), "-"),
			output.Short(c.MarkedTitle(), 64), output.Plain(c.ID))
	}
	return t
}

func stampOrEmpty(t *time.Time) string {
	if t == nil {
		return ""
	}
	return output.Stamp(t)
}
