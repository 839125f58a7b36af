package store_test

import (
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/functiondb"
	"github.com/auroramesh/auroramesh/internal/store/notifydb"
	"github.com/auroramesh/auroramesh/internal/store/restrictiondb"
	"github.com/auroramesh/auroramesh/internal/store/sourcedb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestHealingOnEveryDatabase(t *testing.T) {
	dbtest.Run(t, holdEndsWhenAllLostChangesReturn, receiptsEndWaitingAndLaterWork, workFromClockThatWasAheadIsDue)
}

func holdEndsWhenAllLostChangesReturn(t *testing.T, f dbtest.Fixture) {
	s, ctx := f.Migrated(t), t.Context()
	for _, number := range []int64{10, 20} {
		dbtest.Equal(t, "known", dbtest.Must(s.CheckToken(ctx, number, dbtest.T0))(t), false)
	}
	for _, number := range []int64{30, 20, 10} { // a later change does not hide a lost one
		dbtest.Equal(t, "holds", len(dbtest.Must(s.Holds(ctx))(t)), 1)
		r := restrictiondb.Restriction{Number: number, Key: "gate/site-b/outbound", Body: []byte("{}")}
		dbtest.Must(s.ImportRestriction(ctx, dbtest.Own.ID, r, dbtest.T0))(t)
		dbtest.Equal(t, "ended", dbtest.Must(s.EndLostHold(ctx))(t), number == 10)
	}
	dbtest.Equal(t, "holds", len(dbtest.Must(s.Holds(ctx))(t)), 0)
}

// queueWork adds a notification and a call for each ID.
func queueWork(t *testing.T, s *store.Store, at time.Time, ids ...string) {
	t.Helper()
	dbtest.Must(s.SaveFunction(t.Context(), federation.OwnFunction{Name: "ticket", EverySeconds: 30}, at))(t)
	for _, id := range ids {
		dbtest.Must(s.AddCalls(t.Context(), []functiondb.Call{{ID: id, Function: "ticket"}}, at))(t)
		n := federation.Notification{Target: "pager", About: id, At: at, Body: []byte("{}")}
		dbtest.Equal(t, "error", s.AddNotifications(t.Context(), []federation.Notification{n}), nil)
	}
}

// dueWork returns the number of notifications and of calls that are due. It leases the notifications.
func dueWork(t *testing.T, s *store.Store, at time.Time) []int {
	t.Helper()
	m, _, err := s.NextNotifications(t.Context(), "pager", "m", at, notifydb.NotificationLimits{Before: at, Lease: time.Minute})
	dbtest.Equal(t, "error", err, nil)
	return []int{m.Count, len(dbtest.Must(s.DueCalls(t.Context(), "ticket", at, nil, 10))(t))}
}

func receiptsEndWaitingAndLaterWork(t *testing.T, f dbtest.Fixture) {
	s, waiting, lost, retried := f.Migrated(t), dbtest.NewID(t), dbtest.NewID(t), dbtest.NewID(t)
	queueWork(t, s, dbtest.T0, waiting)
	dbtest.Equal(t, "error", s.RepeatCall(t.Context(), functiondb.Call{ID: retried, Function: "ticket"}, dbtest.T0), nil)
	items := `"items":[{"id":"` + waiting + `"},{"id":"` + lost + `"},{"id":"` + retried + `","failed":true}]}`
	dbtest.Equal(t, "error", s.ImportReceipts(t.Context(),
		[][]byte{[]byte(`{"target":"pager",` + items), []byte("+OK"), []byte(`{"function":"ticket",` + items)}, dbtest.T0), nil)
	queueWork(t, s, dbtest.T0, lost, dbtest.NewID(t))
	dbtest.Equal(t, "the new work, and the retried call", dueWork(t, s, dbtest.T0), []int{1, 2})
}

func workFromClockThatWasAheadIsDue(t *testing.T, f dbtest.Fixture) {
	s, ctx, ahead := f.Migrated(t), t.Context(), dbtest.After(2*time.Hour)
	queueWork(t, s, ahead, dbtest.NewID(t))
	for _, at := range []time.Time{dbtest.After(time.Hour), dbtest.T0} { // each leaves leases in the future of the next
		worker, until := at.String(), at.Add(time.Minute)
		dbtest.Equal(t, "due", dueWork(t, s, at), []int{1, 1})
		dbtest.Equal(t, "function", dbtest.Must(s.ClaimFunction(ctx, "ticket", worker, at, until))(t), true)
		claim := sourcedb.Claim{Source: "ids", Worker: worker, Until: until}
		dbtest.Equal(t, "source", dbtest.Must(s.ClaimSource(ctx, claim, at))(t), true)
	}
	call := functiondb.Call{ID: dbtest.NewID(t), Function: "ticket"}
	dbtest.Equal(t, "schedule", dbtest.Must(s.AddScheduledCall(ctx, call, dbtest.T0))(t), true)
	dbtest.Equal(t, "next", dbtest.Must(s.OwnFunction(ctx, "ticket"))(t).NextAt, dbtest.After(30*time.Second))
}
