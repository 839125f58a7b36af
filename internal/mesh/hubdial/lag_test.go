package hubdial

import (
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
)

func TestLagExplainsPingsOnlyWhileMessagesArrive(t *testing.T) {
	var l Lag
	now, messages := time.Now(), int64(0)
	for _, step := range []struct {
		name           string
		seconds        int
		trip           string
		perSecond      int64
		lags, explains bool
	}{
		{"a ping is answered", 2, "20ms", 1, false, false},
		{"the next one is overdue", 2, "20ms", 1, false, true},
		{"it is answered late", 1, "1.6s", 1, true, true},
		{"the next one is fast", 2, "21ms", 1, true, true},
		{"the hub is silent", 3, "21ms", 0, true, false},
		{"it sends messages again", 1, "21ms", 1, true, true},
		{"the late answer is old", 30, "21ms", 1, false, true},
		{"a ping is answered again", 1, "22ms", 1, false, false},
	} {
		for range step.seconds {
			now, messages = now.Add(time.Second), messages+step.perSecond
			l.Observe(&server.LeafInfo{ID: 1, RTT: step.trip, InMsgs: messages}, 35, now)
		}
		if lags, explains := l.Applies(now), l.ExplainsPings(now); lags != step.lags || explains != step.explains {
			t.Errorf("%+v: got %t and %t", step, lags, explains)
		}
	}
}

func TestLongLineAndSmallMeshDoNotLag(t *testing.T) {
	for _, c := range []struct {
		peers int
		first string
		want  bool
	}{{35, "20ms", true}, {35, "1.2s", false}, {3, "20ms", false}} {
		var l Lag
		now := time.Now()
		l.Observe(&server.LeafInfo{RTT: c.first}, c.peers, now)
		l.Observe(&server.LeafInfo{RTT: "1.3s"}, c.peers, now.Add(2*time.Second))
		if got := l.Applies(now.Add(3 * time.Second)); got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}
