package store_test

import (
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/logsync"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// In these tests, a peer returns the entries that a site has lost in a restore.
func TestReturnedEntriesOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		laterChangeOfIndicatorOutlastsReturnedEntries,
		peersStopWatchingForReturnedIndicatorThatIsRed,
		returnedStatusAppliesUnlessLaterOneExists,
	)
}

// sentEntries returns the entries that site-b gets from a site.
func sentEntries(t *testing.T, s *store.Store, at time.Time) logsync.EntriesPage {
	t.Helper()
	return dbtest.Must(s.EntriesFor(t.Context(), dbtest.Own.ID, "site-b", logsync.EntriesRequest{}, dbtest.EveryGate, at,
		1<<20, func(*federation.Entry) {}))(t)
}

func storeEntries(t *testing.T, s *store.Store, own, peer federation.SiteID, page logsync.EntriesPage, at time.Time) {
	t.Helper()
	dbtest.Must(s.StoreEntries(t.Context(), own, peer, 0, page, at, func(federation.Entry, int64) error { return nil }))(t)
}

func laterChangeOfIndicatorOutlastsReturnedEntries(t *testing.T, f dbtest.Fixture) {
	const extended, withdrawn, red, untouched, ended = "192.0.2.1", "192.0.2.2", "192.0.2.3", "192.0.2.4", "192.0.2.5"
	lost, s, now := storetest.Open(t), f.Migrated(t), dbtest.After(time.Hour)
	add := func(s *store.Store, at time.Time, days int, label federation.TLP, values ...string) {
		for _, value := range values {
			i := dbtest.WatchedFor(value, "")
			i.Until, i.TLP = dbtest.Days(days), label
			dbtest.AddIndicators(t, s, at, i)
		}
	}
	withdraw := func(s *store.Store, at time.Time, value string) {
		dbtest.Must(s.WithdrawIndicators(t.Context(), dbtest.Own.ID, []federation.Indicator{dbtest.WatchedFor(value, "")}, at))(t)
	}
	for days := 1; days <= 3; days++ { // the lost entries get higher orders than those after the restore
		add(lost, dbtest.T0, days, federation.TLPAmber, extended, withdrawn, red, untouched, ended)
	}
	withdraw(lost, dbtest.T0, ended)
	add(s, now, 10, federation.TLPAmber, extended, withdrawn, ended)
	add(s, now, 10, federation.TLPRed, red)
	withdraw(s, now, withdrawn)

	storeEntries(t, s, dbtest.Own.ID, "site-b", sentEntries(t, lost, now), now.Add(time.Minute))
	peer := storetest.Open(t)
	storeEntries(t, peer, "site-b", dbtest.Own.ID, sentEntries(t, s, now), now.Add(time.Minute))
	want := []string{extended + " until 2026-03-11", untouched + " until 2026-03-04"}
	dbtest.Equal(t, "shared indicators", dbtest.ActiveIndicators(t, s, now), want)
	dbtest.Equal(t, "indicators at the peer", dbtest.ActiveIndicators(t, peer, now), want)
	watched := dbtest.Must(s.ActiveIndicators(t.Context(), []string{red}, now))(t)
	if len(watched) != 1 || watched[0].TLP != federation.TLPRed {
		t.Errorf("got %+v, want the red indicator", watched)
	}
}

func peersStopWatchingForReturnedIndicatorThatIsRed(t *testing.T, f dbtest.Fixture) {
	lost, s, peer, now := storetest.Open(t), f.Migrated(t), storetest.Open(t), dbtest.After(time.Hour)
	i := dbtest.WatchedFor("192.0.2.1", "")
	dbtest.AddIndicators(t, lost, dbtest.T0, i)
	for _, i.Reason = range []string{"first", "second"} { // the second entry has a higher order than the lost one
		i.TLP = federation.TLPRed
		dbtest.AddIndicators(t, s, now, i)
	}
	storeEntries(t, s, dbtest.Own.ID, "site-b", sentEntries(t, lost, now), now)
	storeEntries(t, peer, "site-b", dbtest.Own.ID, sentEntries(t, s, now), now)
	dbtest.Equal(t, "indicators at the peer", dbtest.ActiveIndicators(t, peer, now), []string(nil))
	dbtest.Equal(t, "label", dbtest.Must(s.ActiveIndicators(t.Context(), []string{i.Value}, now))(t)[0].TLP, federation.TLPRed)
}

func returnedStatusAppliesUnlessLaterOneExists(t *testing.T, f dbtest.Fixture) {
	lost, s, now := storetest.Open(t), f.Migrated(t), dbtest.After(time.Hour)
	stored, changed, late := dbtest.Received(t, "1"), dbtest.Received(t, "2"), dbtest.Received(t, "3")
	set := func(s *store.Store, a federation.Alert, status federation.AlertStatus, at time.Time) {
		dbtest.Must(s.UpdateAlert(t.Context(), dbtest.Own.ID, a.ID, federation.AlertPatch{Status: status}, at, nil))(t)
	}
	for _, a := range []federation.Alert{stored, changed, late} {
		dbtest.Must(lost.ReceiveAlerts(t.Context(), []federation.Alert{a}, nil))(t)
		set(lost, a, federation.Triaged, dbtest.After(time.Minute))
		set(lost, a, federation.Resolved, dbtest.After(2*time.Minute))
	}
	dbtest.Must(s.ReceiveAlerts(t.Context(), []federation.Alert{stored, changed}, nil))(t)
	set(s, changed, federation.Escalated, now)

	storeEntries(t, s, dbtest.Own.ID, "site-b", sentEntries(t, lost, now), now)
	statusOf := func(a federation.Alert) federation.AlertStatus {
		if err := s.RestoreStatuses(t.Context(), dbtest.Own.ID, now); err != nil {
			t.Fatal(err)
		}
		return dbtest.Must(s.Alert(t.Context(), a.ID))(t).Status
	}
	dbtest.Equal(t, "an alert of the backup", statusOf(stored), federation.Resolved)
	dbtest.Equal(t, "an alert that has changed since the restore", statusOf(changed), federation.Escalated)
	dbtest.Must(s.ReceiveAlerts(t.Context(), []federation.Alert{late}, nil))(t)
	dbtest.Equal(t, "an alert that arrives after its entries", statusOf(late), federation.Resolved)
}
