package linkprobe

import (
	"context"
	"sync"
	"time"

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
	slow sync.Map // by peer, whether the last answer was slow

	mu   sync.Mutex
	late map[federation.SiteID]federation.Echo // the last echo that ended after its round
}

// sendRegular sends one echo, and waits for at most [echoTimeout]. An unanswered echo then counts as lost, but a late
// answer marks the link as slow. On a slow link, ok is false instead, and [prober.addLate] returns the result later.
func (p prober) sendRegular(ctx context.Context, peer federation.SiteID) (e federation.Echo, ok bool) {
	lost := federation.Echo{At: p.now(), Outcome: federation.Lost}
	result, keep := make(chan federation.Echo), make(chan bool, 1)
	go func() {
		sent := time.Now()
		e := p.send(context.WithoutCancel(ctx), peer, slowTimeout)
		if e.Outcome != federation.Lost { // also a forbidden echo, which is recognised only at its timeout
			p.links.slow.Store(peer, time.Since(sent) > slowAfter)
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
	select {
	case e = <-result:
		return e, true
	case <-time.After(echoTimeout):
		stored, _ := p.links.slow.Load(peer)
		slow, _ := stored.(bool)
		keep <- slow
		return lost, !slow
	}
}

// addLate adds the echoes that ended after their round, unless results contains a newer one.
func (p prober) addLate(results map[federation.SiteID]federation.Echo) {
	p.links.mu.Lock()
	defer p.links.mu.Unlock()
	for peer, e := range p.links.late {
		if _, newer := results[peer]; !newer && p.now().Sub(e.At) < maxLateAge {
			results[peer] = e
		}
	}
	clear(p.links.late)
}
