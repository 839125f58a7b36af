package functions_test

import (
	"log/slog"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/functions/alertrelay"
	"github.com/auroramesh/auroramesh/functions/sharing"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/stream"
)

func TestErasureIsConfirmedOnlyAfterTimeoutIfFunctionIsStopped(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	for _, stopped := range []string{ask.AlertRelay, ask.Sharing} {
		t.Run(stopped, func(t *testing.T) {
			t.Parallel()
			s, gate := startTimeline(t), federation.Gate{MinSeverity: federation.High}
			running := sharing.New(gate, s.store, s.bus, prometheus.NewRegistry(), slog.New(slog.DiscardHandler), time.Now)
			if stopped == ask.Sharing {
				running = alertrelay.New(gate, stream.Limits{}, s.store, s.bus, prometheus.NewRegistry(), time.Now)
			}
			natstest.Run(t, s.bus, running)
			order := ask.NewErasure{Target: federation.EraseAlert, ID: s.raise("alert-1", federation.TLPGreen), Reason: "r"}
			begun := time.Now()
			erasure, err := function.Ask(t.Context(), s.bus, own, ask.Erase, order)
			if err != nil {
				t.Fatal(err)
			}
			natstest.Eventually(t, "the site confirms", func() bool {
				e, err := s.store.Erasure(t.Context(), own, erasure.ID)
				return err == nil && e.Sites[0].State == federation.ErasureConfirmed
			})
			if took := time.Since(begun); took < 5*time.Second {
				t.Errorf("the site has confirmed after %v, without waiting for %s", took, stopped)
			}
		})
	}
}
