// Package sources implements "auroramesh sources": show, check and test the sources of records.
package sources

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/siteclient"
	"github.com/auroramesh/auroramesh/internal/kit/badfield"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Command contains the subcommands of "auroramesh sources".
type Command struct {
	List     listCmd     `cmd:"" default:"withargs" help:"Show the state and the counts of each source and each sending key (the default)."`
	Rejected rejectedCmd `cmd:"" help:"Show the records that the site has rejected in the last day."`
	Check    checkCmd    `cmd:"" help:"Check the file with the sources."`
	Test     testCmd     `cmd:"" help:"Connect to a source, and show what three of its records would become."`
}

// Help returns the details for --help.
func (*Command) Help() string {
	return `A site reads its sources from the file that SOURCES_FILE names. docs/connect/sources.md describes it.

` + examples
}

const examples = `Examples:
  auroramesh sources check /etc/auroramesh/sources.yaml
  auroramesh sources test defender --file /etc/auroramesh/sources.yaml
  auroramesh sources
  auroramesh sources rejected firewalls`

type listCmd struct {
	siteclient.Flags
	output.JSONFlag
}

func (*listCmd) Help() string {
	return `The exit code is 5 if a source has another state than ok:

  failing     It cannot read or store records, and retries.
  stopped     No process runs it.
  incomplete  In the last day, syslog messages were dropped or a log had a gap.
  silent      No record, not even a skipped or rejected one, for silent_after.
  rejecting   In the last hour, a record or a request was rejected.

A key that has sent records in the last 30 days appears as key:NAME. Other requests appear as http:token or
http:session, or as http:local if they have no key. An invalid file appears as SOURCES_FILE.

For a list of indicators, the counts are those of values, and the last record is the last change. Invalid lines do not
change its state.

` + examples
}

// Run shows one row per source.
func (c *listCmd) Run(ctx context.Context, env *program.Env, client *apiclient.Client) error {
	list, err := client.Sources(ctx)
	if err != nil {
		return err
	}
	if c.JSON {
		err = output.WriteJSON(env.Out, list)
	} else {
		err = writeSources(env, list.Items)
	}
	var troubled []string
	for _, s := range list.Items {
		if s.State != federation.SourceOK {
			troubled = append(troubled, s.Name)
		}
	}
	if err == nil && len(troubled) > 0 {
		err = fault.New(fault.Unavailable, "sources with a problem: %s", output.Short(strings.Join(troubled, ", "), 200))
	}
	return err
}

// writeSources prints the table, and the problems to standard error.
func writeSources(env *program.Env, all []federation.SourceStatus) error {
	if len(all) == 0 {
		_, err := fmt.Fprintln(env.Err, "No sources. Set SOURCES_FILE, or send records to /api/v1/ingest: see docs/connect/sources.md.")
		return err
	}
	t := output.NewTable(env.Out, "SOURCE", "KIND", "STATE", "LAST RECORD", "NEW", "OCCURRENCES", "KNOWN", "SKIPPED",
		"REJECTED", "WARNINGS", "DROPPED", "GAPS")
	for _, s := range all {
		row := []string{output.Plain(s.Name), string(s.Kind), string(s.State), stamp(s.LastRecordAt)}
		for _, n := range []int64{s.New, s.Occurrences, s.Known, s.Skipped, s.Rejected, s.Warnings, s.Dropped, s.Gaps} {
			row = append(row, strconv.FormatInt(n, 10))
		}
		t.Row(row...)
	}
	for _, rare := range []string{"WARNINGS", "DROPPED", "GAPS"} {
		t.HideColumn(rare, "0")
	}
	if err := t.Print(env.Out); err != nil {
		return err
	}
	for _, s := range all {
		writeProblem(env.Err, s)
	}
	return nil
}

// writeProblem prints the problem of a source, and its last error unless that is over a day old.
func writeProblem(w io.Writer, s federation.SourceStatus) {
	hasError := s.LastError != "" && s.LastError != s.Problem && time.Since(s.LastErrorAt) < 24*time.Hour
	switch {
	case s.Problem != "":
		fmt.Fprintf(w, "\n%s: %s\n  %s\n", output.Plain(s.Name), output.Plain(s.Problem), output.Plain(s.Solution))
	case hasError:
		fmt.Fprintf(w, "\n%s works.\n", output.Plain(s.Name))
	}
	if hasError {
		fmt.Fprintf(w, "  Last error, at %s: %s\n", stamp(s.LastErrorAt), output.Plain(s.LastError))
	}
}

func stamp(t time.Time) string {
	if t.IsZero() {
		return output.Stamp(nil)
	}
	return output.Stamp(&t)
}

type rejectedCmd struct {
	siteclient.Flags
	output.JSONFlag
	Source string `arg:"" optional:"" help:"Name of a source, as in the list (default: all)."`
}

func (*rejectedCmd) Help() string {
	return `The site keeps the last 20 of each source. They can have restricted content, so the command needs the scope admin.

` + examples
}

// Run prints the rejected records, newest first.
func (c *rejectedCmd) Run(ctx context.Context, env *program.Env, client *apiclient.Client) error {
	list, err := client.RejectedRecords(ctx, c.Source)
	if err != nil {
		return err
	}
	if len(list.Items) == 0 && c.Source != "" {
		all, err := client.Sources(ctx)
		if err != nil {
			return err
		}
		if err := checkName(c.Source, all.Items); err != nil {
			return err
		}
	}
	if c.JSON {
		return output.WriteJSON(env.Out, list)
	}
	if len(list.Items) == 0 {
		fmt.Fprintln(env.Err, "No record was rejected in the last day.")
	}
	for _, r := range list.Items {
		text := fmt.Sprintf("%s  %s  %s\n  reason: %s\n", stamp(r.At), output.Plain(r.Source), output.Plain(r.Where),
			output.Plain(r.Reason))
		if r.Text != "" {
			text += "  record: " + output.Plain(r.Text) + "\n"
		}
		if _, err := fmt.Fprintln(env.Out, text); err != nil {
			return err
		}
	}
	return nil
}

// checkName returns an error unless a source has the name. Otherwise a typing error would look like no rejections.
func checkName(name string, all []federation.SourceStatus) error {
	var names []string
	for _, s := range all {
		if names = append(names, s.Name); s.Name == name {
			return nil
		}
	}
	return badfield.Error("the source is unknown",
		"source", name, cmp.Or(strings.Join(names, ", "), "no name, because the site has no sources"))
}
