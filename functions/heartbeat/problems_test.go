package heartbeat_test

import (
	"database/sql"
	"errors"
	"testing"

	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestLongGapBetweenHeartbeatsIsDowntime(t *testing.T) {
	s := startHeartbeat(t)
	start := s.now()
	last, _ := s.nextGossip(heartbeatThresholds.Degraded)
	back, _ := s.nextGossip(heartbeatThresholds.Degraded + interval)
	s.nextGossip(0) // a downtime is stored after its heartbeat
	r, err := s.store.ShiftReport(t.Context(), own, federation.ReportPeriod{From: start, To: s.now().Add(interval)})
	if err != nil || len(r.Incidents) != 1 {
		t.Fatalf("got %+v, %v, want one incident", r.Incidents, err)
	}
	if i := r.Incidents[0]; i.Kind != problems.Downtime || !i.From.Equal(last.SentAt) || !i.To.Equal(back.SentAt) {
		t.Errorf("got %+v, want a downtime from %v to %v", i, last.SentAt, back.SentAt)
	}
}

func TestHeartbeatKeepsItsStateIfOtherWorkFails(t *testing.T) {
	for _, table := range []string{"audience_statements", "told_views", "incidents", "policy", "site_log_head", "sharing_gates", "links"} {
		t.Run(table, func(t *testing.T) {
			s := startHeartbeat(t)
			storetest.AddPeer(t, s.store, own, "site-b", s.now())
			db, err := sql.Open("sqlite", s.path+"?_pragma=busy_timeout(60000)")
			if err != nil {
				t.Fatal(err)
			}
			_, err = db.ExecContext(t.Context(), "ALTER TABLE "+table+" RENAME TO hidden")
			if err := errors.Join(err, db.Close()); err != nil {
				t.Fatal(err)
			}
			g, _ := s.nextGossip(heartbeatThresholds.Degraded + interval)
			if g.Roster == nil || g.Policy == nil || g.Sharing == nil || g.LogPosition == nil {
				t.Errorf("got %+v", g)
			}
		})
	}
}
