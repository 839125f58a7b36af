//go:build !windows

package bench

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/auroramesh/auroramesh/app/bench"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
)

// Command contains the flags of "auroramesh bench".
type Command struct {
	Names      []string `arg:"" optional:"" name:"name" help:"Workloads to measure, by their exact name or by its first words, such as detect or intake. Default: all except those marked * in the list. \"list\" lists them, and \"overview\" prints one table of the main ones."`
	Without    []string `placeholder:"NAME" help:"Workloads to leave out, selected in the same way."`
	Rounds     int      `default:"5" placeholder:"N" help:"Number of measurements of each side, in turns, 1 to 100 (default ${default})."`
	Scale      float64  `default:"1" placeholder:"N" help:"The size of each workload, 0.001 to 100 (with --growth 0.01 to 10), where 1 is the size in the list (default ${default})."`
	SyncAlways bool     `name:"sync-always" help:"Make the NATS servers of the sites sync each write before they confirm it, as in the configuration of deployed sites. publish and the workloads with whole sites always do so; gossip, pull, relay, start and idle never."`
	SQLite     bool     `name:"sqlite" help:"Store the data of the sites in SQLite instead of PostgreSQL. Applies to ingest, ingest-hub, intake, publish, endtoend, query, backlog, queue, watched, evidence, function, lost, failover, storm, year and syslog. ingest-processor, ingest-indexed, ingest-relayed and baselines without a site still use PostgreSQL."`
	Growth     bool     `help:"Measure each workload at 0.1, 1 and 10 times the scale, and print the exponents of its costs."`
	JSON       bool     `name:"json" help:"Print the report as JSON instead of a table."`
	Profiles   string   `type:"path" placeholder:"DIR" help:"Write a CPU and an allocation profile of each workload to a directory, for go tool pprof."`
	Verbose    bool     `short:"v" help:"Log the warnings of the sites."`
}

// Help returns the details for --help.
func (*Command) Help() string {
	return `Measures each workload and its baseline in turns. The baseline does the necessary work
with as little code as possible and shows what the machine can do. The command starts
two sites and a PostgreSQL server from the binaries of this machine. Compare the ratios,
because a busy machine slows both sides.

"overview" prints one table of the main figures, for both databases. It needs 40 GB of
disk. --scale and --rounds can shorten it.

The goal of a workload applies to its own value, not to the ratio.

All workloads at scale 1 take hours: detect-alarms alone takes ten minutes in each
of five rounds. One round at scale 0.01 takes five to ten
minutes on two cores. Ctrl-C prints the results so far.

Examples:
  auroramesh bench overview
  auroramesh bench list
  auroramesh bench --rounds 1 --scale 0.01
  auroramesh bench
  auroramesh bench ingest query-64 --rounds 9
  auroramesh bench detect intake --rounds 3
  auroramesh bench --without detect,pull
  auroramesh bench --growth ingest queue --rounds 1 --scale 0.01
  auroramesh bench --scale 0.1 --json | jq '.results[] | {name, goals}'
  auroramesh bench intake-32 --sync-always
  auroramesh bench ingest --profiles /tmp/profiles
  go tool pprof -top /tmp/profiles/ingest.cpu`
}

// listWorkloads describes all workloads.
func listWorkloads(w io.Writer, asJSON bool) error {
	type workload struct {
		Name     string `json:"name"`
		Marked   bool   `json:"only_by_exact_name"`
		Does     string `json:"measures"`
		Baseline string `json:"baseline"`
		Goal     string `json:"goal"`
	}
	var all []workload
	var b strings.Builder
	for _, w := range bench.Workloads() {
		all = append(all, workload{w.Name, w.Marked(), w.Does, w.Baseline, w.Goal()})
		name := w.Name
		if w.Marked() {
			name += " *"
		}
		for _, text := range []string{w.Does + ";", "baseline: " + w.Baseline + ".", "Goal: " + w.Goal() + "."} {
			for _, line := range wrapText(text, listWidth) {
				fmt.Fprintf(&b, "%-18s %s\n", name, line)
				name = ""
			}
		}
	}
	if asJSON {
		return output.WriteJSON(w, all)
	}
	_, err := fmt.Fprintf(w, "%s\nWorkloads marked * run only if you type their exact names.\n", b.String())
	return err
}

// listWidth is the width of the description of a workload in the list.
const listWidth = 60

// wrapText splits text into lines of at most width characters. A longer word gets its own line.
func wrapText(text string, width int) (lines []string) {
	for word := range strings.FieldsSeq(text) {
		last := len(lines) - 1
		if last >= 0 && utf8.RuneCountInString(lines[last]+" "+word) <= width {
			lines[last] += " " + word
		} else {
			lines = append(lines, word)
		}
	}
	return lines
}

// Run measures the selected workloads and prints the results.
func (c *Command) Run(ctx context.Context, env *program.Env) error {
	if len(c.Names) == 1 && c.Names[0] == "list" {
		return listWorkloads(env.Out, c.JSON)
	}
	log := slog.New(slog.DiscardHandler)
	if c.Verbose {
		log = slog.New(slog.NewTextHandler(env.Err, &slog.HandlerOptions{Level: slog.LevelWarn}))
	}
	o := bench.Options{
		Names: c.Names, Without: c.Without, Rounds: c.Rounds, Scale: c.Scale, SyncAlways: c.SyncAlways, Profiles: c.Profiles,
		SQLite: c.SQLite, Version: env.Version, Log: log,
		Progress: func(line string) { fmt.Fprintln(env.Err, line) },
	}
	if slices.Contains(c.Names, "overview") {
		return c.runOverview(ctx, env.Out, o)
	}
	if c.Growth {
		growth, err := bench.RunGrowth(ctx, o)
		return printResults(env.Out, c.JSON, growth, growth.Interrupted, writeGrowth, err)
	}
	report, err := bench.Run(ctx, o)
	return printResults(env.Out, c.JSON, report, report.Interrupted, writeBench, err)
}

// printResults prints the report of a complete or interrupted benchmark. The parameter err is the error of the
// benchmark, which printResults returns after printing.
func printResults[T any](w io.Writer, asJSON bool, v T, interrupted string,
	table func(io.Writer, T) error, err error) error {
	if err != nil && interrupted == "" {
		return err
	}
	if asJSON {
		table = func(w io.Writer, v T) error { return output.WriteJSON(w, v) }
	}
	return cmp.Or(table(w, v), err)
}

// formatInterruption returns a line that says where a benchmark was interrupted, or an empty string if it is complete.
func formatInterruption(interrupted string, complete int) string {
	switch {
	case interrupted == "":
		return ""
	case complete == 0:
		return "INTERRUPTED " + interrupted + ": no results yet.\n"
	}
	return "INTERRUPTED " + interrupted + ": the results are incomplete.\n"
}

// formatMeasured formats v for a cell, or returns "-" if it was not measured.
func formatMeasured(v float64, format string) string {
	if v == 0 {
		return "-"
	}
	return fmt.Sprintf(format, v)
}

// writeGrowth writes the results for several scales as a table.
func writeGrowth(w io.Writer, g bench.Growth) error {
	t := output.NewTable(w, "WORKLOAD", "SCALE", "VALUE", "P99", "CPU/ITEM", "MEMORY", "COST^", "CPU^", "MEMORY^")
	exponent := func(e *float64) string {
		if e == nil {
			return "-"
		}
		return fmt.Sprintf("%.2f", *e)
	}
	for _, x := range g.Grown {
		for i, p := range x.Points {
			cells := []string{x.Name, fmt.Sprintf("%g", p.Scale), bench.Format(p.Value, x.Unit),
				formatMeasured(p.P99, "%.1f ms"), formatMeasured(p.CPU, "%.0f µs"), formatMeasured(p.Memory, "%.0f MB"), "", "", ""}
			if i == len(x.Points)-1 {
				copy(cells[6:], []string{exponent(x.Cost), exponent(x.CPU), exponent(x.Memory)})
			}
			t.Row(cells...)
		}
	}
	if err := t.Print(w); err != nil {
		return err
	}
	for _, x := range g.Grown {
		for _, p := range x.Points {
			for _, name := range slices.Sorted(maps.Keys(p.More)) {
				if _, err := fmt.Fprintf(w, "%s at %g: %s\n", x.Name, p.Scale, bench.FormatMore(name, p.More[name])); err != nil {
					return err
				}
			}
		}
	}
	_, err := fmt.Fprintf(w, "\n%sThe exponents (^) describe how the time per alert or request, its processor time and "+
		"the memory grow with the scale: 0 is constant, 1 is proportional. For a value that is not a rate, COST^ "+
		"describes the value.\nMedians of %s. %s.\n",
		formatInterruption(g.Interrupted, len(g.Grown)), bench.Counted(g.Rounds, "round"), g.Conditions.Text())
	return err
}

// writeBench writes the results of the workloads as a table.
func writeBench(w io.Writer, r bench.Report) error {
	t := output.NewTable(w, "WORKLOAD", "MESH", "P99", "CPU/ITEM", "MEMORY", "BASELINE", "P99", "CPU/ITEM", "MEMORY",
		"RATIO", "P99 RATIO", "GOAL")
	ratio := func(s bench.Spread) string {
		if s == (bench.Spread{}) {
			return "-"
		}
		return bench.FormatSpread(s, bench.NoUnit)
	}
	for _, x := range r.Results {
		side := func(s bench.Series) []string {
			return []string{bench.FormatSpread(s.Spread, x.Unit), formatMeasured(s.P99, "%.1f ms"),
				formatMeasured(s.CPU, "%.0f µs"), formatMeasured(s.Memory, "%.0f MB")}
		}
		baseline := []string{"not run", "-", "-", "-"}
		if x.NotRun == "" {
			baseline = side(x.Baseline)
		}
		t.Row(slices.Concat([]string{x.Name}, side(x.Own), baseline, []string{ratio(x.Ratio),
			ratio(x.P99Ratio), x.Verdict()})...)
	}
	t.HideEmptyColumns()
	if err := t.Print(w); err != nil {
		return err
	}
	for _, x := range r.Results {
		if x.NotRun != "" {
			if _, err := fmt.Fprintf(w, "%s: baseline NOT RUN: %s\n", x.Name, x.NotRun); err != nil {
				return err
			}
		}
		for _, side := range []struct {
			name   string
			series bench.Series
		}{{"", x.Own}, {", baseline", x.Baseline}} {
			var more map[string]float64
			if n := len(side.series.Samples); n > 0 {
				more = side.series.Samples[n-1].More
			}
			for _, name := range slices.Sorted(maps.Keys(more)) {
				if _, err := fmt.Fprintf(w, "%s%s: %s\n", x.Name, side.name, bench.FormatMore(name, more[name])); err != nil {
					return err
				}
			}
		}
	}
	options := ""
	if r.SyncAlways {
		options = ", with synced writes"
	}
	if r.SQLite {
		options += ", with SQLite"
	}
	if options != "" {
		options += " (--help lists the exceptions)"
	}
	spread := ""
	if r.Rounds > 1 {
		spread = ", with minimum and maximum in parentheses"
	}
	meant := ""
	if r.Scale != 1 {
		meant = "; the goals apply to scale 1"
	}
	if r.Scale < 0.1 {
		meant += ", and so small a run is too short to show the speed"
	}
	_, err := fmt.Fprintf(w, "\n%sMedians of %s at scale %g%s%s%s. %s.\n", formatInterruption(r.Interrupted,
		len(r.Results)), bench.Counted(r.Rounds, "round"), r.Scale, options, spread, meant, r.Conditions.Text())
	return err
}

// WorkerCommand is the command with which a benchmark starts its worker processes. Users do not need it.
type WorkerCommand struct {
	Kind string `arg:""`
	Of   string `arg:""`
}

// Run runs the worker until its input ends.
func (c *WorkerCommand) Run(env *program.Env) error {
	return bench.RunWorker(c.Kind, c.Of, env.In, env.Out)
}
