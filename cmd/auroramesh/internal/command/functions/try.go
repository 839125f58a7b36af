package functions

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"

	"github.com/alecthomas/kong"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/siteclient"
	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

type tryCmd struct {
	siteclient.Flags
	output.JSONFlag
	programFlags
	IOC     string   `name:"ioc" placeholder:"VALUE" help:"IOC that a person has selected, for a call on demand."`
	Name    string   `arg:"" help:"Name of the function."`
	AlertID string   `arg:"" name:"alert-id" optional:"" idof:"alert" help:"Alert for the event. Default: the newest one that matches."`
	Command []string `arg:"" optional:"" help:"Program and its arguments, after --."`
}

func (*tryCmd) Help() string {
	return `Prints the event, runs the program on this machine, and checks its result as the site does. The site stores nothing, but
the program itself really runs.

Examples:
  auroramesh functions try owner -- ./owner.py
  auroramesh functions try block ALERT-ID --ioc 203.0.113.9 -- ./block.sh`
}

// Run runs a program for one event.
func (c *tryCmd) Run(ctx context.Context, env *program.Env, parsed *kong.Context) error {
	target := ask.FunctionTarget{Name: c.Name, IOC: c.IOC}
	// Without an ID, the parser puts the first word of the command in its place.
	before, command := splitAtDashes(parsed, append([]string{c.AlertID}, c.Command...))
	if len(before) > 1 {
		return fault.New(fault.Invalid, "unexpected argument %q: put the command after --, as in: -- ./owner.py", before[1])
	}
	if len(before) == 1 {
		target.AlertID = before[0]
	}
	p, err := c.prepare(command, slog.New(slog.NewTextHandler(env.Err, nil)))
	if err != nil {
		return err
	}
	defer p.stop()
	if err := target.Validate(); err != nil {
		return err
	}
	client, err := c.Client(env)
	if err != nil {
		return err
	}
	f, err := client.Function(ctx, c.Name)
	if err != nil {
		return err
	}
	if target.AlertID == "" && target.IOC == "" {
		if target.AlertID, err = newestAlert(ctx, client, f); err != nil {
			return err
		}
	}
	event, err := client.SampleFunctionEvent(ctx, target)
	if err != nil {
		return err
	}
	if !c.JSON {
		fmt.Fprintln(env.Out, "Event:")
		if err := output.WriteJSON(env.Out, event); err != nil {
			return err
		}
	}
	result, err := callOnce(ctx, p.handle, f, event)
	if err != nil {
		return err
	}
	if c.JSON {
		return output.WriteJSON(env.Out, map[string]any{"event": event, "result": result})
	}
	fmt.Fprintln(env.Out, "\nResult:")
	if err := output.WriteJSON(env.Out, result); err != nil {
		return err
	}
	return env.Println("\nThe result is valid. Nothing was stored.")
}

// callOnce calls a handler with the time limit of a function, and checks its result.
func callOnce(ctx context.Context, h handler, f federation.OwnFunction,
	e federation.FunctionEvent) (federation.FunctionResult, error) {
	input, err := json.Marshal(e)
	if err != nil {
		return federation.FunctionResult{}, err
	}
	limited, cancel := context.WithTimeout(ctx, f.WithDefaults().Timeout())
	defer cancel()
	answer, err := h(limited, input)
	if err != nil { // the error may quote the alert
		return federation.FunctionResult{}, cmp.Or(ctx.Err(), errors.New(output.Plain(err.Error())))
	}
	return f.ParseResult(e, answer)
}

// newestAlert returns the ID of the newest alert that a function would get. The ID is empty if there is none, and the
// function has a trigger that needs no alert.
func newestAlert(ctx context.Context, client *apiclient.Client, f federation.OwnFunction) (string, error) {
	onAlerts := f.Has(federation.OnAlert) || f.Has(federation.OnAlertChanged)
	if !onAlerts && !f.Has(federation.OnDemand) {
		return "", nil
	}
	alerts, err := client.QueryAlerts(ctx,
		ask.QueryRequest{Query: query.Stored(f.Query), Limit: 200, Uncounted: true, Brief: true})
	if err != nil {
		return "", err
	}
	for _, a := range alerts.Items {
		if !a.TLP.Stricter(f.MaxTLP.OrDefault()) {
			return a.ID, nil
		}
	}
	if !onAlerts {
		return "", nil
	}
	return "", fault.New(fault.NotFound, "no recent alert matches the query and the label of %s: give the ID of an "+
		"alert, or raise some with `auroramesh simulate`", f.Name)
}
