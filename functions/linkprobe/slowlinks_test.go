package linkprobe

import (
	"testing"
	"time"
)

func TestFastAnswerOfBusyHubDoesNotEndSlowState(t *testing.T) {
	for _, c := range []struct {
		peers int
		after time.Duration
		want  bool
	}{{3, time.Second, false}, {35, 30 * time.Second, true}, {35, time.Minute, false}} {
		var l slowLinks
		start := time.Now()
		l.answered("hub", start, time.Second, c.peers)
		if l.answered("hub", start.Add(c.after), time.Millisecond, c.peers); l.isSlow("hub") != c.want {
			t.Errorf("with %d peers, the link is slow after %s: %t", c.peers, c.after, !c.want)
		}
	}
}
