package bench

import (
	"runtime"
	"runtime/debug"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/localpostgres"
)

func TestConditionsDescribeMachineAndSoftware(t *testing.T) {
	t.Parallel()
	c := conditions("1.2.3")
	if c.Version != "1.2.3" || c.Go != runtime.Version() || c.CPUs < 1 || c.At.IsZero() {
		t.Errorf("got %+v", c)
	}
	if runtime.GOOS == "linux" && (c.Kernel == "" || c.RAM < 100) {
		t.Errorf("got kernel %q and %g MB of memory", c.Kernel, c.RAM)
	}
	_, err := localpostgres.Version()
	skipWithoutPostgres(t, err)
	if err != nil || c.PostgreSQL == "" || c.PostgreSQL[0] < '1' || c.PostgreSQL[0] > '9' {
		t.Errorf("got PostgreSQL %q: %v", c.PostgreSQL, err)
	}
}

func TestConditionsTextOmitsMissingValues(t *testing.T) {
	t.Parallel()
	at := time.Date(2026, 11, 30, 12, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		conditions Conditions
		want       string
	}{
		{
			Conditions{
				Version: "1.2.3", Commit: "abc (modified)", At: at, Go: "go1", OS: "linux/arm64", Kernel: "6.1", CPU: "Fast",
				CPUs: 4, RAM: 2048, PostgreSQL: "15.1",
			},
			"auroramesh 1.2.3, commit abc (modified), go1, linux/arm64 6.1, 4 × Fast, 2.0 GB RAM, PostgreSQL 15.1, " +
				"2026-11-30T12:00:00Z",
		},
		{
			Conditions{Version: "1.2.3", At: at, Go: "go1", OS: "other/arm64", CPUs: 4},
			"auroramesh 1.2.3, go1, other/arm64, 4 × CPU, 2026-11-30T12:00:00Z",
		},
	} {
		if got := c.conditions.Text(); got != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}

func TestCommitTextShowsWhetherFilesAreModified(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		settings []debug.BuildSetting
		want     string
	}{
		{nil, ""},
		{[]debug.BuildSetting{{Key: "vcs.revision", Value: "abc"}, {Key: "vcs.modified", Value: "false"}}, "abc"},
		{[]debug.BuildSetting{{Key: "vcs.revision", Value: "abc"}, {Key: "vcs.modified", Value: "true"}}, "abc (modified)"},
	} {
		if got := commit(c.settings); got != c.want {
			t.Errorf("%v: got %q, want %q", c.settings, got, c.want)
		}
	}
}

func TestFindValueUsesFirstMatchingLine(t *testing.T) {
	t.Parallel()
	const text = "model\t\t: 2\nmodel name\t: Fast: 2 GHz\nmodel name\t: Slow\n"
	for name, want := range map[string]string{"model name": "Fast: 2 GHz", "flags": ""} {
		if got := findValue(text, name); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}
