// Package gates implements "auroramesh gates": list, change and reset sharing gates. It also contains "sharing gate".
package gates

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/prompt"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/siteclient"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Command contains the subcommands of "auroramesh gates".
type Command struct {
	List  listCmd  `cmd:"" default:"withargs" help:"List the gates of all peers, in both directions (the default)."`
	Set   setCmd   `cmd:"" help:"Change single fields of the gate of a peer."`
	Reset resetCmd `cmd:"" help:"Give a peer the default gate again."`
}

// Help returns the details for --help.
func (*Command) Help() string {
	return `A gate decides which alerts a peer gets (outbound) and which alerts of that peer are stored here (inbound).

Examples:
  auroramesh gates
  auroramesh gates set site-c --min-severity critical
  auroramesh gates reset site-c`
}

type listCmd struct {
	siteclient.Flags
	output.JSONFlag
}

// Help returns the details for --help.
func (*listCmd) Help() string {
	return `A * marks a value that is set for the peer. All other values are those of the default gate.

Example:
  auroramesh gates list`
}

// Run lists the gates of a site.
func (c *listCmd) Run(ctx context.Context, env *program.Env, client *apiclient.Client) error {
	all, err := client.SharingGates(ctx)
	if err != nil {
		return err
	}
	if c.JSON {
		return output.WriteJSON(env.Out, all)
	}
	fmt.Fprintf(env.Out, "Default gate of %s: %s\n\n", output.Plain(string(all.SiteID)), output.DefaultGate(all.Default))
	if len(all.Gates) == 0 {
		return env.Println("The site has no peers, and no gate is set.")
	}
	err = gatesTable(env.Out, all.Gates)
	for _, g := range all.Gates {
		for _, warning := range g.Warnings {
			output.WriteWarnings(env.Err, fmt.Sprintf("%s gate of %s: %s", g.Direction, g.Peer, warning))
		}
	}
	return err
}

// gateFlags select one gate.
type gateFlags struct {
	siteclient.Flags
	output.JSONFlag
	Peer      string `arg:"" predict:"site" help:"ID of the peer. The site need not know it yet."`
	Direction string `default:"outbound" help:"outbound: alerts for the peer; inbound: alerts from the peer (default ${default})."`
}

// gate returns the peer and the direction, which together identify the gate.
func (f gateFlags) gate() ask.GateOf {
	return ask.GateOf{Peer: federation.SiteID(f.Peer), Direction: federation.Direction(f.Direction)}
}

// fieldFlags are the flags that set the fields of a gate. If a flag is not given, its value is nil.
type fieldFlags struct {
	MinSeverity   *federation.Severity `predict:"severity" placeholder:"WORD" help:"Lowest severity that passes: critical, high, medium, low or info."`
	Sources       words                `placeholder:"A,B" help:"Sensors that pass, such as suricata; no others do."`
	ExceptSources words                `placeholder:"A,B" help:"Sensors that do not pass."`
	StripIOCs     words                `name:"strip-iocs" placeholder:"ip,domain" help:"Types of IOC to remove from the alerts and their texts."`
}

// patch returns the change that the given flags describe.
func (f fieldFlags) patch() federation.GatePatch {
	p := federation.GatePatch{MinSeverity: f.MinSeverity}
	if f.Sources != nil {
		p.Sources = (*[]string)(&f.Sources)
	}
	if f.ExceptSources != nil {
		p.ExceptSources = (*[]string)(&f.ExceptSources)
	}
	if f.StripIOCs != nil {
		types := make([]federation.IOCType, len(f.StripIOCs))
		for i, t := range f.StripIOCs {
			types[i] = federation.IOCType(t)
		}
		p.StripIOCs = &types
	}
	return p
}

// words is the value of a flag with a comma-separated list. If the value is empty, the list is empty but not nil.
type words []string

// Decode implements [kong.MapperValue].
func (w *words) Decode(ctx *kong.DecodeContext) error {
	var value string
	if err := ctx.Scan.PopValueInto("list", &value); err != nil {
		return err
	}
	if *w == nil {
		*w = words{}
	}
	*w = append(*w, kong.SplitEscaped(value, ',')...)
	return nil
}

type setCmd struct {
	gateFlags
	fieldFlags
	DryRun bool `help:"Only show how the new gate would treat the newest alerts."`
}

func (*setCmd) Help() string {
	return `Fields without a flag keep their values. A list replaces the whole list of its field.
An empty value clears the field, so that the default gate decides on it.

Examples:
  auroramesh gates set site-c --min-severity critical
  auroramesh gates set site-c --strip-iocs ip,domain
  auroramesh gates set site-c --except-sources ""
  auroramesh gates set site-c --direction inbound --min-severity medium`
}

// Run changes the given fields of a gate.
func (c *setCmd) Run(ctx context.Context, env *program.Env) error {
	patch := c.patch()
	if patch == (federation.GatePatch{}) {
		return fault.New(fault.Invalid, "no field to change: use --min-severity, --sources, --except-sources or --strip-iocs")
	}
	if err := (ask.GateUpdate{GateOf: c.gate(), Patch: patch}).Validate(); err != nil {
		return err
	}
	if c.DryRun {
		return c.preview(ctx, env, patch)
	}
	return c.changeGate(ctx, env, gateChange{
		next: patch.Apply,
		send: func(client *apiclient.Client) (ask.PeerGate, error) { return client.UpdateGate(ctx, c.gate(), patch) },
	})
}

type resetCmd struct {
	gateFlags
	prompt.YesFlag
}

func (*resetCmd) Help() string {
	return `Examples:
  auroramesh gates reset site-c
  auroramesh gates reset site-c --direction inbound`
}

// Run resets the gate of a peer to the default gate.
func (c *resetCmd) Run(ctx context.Context, env *program.Env) error {
	if err := c.gate().Validate(); err != nil {
		return err
	}
	return c.changeGate(ctx, env, c.reset(ctx, c.Confirm))
}

// ReplaceCommand contains the flags of "auroramesh sharing gate".
type ReplaceCommand struct {
	gateFlags
	fieldFlags
	prompt.YesFlag
	Reset bool `help:"Give the peer the default gate again."`
}

// Help returns the details for --help.
func (*ReplaceCommand) Help() string {
	return `The flags are the whole gate: a field without a flag gets the value of the default gate.
To keep the other fields, use "auroramesh gates set". Without flags the command shows the gate.

Examples:
  auroramesh sharing gate site-c
  auroramesh sharing gate site-c --min-severity critical --strip-iocs ip,domain
  auroramesh sharing gate site-c --except-sources honeypot
  auroramesh sharing gate site-c --direction inbound --min-severity medium
  auroramesh sharing gate site-c --reset`
}

// Run shows, replaces or resets the gate of a peer.
func (c *ReplaceCommand) Run(ctx context.Context, env *program.Env) error {
	patch := c.patch()
	gate := patch.Apply(federation.GateSetting{})
	if err := (ask.GateChange{GateOf: c.gate(), Gate: gate}).Validate(); err != nil {
		return err
	}
	empty := gate.MinSeverity == "" && len(gate.Sources)+len(gate.ExceptSources)+len(gate.StripIOCs) == 0
	switch {
	case c.Reset && empty:
		return c.changeGate(ctx, env, c.reset(ctx, c.Confirm))
	case c.Reset:
		return fault.New(fault.Invalid, "--reset cannot be combined with the fields of a gate")
	case patch == (federation.GatePatch{}):
		return c.show(ctx, env)
	case empty:
		return fault.New(fault.Invalid,
			"the fields of the gate are empty: use --reset to give the peer the default gate again")
	}
	return c.changeGate(ctx, env, gateChange{
		next:    func(federation.GateSetting) federation.GateSetting { return gate },
		send:    func(client *apiclient.Client) (ask.PeerGate, error) { return client.SetGate(ctx, c.gate(), gate) },
		confirm: c.Confirm,
		hint:    "\nTo change only the fields that you name, use \"auroramesh gates set\".",
	})
}

// gatesTable writes gates as a table.
func gatesTable(w io.Writer, gates []ask.PeerGate) error {
	t := output.NewTable(w, "PEER", "DIRECTION", "MIN SEVERITY", "SOURCES", "EXCEPT SOURCES", "IOCS REMOVED", "KNOWN")
	for _, g := range gates {
		set := map[string]string{}
		for _, name := range g.Set {
			set[name] = " *"
		}
		sources := "all"
		if len(g.Sources) > 0 {
			sources = output.Short(strings.Join(g.Sources, ", "), 60)
		}
		known := "yes"
		if !g.Known {
			known = "not yet"
		}
		t.Row(output.Plain(string(g.Peer)), output.Plain(string(g.Direction)),
			output.Plain(string(g.MinSeverity))+set["min_severity"], sources+set["sources"],
			output.WordList(g.ExceptSources)+set["except_sources"], output.WordList(g.StripIOCs)+set["strip_iocs"], known)
	}
	return t.Print(w)
}
