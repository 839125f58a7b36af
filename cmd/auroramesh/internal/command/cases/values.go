package cases

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/internal/indicator"
	"github.com/auroramesh/auroramesh/internal/indicator/blocklist"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// valueFlags belong to the commands that add and remove values.
type valueFlags struct {
	caseFlags
	Values []string `arg:"" name:"value" sep:"none" help:"IOCs or assets. They may be defanged."`
	Type   string   `placeholder:"WORD" help:"asset, or the type of an IOC (default: inferred from each value)."`
}

func (f valueFlags) values() (all []federation.CaseValue) {
	for _, v := range f.Values {
		all = append(all, federation.CaseValue{Type: f.Type, Value: v})
	}
	return all
}

func countValues(c federation.Case) string {
	return fmt.Sprintf("The case %q has %s. Sites that see it: %s.", c.Title,
		count(len(c.AllValues(nil)), "own value", "own values"), readers(c))
}

type addValueCmd struct {
	valueFlags
	Yes bool `short:"y" help:"Add a value even if it is in an alert, indicator or case that must not leave this site."`
}

func (*addValueCmd) Help() string {
	return `All sites that participate in the case see the values, even if a sharing gate removes this type of IOC.

Examples:
  auroramesh cases add-value 2a1d4e5f 203.0.113.7 'evil[.]example' ws-17
  auroramesh cases add-value 2a1d4e5f 10.0.0.17 --type asset`
}

// Run adds values to a case.
func (c *addValueCmd) Run(ctx context.Context, env *program.Env) error {
	n := ask.CaseInput{Kind: federation.EntryNote, AddValues: c.values(), Confirm: c.Yes}
	return c.change(ctx, env, n, countValues)
}

type removeValueCmd struct{ valueFlags }

func (*removeValueCmd) Help() string {
	return `The value stays in the timeline of the case; auroramesh erase removes it.

Example:
  auroramesh cases remove-value 2a1d4e5f 203.0.113.7`
}

// Run removes values from a case.
func (c *removeValueCmd) Run(ctx context.Context, env *program.Env) error {
	return c.change(ctx, env, ask.CaseInput{Kind: federation.EntryNote, RemoveValues: c.values()}, countValues)
}

type valuesCmd struct{ caseFlags }

func (*valuesCmd) Help() string {
	return `Example:
  auroramesh cases values 2a1d4e5f`
}

// Run lists the values of a case and the related cases.
func (c *valuesCmd) Run(ctx context.Context, env *program.Env, client *apiclient.Client) error {
	values, err := client.CaseValues(ctx, c.ID)
	if err != nil {
		return err
	}
	if c.JSON {
		return output.WriteJSON(env.Out, values)
	}
	if err := valuesTable(env.Out, values.Items).Print(env.Out); err != nil {
		return err
	}
	if values.Omitted > 0 {
		fmt.Fprintf(env.Err, "%d more values are omitted.\n", values.Omitted)
	}
	return output.WriteCases(env.Out, "Other cases with the same IOC", &values.Related)
}

func valuesTable(w io.Writer, values []federation.CaseValue) *output.Table {
	t := output.NewTable(w, "TYPE", "FROM", "VALUE")
	for _, v := range values {
		from := "alert"
		if v.EntryID != "" {
			from = "case"
		}
		t.Row(output.Plain(v.Type), from, output.Plain(v.Value))
	}
	return t
}

type watchCmd struct {
	caseFlags
	Values []string `arg:"" optional:"" name:"ioc" sep:"none" help:"IOCs of the case (default: all but assets, user agents, and internal addresses and names)."`
	Reason string   `placeholder:"TEXT" help:"Why the sites are to watch for them (default: the end of the ID of the case)."`
	Yes    bool     `short:"y" help:"Add a value even if it is in another alert or case that must not leave this site, and confirm it for block lists."`
}

func (*watchCmd) Help() string {
	return `All sites see the indicators and the reason, also those that do not participate in the case. If the case, or its
alert with the IOC, has the label amber+strict or red, the indicator stays at this site.

Example:
  auroramesh cases watch 2a1d4e5f`
}

// Run adds IOCs of a case as indicators.
func (c *watchCmd) Run(ctx context.Context, env *program.Env, client *apiclient.Client) error {
	chosen := c.Values
	if len(chosen) == 0 {
		all, err := client.CaseValues(ctx, c.ID)
		if err != nil {
			fmt.Fprintln(env.Err, "warning: the IOCs cannot be listed:", output.Plain(err.Error()))
		}
		chosen = c.reportLeftOut(env.Err, all)
	}
	added, err := client.WatchCase(ctx, c.ID, ask.CaseIndicators{Values: c.Values, Reason: c.Reason, Confirm: c.Yes})
	if fault.Is(err, fault.Conflict) && strings.HasSuffix(fault.Of(err).Message, ask.HowToConfirm) {
		return fmt.Errorf("%w with --yes", err)
	}
	if err != nil {
		return err
	}
	if c.JSON {
		return output.WriteJSON(env.Out, added)
	}
	for _, line := range blocklist.Notes(added.LeftOut, "") {
		fmt.Fprintln(env.Err, output.Plain(line))
	}
	for _, value := range chosen {
		fmt.Fprintln(env.Out, "Indicator:", output.Plain(value))
	}
	return env.Printf("Added %s; %d existed already. To list them, run: auroramesh indicators\n",
		count(added.Added, "indicator", "indicators"), added.Unchanged)
}

// reportLeftOut writes the IOCs that do not become indicators by default, and returns the others.
func (c *watchCmd) reportLeftOut(w io.Writer, all federation.CaseValues) (chosen []string) {
	suggested := indicator.SuggestedOfCase(all.Items)
	var left []string
	for _, v := range all.Items {
		if slices.Contains(suggested, v) {
			chosen = append(chosen, v.Value)
		} else if v.Type != federation.Asset {
			left = append(left, output.Plain(v.Value))
		}
	}
	if len(left) > 0 {
		fmt.Fprintf(w, "Left out as assets, user agents, or internal addresses and names:\n  %s\n"+
			"To add one, run: auroramesh cases watch %s VALUE\n", strings.Join(left, "\n  "), output.Plain(c.ID))
	}
	if all.Omitted > 0 {
		fmt.Fprintf(w, "Not listed: %s of the case.\n", count(all.Omitted, "more value", "more values"))
	}
	return chosen
}
