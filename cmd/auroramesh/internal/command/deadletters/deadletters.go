// Package deadletters implements "auroramesh deadletters": list, show, retry and drop dead letters.
package deadletters

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/flagvalue"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/prompt"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/siteclient"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// Command contains the subcommands of "auroramesh deadletters".
type Command struct {
	List  listCmd  `cmd:"" default:"withargs" help:"List dead letters, newest first (the default)."`
	Show  showCmd  `cmd:"" help:"Show one dead letter and its payload."`
	Retry retryCmd `cmd:"" help:"Let the functions handle dead letters again."`
	Drop  dropCmd  `cmd:"" help:"Delete dead letters permanently."`
}

// Help returns the details for --help.
func (*Command) Help() string {
	return `A dead letter is a message that a function could not handle. Without a subcommand it
lists dead letters: see "auroramesh deadletters list --help" for the flags.

The codes invalid and unsupported are errors of the sender, forbidden means an unknown key, and
internal is an error of this site.

Dead letters of own functions have the function invoke, the code internal, and a reason that
begins with their name. A retry queues the event again; another failure creates a new dead letter.

` + lettersExamples
}

const lettersExamples = `Examples:
  auroramesh deadletters
  auroramesh deadletters show 17
  auroramesh deadletters retry 17 18
  auroramesh deadletters retry --all
  auroramesh deadletters drop 17`

type listCmd struct {
	siteclient.Flags
	output.JSONFlag
	Limit int `default:"50" help:"Maximum number of dead letters, 1 to 200 (default ${default})."`
	Skip  int `default:"0" help:"Number of dead letters to skip (default ${default})."`
	siteclient.AllFlag
}

func (*listCmd) Help() string { return lettersExamples }

// Run lists dead letters.
func (c *listCmd) Run(ctx context.Context, env *program.Env, client *apiclient.Client) error {
	if err := flagvalue.CheckNotZero("limit", c.Limit, ask.MaxLimit); err != nil {
		return err
	}
	page := ask.Page{Skip: c.Skip, Limit: c.Limit}
	if err := page.Validate(); err != nil {
		return err
	}
	list, err := siteclient.ReadList(ctx, c.AllFlag, page, client.DeadLetters)
	if err != nil {
		return err
	}
	if c.JSON {
		return output.WriteJSON(env.Out, list)
	}
	t := output.NewTable(env.Out, "ID", "AT", "FUNCTION", "CODE", "SOURCE", "SIZE", "REASON")
	for _, l := range list.Items {
		t.Row(strconv.FormatUint(l.ID, 10), output.Stamp(&l.At), output.Short(l.Function, 28), output.Short(l.Code, 20),
			output.Short(l.Source, 40), strconv.Itoa(l.Size), output.Short(l.Reason, 80))
	}
	return output.WritePage(env.Out, t, list, "dead letters")
}

type showCmd struct {
	siteclient.Flags
	output.JSONFlag
	ID string `arg:"" name:"id" help:"ID of the dead letter."`
}

func (*showCmd) Help() string {
	return `Example:
  auroramesh deadletters show 17`
}

// Run shows one dead letter.
func (c *showCmd) Run(ctx context.Context, env *program.Env, client *apiclient.Client) error {
	id, err := ask.ParseDeadLetterID(c.ID)
	if err != nil {
		return err
	}
	l, err := client.DeadLetter(ctx, id)
	if err != nil {
		return err
	}
	if c.JSON {
		return output.WriteJSON(env.Out, l)
	}
	var s output.Sheet
	s.Field("ID", strconv.FormatUint(l.ID, 10))
	s.Field("Failed at", output.Stamp(&l.At))
	s.Field("Function", l.Function+", trigger "+l.Trigger)
	s.Field("Reason", l.Reason)
	s.Field("Code", l.Code)
	s.Field("Source", l.Source)
	s.Field("Subject", l.Subject)
	s.Field("Sequence", strconv.FormatUint(l.Sequence, 10))
	s.Field("Size", strconv.Itoa(l.Size)+" bytes")
	s.Field("Payload", l.Payload)
	if l.Truncated {
		s.Field("Truncated", "only the beginning of the payload is shown")
	}
	return s.Print(env.Out)
}

type retryCmd struct {
	siteclient.Flags
	output.JSONFlag
	All      bool     `help:"Retry all dead letters of the site, the oldest first."`
	Function string   `placeholder:"NAME" help:"Retry all dead letters of this own or built-in function."`
	IDs      []string `arg:"" optional:"" name:"id" help:"IDs of the dead letters."`
}

func (*retryCmd) Help() string {
	return `A dead letter is deleted after it was handled, and stays if it fails again. A failure
does not stop the command; the exit code is that of the first one. With --json the
output is an array with id, result, and the letter or the error.

Examples:
  auroramesh deadletters retry 17 18
  auroramesh deadletters retry --all`
}

// Run retries dead letters.
func (c *retryCmd) Run(ctx context.Context, env *program.Env, client *apiclient.Client) error {
	isAll := c.All || c.Function != ""
	if isAll == (len(c.IDs) > 0) {
		return fault.New(fault.Invalid, "use either the IDs of dead letters or --all or --function")
	}
	ids, err := parseLetterIDs(c.IDs)
	if err != nil {
		return err
	}
	if isAll {
		if ids, err = allLetters(ctx, client, c.Function); err != nil {
			return err
		}
	}
	return eachLetter(ctx, env, c.JSON, "handled", ids, client.RetryDeadLetter)
}

type dropCmd struct {
	siteclient.Flags
	output.JSONFlag
	prompt.YesFlag
	IDs []string `arg:"" name:"id" help:"IDs of the dead letters."`
}

func (*dropCmd) Help() string {
	return `Example:
  auroramesh deadletters drop 17 18`
}

// Run deletes dead letters.
func (c *dropCmd) Run(ctx context.Context, env *program.Env, client *apiclient.Client) error {
	ids, err := parseLetterIDs(c.IDs)
	if err != nil {
		return err
	}
	if err := c.Confirm(ctx, env, fmt.Sprintf("Delete %d dead letters permanently?", len(ids))); err != nil {
		return err
	}
	return eachLetter(ctx, env, c.JSON, "dropped", ids, client.DropDeadLetter)
}

// parseLetterIDs parses all IDs in advance, so that an invalid ID does not stop the command halfway.
func parseLetterIDs(args []string) ([]ask.DeadLetterID, error) {
	ids := make([]ask.DeadLetterID, len(args))
	for i, a := range args {
		var err error
		if ids[i], err = ask.ParseDeadLetterID(a); err != nil {
			return nil, err
		}
	}
	return ids, nil
}

// allLetters returns the IDs of all dead letters of the site, the oldest first.
// allLetters returns the IDs of the dead letters of a function, or of all functions if of is empty.
func allLetters(ctx context.Context, client *apiclient.Client, of string) ([]ask.DeadLetterID, error) {
	all, err := apiclient.All(ctx, client.DeadLetters)
	if err != nil {
		return nil, err
	}
	var ids []ask.DeadLetterID
	for _, l := range all.Items {
		if of == "" || l.Function == of || (l.Function == ask.Invoke && strings.HasSuffix(l.Subject, ".fn."+of)) {
			ids = append(ids, ask.DeadLetterID{ID: l.ID})
		}
	}
	slices.SortFunc(ids, func(a, b ask.DeadLetterID) int { return cmp.Compare(a.ID, b.ID) })
	return slices.Compact(ids), nil // a new dead letter may shift the pages, so that one is read twice
}

// letterResult is the result of retrying or deleting one dead letter.
type letterResult struct {
	ID     uint64          `json:"id"`
	Result string          `json:"result"` // handled, dropped or failed
	Letter *ask.DeadLetter `json:"letter,omitempty"`
	Error  *fault.Error    `json:"error,omitempty"`
}

// detail returns the error if there is one. Otherwise it returns the function that got the message, and its source.
func (r letterResult) detail() string {
	if r.Error != nil {
		return output.Plain(r.Error.Error())
	}
	if _, own, ok := strings.Cut(r.Letter.Subject, ".fn."); ok && r.Letter.Function == ask.Invoke {
		if r.Result == "handled" {
			return "queued again for " + output.Plain(own) + "; another failure makes a new dead letter"
		}
		return "an event for " + output.Plain(own)
	}
	return "a message to " + output.Plain(r.Letter.Function) + " from " + output.Plain(r.Letter.Source)
}

// eachLetter calls do for each dead letter and prints the results. The parameter done is the result to print for
// success: "handled" or "dropped". The returned error has the code of the first failure, which determines the exit
// code.
func eachLetter(ctx context.Context, env *program.Env, asJSON bool, done string, ids []ask.DeadLetterID,
	do func(context.Context, ask.DeadLetterID) (ask.DeadLetter, error)) error {
	if len(ids) == 0 && !asJSON {
		return env.Println("There are no dead letters.")
	}
	widths, colour := []int{8, len(done), 0}, output.WantsColour(env.Out)
	results := make([]letterResult, 0, len(ids))
	var failed []*fault.Error
	for _, id := range ids {
		l, err := do(ctx, id)
		if ctx.Err() != nil {
			break
		}
		r := letterResult{ID: id.ID, Result: done, Letter: &l}
		if err != nil {
			r = letterResult{ID: id.ID, Result: "failed", Error: fault.Of(err)}
			failed = append(failed, r.Error)
		}
		results = append(results, r)
		if asJSON {
			continue
		}
		if len(results) == 1 {
			fmt.Fprint(env.Out, output.FormatRow([]string{"ID", "RESULT", "DETAIL"}, widths, colour))
		}
		if _, err := fmt.Fprint(env.Out, output.FormatRow([]string{strconv.FormatUint(r.ID, 10), r.Result, r.detail()},
			widths, colour)); err != nil {
			return err
		}
	}
	if asJSON {
		if err := output.WriteJSON(env.Out, results); err != nil {
			return err
		}
	} else {
		fmt.Fprintf(env.Out, "\n%d %s, %d failed\n", len(results)-len(failed), done, len(failed))
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if len(failed) > 0 {
		return fault.New(failed[0].Code, "%d of %d dead letters were not %s", len(failed), len(ids), done)
	}
	return nil
}
