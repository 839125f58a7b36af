package store

import (
	"fmt"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
)

func workIsListedBySeverityAndState(t *testing.T, f fixture) {
	s := f.migrated(t)
	raise := func(id string, severity federation.Severity, status federation.AlertStatus, minutes int) {
		t.Helper()
		a := federation.NewAlert{Title: id, Severity: severity, Source: "edr"}.Alert(id, after(time.Duration(minutes)*time.Minute))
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
	away := received(t, "away")
	away.Severity, away.Origin.Status = federation.High, federation.FalsePositive
	must(s.ReceiveAlerts(t.Context(), []federation.Alert{away}, nil))(t)

	list := func(q federation.WorkQuery) (ids []string) {
		t.Helper()
		for {
			page := must(s.PageWork(t.Context(), q))(t)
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
		equal(t, fmt.Sprintf("open alerts by severity in pages of %d", limit),
			list(federation.WorkQuery{State: federation.WorkOpen, BySeverity: true, Limit: limit}), bySeverity)
	}
	equal(t, "closed at the origin", list(federation.WorkQuery{State: federation.WorkClosedAtOrigin}), []string{away.ID})
	equal(t, "closed here", list(federation.WorkQuery{State: federation.WorkClosed}), []string{"critical-closed"})
	equal(t, "local critical alerts by time", list(federation.WorkQuery{Severity: federation.Critical, Origin: federation.OriginLocal}),
		[]string{"critical-closed", "critical-2", "critical-1"})

	oldest := after(time.Minute)
	equal(t, "critical alerts", must(s.CountWork(t.Context()))(t).Items[0],
		federation.WorkCounts{Severity: federation.Critical, Open: 2, Oldest: &oldest, OldestID: "critical-1"})
	s.db.searchLimits.counted = 1
	equal(t, "open alerts by severity with a limited search",
		list(federation.WorkQuery{State: federation.WorkOpen, BySeverity: true}), bySeverity)
	if !must(s.CountWork(t.Context()))(t).Items[0].More {
		t.Error("the counts do not say that older alerts are missing")
	}
}
