//go:build !windows

package bench

import (
	"errors"
	"fmt"
	"strings"

	"github.com/auroramesh/auroramesh/app/bench"
)

type database string

const (
	sqlite   database = "SQLite"
	postgres database = "PostgreSQL"
)

// part is a workload of the overview.
type part struct {
	workload  string
	rounds    int
	scale     float64
	databases []database
	figures   []figure
}

// figure is a row of the overview.
type figure struct {
	name string
	read func(bench.Result) (string, error)
}

var both, onlySQLite, onlyPostgres = []database{sqlite, postgres}, []database{sqlite}, []database{postgres}

// overviewParts must take at most 45 minutes on two cores.
var overviewParts = []part{
	{"endtoend", 3, 0.1, both, []figure{{"time until an alert is at another site", value}}},
	{"endtoend-500", 3, 0.1, both, []figure{{"the same at 500 alerts per second", value}}},
	{"intake-1", 3, 0.1, both, []figure{{"alerts accepted from one client", value}}},
	{"intake-32", 3, 0.1, both, []figure{{"alerts accepted from 32 clients", value}}},
	{"ingest", 3, 0.1, both, []figure{{"alerts stored from peers", value}}},
	{"ingest-processor", 3, 0.1, onlyPostgres, []figure{{"this rate, divided by that of a stream processor", ratio}}},
	{"ingest-indexed", 3, 0.1, onlyPostgres, []figure{{"the same if it fills the indexes of a site", ratio}}},
	{"detect-killed", 3, 1, onlySQLite, []figure{{"time to report a killed site", value}, {serf, baseline}}},
	{"detect-silent", 3, 1, onlySQLite, []figure{{"time to report a silent link", value}, {serf, baseline}}},
	{"failover", 1, 1, both, []figure{{"slowest alert after the primary is killed", value}}},
	{"quiet-24", 1, 0.42, onlySQLite, []figure{
		{"ten idle sites: traffic of a secondary", value},
		{"ten idle sites: its processor time", more("idle, a secondary (% of a core)")},
		{"ten idle sites: its memory", memory},
	}},
	{"storm-critical", 1, 1, both, []figure{
		{"storm: time until all sites have 100,000 alerts", more("raising (s)")},
		{"storm: time to close them at all sites", more("closing (s)")},
		{"storm: longest delay of another notification", p99},
		{"storm: first page of the queue", more("first page of the queue, median at the slowest site (ms)")},
		{"storm: memory of a site", memory},
	}},
	{"year", 1, 1, both, []figure{
		{"year: slowest view with 2 million alerts", value},
		{"year: slowest new alert during maintenance", more("slowest new alert (ms)")},
		{"year: time until a new site has caught up", more("join (s)")},
		{"year: memory of a site", memory},
		{"year: database of a site", more("database of a site (GB)")},
	}},
}

const serf = "the same with Serf"

var errNoBaseline = errors.New("the baseline has not run")

func value(r bench.Result) (string, error)  { return bench.FormatSpread(r.Own.Spread, r.Unit), nil }
func p99(r bench.Result) (string, error)    { return formatMeasured(r.Own.P99/1000, "%.2f s"), nil }
func memory(r bench.Result) (string, error) { return formatMeasured(r.Own.Memory, "%.0f MB"), nil }

func baseline(r bench.Result) (string, error) {
	if r.NotRun != "" {
		return "", errNoBaseline
	}
	return bench.FormatSpread(r.Baseline.Spread, r.Unit), nil
}

func ratio(r bench.Result) (string, error) {
	if r.NotRun != "" {
		return "", errNoBaseline
	}
	return bench.FormatSpread(r.Ratio, bench.NoUnit), nil
}

// more returns a reader for a key of [bench.Sample.More], in a part with one round.
func more(key string) func(bench.Result) (string, error) {
	return func(r bench.Result) (string, error) {
		v, ok := r.Own.Samples[0].More[key]
		if !ok {
			return "", fmt.Errorf("%s has not measured %q", r.Name, key)
		}
		_, text, _ := strings.Cut(bench.FormatMore(key, v), ": ")
		return text, nil
	}
}
