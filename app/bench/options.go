package bench

import (
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"

	"github.com/auroramesh/auroramesh/shared/fault"
)

// Limits of [Options].
const (
	MinScale  = 0.001
	MaxScale  = 100
	MaxRounds = 100
)

// Options select the workloads and say how they are measured.
type Options struct {
	Names   []string // names or groups of workloads; empty means all
	Without []string // names or groups of workloads to skip
	Rounds  int      // rounds per workload; each round measures the workload and its baseline once
	Scale   float64  // factor for the size of the workloads; 1 is the size in their descriptions
	// SyncAlways makes the NATS servers of the sites sync each write before they confirm it, like those of the
	// shipped configuration.
	SyncAlways bool
	// SQLite makes the sites store their data in SQLite. Baselines without a site still use PostgreSQL.
	SQLite   bool
	Profiles string // directory for a CPU and an allocation profile per workload; empty means no profiles
	Version  string
	Log      *slog.Logger
	Progress func(string) // called with a line of text for each round
}

// selected returns the workloads that match Names and do not match Without.
func (o Options) selected() []Workload {
	return slices.DeleteFunc(Workloads(), func(w Workload) bool {
		if slices.ContainsFunc(o.Without, func(n string) bool { return matches(n, w.Name) }) {
			return true
		}
		if len(o.Names) == 0 {
			return w.explicit
		}
		return !slices.ContainsFunc(o.Names, func(n string) bool {
			return n == w.Name || !w.explicit && matches(n, w.Name)
		})
	})
}

// matches reports whether name selects the workload, either exactly or as a group. A group is the common beginning of
// several names, up to a hyphen. For example, intake selects intake-1, intake-32 and intake-128. The name of a workload
// is never the name of a group.
func matches(name, workload string) bool {
	return name == workload || strings.HasPrefix(workload, name+"-") &&
		!slices.ContainsFunc(Workloads(), func(w Workload) bool { return w.Name == name })
}

// Validate returns an error that lists all invalid options.
func (o Options) Validate() error {
	var wrong fault.Fields
	all := Workloads()
	validateNames := func(field string, names []string) {
		for _, n := range names {
			switch {
			case slices.ContainsFunc(all, func(w Workload) bool { return matches(n, w.Name) }):
			case n == "": // the error would not show an empty value
				wrong.Add(field, "", "is required: one of "+listNames(all))
			default:
				wrong.Add(field, n, suggest(n, all)+listNames(all))
			}
		}
	}
	validateNames("name", o.Names)
	validateNames("without", o.Without)
	if len(o.selected()) == 0 && wrong.Err("") == nil {
		wrong.Add("without", strings.Join(o.Without, ","), "something that leaves a workload to be measured")
	}
	if o.Rounds < 1 || o.Rounds > MaxRounds {
		wrong.Add("rounds", strconv.Itoa(o.Rounds), "a whole number from 1 to "+strconv.Itoa(MaxRounds))
	}
	if !(o.Scale >= MinScale && o.Scale <= MaxScale) { // also true for NaN
		wrong.Add("scale", formatScale(o.Scale), fmt.Sprintf("a number from %g to %d", MinScale, MaxScale))
	}
	return wrong.Err("the benchmark cannot start")
}

func formatScale(scale float64) string { return strconv.FormatFloat(scale, 'g', -1, 64) }
