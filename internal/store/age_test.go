package store_test

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/sharing/audience"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/internal/store/querydb"
	"github.com/auroramesh/auroramesh/internal/store/upkeep"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestAgeOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		totalOfPeerFollowsArrivalsAndDeletions,
		touchCountsAgainWhenItsAlertIsReopened,
		oldChangesHaveEachAlertOnce,
		onlyUnreadEntriesAreForwarded,
		restoredPeerGetsOnlyWhatItHasLost,
	)
}

func receiveOne(t *testing.T, s *store.Store, a federation.Alert) {
	t.Helper()
	dbtest.Must(s.ReceiveAlerts(t.Context(), []federation.Alert{a}, nil))(t)
}

func noteOn(t *testing.T, s dbtest.LogSite, alertID string) federation.Entry {
	t.Helper()
	return dbtest.Must(s.Store.AppendEntry(t.Context(), s.ID, alertID, dbtest.T0, func([]federation.Entry) (logdb.NewEntry, error) {
		return logdb.NewEntry{Kind: federation.EntryNote, Body: federation.NoteBody{Text: "seen"}}, nil
	}))(t)
}

func totalOfPeerFollowsArrivalsAndDeletions(t *testing.T, f dbtest.Fixture) {
	s, ctx := f.Migrated(t), t.Context()
	storetest.AddPeer(t, s, dbtest.Own.ID, "site-b", dbtest.T0)
	arrive := func(day int) {
		a := dbtest.Received(t, dbtest.NewID(t))
		a.CreatedAt, a.UpdatedAt, a.Origin.Status = dbtest.Days(day), dbtest.Days(day), federation.Resolved
		receiveOne(t, s, a)
	}
	expect := func(what string, day, want int) {
		dbtest.Must(0, s.AdvanceTotals(ctx, dbtest.Days(day)))(t)
		dbtest.Equal(t, what, dbtest.Must(s.CountAlertsOf(ctx, []federation.SiteID{"site-b"}))(t)["site-b"], want)
	}
	for day := range 10 {
		arrive(day)
		expect("after an arrival", day, day+1)
	}
	dbtest.Must(s.DeleteAlertsClosedAtOrigin(ctx, dbtest.Days(9), dbtest.Days(9), 100))(t)
	expect("after retention", 9, 1)
	arrive(2)
	expect("after the clock has gone back", 2, 2)
}

func touchCountsAgainWhenItsAlertIsReopened(t *testing.T, f dbtest.Fixture) {
	s, ctx := dbtest.LogSite{ID: dbtest.Own.ID, Store: f.Migrated(t)}, t.Context()
	expect := func(what string, work, touches int) {
		of := querydb.Selection{Own: s.ID, Query: dbtest.Must(query.ParseStored("status:needs_work", dbtest.T0))(t)}
		stored := dbtest.Must(dbtest.DB(s.Store).Reader.NewSelect().Table("open_touches").Count(ctx))(t)
		dbtest.Equal(t, what, []int{dbtest.Must(s.Store.QueryAlerts(ctx, of, querydb.PageRequest{}))(t).Total, int(stored)},
			[]int{work, touches})
	}
	a := dbtest.Received(t, dbtest.NewID(t))
	a.Severity, a.Origin.Status = federation.High, federation.Resolved
	receiveOne(t, s.Store, a)
	expect("settled", 0, 0)
	noteOn(t, s, a.ID)
	expect("touched", 1, 1)
	dbtest.Must(s.Store.UpdateAlert(ctx, s.ID, a.ID, federation.AlertPatch{Status: federation.Resolved}, dbtest.T0, nil))(t)
	noteOn(t, s, a.ID)
	expect("closed", 0, 0)
	a.Severity, a.Version = federation.Critical, 2
	receiveOne(t, s.Store, a)
	expect("reopened by a higher severity", 1, 2)
}

func oldChangesHaveEachAlertOnce(t *testing.T, f dbtest.Fixture) {
	s, ctx, own := f.Migrated(t), t.Context(), dbtest.Own.ID
	dbtest.DB(s).SearchLimits.Step = 2
	want, got := map[string]string{}, map[string]string{}
	var deleted, unshared string
	for i := range 12 {
		at := dbtest.After(time.Duration(i/4) * time.Second)
		a := dbtest.AlertOf(t, fmt.Sprint("alert ", i), at)
		_, _, err := s.RaiseAlert(ctx, a, []outboxdb.Outgoing{{AlertID: a.ID, Version: 1, Payload: []byte("{}")}}[:min(i, 1)])
		if want[a.ID] = dbtest.Must("new false", err)(t); i%3 != 2 {
			dbtest.Must(s.UpdateAlert(ctx, own, a.ID, federation.AlertPatch{Status: federation.FalsePositive}, at, nil))(t)
			want[a.ID], deleted = "false_positive true", a.ID
		}
		if i == 0 {
			unshared = a.ID
		}
		for range 5 { // they fill the window
			receiveOne(t, s, dbtest.Received(t, dbtest.NewID(t)))
		}
	}
	delete(want, unshared)
	for _, q := range dbtest.Must(s.Outbox(ctx, 100))(t) {
		dbtest.Must(s.Published(ctx, dbtest.T0, []outboxdb.Confirmed{{Queued: q, Sequence: uint64(q.ID)}}))(t)
	}
	dbtest.Must(s.DeleteClosedAlerts(ctx, dbtest.Days(1), dbtest.Days(1), 100))(t)
	for next := (&federation.Mark{At: dbtest.T0}); next != nil; {
		next = dbtest.Must(s.OldChanges(ctx, dbtest.Days(1), federation.Span{After: *next, Until: dbtest.Days(1)},
			func(a federation.Alert, isDeleted bool) { got[a.ID] += fmt.Sprint(a.Status, " ", isDeleted) }))(t)
	}
	dbtest.Equal(t, "changes", got, want)
	copied := dbtest.Received(t, dbtest.NewID(t))
	receiveOne(t, s, copied)
	wrongSite := upkeep.NewErasure{Target: federation.EraseAlert, ID: "site-a/" + copied.ID, Reason: "a request"}
	if _, err := s.Erase(ctx, own, wrongSite, dbtest.Days(2)); !fault.Is(err, fault.Conflict) {
		t.Errorf("erasing an alert of a peer as an own one: %v", err)
	}
	open := dbtest.Must(s.OpenCopies(ctx, "site-b", dbtest.Days(1)))(t)
	changed, _, err := s.ChangedCopies(ctx, "site-b", dbtest.Days(1), federation.Mark{At: dbtest.T0})
	dbtest.Equal(t, "open copies, and a page of changed ones", []int{len(open), len(dbtest.Must(changed, err)(t))}, []int{61, 2})
	clear(got)
	dbtest.Must(0, s.LocalStates(ctx, append(slices.Collect(maps.Keys(want)), copied.ID),
		func(a federation.Alert, isDeleted bool) { got[a.ID] += fmt.Sprint(a.Status, " ", isDeleted) }))(t)
	dbtest.Equal(t, "states", got, want)
	for id, isKnown := range map[string]bool{deleted: true, unshared: false, "site-a/" + unshared: true, "site-b/" + deleted: false} {
		_, err := s.Erase(ctx, own, upkeep.NewErasure{Target: federation.EraseAlert, ID: id, Reason: "a request"}, dbtest.Days(2))
		if isKnown != (err == nil) || !isKnown && !fault.Is(err, fault.NotFound) {
			t.Errorf("erasing %s: %v", id, err)
		}
	}
}

// originWithAlert returns site-b with an alert, and site-a in the database of the fixture.
func originWithAlert(t *testing.T, f dbtest.Fixture) (origin, reader dbtest.LogSite, alertID string) {
	origin = dbtest.LogSite{ID: "site-b", Store: storetest.Open(t)}
	a := dbtest.AlertOf(t, "beacon", dbtest.T0)
	dbtest.Raise(t, origin.Store, dbtest.Raising(a))
	return origin, dbtest.LogSite{ID: dbtest.Own.ID, Store: f.Migrated(t)}, a.ID
}

func onlyUnreadEntriesAreForwarded(t *testing.T, f dbtest.Fixture) {
	origin, reader, id := originWithAlert(t, f)
	s, ctx := reader.Store, t.Context()
	for range 5 {
		noteOn(t, origin, id)
		dbtest.ReadLog(t, reader, origin, dbtest.T0)
	}
	forwarded := func() int {
		return int(dbtest.Must(dbtest.DB(s).Reader.NewSelect().Table("site_log").Where("forward_position > 0").Count(ctx))(t))
	}
	dbtest.Must(0, s.ForwardAfter(ctx, audience.Need{Origin: origin.ID, Read: 3}))(t)
	dbtest.Equal(t, "for peers that have read three entries", forwarded(), 2)
	dbtest.Must(s.EndForwarding(ctx, origin.ID, 4))(t)
	dbtest.Equal(t, "when they have read four", forwarded(), 1)
}

func restoredPeerGetsOnlyWhatItHasLost(t *testing.T, f dbtest.Fixture) {
	origin, reader, id := originWithAlert(t, f)
	noteOn(t, origin, id)
	dbtest.ReadLog(t, reader, origin, dbtest.T0)
	dbtest.ReadLog(t, reader, origin, dbtest.T0) // confirms the position
	path := t.TempDir() + "/backup.db"
	backup(t, origin.Store, path)
	lost := noteOn(t, origin, id)
	dbtest.ReadLog(t, reader, origin, dbtest.T0)
	origin.Store = dbtest.Fixture{DSN: "sqlite:" + path}.Open(t)
	dbtest.ReadLog(t, reader, origin, dbtest.Days(1))
	dbtest.ReadLog(t, origin, reader, dbtest.Days(1))
	var offered []string
	dbtest.Must(0, dbtest.DB(reader.Store).Reader.NewSelect().Table("log_offers").Column("entry_id").Scan(t.Context(), &offered))(t)
	dbtest.Equal(t, "returned entries", offered, []string{lost.ID})
}
