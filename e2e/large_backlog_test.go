package e2e_test

import (
	"fmt"
	"sync"
	"testing"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/postgrestest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// The backlog is large enough that alertsink stores a batch in two halves, which it does only with PostgreSQL. Some
// alerts have several versions, of which the gate rejects the last one. It rejects some others completely.
func TestPeerStoresNewestVersionsOfLargeBacklog(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	dsn := postgrestest.Start(t)
	m, proxy := proxied(t, meshtest.Options{
		Settings: []string{"FEDERATION_FEDERATE_MIN_SEVERITY=low"}, Prepare: onlyAt(1, "DATABASE_URL="+dsn),
	})
	m.setGate(t, 1, "site-a", federation.Inbound, federation.GateSetting{MinSeverity: federation.High})
	m.raise(t, 0, alert("first", federation.High))
	m.arrives(t, 1, "first")

	proxy.Set(linkproxy.Cut)
	const all, at = 2400, 8
	var clients sync.WaitGroup
	for part := range at {
		clients.Go(func() {
			for i := part; i < all; i += at {
				n := alert(fmt.Sprint("kept ", i), federation.High)
				switch i % 100 {
				case 0:
					n.Title = fmt.Sprint("made harmless ", i)
				case 1:
					n.Title, n.Severity = fmt.Sprint("not wanted ", i), federation.Medium
				}
				a, _, _, err := m.api[0].Raise(t.Context(), n)
				if err == nil && i%100 == 0 {
					_, err = m.api[0].Update(t.Context(), a.ID, federation.AlertPatch{Severity: federation.Low})
				}
				if err != nil {
					t.Errorf("raising %d: %v", i, err)
					return
				}
			}
		})
	}
	clients.Wait()
	const harmless, refused = all / 100, all / 100
	natstest.Eventually(t, "all alerts are in the stream", func() bool { return m.shared(t, 0) == 1+all+harmless })

	proxy.Set(linkproxy.Pass)
	natstest.Eventually(t, "all admitted alerts are at the peer", func() bool {
		return m.total(t, 1, "federation:site-a") == 1+all-refused
	})
	natstest.Eventually(t, "the newest versions are at the peer", func() bool {
		low := 0
		for _, a := range every(t, m.api[1], "federation:site-a") {
			if a.Severity == federation.Low {
				low++
			}
		}
		return low == harmless
	})
}
