package sqldb

import (
	"slices"
	"testing"
)

func TestDialectsHaveSameMigrationNames(t *testing.T) {
	names := func(d Dialect) (names []string) {
		all := migrationsByDialect()[d.Name]
		if len(all) == 0 {
			t.Fatalf("%s has no migrations", d.Name)
		}
		for _, m := range all {
			names = append(names, m.name)
		}
		return names
	}
	if pg, lite := names(postgres), names(sqlite); !slices.Equal(pg, lite) {
		t.Errorf("PostgreSQL has the migrations %v, but SQLite has %v", pg, lite)
	}
}
