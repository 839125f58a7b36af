package heartbeat_test

import (
	"testing"

	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestLongGapBetweenHeartbeatsIsDowntime(t *testing.T) {
	s := startHeartbeat(t)
	start := s.now()
	last, _ := s.nextGossip(heartbeatThresholds.Degraded)
	back, _ := s.nextGossip(heartbeatThresholds.Degraded + interval)
	r, err := s.store.ShiftReport(t.Context(), own, federation.ReportPeriod{From: start, To: s.now().Add(interval)})
	if err != nil || len(r.Incidents) != 1 {
		t.Fatalf("got %+v, %v, want one incident", r.Incidents, err)
	}
	if i := r.Incidents[0]; i.Kind != problems.Downtime || !i.From.Equal(last.SentAt) || !i.To.Equal(back.SentAt) {
		t.Errorf("got %+v, want a downtime from %v to %v", i, last.SentAt, back.SentAt)
	}
}
