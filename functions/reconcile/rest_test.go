package reconcile

import (
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestSiteWithVeryManyPeersChecksCompleteResultsInTurns(t *testing.T) {
	t.Parallel()
	r := reconciler{Config: Config{Interval: 30 * time.Second}}
	r.bus = natstest.Bus(t, natstest.Start(t, "site-a"), "site-a", "reconcile")
	for _, c := range []struct{ peers, pending, want int }{{23, 0, 16}, {24, 0, 8}, {49, 0, 4}, {49, 1, 16}} {
		now, checks := time.Now(), 0
		last := federation.Reconciliation{At: now, Until: now, Pending: c.pending}
		for range 16 {
			if now = now.Add(r.Interval); !r.canRest(origin{id: "site-b", peers: c.peers}, last, now) {
				last.At, checks = now, checks+1
			}
		}
		if checks != c.want {
			t.Errorf("%+v: got %d checks in 16 rounds", c, checks)
		}
	}
}
