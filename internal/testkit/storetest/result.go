package storetest

import (
	"testing"
	"time"
	"uuid"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/functiondb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// AddResult stores the result of an own function for an alert, with its event. It adds the function if necessary.
func AddResult(t testing.TB, st *store.Store, own federation.SiteID, function, alertID string,
	r federation.FunctionResult, at time.Time) {
	t.Helper()
	f := federation.OwnFunction{Name: function, On: []federation.FunctionTrigger{federation.OnAlert}}
	if _, err := st.SaveFunction(t.Context(), f, at); err != nil {
		t.Fatal(err)
	}
	c := functiondb.Call{ID: uuid.New().String(), Function: function, AlertID: alertID,
		Event: federation.FunctionEvent{Type: federation.EventAlertCreated, Time: at}}
	if _, err := st.AddCalls(t.Context(), []functiondb.Call{c}, at); err != nil {
		t.Fatal(err)
	}
	attempt := functiondb.Attempt{Call: c, State: federation.CallSucceeded, Result: r}
	if err := st.SaveAttempts(t.Context(), own, []functiondb.Attempt{attempt}, at); err != nil {
		t.Fatal(err)
	}
}
