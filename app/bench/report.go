package bench

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Report is the result of a benchmark and the conditions under which it ran.
type Report struct {
	Conditions
	Rounds int     `json:"rounds"`
	Scale  float64 `json:"scale"`
	// SyncAlways is [Options.SyncAlways].
	SyncAlways bool `json:"sync_always"`
	// SQLite is [Options.SQLite].
	SQLite bool `json:"sqlite"`
	// Interrupted says where the benchmark was interrupted. It is empty if the benchmark is complete.
	Interrupted string   `json:"interrupted,omitempty"`
	Results     []Result `json:"results"`
}

// Result is the result of one workload and its baseline.
type Result struct {
	Name         string `json:"name"`
	Does         string `json:"does"`
	BaselineDoes string `json:"beside_does"`
	Unit         string `json:"unit"`
	Goal         string `json:"goal"` // as text, see [Workload.Goal]
	Goals        []Goal `json:"goals,omitempty"`
	// NotRun is the reason why the baseline did not run. Then Baseline and the ratios are empty.
	NotRun   string `json:"not_run,omitempty"`
	Own      Series `json:"own"`
	Baseline Series `json:"beside"`
	// Ratio is the value of the workload divided by the value of the baseline. It is computed for each round, because
	// the machine is equally busy for both within a round. The other ratios are computed in the same way. They are zero
	// if a figure was not measured for both the workload and the baseline.
	Ratio       Spread `json:"ratio,omitzero"`
	P99Ratio    Spread `json:"p99_ratio,omitzero"`
	CPURatio    Spread `json:"cpu_ratio,omitzero"`
	MemoryRatio Spread `json:"memory_ratio,omitzero"`
}

// Series has the rounds of a workload or of its baseline, and their medians.
type Series struct {
	Spread
	P99     float64  `json:"p99_ms,omitempty"`
	CPU     float64  `json:"cpu_us,omitempty"`
	Memory  float64  `json:"memory_mb,omitempty"`
	Samples []Sample `json:"samples"`
}

// Spread is the median, the minimum and the maximum of several values.
type Spread struct {
	Median float64 `json:"median"`
	Min    float64 `json:"min"`
	Max    float64 `json:"max"`
}

// truncate keeps only the given number of rounds, which both the workload and the baseline have completed. Then it
// computes the summary again.
func (r *Result) truncate(rounds int) {
	r.Own.Samples = r.Own.Samples[:rounds]
	if r.NotRun == "" {
		r.Baseline.Samples = r.Baseline.Samples[:rounds]
	}
	if rounds > 0 {
		r.summarise()
	}
}

// summarise computes the medians and ratios of the samples and evaluates the goals.
func (r *Result) summarise() {
	r.Own.summarise()
	if r.NotRun == "" {
		r.Baseline.summarise()
		r.Ratio = r.ratio(valueOf)
		r.P99Ratio = r.ratio(p99Of)
		r.CPURatio = r.ratio(cpuOf)
		r.MemoryRatio = r.ratio(memoryOf)
	}
	for i := range r.Goals {
		switch g := &r.Goals[i]; {
		case g.What == goalValue:
			g.evaluate(r.Own.Median)
		case g.What == goalP99:
			g.evaluate(r.Own.P99)
		case g.What == goalPage:
			g.evaluate(r.Own.spreadOf(func(s Sample) float64 { return s.More[pageFigure] }).Median)
		case g.What != goalMemory:
			g.evaluate(r.Own.spreadOf(func(s Sample) float64 { return s.More[g.What] }).Median)
		case r.Own.Memory > 0:
			g.evaluate(r.Own.Memory)
		}
	}
}

// ratio returns the spread of the ratios of all rounds for one figure, or zero if the baseline does not have this
// figure.
func (r *Result) ratio(figure func(Sample) float64) Spread {
	var ratios []float64
	for i, own := range r.Own.Samples {
		baseline := figure(r.Baseline.Samples[i])
		if !(baseline > 0) {
			return Spread{}
		}
		ratios = append(ratios, figure(own)/baseline)
	}
	return SpreadOf(ratios)
}

func valueOf(s Sample) float64  { return s.Value }
func p99Of(s Sample) float64    { return s.P99 }
func cpuOf(s Sample) float64    { return s.CPU }
func memoryOf(s Sample) float64 { return s.Memory }

func (s *Series) summarise() {
	s.Spread = s.spreadOf(valueOf)
	s.P99, s.CPU, s.Memory = s.spreadOf(p99Of).Median, s.spreadOf(cpuOf).Median, s.spreadOf(memoryOf).Median
}

func (s *Series) spreadOf(figure func(Sample) float64) Spread {
	var all []float64
	for _, sample := range s.Samples {
		all = append(all, figure(sample))
	}
	return SpreadOf(all)
}

// SpreadOf returns the spread of at least one value. The median of an even number of values is the mean of the middle
// two.
func SpreadOf(values []float64) Spread {
	v := slices.Sorted(slices.Values(values))
	n := len(v)
	return Spread{Median: (v[(n-1)/2] + v[n/2]) / 2, Min: v[0], Max: v[n-1]}
}

// Format returns a value as text with its unit.
func Format(v float64, unit string) string { return FormatSpread(Spread{v, v, v}, unit) }

// FormatSpread returns a median as text with its unit. Minimum and maximum follow in parentheses if they differ.
func FormatSpread(s Spread, unit string) string {
	divisor, decimals, name := 1.0, 0, unit
	switch {
	case unit == NoUnit || unit == milliseconds || unit == seconds:
		decimals = 2
	case unit == core:
		decimals, name = 1, "%"
	case unit == megabytes:
		name = "MB"
	case unit == bytesPerSecond:
		name = "B/s"
	case unit == alarms, unit == messageCount:
		name = ""
	case s.Median >= 10_000:
		divisor, decimals, name = 1000, 1, "k/s"
	default:
		name = "/s"
	}
	number := func(v float64) string { return strconv.FormatFloat(v/divisor, 'f', decimals, 64) }
	text := strings.TrimSpace(number(s.Median) + " " + name)
	if low, high := number(s.Min), number(s.Max); low != high {
		text += " (" + low + "–" + high + ")"
	}
	return text
}

// FormatMore returns an entry of [Sample.More] as text. It moves the unit from the name to the value.
func FormatMore(name string, v float64) string {
	name, unit, _ := strings.Cut(strings.TrimSuffix(name, ")"), " (")
	value := fmt.Sprintf("%.3g", v)
	if v >= 100 { // %g would print 22800 as 2.28e+04
		value = fmt.Sprintf("%.0f", v)
	}
	return strings.TrimSpace(name + ": " + value + " " + unit)
}

// Counted returns a number and its noun, in the plural if needed: "1 round", "5 rounds".
func Counted(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return strconv.Itoa(n) + " " + noun
}

// NoUnit is the unit of a ratio.
const NoUnit = ""

// Units of the workloads.
const (
	milliseconds   = "ms"
	seconds        = "s"
	alerts         = "alerts/s"
	requests       = "requests/s"
	bytesPerSecond = "bytes/s a node"
	core           = "percent of a core"
	megabytes      = "MB resident"
	alarms         = "false alarms"
	messageCount   = "messages"
)
