// Package functions implements "auroramesh functions": list the functions of a site, and add, try, run, release, call,
// replay and remove its own ones.
package functions

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/siteclient"
	"github.com/auroramesh/auroramesh/internal/kit/textutil"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Command contains the subcommands of "auroramesh functions".
type Command struct {
	List     listCmd     `cmd:"" default:"withargs" help:"List all functions with their state (the default)."`
	Add      addCmd      `cmd:"" help:"Add an own function, or replace its definition."`
	Try      tryCmd      `cmd:"" help:"Run a program for one event and check its result, without storing it."`
	Serve    runCmd      `cmd:"" name:"run" help:"Run a program as a replica of an own function."`
	Release  releaseCmd  `cmd:"" help:"Release a directory as an own function to sites."`
	Status   statusCmd   `cmd:"" help:"Show the version and the state of a released function per site."`
	Approve  approveCmd  `cmd:"" help:"Approve a release for this site."`
	Rollback rollbackCmd `cmd:"" help:"Return sites to their previous release."`
	Withdraw withdrawCmd `cmd:"" help:"Stop a released function at sites."`
	Logs     logsCmd     `cmd:"" help:"Show the log of a released function on this machine."`
	Call     callCmd     `cmd:"" help:"Call an own function on demand and print its result."`
	Replay   replayCmd   `cmd:"" help:"Run an own function over stored alerts."`
	Remove   removeCmd   `cmd:"" help:"Remove an own function and revoke its credentials."`
}

// Help returns the details for --help.
func (*Command) Help() string {
	return `A site consists of functions on NATS micro. An own function is a program in any language. It gets an event as JSON, and
answers with fields, verdicts or other results. docs/connect/functions.md describes both.

Examples:
  auroramesh functions add owner --on alert
  auroramesh functions try owner -- ./owner.py
  auroramesh functions run owner -- ./owner.py
  auroramesh functions`
}

type listCmd struct {
	siteclient.Flags
	output.JSONFlag
}

// Run lists the functions of a site.
func (c *listCmd) Run(ctx context.Context, env *program.Env, client *apiclient.Client) error {
	all, err := client.Functions(ctx)
	if err != nil {
		return err
	}
	if c.JSON {
		return output.WriteJSON(env.Out, all)
	}
	return writeFunctions(env.Out, all.Items)
}

// writeFunctions writes one row per function, own ones first, and then their problems.
func writeFunctions(w io.Writer, all []federation.FunctionStatus) error {
	t := output.NewTable(w, "FUNCTION", "KIND", "STATE", "REPLICAS", "PER MINUTE", "ERRORS", "WAITING",
		"LAST SUCCESS", "ON", "VERSION")
	var notes []string
	for _, isOwn := range []bool{true, false} {
		for _, f := range all {
			if (f.Definition != nil) != isOwn {
				continue
			}
			kind, waiting, success, on := "built-in", "-", "-", "-"
			if isOwn {
				kind, waiting, success = "own", strconv.FormatInt(f.Waiting, 10), output.Stamp(f.LastSuccessAt)
				on = triggers(*f.Definition)
			}
			t.Row(output.Plain(f.Name), kind, output.Plain(string(f.State)), strconv.Itoa(f.Replicas),
				output.Decimal(f.PerMinute, 0), strconv.FormatInt(f.Errors, 10), waiting, success, on,
				output.Plain(cmp.Or(f.Versions, "-")))
			for _, p := range problems(f) {
				notes = append(notes, output.Plain(f.Name+": "+p))
			}
		}
	}
	if !slices.ContainsFunc(all, func(f federation.FunctionStatus) bool { return f.Definition != nil }) {
		notes = append(notes, "No own functions. To add one, see: auroramesh functions add --help")
	}
	t.HideEmptyColumns()
	if err := t.Print(w); err != nil {
		return err
	}
	if output.IsRowsOnly(w) || len(notes) == 0 {
		return nil
	}
	_, err := fmt.Fprintf(w, "\n%s\n", strings.Join(notes, "\n"))
	return err
}

// problems returns a sentence for the state of a function, and for each kind of event that got no result.
func problems(f federation.FunctionStatus) (all []string) {
	if f.Problem != "" {
		all = append(all, f.Problem)
	}
	if f.DeadLetters > 0 {
		all = append(all, fmt.Sprintf("dead letters since it was added: %d; see `auroramesh deadletters`", f.DeadLetters))
	}
	if f.Expired > 0 {
		all = append(all, fmt.Sprintf("expired events: %d, the last at %s; see `auroramesh functions replay --help`",
			f.Expired, output.Stamp(f.LastExpiredAt)))
	}
	if f.Withheld > 0 && f.Definition != nil {
		all = append(all, fmt.Sprintf("withheld events: %d; it sees labels up to %s", f.Withheld, f.Definition.MaxTLP))
	}
	return all
}

// triggers returns the triggers and the schedule of a function, for example "alert,every:5m0s".
func triggers(f federation.OwnFunction) string {
	words := textutil.Strings(f.On)
	if f.EverySeconds > 0 {
		words = append(words, "every:"+f.Every().String())
	}
	return output.Plain(strings.Join(words, ","))
}
