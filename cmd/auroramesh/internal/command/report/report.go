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
	if c.JSON {
		return output.WriteJSON(env.Out, r)
	}
	return writeReport(env.Out, r)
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
	b.Field("By severity", counts(r.BySeverity))
	b.Field("Muted", counts(r.Muted))
	b.Field("By source", counts(r.BySource))
	b.Field("By site", counts(r.BySite))
	b.Field("Open at the end", counts(r.Open))
	b.Field("Until owner", median(r.ToOwner))
	b.Field("Until closed", median(r.ToClose))
	b.Field("Closed", counts(r.Closed))
	b.Field("Cases", caseFigures(r))
	for _, p := range r.Problems {
		b.Field("Present problem", p.Title+". "+p.Detail)
	}
	if err := b.Print(w); err != nil {
		return err
	}
	open, closed := output.NewTable(w, "OPEN", "SINCE", "OWNER", "TITLE", "ID"),
		output.NewTable(w, "CLOSED", "AT", "AS", "BY", "REASON", "TITLE")
	for _, a := range r.OpenAlerts {
		open.Row(string(a.Severity), output.Stamp(&a.CreatedAt),
			cmp.Or(output.Plain(strings.Join(a.Owners, ", ")), "-"), output.Short(a.MarkedTitle(), 64), output.Plain(a.ID))
	}
	for _, a := range r.ClosedAlerts {
		closed.Row(string(a.Severity), output.Stamp(a.ClosedAt), string(a.Status), cmp.Or(output.Plain(a.Person), "-"),
			cmp.Or(output.Short(a.Reason, 60), "-"), output.Short(a.MarkedTitle(), 64))
	}
	links := output.NewTable(w, "LINK", "STATUS", "FROM", "TO", "CAUSE")
	for _, f := range r.LinkFailures {
		links.Row(output.Plain(f.LinkID), string(f.Status), cmp.Or(stampOrEmpty(f.From), "before"),
			cmp.Or(stampOrEmpty(f.To), "lasting"), cmp.Or(string(f.Cause), "-"))
	}
	unlistedClosed := -len(r.ClosedAlerts)
	for _, c := range r.Closed {
		unlistedClosed += c.Alerts
	}
	for _, part := range []struct {
		rows, unlisted int
		write          func(io.Writer) error
	}{
		{len(r.Cases), 0, caseTable(w, r.Cases).Print}, {len(r.OpenAlerts), r.UnlistedOpen(), open.Print},
		{len(r.ClosedAlerts), unlistedClosed, closed.Print}, {len(r.LinkFailures), 0, links.Print},
	} {
		if part.rows == 0 {
			continue
		}
		if _, err := fmt.Fprintln(w); err != nil {
			return err
		}
		if err := part.write(w); err != nil {
			return err
		}
		if part.unlisted > 0 {
			fmt.Fprintf(output.Remarks(w), "%d more, not listed (%d in all).\n", part.unlisted, part.rows+part.unlisted)
		}
	}
	return nil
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
