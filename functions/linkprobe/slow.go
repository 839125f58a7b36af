package linkprobe

import (
	"context"
	"sync"
	"time"

	"github.com/auroramesh/auroramesh/functions/internal/uplink"
	"github.com/auroramesh/auroramesh/internal/mesh/pace"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const (
	// slowAfter is the round trip above which a link counts as slow.
	slowAfter = echoTimeout * 3 / 4
	// slowTimeout replaces [echoTimeout] on a slow link.
	slowTimeout = 3 * time.Second
	// maxLateAge is the age of an echo at which it is no longer recorded. Another replica may have recorded newer ones,
	// and [federation.Probe.Next] would conclude that the clock was set back.
	maxLateAge = 5 * time.Second
)

// slowLinks lets echoes on slow links outlast their round, so that they do not delay the echoes on other links.
type slowLinks struct {
	slowAt  sync.Map // by peer with a slow link, the time of its last slow answer
	waiting sync.Map // has the peers with an echo that has outlasted its round
	traffic traffic

	mu   sync.Mutex
	late map[federation.SiteID]federation.Echo // the last echo that ended after its round
}

// sendRegular sends one echo, and waits for at most [echoTimeout]. An unanswered echo then counts as lost, but a late
// answer marks the link as slow. On a slow link, ok is false instead, and [prober.addLate] returns the result later.
// A link also counts as slow if its hub watches it, and if other messages arrive while the echo waits behind them.
func (p prober) sendRegular(ctx context.Context, peer federation.SiteID, peers int,
	isWatched bool) (e federation.Echo, ok bool) {
	lost := federation.Echo{At: p.now(), Outcome: federation.Lost}
	result, keep := make(chan federation.Echo), make(chan bool, 1)
	go func() {
		sent := time.Now()
		e := p.send(context.WithoutCancel(ctx), peer, slowTimeout)
		if e.Outcome != federation.Lost { // also a forbidden echo, which is recognised only at its timeout
			p.links.answered(peer, time.Now(), time.Since(sent), peers)
		}
		select {
		case result <- e:
		case wanted := <-keep:
			if wanted {
				p.links.mu.Lock()
				defer p.links.mu.Unlock()
				p.links.late[peer] = e
			}
		}
	}()
	timeout := time.After(echoTimeout)
	select {
	case e = <-result:
		return e, true
	case <-time.After(echoTimeout / 3):
	}
	slow := p.links.isSlow(peer) || isWatched
	var before int64
	if !slow {
		before = p.received(ctx, peer)
	}
	select {
	case e = <-result:
		return e, true
	case <-timeout:
	}
	if slow = slow || before > 0 && p.received(ctx, peer) > before; slow {
		p.links.waiting.Store(peer, true)
	}
	keep <- slow
	return lost, !slow
}

// answered records the round trip of an echo. A link stays slow for as long as an event can keep the hub busy, because
// fast and slow answers then alternate, and each change of a link to the hub also changes the links behind it.
func (l *slowLinks) answered(peer federation.SiteID, now time.Time, trip time.Duration, peers int) {
	stored, _ := l.slowAt.Load(peer)
	switch last, wasSlow := stored.(time.Time); {
	case trip > slowAfter:
		l.slowAt.Store(peer, now)
	case wasSlow && now.Sub(last) > pace.Spread(peers):
		l.slowAt.Delete(peer)
	}
}

func (l *slowLinks) isSlow(peer federation.SiteID) bool {
	_, ok := l.slowAt.Load(peer)
	return ok
}

// isWaiting reports whether the last echo to a peer has outlasted its round, and is not recorded yet.
func (l *slowLinks) isWaiting(peer federation.SiteID) bool {
	_, ok := l.waiting.Load(peer)
	return ok
}

// trafficAge is the time for which the echoes of a round share one reading of [traffic].
const trafficAge = 100 * time.Millisecond

// traffic has the number of messages that have arrived on each leafnode connection.
type traffic struct {
	sync.Mutex
	readAt time.Time
	byPeer map[federation.SiteID]int64
}

// received returns the number of messages on the connection with a peer, or 0 if this server has none.
func (p prober) received(ctx context.Context, peer federation.SiteID) int64 {
	t := &p.links.traffic
	t.Lock()
	defer t.Unlock()
	if time.Since(t.readAt) > trafficAge {
		ctx, cancel := context.WithTimeout(ctx, echoTimeout/2)
		defer cancel()
		all, err := uplink.All(ctx, p.bus.Conn())
		if err != nil {
			p.log.DebugContext(ctx, "failed to read the traffic of the links", "error", err)
		}
		t.readAt, t.byPeer = time.Now(), map[federation.SiteID]int64{}
		for _, c := range all {
			t.byPeer[c.Peer] += c.Received
		}
	}
	return t.byPeer[peer]
}

// addLate adds the echoes that ended after their round, unless results contains a newer one.
func (p prober) addLate(results map[federation.SiteID]federation.Echo) {
	p.links.mu.Lock()
	defer p.links.mu.Unlock()
	for peer, e := range p.links.late {
		p.links.waiting.Delete(peer)
		if _, newer := results[peer]; !newer && p.now().Sub(e.At) < maxLateAge {
			results[peer] = e
		}
	}
	clear(p.links.late)
}
