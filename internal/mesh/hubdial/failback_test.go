package hubdial

import (
	"testing"
	"time"
)

func TestSiteReturnsAfterMinuteWithoutFailedTest(t *testing.T) {
	const heartbeat, tests, want = 15 * time.Second, "++++-++++++++++", ".........R....R"
	var timer Failback
	now := time.Now()
	for i, result := range tests {
		if got := timer.Due(result == '+', now, heartbeat); got != (want[i] == 'R') {
			t.Errorf("test %d of %s: Due = %t, want the pattern %s", i, tests, got, want)
		}
		now = now.Add(heartbeat - time.Millisecond)
	}
}
