package linkprobe_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/simtime"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestSlowLinkHasLatencyUntilItIsSilent(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		const trip = 1200 * time.Millisecond
		s := natstest.Start(t, "site-a")
		var silent atomic.Bool
		onEcho(t, s, "site-b", func(msg *nats.Msg) {
			if !silent.Load() {
				time.AfterFunc(trip, func() { answer(t)(msg) })
			}
		})
		a := start(t, s, "site-a", "site-b")
		natstest.Eventually(t, "the late answers count as latency", func() bool {
			p := a.link(t, "site-b").Probe
			return p.State == federation.Answered && *p.Latency().MedianMs >= float64(trip.Milliseconds())
		})
		silent.Store(true)
		a.awaitLink(t, "site-b", federation.LinkDegraded, federation.EchoLost)
	})
}
