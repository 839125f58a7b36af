// Package config implements "auroramesh config": show the settings of a site.
package config

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"github.com/auroramesh/auroramesh/app/site"
	"github.com/auroramesh/auroramesh/app/sitedir"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/internal/mesh/machines"
	"github.com/auroramesh/auroramesh/internal/settings"
)

// Command contains the subcommands of "auroramesh config".
type Command struct {
	Show           showCmd      `cmd:"" help:"Check the settings and print them. A running site gives its own."`
	Reference      listCmd      `cmd:"" help:"List every setting, its default and what is allowed."`
	LocalDiscovery discoveryCmd `cmd:"" help:"Keep the discovery of NATS micro within this site."`
	Markdown       markdownCmd  `cmd:"" hidden:"" help:"Print the table of docs/reference/configuration.md."`
}

type showCmd struct{ output.JSONFlag }

func (c showCmd) Run(ctx context.Context, env *program.Env) error {
	variables, err := sitedir.Environ()
	if _, isUnreadable := errors.AsType[*fs.PathError](err); isUnreadable && os.Getenv(sitedir.Variable) == "" {
		fmt.Fprintf(env.Err, "warning: the settings of the site do not apply: %v\n", err)
		variables, err = sitedir.OwnVariables(), nil
	}
	if err != nil {
		return err
	}
	variables, wrong, err := settings.WithoutWrong(variables)
	if err != nil {
		return err
	}
	all, err := settings.Explain(variables)
	if err != nil {
		return cmp.Or(wrong, err)
	}
	for i, e := range all {
		if e.From == settings.FromEnvironment && os.Getenv(e.Name) == "" {
			all[i].From = "directory " + variables[sitedir.Variable]
		}
	}
	if isRunning, err := useRunning(ctx, all, variables); err != nil || wrong != nil && !isRunning {
		return cmp.Or(wrong, err)
	}
	for _, e := range all {
		if e.AfterRestart != nil {
			fmt.Fprintf(env.Err, "warning: a restart is pending: %s changes from %q to %q\n", e.Name, e.Value, *e.AfterRestart)
		}
	}
	for _, v := range settings.Unknown(variables) {
		fmt.Fprintln(env.Err, "warning: "+v.String())
	}
	if c.JSON {
		return cmp.Or(output.WriteJSON(env.Out, all), wrong)
	}
	t := output.NewTable(env.Out, "VARIABLE", "VALUE", "FROM")
	for _, e := range all {
		t.Row(e.Name, e.Value, e.From)
	}
	return cmp.Or(t.Print(env.Out), wrong)
}

// useRunning replaces the values in all by those of the running site, except those that the environment of this command
// sets.
func useRunning(ctx context.Context, all []settings.Effective, variables map[string]string) (isRunning bool, _ error) {
	s, err := settings.Load(variables)
	if err != nil || s.Dir == "" {
		return false, err
	}
	nc, err := site.Dial(s)
	if err != nil {
		return false, nil //nolint:nilerr // a stopped site has only the values in its files
	}
	defer nc.Close()
	running, err := machines.RunningOf(ctx, nc, s)
	for _, r := range running.Settings {
		i := slices.IndexFunc(all, func(e settings.Effective) bool { return e.Name == r.Name })
		if i < 0 || all[i].From == settings.FromEnvironment {
			continue
		}
		if slices.Contains(running.Pending, r.Name) {
			all[i].AfterRestart = new(all[i].Value)
		}
		if all[i].AfterRestart != nil || all[i].Value != r.Value {
			all[i].Value, all[i].From = r.Value, "running site"
		}
	}
	return len(running.Settings) > 0, err
}

type listCmd struct{ output.JSONFlag }

func (c listCmd) Run(env *program.Env) error {
	if c.JSON {
		return output.WriteJSON(env.Out, settings.Variables())
	}
	t := output.NewTable(env.Out, "VARIABLE", "TYPE", "DEFAULT", "EXAMPLE", "ALLOWED")
	for _, v := range settings.Variables() {
		t.Row(v.Name, v.Type, v.Default, v.Example, v.Allowed)
	}
	return t.Print(env.Out)
}

type markdownCmd struct{}

func (markdownCmd) Run(env *program.Env) error {
	_, err := fmt.Fprint(env.Out, settings.Markdown())
	return err
}
