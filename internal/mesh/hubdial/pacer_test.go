package hubdial

import (
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/rules/pace"
)

func TestPauseGrowsOnlyWithConnectionsThatHubHasAnswered(t *testing.T) {
	const peers = 35
	var p Pacer
	expect := func(when string, want time.Duration) {
		t.Helper()
		if got := p.nextPause(); got != want {
			t.Errorf("the pause %s is up to %s, want %s", when, got, want)
		}
	}
	expect("at the start", 0)
	p.answered()
	p.Established(peers * subscriptionsPerPeer)
	expect("after a lost hub", pace.Connect(peers))
	for _, factor := range []time.Duration{2, 2} {
		expect("after a dial without an answer", pace.Pause(peers))
		p.answered()
		expect("after a closed connection", factor*pace.Connect(peers))
	}
	p.answered()
	p.Established(subscriptionsPerPeer)
	expect("after a hub with one site", pace.Connect(peers))
}
