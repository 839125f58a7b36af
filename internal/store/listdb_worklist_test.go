package store_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestWorklistOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		workIsListedBySeverityAndState,
	)
}

func workIsListedBySeverityAndState(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	raise := func(id string, severity federation.Severity, status federation.AlertStatus, minutes int) {
		t.Helper()
		a := federation.NewAlert{Title: id, Severity: severity, Source: "edr"}.Alert(id,
			dbtest.After(time.Duration(minutes)*time.Minute))
		a.Status = status
		if _, _, err := s.RaiseAlert(t.Context(), a, nil); err != nil {
			t.Fatal(err)
		}
	}
	raise("high-1", federation.High, federation.New, 9)
	raise("critical-1", federation.Critical, federation.New, 1)
	raise("critical-2", federation.Critical, federation.Investigating, 2)
	raise("critical-closed", federation.Critical, federation.Resolved, 3)
	raise("low-1", federation.Low, federation.Triaged, 4)
	away := dbtest.Received(t, "away")
	away.Severity, away.Origin.Status = federation.High, federation.FalsePositive
	dbtest.Must(s.ReceiveAlerts(t.Context(), []federation.Alert{away}, nil))(t)

	list := func(q federation.WorkQuery) (ids []string) {
		t.Helper()
		for {
			page := dbtest.Must(s.PageWork(t.Context(), q))(t)
			for _, a := range page.Items {
				ids = append(ids, a.ID)
			}
			if !page.More {
				return ids
			}
			if q.After, q.AfterSeverity = page.SearchedTo, page.SearchedSeverity; q.After.IsZero() {
				last := page.Items[len(page.Items)-1]
				q.After, q.AfterSeverity = federation.CursorOf(last), last.Severity
			}
		}
	}
	bySeverity := []string{"critical-2", "critical-1", "high-1", away.ID, "low-1"}
	for limit := 1; limit <= 6; limit++ {
		dbtest.Equal(t, fmt.Sprintf("open alerts by severity in pages of %d", limit),
			list(federation.WorkQuery{State: federation.WorkOpen, BySeverity: true, Limit: limit}), bySeverity)
	}
	dbtest.Equal(t, "closed at the origin", list(federation.WorkQuery{State: federation.WorkClosedAtOrigin}),
		[]string{away.ID})
	dbtest.Equal(t, "closed here", list(federation.WorkQuery{State: federation.WorkClosed}), []string{"critical-closed"})
	dbtest.Equal(t, "local critical alerts by time", list(federation.WorkQuery{
		Severity: federation.Critical, Origin: federation.OriginLocal,
	}),
		[]string{"critical-closed", "critical-2", "critical-1"})

	oldest := dbtest.After(time.Minute)
	dbtest.Equal(t, "critical alerts", dbtest.Must(s.CountWork(t.Context()))(t).Items[0],
		federation.WorkCounts{Severity: federation.Critical, Open: 2, Oldest: &oldest, OldestID: "critical-1"})
	dbtest.DB(s).SearchLimits.Counted = 1
	dbtest.Equal(t, "open alerts by severity with a limited search",
		list(federation.WorkQuery{State: federation.WorkOpen, BySeverity: true}), bySeverity)
	if !dbtest.Must(s.CountWork(t.Context()))(t).Items[0].More {
		t.Error("the counts do not say that older alerts are missing")
	}
}
