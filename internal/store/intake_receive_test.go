package store_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/intake"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestReceiveOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		replaysAndDuplicatesAreNotStored,
		concurrentBatchesStoreEachAlertOnce,
		newerVersionFromPeerWins,
		concurrentVersionsKeepNewest,
	)
}

func replaysAndDuplicatesAreNotStored(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	receive := func(as ...federation.Alert) []intake.Arrival {
		t.Helper()
		return dbtest.Must(s.ReceiveAlerts(t.Context(), as, ofEach(func(a federation.Alert, _ intake.Arrival) outboxdb.Outgoing {
			return outboxdb.Outgoing{MsgID: a.Origin.AlertID, AlertID: a.ID}
		})))(t)
	}
	dbtest.Equal(t, "an empty batch", receive(), []intake.Arrival{})
	one, two, three := dbtest.Received(t, "1"), dbtest.Received(t, "2"), dbtest.Received(t, "3")
	dbtest.Equal(t, "doubles in a batch", receive(one, two, dbtest.Received(t, "1"), one), []intake.Arrival{
		intake.Stored, intake.Stored, intake.Replayed, intake.Replayed,
	})
	dbtest.Equal(t, "replays", receive(dbtest.Received(t, "2"), three, dbtest.Received(t, "1")),
		[]intake.Arrival{intake.Replayed, intake.Stored, intake.Replayed})
	dbtest.Equal(t, "replays only", receive(one, two, three), []intake.Arrival{
		intake.Replayed, intake.Replayed, intake.Replayed,
	})
	page := dbtest.Must(s.ListAlerts(t.Context(), federation.AlertFilter{}))(t)
	dbtest.Equal(t, "rows", page.Total, 3)
	dbtest.Equal(t, "messages about the new alerts, in order", dbtest.Messages(t, s), []string{"1", "2", "3"})
	dbtest.Equal(t, "the first copy", dbtest.Must(s.Alert(t.Context(), one.ID))(t), one)
}

func concurrentBatchesStoreEachAlertOnce(t *testing.T, f dbtest.Fixture) {
	stores := f.Replicas(t, 2)
	const alerts = 600
	counts := dbtest.AtOnce(t, 4, func(i int) (n int, err error) {
		batch := make([]federation.Alert, alerts)
		for j := range batch {
			batch[j] = dbtest.Received(t, fmt.Sprint(j))
		}
		// Half of the callers have the hashes in reverse order. If the store did not sort them, transactions would
		// deadlock.
		slices.SortFunc(batch, func(a, b federation.Alert) int {
			if i%2 == 0 {
				a, b = b, a
			}
			return strings.Compare(a.DedupHash, b.DedupHash)
		})
		stored, err := stores[i%2].ReceiveAlerts(t.Context(), batch, nil)
		for _, arrival := range stored {
			if arrival == intake.Stored {
				n++
			}
		}
		return n, err
	})
	total := 0
	for _, n := range counts {
		total += n
	}
	dbtest.Equal(t, "alerts stored by all callers together", total, alerts)
	dbtest.Equal(t, "rows", dbtest.Must(stores[0].ListAlerts(t.Context(), federation.AlertFilter{}))(t).Total, alerts)
}

func newerVersionFromPeerWins(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	version := func(n int, title string) federation.Alert {
		a := dbtest.Received(t, "1")
		a.Version, a.Title, a.UpdatedAt = n, title, dbtest.After(time.Duration(n)*time.Minute)
		a.Origin.Status = federation.Investigating
		return a
	}
	first := version(1, "first")
	var arrivals []string
	receive := func(as ...federation.Alert) []intake.Arrival {
		t.Helper()
		return dbtest.Must(s.ReceiveAlerts(t.Context(), as,
			ofEach(func(a federation.Alert, arrival intake.Arrival) outboxdb.Outgoing {
				arrivals = append(arrivals, fmt.Sprintf("%t %d %s %d", a.ID == first.ID, a.Version, a.Title, arrival))
				return outboxdb.Outgoing{}
			})))(t)
	}
	dbtest.Equal(t, "the first version", receive(first), []intake.Arrival{intake.Stored})
	dbtest.Must(s.UpdateAlert(t.Context(), "", first.ID, federation.AlertPatch{Status: federation.Escalated}, dbtest.T0,
		nil))(t)
	dbtest.Equal(t, "the third before the second", receive(version(2, "second"), version(3, "third"),
		dbtest.Received(t, "2")), []intake.Arrival{intake.Replayed, intake.Updated, intake.Stored})
	dbtest.Equal(t, "older versions", receive(version(2, "late"), version(3, "again"), version(1, "first")),
		[]intake.Arrival{intake.Replayed, intake.Replayed, intake.Replayed})
	taken := version(4, "nothing")
	taken.Retraction = &federation.Retraction{At: dbtest.T0, Reason: "in error"}
	unknown := dbtest.Received(t, "unknown here")
	unknown.Version, unknown.Retraction = 2, taken.Retraction
	dbtest.Equal(t, "a retracted alert, and an unknown one", receive(taken, unknown),
		[]intake.Arrival{intake.Updated, intake.Replayed})
	dbtest.Equal(t, "only an unknown one", receive(unknown), []intake.Arrival{intake.Replayed})
	dbtest.Equal(t, "reported arrivals", arrivals, []string{
		"true 1 first 1", "true 3 third 2", "false 1 beacon 2 1", "true 4 third 2",
	})

	want := version(4, "third")
	want.ID, want.Status, want.CreatedAt, want.Retraction = first.ID, federation.Escalated,
		first.CreatedAt, taken.Retraction
	third := version(3, "third").Origin
	want.Tracking.LastContent = &federation.ContentProof{Version: 3, Status: third.Status, UpdatedAt: third.UpdatedAt}
	dbtest.Equal(t, "the row", dbtest.Must(s.Alert(t.Context(), first.ID))(t), want)
}

func concurrentVersionsKeepNewest(t *testing.T, f dbtest.Fixture) {
	stores := f.Replicas(t, 2)
	first := dbtest.Received(t, "1")
	dbtest.Must(stores[0].ReceiveAlerts(t.Context(), []federation.Alert{first}, nil))(t)
	arrivals := dbtest.AtOnce(t, 8, func(i int) ([]intake.Arrival, error) {
		a := dbtest.Received(t, "1")
		a.Version = 2 + (i*5)%8
		return stores[i%2].ReceiveAlerts(t.Context(), []federation.Alert{a}, nil)
	})
	if n := dbtest.Must(stores[0].Alert(t.Context(), first.ID))(t).Version; n != 9 {
		t.Errorf("version %d is stored, after %v", n, arrivals)
	}
}
