// Package line implements "auroramesh line": interrupt and heal the connections of the demo or of a proxy.
package line

import (
	"context"
	"strconv"
	"time"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/linecontrol"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Command contains the subcommands of "auroramesh line".
type Command struct {
	List      listCmd      `cmd:"" default:"withargs" help:"List the lines and their faults (the default)."`
	Cut       cutCmd       `cmd:"" help:"Close the connections of a line and reject new ones."`
	BlackHole blackHoleCmd `cmd:"" name:"blackhole" help:"Drop all data of a line without closing its connections."`
	Delay     delayCmd     `cmd:"" help:"Delay the data of a line in each direction."`
	Heal      healCmd      `cmd:"" help:"End the fault of a line."`
}

// Help returns the details for --help.
func (*Command) Help() string {
	return `In the demo, each site connects to the primary over a line, which has the ID of the
link. A fault lasts until "auroramesh line heal", or for the time in --for.

Examples:
  auroramesh line
  auroramesh line cut link-site-a-site-b
  auroramesh line blackhole link-site-a-site-b --for 30s
  auroramesh line delay link-site-a-site-b --by 200ms
  auroramesh line heal link-site-a-site-b`
}

type listCmd struct {
	linecontrol.Flags
	output.JSONFlag
}

// Run lists the lines.
func (c *listCmd) Run(ctx context.Context, env *program.Env) error {
	client, err := c.Client()
	if err != nil {
		return err
	}
	all, err := client.Lines(ctx)
	if err != nil {
		return err
	}
	if c.JSON {
		return output.WriteJSON(env.Out, all)
	}
	t := output.NewTable(env.Out, "LINE", "MODE", "DELAY", "HEALS AT")
	for _, l := range all.Lines {
		delay, heals := "-", "-"
		if l.DelayMs > 0 {
			delay = formatDelay(l)
		}
		if l.HealsAt != nil {
			heals = output.Stamp(l.HealsAt)
		}
		t.Row(output.Plain(l.Link), output.Plain(string(l.Mode)), delay, heals)
	}
	return t.Print(env.Out)
}

// lineFlags select a line.
type lineFlags struct {
	linecontrol.Flags
	output.JSONFlag
	Line string `arg:"" name:"line" help:"ID of the link, with its sites in either order."`
}

// faultFlags are the flags of a command that interrupts a line.
type faultFlags struct {
	lineFlags
	For time.Duration `placeholder:"TIME" help:"Duration of the fault, up to 2h. Default: until auroramesh line heal."`
}

// set changes the mode of a line and prints the result. The line heals after the given time. If the time is 0, the line
// does not heal automatically.
func (c lineFlags) set(ctx context.Context, env *program.Env, o linkproxy.Setting, after time.Duration) error {
	o.Seconds = after.Seconds()
	if err := o.Validate(); err != nil {
		return err
	}
	client, err := c.Client()
	if err != nil {
		return err
	}
	all, err := client.Lines(ctx)
	if err != nil {
		return err
	}
	l, err := client.Set(ctx, findLine(all.Lines, c.Line), o)
	if err != nil {
		return err
	}
	if c.JSON {
		return output.WriteJSON(env.Out, l)
	}
	done, until := output.Plain(string(l.Mode)), ""
	if l.DelayMs > 0 {
		done += " of " + formatDelay(l)
	}
	switch {
	case l.HealsAt != nil:
		until = ", and heals at " + output.Stamp(l.HealsAt)
	case l.Mode != linkproxy.LinePass:
		until = ", until `auroramesh line heal " + output.Plain(l.Link) + "`"
	}
	return env.Printf("%s: %s%s\n", output.Plain(l.Link), done, until)
}

// findLine returns the name of the line that the user means. The user may write the two sites of the link in either
// order. If no line matches, or several lines match only in the other order, findLine returns the name that the user
// gave.
func findLine(lines []linkproxy.Line, name string) string {
	var reversed []string
	for _, l := range lines {
		if l.Link == name {
			return name
		}
		if federation.ReversedIDs(l.Link, name) {
			reversed = append(reversed, l.Link)
		}
	}
	if len(reversed) == 1 {
		return reversed[0]
	}
	return name
}

// formatDelay returns the delay in each direction and the resulting round trip, which `auroramesh topology` also shows.
func formatDelay(l linkproxy.Line) string {
	figure := func(v float64) string { return strconv.FormatFloat(v, 'f', -1, 64) }
	return figure(l.DelayMs) + " ms each way, " + figure(2*l.DelayMs) + " ms round trip"
}

type cutCmd struct{ faultFlags }

// Run cuts a line.
func (c *cutCmd) Run(ctx context.Context, env *program.Env) error {
	return c.set(ctx, env, linkproxy.Setting{Mode: linkproxy.LineCut}, c.For)
}

type blackHoleCmd struct{ faultFlags }

// Run makes a line drop all data.
func (c *blackHoleCmd) Run(ctx context.Context, env *program.Env) error {
	return c.set(ctx, env, linkproxy.Setting{Mode: linkproxy.LineBlackHole}, c.For)
}

type delayCmd struct {
	faultFlags
	By time.Duration `default:"100ms" placeholder:"TIME" help:"Delay in each direction, up to 1m (default ${default})."`
}

// Run delays a line.
func (c *delayCmd) Run(ctx context.Context, env *program.Env) error {
	return c.set(ctx, env, linkproxy.Setting{Mode: linkproxy.LineDelay, DelayMs: c.By.Seconds() * 1000}, c.For)
}

type healCmd struct{ lineFlags }

// Run heals a line.
func (c *healCmd) Run(ctx context.Context, env *program.Env) error {
	return c.set(ctx, env, linkproxy.Setting{Mode: linkproxy.LinePass}, 0)
}
