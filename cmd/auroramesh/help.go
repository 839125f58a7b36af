package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// printHelp prints the help of the program or of one command. The groups apply only to the list of all commands.
func printHelp(o kong.HelpOptions, ctx *kong.Context) error {
	if ctx.Selected() != nil {
		for _, n := range ctx.Model.Children {
			n.Group = nil
		}
	}
	return kong.DefaultHelpPrinter(o, ctx)
}

type helpCmd struct {
	Command []string `arg:"" optional:"" help:"Command, for example alerts list."`
}

// Run shows the help of the program or of the given command.
func (c *helpCmd) Run(env *program.Env) error {
	if code := execute(append(slices.Clone(c.Command), "--help"), env.In, env.Out, env.Err); code != 0 {
		return fault.New(fault.Invalid, "there is no command %q", strings.Join(c.Command, " "))
	}
	return nil
}

type versionCmd struct{}

// Run prints the version.
func (versionCmd) Run(env *program.Env) error {
	_, err := fmt.Fprintln(env.Out, version)
	return err
}
