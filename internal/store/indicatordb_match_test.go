package store_test

import (
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/indicatordb"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestMatchingOnEveryDatabase(t *testing.T) {
	dbtest.Run(t, indicatorsMatchMoreThanEqualText, valueThatJoinsOlderAlertIsDueAtOnce, alertOfPeerIsMarkedButNoSighting,
		onlyNewSightingCausesEvent, strictLabelOfAnyListCounts)
}

func watch(t *testing.T, s *store.Store, text string) federation.Indicator {
	t.Helper()
	i := dbtest.WatchedFor(text, "")
	var err error
	if i.Type, i.Value, err = federation.ReadValue("", text); err != nil {
		t.Fatal(err)
	}
	dbtest.AddIndicators(t, s, dbtest.T0, i)
	return i
}

// dueValues compares the new alerts with the indicators, and returns the values that are due for a search.
func dueValues(t *testing.T, s *store.Store, at time.Time) (values []string) {
	t.Helper()
	if err := s.CompareNewAlerts(t.Context(), at); err != nil {
		t.Fatal(err)
	}
	for _, i := range dbtest.Must(s.DueIndicators(t.Context(), at, 100))(t) {
		values = append(values, i.Value)
	}
	return values
}

func indicatorsMatchMoreThanEqualText(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	pairs := [][2]string{
		{"one.example", "a1.one.example"}, {"two.example", "https://two.example/a"}, {"203.0.113.9", "http://203.0.113.9/x"},
		{"http://three.example", "http://three.example/"}, {"https://four.example:443/a", "https://four.example/a"},
		{"http://five.example/g.php", "http://five.example/g.php?id=1"}, {"dropper.exe", `C:\Users\Public\dropper.exe`},
		{`HKEY_LOCAL_MACHINE\Software\Bad`, `HKLM\Software\Bad`}, {"198.51.100.0/24", "198.51.100.200"},
		{"*.six.example", "eve@a.six.example"},
	}
	raise := func(value string, at time.Time) {
		ioc, _ := federation.ReadIOC("", value)
		dbtest.RaiseWith(t, s, at, ioc)
	}
	watch(t, s, "bad.example")
	raise("notbad.example", dbtest.T0)
	for n, p := range pairs {
		at := dbtest.After(time.Duration(n+1) * time.Minute)
		if n%2 == 0 { // the alert comes first
			raise(p[1], at.Add(-time.Hour))
			watch(t, s, p[0])
		} else {
			watch(t, s, p[0])
			raise(p[1], at)
		}
		dbtest.Equal(t, "due indicators after "+p[0], len(dueValues(t, s, at.Add(time.Second))), n+1)
	}
}

func valueThatJoinsOlderAlertIsDueAtOnce(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	watch(t, s, "dc-77")
	dbtest.Raise(t, s, dbtest.SensorRecord(t, dbtest.Hostile("1", "ws-1", federation.Low), dbtest.T0))
	dbtest.Equal(t, "before", dueValues(t, s, dbtest.After(5*time.Minute)), []string(nil))
	dbtest.Raise(t, s, dbtest.SensorRecord(t, dbtest.Hostile("2", "dc-77", federation.Low), dbtest.After(6*time.Minute)))
	dbtest.Equal(t, "alerts", len(dbtest.Titles(t, s)), 1)
	dbtest.Equal(t, "after", dueValues(t, s, dbtest.After(6*time.Minute+time.Second)), []string{"dc-77"})
}

func alertOfPeerIsMarkedButNoSighting(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	i := watch(t, s, "198.51.100.0/24")
	watch(t, s, "192.0.2.0/24")
	a := dbtest.Received(t, "1")
	a.AffectedAssets = []string{"198.51.100.7"}
	dbtest.Must(s.ReceiveAlerts(t.Context(), []federation.Alert{a}, nil))(t)
	at := dbtest.After(time.Second)
	dbtest.Equal(t, "due", dueValues(t, s, at), []string(nil))
	if got := dbtest.Must(s.MatchedIndicators(t.Context(), at, 10))(t); len(got) != 1 || got[0].Value != i.Value {
		t.Errorf("matched indicators: got %+v", got)
	}
	if got := dbtest.Must(s.IndicatorsInAlerts(t.Context(), []string{a.ID}, at))(t); len(got) != 1 ||
		got[0].Matched != "198.51.100.7" {
		t.Errorf("indicators in the alert: got %+v", got)
	}
	dbtest.Must(s.WithdrawIndicators(t.Context(), dbtest.Own.ID, []federation.Indicator{i}, at))(t)
	dbtest.Equal(t, "after the withdrawal", len(dbtest.Must(s.IndicatorsInAlerts(t.Context(), []string{a.ID}, at))(t)), 0)
}

func onlyNewSightingCausesEvent(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	i := watch(t, s, "203.0.113.7")
	for n, alerts := range []int{1, 1, 2, 1} {
		found := federation.Sighting{Site: dbtest.Own.ID, State: federation.SearchComplete, Alerts: alerts}
		searched := []indicatordb.SearchedIndicator{{Indicator: i, Found: found, Strictest: federation.TLPRed}}
		if err := s.StoreSightings(t.Context(), dbtest.Own.ID, searched, dbtest.Days(n)); err != nil {
			t.Fatal(err)
		}
	}
	var got []int
	for _, e := range storetest.Events(t, storetest.Outbox(t, s)) {
		if e.Kind == federation.IndicatorSighted && e.Sighting.TLP == federation.TLPRed {
			got = append(got, e.Sighting.Alerts)
		}
	}
	dbtest.Equal(t, "alerts in the events", got, []int{1, 2})
}

func strictLabelOfAnyListCounts(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	open, secret := dbtest.WatchedFor("203.0.113.7", "open"), dbtest.WatchedFor("203.0.113.7", "secret")
	secret.TLP, secret.Reason = federation.TLPRed, "secret reason"
	dbtest.AddIndicators(t, s, dbtest.T0, open)
	for _, i := range []federation.Indicator{secret, open} {
		dbtest.AddIndicators(t, s, dbtest.Days(1), i)
		got := dbtest.Must(s.ActiveIndicators(t.Context(), []string{i.Value}, dbtest.Days(1)))(t)
		dbtest.Equal(t, "label after the list "+i.List, got[0].TLP, federation.TLPRed)
	}
}
