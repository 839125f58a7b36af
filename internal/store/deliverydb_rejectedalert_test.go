package store_test

import (
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/deliverydb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestRejectedalertOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		rejectedAlertIsStoredOnce,
		oldRejectedAlertsAreDeleted,
	)
}

func rejectedAlertIsStoredOnce(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	list := func() []deliverydb.RejectedAlert { return dbtest.Must(s.RejectedAlerts(t.Context(), "site-b"))(t) }
	one, two, newer := dbtest.Rejected("1", 1, "source"), dbtest.Rejected("2", 2, "min_severity"),
		dbtest.Rejected("1", 3, "min_severity")
	dbtest.Reject(t, s, nil, two, one, one)
	dbtest.Equal(t, "rejected alerts", list(), []deliverydb.RejectedAlert{one, two})
	dbtest.Reject(t, s, []federation.Alert{dbtest.Received(t, "other")}, newer, dbtest.Rejected("1", 2, "source"),
		dbtest.Rejected("2", 1, "source"))
	dbtest.Equal(t, "after further versions", list(), []deliverydb.RejectedAlert{newer, two})
	dbtest.Equal(t, "alerts of another origin", dbtest.Must(s.RejectedAlerts(t.Context(), "site-c"))(t),
		[]deliverydb.RejectedAlert{})

	a := dbtest.Received(t, "1")
	dbtest.Equal(t, "stored before", dbtest.Must(s.FindStored(t.Context(), []string{a.DedupHash}))(t), map[string]bool{})
	dbtest.Reject(t, s, []federation.Alert{a})
	dbtest.Equal(t, "stored afterwards", dbtest.Must(s.FindStored(t.Context(), []string{"none", a.DedupHash}))(t),
		map[string]bool{a.DedupHash: true})
	dbtest.Equal(t, "after one was stored", list(), []deliverydb.RejectedAlert{two})
}

func oldRejectedAlertsAreDeleted(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	note := func(id string, raised time.Time) deliverydb.RejectedAlert {
		return deliverydb.RejectedAlert{
			OriginSite: "site-b", OriginID: id, Version: 1, Rule: federation.RuleSource, RaisedAt: raised, At: dbtest.T0,
		}
	}
	if err := s.SaveRejectedAlerts(t.Context(), note("compared", dbtest.After(2*dbtest.Day)), note("a", dbtest.T0),
		note("b", dbtest.T0)); err != nil {
		t.Fatal(err)
	}
	if n := dbtest.Must(s.DeleteRejectedAlerts(t.Context(), dbtest.T0, dbtest.After(dbtest.Day), 100))(t); n != 0 {
		t.Errorf("before the retention time, %d were deleted", n)
	}
	for _, want := range []int{1, 1, 0} {
		if n := dbtest.Must(s.DeleteRejectedAlerts(t.Context(), dbtest.After(dbtest.Day),
			dbtest.After(dbtest.Day), 1))(t); n != want {
			t.Errorf("%d were deleted, want %d", n, want)
		}
	}
	if left := dbtest.Must(s.RejectedAlerts(t.Context(), "site-b"))(t); len(left) != 1 || left[0].OriginID != "compared" {
		t.Errorf("%+v remain", left)
	}
}
