package site

import (
	"slices"
	"testing"

	"github.com/auroramesh/auroramesh/functions"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/store"
)

func loadSettings(t *testing.T, environ map[string]string) settings.Settings {
	t.Helper()
	s, err := settings.Load(environ)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestTwoReplicasOfEachFunctionFitDefaultPostgreSQL(t *testing.T) {
	s, total := loadSettings(t, map[string]string{}), 0
	for _, e := range functions.BuiltIn() {
		replicas := 2
		if e.NeedsDirectory {
			replicas = 1
		}
		total += replicas * limitsFor(s, []functions.Entry{e}).MaxOpen
	}
	if total != 97 { // all that a default server accepts
		t.Errorf("the replicas may open %d connections, but docs/setup/high-availability.md says 97", total)
	}
	for name := range connections {
		if !slices.ContainsFunc(functions.BuiltIn(), func(e functions.Entry) bool { return e.Name == name }) {
			t.Errorf("there is no function %s", name)
		}
	}
}

func TestPoolKeepsItsSizeForAllFunctionsAndIfItIsSet(t *testing.T) {
	for idle, environ := range map[int]map[string]string{10: {}, 5: {"DATABASE_MAX_IDLE_CONNS": "5"}} {
		want := store.DefaultLimits
		want.MaxIdle = idle
		if got := limitsFor(loadSettings(t, environ), functions.All()); got != want {
			t.Errorf("with %v, all functions have the limits %+v, want %+v", environ, got, want)
		}
	}
	for value, want := range map[string]int{"10": 10, "30": 30} {
		s := loadSettings(t, map[string]string{"DATABASE_MAX_OPEN_CONNS": value})
		if got := limitsFor(s, functions.All()[:1]).MaxOpen; got != want {
			t.Errorf("with the setting %s, one function has %d connections", value, got)
		}
	}
}
