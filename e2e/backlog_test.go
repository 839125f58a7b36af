package e2e_test

import (
	"fmt"
	"testing"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestFullBacklogDropsLeastSevereAlerts(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	m, proxy := proxied(t, meshtest.Options{Settings: []string{"FEDERATION_FEDERATE_MIN_SEVERITY=low", "FEDERATION_BACKLOG_MAX_MESSAGES=100"}})
	// Site-b would request the dropped alerts when the link recovers, if they are ten seconds old by then.
	meshtest.StopFunctions(t, m.Sites[1].Functions())
	m.api[1] = client(t, "http://"+m.Sites[1].StartFunctions(allExceptReconcile()...).Addr())
	m.raise(t, 0, alert("first", federation.High))
	m.arrives(t, 1, "first")
	nothingPending := func() bool { out, _ := deliveries(t, m.api[0]); return equals(out.Pending, 0) }
	natstest.Eventually(t, "the alert is acknowledged", nothingPending)
	proxy.Set(linkproxy.Cut)
	for n := range 120 {
		m.raise(t, 0, alert(fmt.Sprintf("low %d", n), federation.Low))
		if n%10 == 0 {
			m.raise(t, 0, alert(fmt.Sprintf("critical %d", n), federation.Critical))
		}
	}
	// Site-b has received one of the 133 alerts. Of the others, 32 are above the limit of the backlog.
	var got federation.Backlog
	natstest.Eventually(t, "32 alerts are dropped", func() bool {
		d, err := m.api[0].Deliveries(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		got = d.Backlog
		return got.Dropped[federation.Low] == 32 && got.Messages == 100
	})
	if len(got.Dropped) != 1 || got.DroppedAt == nil || got.MaxMessages != 100 {
		t.Errorf("the backlog is %+v", got)
	}
	proxy.Set(linkproxy.Pass)
	natstest.Eventually(t, "the remaining alerts arrive", func() bool { return total(t, m.api[1], "") == 101 })
	for n := 0; n < 120; n += 10 {
		m.arrives(t, 1, fmt.Sprintf("critical %d", n))
	}
	natstest.Eventually(t, "no alert is pending", nothingPending)
}
