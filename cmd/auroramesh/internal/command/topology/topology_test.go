package topology

import (
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestLatencyTextShowsOnlyCurrentValues(t *testing.T) {
	now := time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC)
	last, median := 1.5, 2.5
	for name, c := range map[string]struct {
		status             federation.LinkStatus
		latency            *federation.Latency
		last, median, loss string
	}{
		"fresh": {federation.Healthy, &federation.Latency{LastMs: &last, MedianMs: &median,
			MeasuredAt: now.Add(-time.Second)}, "1.5 ms", "2.5 ms", "0 %"},
		"the last echo was lost": {federation.LinkDegraded, &federation.Latency{MedianMs: &median, Loss: 0.4,
			MeasuredAt: now.Add(-time.Second)}, "-", "2.5 ms", "40 %"},
		"down without echoes": {federation.Down, &federation.Latency{MedianMs: &median, Loss: 0.1,
			MeasuredAt: now.Add(-time.Second)}, "-", "-", "-"},
		"down without heartbeats, but with echoes": {federation.Down, &federation.Latency{LastMs: &last, MedianMs: &median,
			MeasuredAt: now.Add(-time.Second)}, "1.5 ms", "2.5 ms", "0 %"},
		"not probed recently": {federation.Healthy, &federation.Latency{LastMs: &last, MedianMs: &median,
			MeasuredAt: now.Add(-time.Minute)}, "-", "-", "-"},
		"measured before the clock was set back": {federation.Healthy, &federation.Latency{LastMs: &last, MedianMs: &median,
			MeasuredAt: now.Add(time.Minute)}, "-", "-", "-"},
		"never measured": {federation.Healthy, nil, "-", "-", "-"},
	} {
		if last, median, loss := formatLatency(federation.Link{Status: c.status, Latency: c.latency}, now); last != c.last ||
			median != c.median || loss != c.loss {
			t.Errorf("%s: %s, %s, %s", name, last, median, loss)
		}
	}
}

func TestPeerViewTextContainsStatusCauseAndAge(t *testing.T) {
	age := 3.2
	for want, l := range map[string]federation.Link{
		"-":              {},
		"healthy 3s ago": {PeerView: &federation.LinkView{Status: federation.Healthy}, HeartbeatAgeSeconds: &age},
		"down (echo_lost) 3s ago": {PeerView: &federation.LinkView{Status: federation.Down, Cause: federation.EchoLost},
			HeartbeatAgeSeconds: &age},
	} {
		if got := formatPeerView(l); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
