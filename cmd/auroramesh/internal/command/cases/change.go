package cases

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/prompt"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/siteclient"
	"github.com/auroramesh/auroramesh/internal/sitelog/entrytext"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// caseFlags belong to the commands that change a case.
type caseFlags struct {
	siteclient.Flags
	output.JSONFlag
	ID string `arg:"" name:"id" idof:"case" help:"ID of the case, or its end."`
}

// change adds an entry to the case. It prints the text that done returns for the changed case or, with --json, the
// case.
func (c caseFlags) change(ctx context.Context, env *program.Env, n ask.CaseInput,
	done func(federation.Case) string) error {
	if err := n.Validate(); err != nil {
		return err
	}
	client, err := c.Client(env)
	if err != nil {
		return err
	}
	changed, err := client.AppendToCase(ctx, c.ID, n)
	if fault.Is(err, fault.Conflict) && strings.HasSuffix(fault.Of(err).Message, ask.HowToConfirm) {
		return fmt.Errorf("%w with --yes", err)
	}
	if err != nil {
		return err
	}
	if c.JSON {
		return output.WriteJSON(env.Out, changed)
	}
	output.WriteWarnings(env.Err, changed.Warnings...)
	return env.Println(output.Plain(done(changed)))
}

type noteCmd struct {
	caseFlags
	Text string `arg:"" help:"Text of the note."`
}

func (*noteCmd) Help() string {
	return `All sites that participate in the case show the note. A note cannot be changed; auroramesh erase removes it.

Example:
  auroramesh cases note 0192f3a0-7c1e-7d5a-9b1e-3f6c2a1d4e5f "the host is isolated"`
}

// Run adds a note.
func (c *noteCmd) Run(ctx context.Context, env *program.Env) error {
	return c.change(ctx, env, ask.CaseInput{Kind: federation.EntryNote, Text: c.Text},
		func(changed federation.Case) string {
			return fmt.Sprintf("Added the note to the case %q. Sites that see it: %s.", changed.Title, readers(changed))
		})
}

type addAlertCmd struct {
	caseFlags
	prompt.YesFlag
	Alerts []string `arg:"" name:"alert" idof:"alert" help:"IDs of the alerts at this site."`
}

func (*addAlertCmd) Help() string {
	return `All sites that participate in the case see the alert without its raw log, even if the sharing gates do not admit it.
They keep this copy, so the command asks first on a terminal. An alert with the label amber+strict or red needs a case
with that label, which stays at this site.

Example:
  auroramesh cases add-alert 0192f3a0-7c1e-7d5a-9b1e-3f6c2a1d4e5f 01a21164-02be-7d82-8d9a-fd3e25ede450`
}

// Run adds alerts to a case.
func (c *addAlertCmd) Run(ctx context.Context, env *program.Env, client *apiclient.Client) error {
	d, err := client.Case(ctx, c.ID)
	if err != nil {
		return err
	}
	if len(d.Sites) > 1 {
		if err := c.Confirm(ctx, env,
			"These sites will see "+count(len(c.Alerts), "alert", "alerts")+": "+
				output.Plain(readers(d.Case, d.Entries...))+
				". Continue?"); err != nil {
			return err
		}
	}
	return c.change(ctx, env, ask.CaseInput{Kind: federation.EntryCaseAlert, Alerts: c.Alerts},
		func(changed federation.Case) string {
			return fmt.Sprintf("The case %q has %s. Sites that see it: %s.", changed.Title,
				count(len(changed.Alerts), "alert", "alerts"), readers(changed))
		})
}

type removeAlertCmd struct {
	caseFlags
	Alerts []string `arg:"" name:"alert" help:"IDs of the alerts, at this site or at the site that raised them."`
}

func (*removeAlertCmd) Help() string {
	return `The copy of the alert stays in the timeline of the case; auroramesh erase removes it.

Example:
  auroramesh cases remove-alert 0192f3a0-7c1e-7d5a-9b1e-3f6c2a1d4e5f 01a21164-02be-7d82-8d9a-fd3e25ede450`
}

// Run removes alerts from a case.
func (c *removeAlertCmd) Run(ctx context.Context, env *program.Env) error {
	for i, id := range c.Alerts {
		if siteclient.IsShortID(id) {
			var err error
			if c.Alerts[i], err = c.wholeID(ctx, env, id); err != nil {
				return err
			}
		}
	}
	return c.change(ctx, env, ask.CaseInput{Kind: federation.EntryAlertRemoved, Alerts: c.Alerts},
		func(changed federation.Case) string {
			return fmt.Sprintf("The case %q has %s.", changed.Title, count(len(changed.Alerts), "alert", "alerts"))
		})
}

// wholeID returns the ID with the given end that an alert has at this site or in the case.
func (c *removeAlertCmd) wholeID(ctx context.Context, env *program.Env, end string) (string, error) {
	client, err := c.Client(env)
	if err != nil {
		return "", err
	}
	d, err := client.Case(ctx, c.ID)
	if err != nil {
		return "", err
	}
	titles := map[string]string{}
	for _, a := range slices.Concat(d.Alerts, d.RemovedAlerts) {
		if strings.HasSuffix(a.ID, strings.ToLower(end)) {
			titles[a.ID] = "alert of " + string(a.Origin)
		}
	}
	if len(titles) == 0 {
		if titles, err = siteclient.Candidates(ctx, client, "alert", end); err != nil {
			return "", err
		}
	}
	return siteclient.OnlyID("alert", end, titles)
}

type taskCmd struct {
	Add    taskAddCmd    `cmd:"" help:"Add a task."`
	Done   taskDoneCmd   `cmd:"" help:"Mark a task as done."`
	Assign taskAssignCmd `cmd:"" help:"Assign a task to yourself or to another person."`
	Reopen taskReopenCmd `cmd:"" help:"Mark a task as not done."`
}

func (*taskCmd) Help() string {
	return `Name a task by a part of its text.

Examples:
  auroramesh cases task add 0192f3a0-7c1e-7d5a-9b1e-3f6c2a1d4e5f "examine the memory image" --to ana
  auroramesh cases task done 0192f3a0-7c1e-7d5a-9b1e-3f6c2a1d4e5f memory`
}

type taskAddCmd struct {
	caseFlags
	Text string `arg:"" help:"What there is to do."`
	To   string `placeholder:"NAME" help:"Who does it (default: nobody yet)."`
}

// Run adds a task.
func (c *taskAddCmd) Run(ctx context.Context, env *program.Env) error {
	return c.write(ctx, env, federation.TaskBody{Text: c.Text, Person: c.To})
}

// taskFlags belong to the commands that change a task.
type taskFlags struct {
	caseFlags
	Task string `arg:"" help:"Part of the text of the task, or its ID."`
}

type taskDoneCmd struct{ taskFlags }

// Run marks a task as done.
func (c *taskDoneCmd) Run(ctx context.Context, env *program.Env) error {
	return c.update(ctx, env, func(_ *apiclient.Client, t *federation.TaskBody) error { t.Done = true; return nil })
}

type taskReopenCmd struct{ taskFlags }

// Run marks a task as not done.
func (c *taskReopenCmd) Run(ctx context.Context, env *program.Env) error {
	return c.update(ctx, env, func(_ *apiclient.Client, t *federation.TaskBody) error { t.Done = false; return nil })
}

type taskAssignCmd struct {
	taskFlags
	To *string `placeholder:"NAME" help:"Who does the task (default: you)."`
}

// Run assigns a task.
func (c *taskAssignCmd) Run(ctx context.Context, env *program.Env) error {
	return c.update(ctx, env, func(client *apiclient.Client, t *federation.TaskBody) (err error) {
		if c.To != nil {
			t.Person = *c.To
			return nil
		}
		t.Person, err = c.OwnName(ctx, client)
		return err
	})
}

// update changes the task that the flags select.
func (f taskFlags) update(ctx context.Context, env *program.Env,
	change func(*apiclient.Client, *federation.TaskBody) error) error {
	client, err := f.Client(env)
	if err != nil {
		return err
	}
	d, err := client.Case(ctx, f.ID)
	if err != nil {
		return err
	}
	t, err := findTask(d.Tasks, f.Task)
	if err == nil {
		err = change(client, &t)
	}
	if err != nil {
		return err
	}
	return f.write(ctx, env, t)
}

// findTask returns the task with the given ID, or the only one whose text contains the given words.
func findTask(tasks []federation.Task, text string) (federation.TaskBody, error) {
	var found, all []string
	var task federation.TaskBody
	for _, t := range tasks {
		if t.Task == text {
			return t.TaskBody, nil
		}
		all = append(all, fmt.Sprintf("%q", t.Text))
		if strings.Contains(strings.ToLower(t.Text), strings.ToLower(text)) {
			found, task = append(found, fmt.Sprintf("%q", t.Text)), t.TaskBody
		}
	}
	switch {
	case len(found) == 1:
		return task, nil
	case len(found) > 1:
		return task, fault.New(fault.Conflict, "several tasks contain %q: %s", text, strings.Join(found, ", "))
	case len(all) == 0:
		return task, fault.New(fault.NotFound, "the case has no tasks")
	}
	return task, fault.New(fault.NotFound, "no task contains %q: the tasks are %s", text, strings.Join(all, ", "))
}

// write adds or changes a task.
func (c caseFlags) write(ctx context.Context, env *program.Env, t federation.TaskBody) error {
	return c.change(ctx, env, ask.CaseInput{Kind: federation.EntryTask, Task: &t}, func(changed federation.Case) string {
		return entrytext.TaskLine(t) + ". " + openTasks(changed)
	})
}

// openTasks says how many tasks of a case are not done.
func openTasks(c federation.Case) string {
	return count(c.OpenTasks(), "task is", "tasks are") + " still open."
}
