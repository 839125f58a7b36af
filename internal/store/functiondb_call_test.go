package store_test

import (
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/functiondb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestCalls(t *testing.T) {
	dbtest.Run(t, emptyResultReplacesEarlierOne, rejectedCallOnDemandLeavesFunctionSound, addedTriggerIgnoresEarlierEvents,
		onlyFirstResultOfCallIsStored, expiredCallsAreCountedAndLaterDeleted,
		claimExcludesOtherWorkersUntilItEnds, scheduleHasAtMostOneWaitingCall)
}

func must[T any](v T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
}

// queued adds the function f, and a call for the alert "a".
func queued(t *testing.T, s *store.Store) functiondb.Call {
	t.Helper()
	must(s.SaveFunction(t.Context(), federation.OwnFunction{Name: "f", EverySeconds: 60}, dbtest.T0))(t)
	c := functiondb.Call{ID: "1", Function: "f", AlertID: "a", Event: federation.FunctionEvent{Type: federation.EventAlertCreated}}
	must(s.AddCalls(t.Context(), []functiondb.Call{c}, dbtest.T0))(t)
	return c
}

func onlyFirstResultOfCallIsStored(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	c := queued(t, s)
	for _, team := range []string{"first", "second"} {
		a := functiondb.Attempt{Call: c, State: federation.CallSucceeded}
		a.Result.Fields = federation.ResultFields{"team": team}
		must(0, s.SaveAttempts(t.Context(), dbtest.Own.ID, []functiondb.Attempt{a, a}, dbtest.T0))(t)
		if n := must(s.AddCalls(t.Context(), []functiondb.Call{c}, dbtest.T0))(t); n != 0 {
			t.Error("a repeated event has added a call")
		}
	}
	results, audit := must(s.ResultsOf(t.Context(), "a"))(t), must(s.Audit(t.Context(), 0, 10))(t)
	if len(results) != 1 || results[0].Fields["team"] != "first" || len(audit) != 1 || audit[0].Name != "function:f" {
		t.Errorf("the results are %+v, and the audit records %+v", results, audit)
	}
}

func expiredCallsAreCountedAndLaterDeleted(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	later := dbtest.After(time.Hour)
	queued(t, s)
	must(s.AddCalls(t.Context(), []functiondb.Call{{ID: "2", Function: "f"}}, later))(t)
	must(s.ExpireCalls(t.Context(), "f", later, later))(t)
	status := must(s.FunctionStatuses(t.Context(), later))(t)[0]
	if status.Expired != 1 || status.Waiting != 1 || !status.WaitingSince.Equal(later) || status.LastExpiredAt == nil {
		t.Errorf("the state is %+v", status)
	}
	if n := must(s.DeleteCalls(t.Context(), later.Add(time.Hour), 10))(t); n != 1 {
		t.Errorf("%d calls were deleted, want only the expired one", n)
	}
}

func claimExcludesOtherWorkersUntilItEnds(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	queued(t, s)
	for _, c := range []struct {
		worker string
		second time.Duration
		want   bool
	}{{"a", 0, true}, {"b", 1, false}, {"a", 4, true}, {"b", 8, false}, {"b", 9, true}, {"a", 10, false}} {
		at := dbtest.After(c.second * time.Second)
		if got := must(s.ClaimFunction(t.Context(), "f", c.worker, at, at.Add(5*time.Second)))(t); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

func scheduleHasAtMostOneWaitingCall(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	queued(t, s)
	for i, id := range []string{"2", "3"} {
		c := functiondb.Call{ID: id, Function: "f", Event: federation.FunctionEvent{Type: federation.EventSchedule}}
		if isAdded := must(s.AddScheduledCall(t.Context(), c, dbtest.After(time.Duration(i)*time.Hour)))(t); isAdded != (i == 0) {
			t.Errorf("call %s: added is %v", id, isAdded)
		}
	}
	must(0, s.RepeatCall(t.Context(), functiondb.Call{ID: "4", Function: "f", Event: federation.FunctionEvent{Type: federation.EventSchedule}},
		dbtest.T0))(t)
	if due := must(s.DueCalls(t.Context(), "f", dbtest.After(time.Hour), []string{"1"}, 10))(t); len(due) != 1 {
		t.Errorf("after the retry of a dead letter, the schedule has the calls %+v", due)
	}
	if next := must(s.OwnFunction(t.Context(), "f"))(t).NextAt; !next.Equal(dbtest.After(61 * time.Minute)) {
		t.Errorf("the schedule is due at %s", next)
	}
}

func emptyResultReplacesEarlierOne(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	first := functiondb.Attempt{Call: queued(t, s), State: federation.CallSucceeded}
	second := first
	first.Result.Verdicts, second.Call.ID = []federation.Verdict{{Value: "a", Level: federation.VerdictMalicious}}, "2"
	must(s.AddCalls(t.Context(), []functiondb.Call{second.Call}, dbtest.T0))(t)
	for i, a := range []functiondb.Attempt{first, second} {
		must(0, s.SaveAttempts(t.Context(), dbtest.Own.ID, []functiondb.Attempt{a}, dbtest.T0))(t)
		if got := must(s.ResultsOf(t.Context(), "a"))(t); len(got) != 1-i || must(s.IsCurrent(t.Context(), a.Call))(t) {
			t.Errorf("after attempt %d, the call is current or the results are %+v", i, got)
		}
	}
}

func addedTriggerIgnoresEarlierEvents(t *testing.T, f dbtest.Fixture) {
	s, d := f.Migrated(t), federation.OwnFunction{Name: "f"}
	for i, trigger := range []federation.FunctionTrigger{federation.OnCase, federation.OnAlert} {
		d.On = append(d.On, trigger)
		must(s.SaveFunction(t.Context(), d, dbtest.After(time.Duration(i)*time.Hour)))(t)
	}
	since := must(s.OwnFunction(t.Context(), "f"))(t).Since
	if !since[federation.OnCase].Equal(dbtest.T0) || !since[federation.OnAlert].Equal(dbtest.After(time.Hour)) {
		t.Errorf("the triggers apply since %v", since)
	}
}

func rejectedCallOnDemandLeavesFunctionSound(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	a := functiondb.Attempt{Call: queued(t, s), State: federation.CallFailed, Error: "select an address", Rejected: true}
	a.Call.Event.Type = federation.EventDemand
	must(0, s.SaveAttempts(t.Context(), dbtest.Own.ID, []functiondb.Attempt{a}, dbtest.T0))(t)
	if status := must(s.FunctionStatuses(t.Context(), dbtest.T0))(t)[0]; status.Errors != 1 || status.LastErrorAt != nil {
		t.Errorf("the state is %+v", status)
	}
}
