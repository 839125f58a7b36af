package e2e_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestCriticalAlertsOvertakeOthersAfterOutage(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	m, proxy := proxied(t, meshtest.Options{Settings: []string{"FEDERATION_FEDERATE_MIN_SEVERITY=low"}})
	for _, s := range []federation.Severity{federation.Critical, federation.High} { // wait until both consumers exist
		m.raise(t, 0, alert("first "+string(s), s))
		m.arrives(t, 1, "first "+string(s))
	}

	proxy.Set(linkproxy.Cut)
	const others, critical, at = 1000, 20, 8
	var all sync.WaitGroup
	for part := range at {
		all.Go(func() {
			for i := part; i < others; i += at {
				a := alert(fmt.Sprint("other ", i), []federation.Severity{federation.Low, federation.High}[i%2])
				a.RawLog = federation.RawLog(strings.Repeat("x", 8<<10)) // large, so that the transfer takes some time
				if _, _, _, err := m.api[0].Raise(t.Context(), a); err != nil {
					t.Errorf("raising: %v", err)
					return
				}
			}
		})
	}
	all.Wait()
	natstest.Eventually(t, "the other alerts are in the stream", func() bool { return m.shared(t, 0) == 2+others })
	for i := range critical {
		m.raise(t, 0, alert(fmt.Sprint("critical ", i), federation.Critical))
	}
	natstest.Eventually(t, "the critical alerts are behind them",
		func() bool { return m.shared(t, 0) == 2+others+critical })
	if got := m.total(t, 1, "federation:site-a"); got != 2 {
		t.Fatalf("%d alerts reached the peer although the link is interrupted", got)
	}

	proxy.Set(linkproxy.Pass)
	natstest.Eventually(t, "all alerts are at the peer",
		func() bool { return m.total(t, 1, "federation:site-a") == 2+others+critical })
	var rest, urgent []time.Time
	for _, a := range every(t, m.api[1], "federation:site-a") {
		switch {
		case a.Title == "first critical" || a.Title == "first high":
		case a.Severity == federation.Critical:
			urgent = append(urgent, a.Origin.ReceivedAt)
		default:
			rest = append(rest, a.Origin.ReceivedAt)
		}
	}
	slices.SortFunc(rest, time.Time.Compare)
	slices.SortFunc(urgent, time.Time.Compare)
	if last, median := urgent[len(urgent)-1], rest[len(rest)/2]; !last.Before(median) {
		t.Errorf("the last critical alert came %v after the median of the others", last.Sub(median))
	}
}
