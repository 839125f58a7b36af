package store_test

import (
	"bytes"
	"encoding/json"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/logsync"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestRecoveryOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		lostAlertsAreRecovered,
		newerVersionsAreRecovered,
	)
}

// back sends the alert of a record to a peer and returns what the peer returns for it. The database of s is also that
// of the peer.
func back(t *testing.T, s *store.Store, r federation.Record) federation.Record {
	t.Helper()
	var shared federation.SharedAlert
	data := dbtest.Must(json.Marshal(federation.Share(r.Alert, dbtest.Own)))(t)
	if err := json.Unmarshal(data, &shared); err != nil {
		t.Fatal(err)
	}
	shared.OriginMAC = "a code"
	dbtest.Must(s.ReceiveAlerts(t.Context(), []federation.Alert{shared.Received(dbtest.NewID(t), dbtest.T0)}, nil))(t)
	there := dbtest.Must(s.AlertsByOrigin(t.Context(), dbtest.Own.ID, []string{r.Alert.ID, "unknown"}))(t)
	if len(there) != 1 {
		t.Fatalf("the peer has %d alerts, want 1", len(there))
	}
	returned := federation.Returned(there[0])
	if !bytes.Equal(returned.Authenticated(), shared.Authenticated()) || returned.OriginMAC != "a code" {
		t.Errorf("the peer returns %+v, it got %+v", returned, shared)
	}
	return dbtest.Must(returned.Recovered("site-b", federation.High))(t)
}

func lostAlertsAreRecovered(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	n := dbtest.Hostile("lost", "ws-1", federation.High)
	n.ObservedAt = new(dbtest.T0.Add(-time.Minute))
	lost := dbtest.SensorRecord(t, n, dbtest.T0)
	lost.Record.Occurrences, lost.Record.AssetsTotal = 2, 1
	returned := back(t, s, lost.Record)
	restore := func() int {
		return dbtest.Must(s.RecoverAlerts(t.Context(), dbtest.Own.ID, []federation.Record{returned, returned},
			dbtest.After(time.Hour)))(t)
	}
	// A peer returns a note about the alert before another one returns the alert.
	note := federation.Entry{
		ID: dbtest.NewID(t), Site: "site-b", About: federation.AboutAlert(dbtest.Own.ID, lost.Record.Alert.ID), Order: 1,
		At: dbtest.T0, TLP: federation.TLPAmber, Body: []byte("{}"),
	}
	dbtest.Must(s.StoreEntries(t.Context(), dbtest.Own.ID, "site-b", 0,
		logsync.EntriesPage{Entries: []federation.Entry{note}, Upto: 1}, dbtest.T0,
		func(federation.Entry, int64) error { return nil }))(t)
	read := func(after int64) logsync.EntriesPage {
		return dbtest.Must(s.EntriesFor(t.Context(), dbtest.Own.ID, "site-c", logsync.EntriesRequest{After: after},
			dbtest.EveryGate, dbtest.T0, 5000, func(*federation.Entry) {}))(t)
	}
	before := read(0)
	if len(before.Entries) != 0 {
		t.Errorf("another peer gets %+v although its gate cannot be checked", before.Entries)
	}
	if first, second := restore(), restore(); first != 1 || second != 0 {
		t.Errorf("%d alerts were recovered, then %d, want 1 and 0", first, second)
	}
	if later := read(before.Upto); len(later.Entries) != 1 {
		t.Errorf("after the alert was recovered, the other peer gets %d notes, want 1", len(later.Entries))
	}
	got := dbtest.Must(s.Alert(t.Context(), lost.Record.Alert.ID))(t)
	if got.RecoveredFrom != "site-b" || got.Origin != nil || got.MatchKey != lost.Record.MatchKey || got.Occurrences != 2 {
		t.Errorf("recovered %+v", got)
	}
	if found := dbtest.Must(s.LocalVersions(t.Context(), []string{got.ID, "unknown"}))(t); len(found) != 1 ||
		found[got.ID] != 1 {
		t.Errorf("the versions are %v", found)
	}

	// The sensor's log is read again.
	if r := dbtest.Raise(t, s, dbtest.SensorRecord(t, n,
		dbtest.After(2*time.Hour))).Records[0]; r.Outcome != federation.KnownAgain || r.Alert.ID != got.ID {
		t.Errorf("the record that is read again is %s and belongs to %s", r.Outcome, r.Alert.ID)
	}
	another := dbtest.Raise(t, s,
		dbtest.SensorRecord(t, dbtest.Hostile("another", "ws-2", federation.High), dbtest.After(2*time.Hour))).Records[0]
	assets := dbtest.Must(s.AlertAssets(t.Context(), got.ID, federation.Page{}))(t)
	if another.Alert.ID != got.ID || another.Alert.AssetsTotal != 2 || assets.Total != 2 {
		t.Errorf("after another record the alert is %+v with the assets %+v", another.Alert, assets)
	}
}

func newerVersionsAreRecovered(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	r := dbtest.SensorRecord(t, federation.NewAlert{Title: "before the backup"}, dbtest.T0)
	dbtest.Raise(t, s, r)
	newer := r.Record
	newer.Alert = dbtest.Must(newer.Alert.Apply(federation.AlertPatch{
		Title: new("edited"), Status: federation.Resolved, AffectedAssets: &[]string{"ws-9"},
	}, dbtest.After(time.Minute)))(t)
	returned := back(t, s, newer)
	if n := dbtest.Must(s.RecoverAlerts(t.Context(), dbtest.Own.ID, []federation.Record{returned},
		dbtest.After(time.Hour)))(t); n != 1 {
		t.Errorf("%d alerts were recovered, want 1", n)
	}
	got := dbtest.Must(s.Alert(t.Context(), r.Record.Alert.ID))(t)
	if got.Title != "edited" || got.Status != federation.Resolved || got.Version != newer.Version ||
		got.RecoveredFrom != "site-b" {
		t.Errorf("recovered %+v", got)
	}
	found := dbtest.Must(s.PageAlerts(t.Context(), federation.AlertQuery{Text: "ws-9", Limit: 10}))(t)
	if len(found.Items) != 2 { // this one and its copy at the peer, which has the same database here
		t.Errorf("a search for the new asset finds %d alerts", len(found.Items))
	}
}
