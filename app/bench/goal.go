package bench

import (
	"strconv"
	"strings"
)

// Values of [Goal.What].
const (
	goalValue  = "value"     // the value of the workload, in its unit
	goalMemory = "memory_mb" // the peak memory of the measured process
	goalP99    = "p99_ms"    // see [Sample.P99]
	goalPage   = "page_ms"   // see [pageFigure]
)

// Values of [Goal.At].
const (
	least = "least"
	most  = "most"
)

// Goal is a limit for a result of a workload. A result within the limit is good enough for production.
type Goal struct {
	What  string  `json:"what"`
	At    string  `json:"at"`
	Bound float64 `json:"bound"`
	// Measured is the median, and Reached is true if the median is within the limit. Both are nil if nothing was
	// measured.
	Measured *float64 `json:"measured,omitempty"`
	Reached  *bool    `json:"reached,omitempty"`
}

func atLeast(value float64) Goal { return Goal{What: goalValue, At: least, Bound: value} }

func atMost(value float64) Goal { return Goal{What: goalValue, At: most, Bound: value} }

func memoryAtMost(megabytes float64) Goal { return Goal{What: goalMemory, At: most, Bound: megabytes} }

func p99AtMost(ms float64) Goal { return Goal{What: goalP99, At: most, Bound: ms} }

func pageAtMost(ms float64) Goal { return Goal{What: goalPage, At: most, Bound: ms} }

// figureAtMost returns the goal for a key of [Sample.More].
func figureAtMost(key string, value float64) Goal { return Goal{What: key, At: most, Bound: value} }

// evaluate sets Measured to the given value, and sets Reached.
func (g *Goal) evaluate(measured float64) {
	reached := measured >= g.Bound
	if g.At == most {
		reached = measured <= g.Bound
	}
	g.Measured, g.Reached = &measured, &reached
}

// text returns the goal of a workload with the given unit. The parameter comparison is a phrase or symbol such as "at
// least" or "≥".
func (g Goal) text(unit, comparison string) string {
	limit := comparison + " " + strconv.FormatFloat(g.Bound, 'f', -1, 64)
	switch g.What {
	case goalMemory:
		return "memory " + limit + " MB"
	case goalPage:
		return "page " + limit + " ms"
	case goalP99:
		return "P99 " + limit + " ms"
	case goalValue:
		return strings.TrimSpace(limit + " " + unit)
	}
	return g.What + " " + limit
}

// Goal returns the goals as text. If there are none, it returns "none" and the reason.
func (w Workload) Goal() string {
	if len(w.Goals) == 0 {
		return strings.TrimSpace("none " + w.NoGoal)
	}
	var all []string
	for _, g := range w.Goals {
		all = append(all, g.text(w.Unit, "at "+g.At))
	}
	return strings.Join(all, ", ")
}

// Verdict returns the goals as text, and says for each goal whether it was reached.
func (r Result) Verdict() string {
	if len(r.Goals) == 0 {
		return r.Goal
	}
	var all []string
	for _, g := range r.Goals {
		symbol, verdict := "≥", "not measured"
		if g.At == most {
			symbol = "≤"
		}
		if g.Reached != nil && *g.Reached {
			verdict = "reached"
		} else if g.Reached != nil {
			verdict = "NOT reached"
		}
		all = append(all, g.text(r.Unit, symbol)+": "+verdict)
	}
	return strings.Join(all, "; ")
}
