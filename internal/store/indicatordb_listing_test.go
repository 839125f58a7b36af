package store_test

import (
	"fmt"
	"testing"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestListsOnEveryDatabase(t *testing.T) {
	dbtest.Run(t, indicatorStaysWhileAnyListHasIt, valueThatPersonWithdrewStaysWithdrawn)
}

// listed returns one value of a list, which ends on the given day.
func listed(list string, tlp federation.TLP, end int) []federation.Indicator {
	i := dbtest.WatchedFor("203.0.113.7", list)
	i.TLP, i.Until = tlp, dbtest.Days(end)
	return []federation.Indicator{i}
}

func importOn(t *testing.T, s *store.Store, day int, all []federation.Indicator) (excluded int) {
	t.Helper()
	_, excluded, err := s.ImportIndicators(t.Context(), dbtest.Own.ID, all, dbtest.Days(day))
	if err != nil {
		t.Fatal(err)
	}
	return excluded
}

// stateOn returns the list, the label and the last day of the active indicator, or an empty string.
func stateOn(t *testing.T, s *store.Store, day int) string {
	t.Helper()
	for _, i := range dbtest.Must(s.Indicators(t.Context(), federation.IndicatorQuery{}, dbtest.Days(day)))(t).Items {
		return fmt.Sprintf("%s %s %.0f", i.List, i.TLP, i.Until.Sub(dbtest.T0).Hours()/24)
	}
	return ""
}

func indicatorStaysWhileAnyListHasIt(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	remove := func(list string) int {
		return dbtest.Must(s.RemoveFromList(t.Context(), dbtest.Own.ID, list, listed("", "", 0), dbtest.Days(1)))(t)
	}
	importOn(t, s, 0, listed("a", "red", 10))
	importOn(t, s, 0, listed("b", "green", 20))
	importOn(t, s, 0, listed("c", "", 5))
	importOn(t, s, 0, listed("a", "red", 10))
	dbtest.Equal(t, "in three lists", stateOn(t, s, 0), "a red 20")
	page, next, err := s.ListedIndicators(t.Context(), "b", "", 10, dbtest.T0)
	if err != nil || next != "" || len(page) != 1 || page[0].TLP != federation.TLPGreen {
		t.Errorf("list b has %+v, %q, %v", page, next, err)
	}
	dbtest.Equal(t, "withdrawn by c and a", remove("c")+remove("a"), 0)
	dbtest.Equal(t, "in one list", stateOn(t, s, 1), "b red 20")
	dbtest.Equal(t, "withdrawn by b", remove("b"), 1)
	importOn(t, s, 2, listed("a", "", 10))
	dbtest.Equal(t, "listed again", stateOn(t, s, 2), "a red 10")
}

func valueThatPersonWithdrewStaysWithdrawn(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	withdraw := func(day int) {
		dbtest.Must(s.WithdrawIndicators(t.Context(), dbtest.Own.ID, listed("", "", 0), dbtest.Days(day)))(t)
	}
	importOn(t, s, 0, listed("a", "", 30))
	withdraw(1)
	for day := 20; day <= 100; day += 20 {
		dbtest.ExpireIndicators(t, s, dbtest.Days(day))
		dbtest.Equal(t, "excluded", importOn(t, s, day, listed("b", "", day+30)), 1)
		dbtest.Equal(t, "after an import", stateOn(t, s, day), "")
	}
	dbtest.AddIndicators(t, s, dbtest.Days(101), listed("a", "", 110)...)
	dbtest.Equal(t, "excluded after it was restored", importOn(t, s, 102, listed("a", "", 130)), 0)
	withdraw(103)
	dbtest.ExpireIndicators(t, s, dbtest.Days(200))
	dbtest.Equal(t, "excluded long after its last import", importOn(t, s, 200, listed("a", "", 230)), 0)
}
