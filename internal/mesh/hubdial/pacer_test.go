package hubdial

import (
	"fmt"
	"log/slog"
	"net/url"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/auroramesh/auroramesh/internal/kit/natslog"
	"github.com/auroramesh/auroramesh/internal/mesh/pace"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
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

func TestStandbyPausesOnlyBriefly(t *testing.T) {
	const peers = 35
	var p Pacer
	if err := p.Apply(t.Context(), &server.Options{LeafNode: server.LeafNodeOpts{Port: 7422}}); err != nil {
		t.Fatal(err)
	}
	p.Established(peers * subscriptionsPerPeer)
	p.answered()
	if got, want := p.nextPause(), pace.Pause(peers); got != want {
		t.Errorf("the pause is up to %s, want %s", got, want)
	}
}

func TestSiteThatClosesItsConnectionDialsWithoutPause(t *testing.T) {
	t.Parallel()
	hubOptions := &server.Options{LeafNode: server.LeafNodeOpts{Host: "127.0.0.1", Port: server.RANDOM_PORT}}
	natstest.StartPlain(t, hubOptions)
	hub := &url.URL{Scheme: "nats-leaf", Host: fmt.Sprint("127.0.0.1:", hubOptions.LeafNode.Port)}
	site := natstest.StartPlain(t, &server.Options{
		LeafNode: server.LeafNodeOpts{Remotes: []*server.RemoteLeafOpts{{URLs: []*url.URL{hub}}}},
	})
	var p Pacer
	site.SetLogger(natslog.Logger{Log: slog.New(slog.DiscardHandler), OnNotice: p.OnNotice}, false, false)
	p.Established(35 * subscriptionsPerPeer)
	natstest.Eventually(t, "the site is connected", func() bool { return site.NumLeafNodes() == 1 })
	links, err := site.Leafz(nil)
	if err == nil {
		err = site.DisconnectClientByID(links.Leafs[0].ID)
	}
	if err != nil {
		t.Fatal(err)
	}
	if first, second := p.nextPause(), p.nextPause(); first != 0 || second == 0 {
		t.Errorf("the next pauses are up to %s and %s, want only the second one", first, second)
	}
}
