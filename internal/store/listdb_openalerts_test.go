package store_test

import (
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestOpenalertsOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		openAlertsAreCountedBySite,
	)
}

func openAlertsAreCountedBySite(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	dbtest.Equal(t, "without alerts", dbtest.Must(s.OpenAlerts(t.Context(), dbtest.Own.ID))(t),
		federation.OpenAlertsList{Items: []federation.OpenAlerts{}})
	raise := func(severity federation.Severity, status federation.AlertStatus, at time.Time) {
		t.Helper()
		a := federation.NewAlert{Title: string(severity) + string(status), Severity: severity,
			Source: "edr"}.Alert(dbtest.NewID(t), at)
		a.Status = status
		if _, _, err := s.RaiseAlert(t.Context(), a, nil); err != nil {
			t.Fatal(err)
		}
	}
	raise(federation.Critical, federation.Resolved, dbtest.T0)
	raise(federation.Critical, federation.New, dbtest.After(time.Minute))
	raise(federation.Critical, federation.Investigating, dbtest.After(time.Hour))
	raise(federation.High, federation.Escalated, dbtest.T0)
	raise(federation.Medium, federation.New, dbtest.T0)
	for id, change := range map[string]func(*federation.Alert){
		"open":        func(*federation.Alert) {},
		"closed here": func(a *federation.Alert) { a.Status = federation.Resolved },
		"closed":      func(a *federation.Alert) { a.Origin.Status = federation.FalsePositive },
		"retracted":   func(a *federation.Alert) { a.Retraction = &federation.Retraction{Reason: "test", At: dbtest.T0} },
	} {
		a := dbtest.Received(t, id)
		a.Severity = federation.Critical
		change(&a)
		dbtest.Must(s.ReceiveAlerts(t.Context(), []federation.Alert{a}, nil))(t)
	}
	list := dbtest.Must(s.OpenAlerts(t.Context(), dbtest.Own.ID))(t)
	oldest, raised := dbtest.After(time.Minute), dbtest.Received(t, "open").Origin.RaisedAt
	dbtest.Equal(t, "by site", list, federation.OpenAlertsList{Items: []federation.OpenAlerts{
		{Site: dbtest.Own.ID, Critical: 2, High: 1, OldestCritical: &oldest},
		{Site: "site-b", Critical: 1, OldestCritical: &raised},
	}})
	dbtest.DB(s).SearchLimits.Counted = 3
	if !dbtest.Must(s.OpenAlerts(t.Context(), dbtest.Own.ID))(t).More {
		t.Error("the list does not say that older alerts are missing")
	}
}
