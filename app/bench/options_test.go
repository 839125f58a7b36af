package bench

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func selectedNames(o Options) (names []string) {
	for _, w := range o.selected() {
		names = append(names, w.Name)
	}
	return names
}

func TestNamesSelectOrExcludeWorkloadsAndGroups(t *testing.T) {
	t.Parallel()
	all := selectedNames(Options{})
	withoutDetectAndIdle := slices.DeleteFunc(slices.Clone(all), func(n string) bool {
		return n == "idle" || strings.HasPrefix(n, "detect-")
	})
	for _, c := range []struct {
		names, without, want []string
	}{
		{names: []string{"intake"}, want: []string{"intake-1", "intake-32", "intake-128"}},
		{names: []string{"endtoend"}, want: []string{"endtoend"}},       // a workload, so it is no group
		{names: []string{"pull"}, want: []string{"pull-10", "pull-50"}}, // pull-200 needs its full name
		{names: []string{"pull-200"}, want: []string{"pull-200"}},
		{names: []string{"detect-traffic"}, want: []string{"detect-traffic-lan", "detect-traffic-wan"}},
		{names: []string{"idle", "pull-50", "detect-killed"}, want: []string{"pull-50", "idle", "detect-killed"}},
		{without: []string{"detect", "idle"}, want: withoutDetectAndIdle},
		{
			names: []string{"pull-200", "query"}, without: []string{"pull", "query-8"},
			want: []string{"query-64", "query-leaf-64", "query-http-64"},
		},
	} {
		o := Options{Names: c.names, Without: c.without, Rounds: 1, Scale: 1}
		if err := o.Validate(); err != nil {
			t.Errorf("%v without %v: %v", c.names, c.without, err)
		}
		if got := selectedNames(o); !slices.Equal(got, c.want) {
			t.Errorf("%v without %v: got %v, want %v", c.names, c.without, got, c.want)
		}
	}
}

func TestErrorForUnknownWorkloadSuggestsSimilarNames(t *testing.T) {
	t.Parallel()
	for name, similar := range map[string]string{
		"fire": "", "qery-8": "query-8", "ingoot": "ingest", "int": "intake or intake-1 or intake-32",
		"intake-": "intake-1 or intake-32 or intake-128", "detect-kill": "detect-killed or detect-killed-wan",
		"relays": "relay", "INGEST": "ingest or ingest-processor or ingest-relayed",
	} {
		want := fmt.Sprintf("invalid name %q: use one of ingest, ingest-processor, ", name)
		if similar != "" {
			want = fmt.Sprintf("invalid name %q: use %s, or another of ingest, ingest-processor, ", name, similar)
		}
		checkInvalid(t, Options{Names: []string{name}, Rounds: 1, Scale: 1}, want,
			"or for several at once: intake, query, queue, function, pull, regions, relay, lost, storm, quiet, detect")
	}
}

func TestInvalidOptionsAreRejected(t *testing.T) {
	t.Parallel()
	checkInvalid(t, Options{Names: []string{"fire"}, Rounds: 0, Scale: 0.0001},
		`invalid name "fire": use one of ingest, ingest-processor, ingest-relayed, ingest-indexed, ingest-hub, intake-1, `,
		`invalid rounds "0": use a whole number from 1 to 100`, `invalid scale "0.0001": use a number from 0.001 to 100`)
	checkInvalid(t, Options{Names: []string{""}, Rounds: 1, Scale: 1},
		"name: is required: one of ingest, ingest-processor, ")
	checkInvalid(t, Options{Names: []string{"idle"}, Without: []string{"qery-8"}, Rounds: 1, Scale: 1},
		`invalid without "qery-8": use query-8, or another of`)
	checkInvalid(t, Options{Names: []string{"idle"}, Without: []string{"idle"}, Rounds: 1, Scale: 1},
		`invalid without "idle": use something that leaves a workload`)
}

// checkInvalid expects that Run rejects the options before it starts anything.
func checkInvalid(t *testing.T, o Options, want ...string) {
	t.Helper()
	_, err := Run(t.Context(), o)
	for _, text := range want {
		if err == nil || !strings.Contains(err.Error(), text) {
			t.Errorf("got %v, want %s", err, text)
		}
	}
}
