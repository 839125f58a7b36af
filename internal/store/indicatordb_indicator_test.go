package store_test

import (
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/indicatordb"
	"github.com/auroramesh/auroramesh/internal/store/logsync"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestIndicatorOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		indicatorIsFoundInOldAndNewAlerts,
		lateAlertIsFound,
		frequentValueIsReportedEveryTenMinutes,
		lastEntryDecidesAboutIndicator,
		importKeepsIndicatorsOfPeople,
		indicatorArrivalsHaveDifferentTimes,
		restrictedValuesAreRecognised,
		endedIndicatorsAreDeleted,
	)
}

// due returns the values that are due for a search, and stores a sighting for each of them.
func due(t *testing.T, s *store.Store, at time.Time) []string {
	t.Helper()
	var values []string
	var searched []indicatordb.SearchedIndicator
	for _, i := range dbtest.Must(s.DueIndicators(t.Context(), at, 10))(t) {
		values = append(values, i.Value)
		searched = append(searched, indicatordb.SearchedIndicator{
			Indicator: i, Found: federation.Sighting{
				Site: dbtest.Own.ID, State: federation.SearchComplete, Alerts: 1, Last: &at,
			},
		})
	}
	if err := s.StoreSightings(t.Context(), dbtest.Own.ID, searched, at); err != nil {
		t.Fatal(err)
	}
	return values
}

func compare(t *testing.T, s *store.Store, at time.Time) {
	t.Helper()
	if err := s.CompareNewAlerts(t.Context(), at); err != nil {
		t.Fatal(err)
	}
}

func indicatorIsFoundInOldAndNewAlerts(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	dbtest.RaiseWith(t, s, dbtest.T0, federation.IOC{Type: federation.IP, Value: "203.0.113.7"})
	asset := dbtest.WatchedFor("srv-1", "")
	asset.Type = federation.Asset
	dbtest.AddIndicators(t, s, dbtest.After(time.Minute), dbtest.WatchedFor("203.0.113.7", ""),
		dbtest.WatchedFor("203.0.113.8", ""), asset)
	dbtest.Equal(t, "found in stored alerts", due(t, s, dbtest.After(time.Minute)), []string{"203.0.113.7"})
	compare(t, s, dbtest.After(2*time.Minute))
	dbtest.Equal(t, "found without new alerts", due(t, s, dbtest.After(2*time.Minute)), []string(nil))

	dbtest.RaiseWith(t, s, dbtest.After(121*time.Second), federation.IOC{Type: federation.IP, Value: "203.0.113.8"},
		federation.IOC{Type: federation.Domain, Value: "evil.example"})
	host := dbtest.AlertOf(t, "host", dbtest.After(121*time.Second))
	host.AffectedAssets = []string{"SRV-1.example.org"}
	if _, _, err := s.RaiseAlert(t.Context(), host, nil); err != nil {
		t.Fatal(err)
	}
	compare(t, s, dbtest.After(125*time.Second))
	found := due(t, s, dbtest.After(125*time.Second))
	slices.Sort(found)
	dbtest.Equal(t, "found in new alerts", found, []string{"203.0.113.8", "srv-1"})
}

func lateAlertIsFound(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	dbtest.AddIndicators(t, s, dbtest.T0, dbtest.WatchedFor("203.0.113.7", ""))
	compare(t, s, dbtest.After(5*time.Second))
	// committed after the comparison
	dbtest.RaiseWith(t, s, dbtest.After(3*time.Second), federation.IOC{Type: federation.IP, Value: "203.0.113.7"})
	compare(t, s, dbtest.After(10*time.Second))
	dbtest.Equal(t, "found at once", due(t, s, dbtest.After(10*time.Second)), []string(nil))
	compare(t, s, dbtest.After(35*time.Second))
	dbtest.Equal(t, "found later", due(t, s, dbtest.After(35*time.Second)), []string{"203.0.113.7"})
}

func frequentValueIsReportedEveryTenMinutes(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	dbtest.AddIndicators(t, s, dbtest.T0, dbtest.WatchedFor("203.0.113.7", ""))
	reports := 0
	for at := dbtest.T0; at.Before(dbtest.After(time.Hour)); at = at.Add(30 * time.Second) {
		dbtest.RaiseWith(t, s, at, federation.IOC{Type: federation.IP, Value: "203.0.113.7"})
		compare(t, s, at)
		reports += len(due(t, s, at))
	}
	if reports != 6 {
		t.Errorf("got %d sightings in an hour, want 6", reports)
	}
}

func lastEntryDecidesAboutIndicator(t *testing.T, f dbtest.Fixture) {
	s, other := f.Migrated(t), dbtest.Must(store.Open(t.Context(), "sqlite::memory:"))(t)
	t.Cleanup(func() { _ = other.Close() }) // the test is over
	dbtest.Must(other.Migrate(t.Context()))(t)
	first := dbtest.WatchedFor("203.0.113.7", "")
	dbtest.AddIndicators(t, s, dbtest.T0, first)
	dbtest.Must(s.WithdrawIndicators(t.Context(), dbtest.Own.ID, []federation.Indicator{first},
		dbtest.After(time.Second)))(t)
	first.Reason = "again"
	dbtest.AddIndicators(t, s, dbtest.After(2*time.Second), first)

	page := dbtest.Must(s.EntriesFor(t.Context(), dbtest.Own.ID, "site-b", logsync.EntriesRequest{}, dbtest.EveryGate,
		dbtest.T0, 100_000, func(*federation.Entry) {}))(t)
	if len(page.Entries) != 3 {
		t.Fatalf("got %d entries, want 3", len(page.Entries))
	}
	slices.Reverse(page.Entries) // a restored site gets its entries in any order
	accept := func(e federation.Entry, _ int64) error { return e.Validate() }
	dbtest.Must(other.StoreEntries(t.Context(), "site-b", dbtest.Own.ID, 0, page, dbtest.After(time.Hour), accept))(t)
	want := dbtest.Must(s.Indicators(t.Context(), federation.IndicatorQuery{}, dbtest.After(time.Hour)))(t).Items
	got := dbtest.Must(other.Indicators(t.Context(), federation.IndicatorQuery{}, dbtest.After(time.Hour)))(t).Items
	if diff := cmp.Diff(want, got, cmpopts.IgnoreFields(federation.Indicator{}, "Added", "Created")); diff != "" ||
		len(got) != 1 || got[0].Reason != "again" {
		t.Errorf("the peer has %+v, difference:\n%s", got, diff)
	}
}

func importKeepsIndicatorsOfPeople(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	mine := dbtest.WatchedFor("203.0.113.7", "")
	dbtest.Equal(t, "new", dbtest.AddIndicators(t, s, dbtest.T0, mine), 1)
	dbtest.Equal(t, "the same again", dbtest.AddIndicators(t, s, dbtest.After(time.Hour), mine), 0)
	dbtest.Equal(t, "by an import",
		dbtest.AddIndicators(t, s, dbtest.After(time.Hour), dbtest.WatchedFor("203.0.113.7", "feed")), 0)
	dbtest.Equal(t, "new in the import",
		dbtest.AddIndicators(t, s, dbtest.After(time.Hour), dbtest.WatchedFor("203.0.113.8", "feed")), 1)
	dbtest.Equal(t, "by a second import",
		dbtest.AddIndicators(t, s, dbtest.After(time.Hour), dbtest.WatchedFor("203.0.113.8", "other")), 0)
	dbtest.Equal(t, "by a person",
		dbtest.AddIndicators(t, s, dbtest.After(time.Hour), dbtest.WatchedFor("203.0.113.8", "")), 1)
}

func indicatorArrivalsHaveDifferentTimes(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	dbtest.AddIndicators(t, s, dbtest.After(time.Hour), dbtest.WatchedFor("203.0.113.1", ""),
		dbtest.WatchedFor("203.0.113.2", ""))
	// the clock was set back
	dbtest.AddIndicators(t, s, dbtest.T0, dbtest.WatchedFor("203.0.113.3", ""), dbtest.WatchedFor("203.0.113.4", ""))
	var got []string
	for from := dbtest.T0; ; {
		page := dbtest.Must(s.Indicators(t.Context(),
			federation.IndicatorQuery{After: &from, Page: federation.Page{Limit: 1}}, dbtest.T0))(t)
		for _, i := range page.Items {
			if !i.Added.After(from) {
				t.Errorf("%s arrived at %s, not after %s", i.Value, i.Added, from)
			}
			got, from = append(got, i.Value), i.Added
		}
		if !page.More {
			break
		}
	}
	slices.Sort(got[:2])
	slices.Sort(got[2:])
	dbtest.Equal(t, "in the order of arrival", got, []string{"203.0.113.1", "203.0.113.2", "203.0.113.3", "203.0.113.4"})
}

func restrictedValuesAreRecognised(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	red := dbtest.AlertOf(t, "red", dbtest.T0)
	red.TLP, red.IOCs = federation.TLPRed, []federation.IOC{
		{Type: federation.IP, Value: "203.0.113.7"}, {Type: federation.Domain, Value: "evil.example"},
	}
	if _, _, err := s.RaiseAlert(t.Context(), red, nil); err != nil {
		t.Fatal(err)
	}
	dbtest.RaiseWith(t, s, dbtest.T0, federation.IOC{Type: federation.IP, Value: "203.0.113.8"})
	terms := []federation.SearchTerm{
		{Type: federation.IP, Value: "203.0.113.7"}, {Type: federation.IP, Value: "203.0.113.8"},
		{Type: federation.IP, Value: "203.0.113.9"},
		{Type: federation.URL, Value: "http://evil.example/a"},
	}
	dbtest.Equal(t, "restricted", dbtest.Must(s.OnlyInRestrictedAlerts(t.Context(), terms))(t),
		[]federation.SearchTerm{terms[0], terms[3]})
}

func endedIndicatorsAreDeleted(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	short, long, gone := dbtest.WatchedFor("203.0.113.1", ""), dbtest.WatchedFor("203.0.113.2", ""),
		dbtest.WatchedFor("203.0.113.3", "")
	long.Until = dbtest.After(1000 * time.Hour)
	short.Until, gone.Until = dbtest.After(time.Hour), long.Until
	dbtest.AddIndicators(t, s, dbtest.T0, short, long, gone)
	dbtest.Must(s.WithdrawIndicators(t.Context(), dbtest.Own.ID, []federation.Indicator{gone},
		dbtest.After(time.Minute)))(t)
	dbtest.Equal(t, "deleted", dbtest.Must(s.DeleteEndedIndicators(t.Context(), dbtest.After(2*time.Hour), 10))(t), 2)
	left := dbtest.Must(s.Indicators(t.Context(), federation.IndicatorQuery{State: federation.IndicatorsAll},
		dbtest.T0))(t)
	if len(left.Items) != 1 || left.Items[0].Value != long.Value {
		t.Errorf("left: %+v", left.Items)
	}
}
