package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// summary is a line of the short help, which must fit into 24 lines of 80 characters.
type summary struct{ command, text string }

var daily = []summary{
	{"alerts", "List, follow and triage alerts."},
	{"search", "Search the alerts of all sites."},
	{"cases", "Work on cases together with other sites."},
	{"indicators", "Manage the values for which all sites watch."},
	{"ingest", "Create alerts from the files of sensors."},
	{"sources, notify", "Show whether records arrive and notifications leave."},
	{"topology", "Show the sites and their links."},
	{"problems, doctor", "Show the problems of a site, and find their causes."},
}

var running = []summary{
	{"demo", "Try a mesh of several sites in one process."},
	{"init", "Make this site the primary of a new mesh."},
	{"invite, join", "Invite a site, and join a mesh with the invitation."},
	{"serve, console", "Run a site, and print a link that signs you in."},
	{"config", "Show the settings, and whether they need a restart."},
	{"machines", "Run a site on several machines, and show their state."},
	{"backup", "Write a site to one file."},
}

// printHelp prints the help of one command, or else the commands of daily use.
func printHelp(o kong.HelpOptions, ctx *kong.Context) error {
	if ctx.Selected() != nil {
		for _, n := range ctx.Model.Children {
			n.Group = nil // the groups apply only to the list of all commands
		}
		return kong.DefaultHelpPrinter(o, ctx)
	}
	list := func(heading string, commands []summary) {
		fmt.Fprintf(ctx.Stdout, "\n%s\n", heading)
		for _, c := range commands {
			fmt.Fprintf(ctx.Stdout, "  %-18s%s\n", c.command, c.text)
		}
	}
	fmt.Fprintln(ctx.Stdout, "Usage: auroramesh <command> [flags]")
	list(groups["daily"], daily)
	list(groups["site"], running)
	_, err := fmt.Fprint(ctx.Stdout, `
Run "auroramesh help --all" for all commands and the common flags.
Run "auroramesh <command> --help" for the details of a command.
`)
	return err
}

var helpOptions = kong.HelpOptions{
	Compact: true, NoExpandSubcommands: true, ValueFormatter: kong.DefaultHelpValueFormatter,
}

type helpCmd struct {
	Command []string `arg:"" optional:"" help:"Command, for example alerts list."`
	All     bool     `help:"List all commands, not only those of daily use."`
}

// Run shows the help of the program or of the given command.
func (c *helpCmd) Run(env *program.Env, parsed *kong.Context) error {
	if c.All && len(c.Command) == 0 {
		root, err := kong.Trace(parsed.Kong, nil)
		if err != nil {
			return err
		}
		return kong.DefaultHelpPrinter(helpOptions, root)
	}
	if code := execute(append(slices.Clone(c.Command), "--help"), env.In, env.Out, env.Err); code != 0 {
		return fault.New(fault.Invalid, "there is no command %q", strings.Join(c.Command, " "))
	}
	return nil
}

type versionCmd struct{}

// Run prints the version.
func (versionCmd) Run(env *program.Env) error {
	return env.Println(version)
}
