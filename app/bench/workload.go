package bench

import (
	"context"
	"slices"
)

// Workload is a task of the mesh that the benchmark measures, and the baseline for comparison.
type Workload struct {
	Name     string
	Does     string // the measured operation
	Baseline string // the operation of the baseline
	Unit     string // unit of the value; if it is a rate, higher is better, otherwise lower is better
	Goals    []Goal
	NoGoal   string // why Goals is empty, in parentheses; optional
	fixed    bool   // cannot grow tenfold, so --growth skips it
	explicit bool   // runs only if its full name is given, because many machines are too small for it
	// prepare sets up the workload. At the end, the testbed stops everything that was started through it.
	prepare func(context.Context, *testbed) (sides, error)
}

// sides has the functions that measure one round of a workload and one of its baseline.
type sides struct {
	own, baseline func(context.Context) (Sample, error)
	missing       missing      // why the baseline cannot run; empty if it can
	end           func() error // cleans up; may be nil
}

// missing is the reason why a baseline cannot run, and says what to do about it.
type missing string

func (m missing) Error() string { return string(m) }

// Sample is the result of one round, either of a workload or of its baseline.
type Sample struct {
	Value float64 `json:"value"`            // in the unit of the workload
	P99   float64 `json:"p99_ms,omitempty"` // 99th percentile of the durations of single requests; 0 if there are none
	// CPU is the processor time per alert or request in microseconds. It covers this process, which holds the client
	// and both sites with all their background work, and PostgreSQL. Some workloads measure another process instead.
	CPU float64 `json:"cpu_us,omitempty"`
	// Memory is the peak memory of this process in megabytes. Some workloads measure another process instead.
	Memory float64 `json:"memory_mb,omitempty"`
	// More has additional figures. The key is a name followed by the unit in parentheses: see [FormatMore].
	More map[string]float64 `json:"more,omitempty"`

	items int // number of alerts or requests
}

// Workloads returns all workloads in the order in which they run.
func Workloads() []Workload {
	return slices.Concat(
		[]Workload{ingest, ingestProcessor, ingestRelayed, ingestIndexed, ingestHub}, intakes, []Workload{publish},
		endToEnds, queries, backlogs, queues, searches, []Workload{note, indicators, watched, evidence}, ownFunctions,
		pulls, meshes, lostSites, storms, idleMeshes, []Workload{year, syslogIntake, gossip, start, idle, idleOutside},
		[]Workload{meshEvents, failover}, detections,
	)
}

// Marked reports whether the workload runs only if its full name is given. The help marks it with an asterisk.
func (w Workload) Marked() bool { return w.explicit }
