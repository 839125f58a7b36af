package store_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/intake"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestBatchesOfChangesOnEveryDatabase(t *testing.T) {
	dbtest.Run(t, batchStoresAllButRejectedChanges, batchOfVersionsKeepsOtherContent)
}

func batchStoresAllButRejectedChanges(t *testing.T, f dbtest.Fixture) {
	s, at := f.Migrated(t), dbtest.After(time.Minute)
	var ids []string
	for i := range 30 {
		a := dbtest.AlertOf(t, fmt.Sprint(i), dbtest.T0)
		dbtest.Raise(t, s, dbtest.Raising(a))
		ids = append(ids, a.ID)
	}
	dbtest.ClearOutbox(t, s)
	results := must(s.UpdateAlerts(t.Context(), intake.AlertChanges{
		Own: dbtest.Own.ID, IDs: append(slices.Clone(ids), ids[1], "missing"), At: at, WithEvents: true,
		Patch: federation.AlertPatch{Status: federation.Resolved, Reason: dbtest.Awkward},
		Messages: func(before, _ federation.Alert) ([]outboxdb.Outgoing, error) {
			if before.ID == ids[0] {
				return nil, fault.New(fault.Conflict, "changed meanwhile")
			}
			return []outboxdb.Outgoing{{MsgID: before.ID}}, nil
		},
	}))(t)
	dbtest.IsFault(t, results[0].Err, fault.Conflict, "changed meanwhile")
	dbtest.IsFault(t, results[31].Err, fault.NotFound, "missing")
	dbtest.Equal(t, "status of the rejected alert", must(s.Alert(t.Context(), ids[0]))(t).Status, federation.New)
	for i, id := range ids[1:] {
		stored := must(s.Alert(t.Context(), id))(t)
		dbtest.Equal(t, "stored alert", stored, results[i+1].Alert)
		entries := must(s.EntriesAbout(t.Context(), federation.AboutOf(dbtest.Own.ID, stored)))(t)
		var body federation.StatusBody
		if len(entries) != 1 || json.Unmarshal(entries[0].Body, &body) != nil || body.Reason != dbtest.Awkward ||
			stored.Status != federation.Resolved {
			t.Errorf("the alert is %s, with the entries %+v", stored.Status, entries)
		}
	}
	dbtest.Equal(t, "messages, of which one is the event", len(dbtest.Messages(t, s)), 30)
}

func batchOfVersionsKeepsOtherContent(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	var first, next []federation.Alert
	for i := range 30 {
		a := dbtest.Received(t, fmt.Sprint(i))
		first = append(first, a)
		a.Version, a.UpdatedAt, a.Origin = 2, dbtest.After(time.Minute), new(*a.Origin)
		if a.Origin.Status = federation.Resolved; i%10 == 0 {
			a.Description = "edited"
		}
		next = append(next, a)
	}
	must(s.ReceiveAlerts(t.Context(), first, nil))(t)
	must(s.ReceiveAlerts(t.Context(), next, nil))(t)
	for _, want := range next {
		dbtest.Equal(t, "stored alert", must(s.Alert(t.Context(), want.ID))(t), want)
	}
}
