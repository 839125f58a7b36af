package cases

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/internal/sitelog/entrytext"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// resultFlags describe the result of a case.
type resultFlags struct {
	Summary *string `placeholder:"TEXT" help:"What happened and what was done."`
	Verdict *string `placeholder:"WORD" help:"true_positive, false_positive, benign or undetermined."`
}

// body returns the change that the flags describe.
func (f resultFlags) body(reason string) *federation.ChangedBody {
	b := &federation.ChangedBody{Summary: f.Summary, Reason: reason}
	if f.Verdict != nil {
		b.Verdict = new(federation.CaseVerdict(strings.NewReplacer("-", "_", " ", "_").Replace(strings.ToLower(*f.Verdict))))
	}
	return b
}

type editCmd struct {
	caseFlags
	Title    *string `placeholder:"TEXT" help:"New title."`
	Severity string  `placeholder:"WORD" predict:"severity" help:"critical, high, medium, low or info."`
	resultFlags
	Assignee *string `placeholder:"NAME" help:"Who leads the work."`
	Reason   string  `placeholder:"TEXT" help:"Reason, for the timeline."`
}

func (*editCmd) Help() string {
	return `Only the owner of a case can change it. An empty text clears the summary, the verdict or the assignee.

Example:
  auroramesh cases edit 0192f3a0-7c1e-7d5a-9b1e-3f6c2a1d4e5f --severity critical --assignee ana`
}

// Run changes the fields of a case.
func (c *editCmd) Run(ctx context.Context, env *program.Env) error {
	change := c.body(c.Reason)
	change.Title, change.Assignee = c.Title, c.Assignee
	if c.Severity != "" {
		change.Severity = new(federation.ParseSeverity(c.Severity))
	}
	if *change == (federation.ChangedBody{Reason: c.Reason}) {
		return fault.New(fault.Invalid, "nothing to change: use --title, --severity, --summary, --verdict or --assignee")
	}
	return c.change(ctx, env, ask.CaseInput{Kind: federation.EntryChanged, Change: change},
		func(changed federation.Case) string {
			text := fmt.Sprintf("The case has the title %q and the severity %s.", changed.Title, changed.Severity)
			if c.Assignee != nil {
				text += " It is assigned to " + cmp.Or(changed.Assignee, "nobody") + "."
			}
			if c.Verdict != nil {
				text += " Verdict: " + cmp.Or(changed.Verdict.Words(), "none") + "."
			}
			if c.Summary != nil {
				text += " The summary is saved."
			}
			return text
		})
}

type closeCmd struct {
	caseFlags
	resultFlags
	Reason     string `placeholder:"TEXT" help:"Result, for the timeline of a case that is still open."`
	WithAlerts bool   `help:"Also close the alerts of the case at this site."`
	AtOrigins  bool   `help:"Like --with-alerts, and ask the sites that raised the alerts to close the untouched ones. By default, a site does so only if it has offered you the case, or you cover for it."`
}

func (*closeCmd) Help() string {
	return `Only the owner can close a case. A closed case still accepts notes. With --with-alerts, its open alerts become false
positives if that is the verdict, and otherwise resolved. Once the case is closed, each participating site can use this flag.

Example:
  auroramesh cases close 0192f3a0-7c1e-7d5a-9b1e-3f6c2a1d4e5f --verdict true_positive --with-alerts`
}

// Run closes a case.
func (c *closeCmd) Run(ctx context.Context, env *program.Env) error {
	change := c.body(c.Reason)
	change.Closed = new(true)
	n := ask.CaseInput{
		Kind: federation.EntryChanged, Change: change, CloseAlerts: c.WithAlerts || c.AtOrigins, CloseAtOrigins: c.AtOrigins,
	}
	return c.change(ctx, env, n,
		func(changed federation.Case) string {
			text := fmt.Sprintf("Closed the case %q.", changed.Title)
			if n.CloseAlerts {
				text += " Its alerts at this site are closed."
			}
			if c.AtOrigins {
				text += " The sites that raised them are asked to close those on which nobody works there."
			}
			if n.CloseAlerts {
				text = strings.TrimSpace(text + " " + c.stayOpen(ctx, env, changed))
			}
			if changed.OpenTasks() > 0 {
				text += " " + openTasks(changed)
			}
			return text
		})
}

// stayOpen returns a sentence about the alerts of a case that stay open at their origins, if there are any.
func (c *closeCmd) stayOpen(ctx context.Context, env *program.Env, closed federation.Case) string {
	const unknown = "Their status at other sites is not available."
	client, err := c.Client(env)
	if err != nil {
		return unknown
	}
	var stored []federation.Alert
	for some := range slices.Chunk(closed.Alerts, idsPerQuery) {
		ids := make([]string, len(some))
		for i, a := range some {
			ids[i] = a.ID
		}
		found, err := client.QueryAlerts(ctx, ask.QueryRequest{Query: "id:" + strings.Join(ids, ","), Limit: ask.MaxLimit})
		if err != nil {
			return unknown
		}
		stored = append(stored, found.Items...)
	}
	return entrytext.StayOpen(stored)
}

// idsPerQuery is a number of IDs that fits into one query.
const idsPerQuery = 50

type reopenCmd struct {
	caseFlags
	Reason string `placeholder:"TEXT" help:"Reason, for the timeline."`
}

// Run opens a closed case again.
func (c *reopenCmd) Run(ctx context.Context, env *program.Env) error {
	change := &federation.ChangedBody{Closed: new(false), Reason: c.Reason}
	return c.change(ctx, env, ask.CaseInput{Kind: federation.EntryChanged, Change: change},
		func(changed federation.Case) string { return fmt.Sprintf("The case %q is open.", changed.Title) })
}
