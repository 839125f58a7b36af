package sitelog

import (
	"context"
	"slices"
	"sync"
	"time"

	"maps"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// A site that was cut off or restored can have content that its origin has since erased or restricted. So it reads the
// logs of its peers before it forwards anything in place of an origin.

const (
	// settleTime is the pause after a peer has returned, because the other links usually recover moments later.
	settleTime = 2 * time.Second
	// catchUpTimeout is the time without progress after which a site stops waiting for the log of a reachable peer.
	catchUpTimeout = 20 * time.Second
	// maxBlindTime is the time without a check of the links after which a replica may have missed an outage.
	maxBlindTime = 30 * time.Second
	// awaitTimeout limits the time for which a request waits, and awaitInterval is the first pause between its checks.
	awaitTimeout, awaitInterval = 4 * time.Second, 100 * time.Millisecond
)

// catchUp tracks which logs this replica must still read. A new replica reads all.
type catchUp struct {
	startedAt  time.Time
	mu         sync.Mutex
	present    map[federation.SiteID]time.Time // when the link to each reachable peer has last returned
	seenAt     time.Time                       // when present was read
	unread     []federation.SiteID
	covered    []federation.SiteID // the peers that were present at returnedAt
	returnedAt time.Time           // of the last peer that has returned
	askedAt    time.Time           // of the last request or page; zero until the logs are requested
}

// observe begins to catch up again if a peer has returned. A link that flaps does not restart the running attempt.
func (c *catchUp) observe(returns map[federation.SiteID]time.Time, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	isRunning := len(c.unread) > 0 && time.Since(c.returnedAt) < catchUpTimeout
	present, mustRestart := slices.Sorted(maps.Keys(returns)), time.Since(c.seenAt) > maxBlindTime
	settled := min(time.Since(c.startedAt), settleTime)
	for s, at := range returns {
		if was, ok := c.present[s]; !ok || !was.Equal(at) {
			c.unread = append(c.unread, s)
			mustRestart = mustRestart || !isRunning || !slices.Contains(c.covered, s)
		}
		settled = min(settled, now.Sub(at).Abs())
	}
	if mustRestart {
		c.unread, c.covered, c.returnedAt, c.askedAt = slices.Clone(present), present, time.Now().Add(-settled), time.Time{}
	}
	c.present, c.seenAt = returns, time.Now()
	c.waitOnlyFor(present)
}

func (c *catchUp) isWaitingForLogs() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.unread) > 0 && !c.askedAt.IsZero()
}

func (c *catchUp) waitOnlyFor(peers []federation.SiteID) {
	c.unread = slices.DeleteFunc(c.unread, func(s federation.SiteID) bool { return !slices.Contains(peers, s) })
}

// progress restarts the timeout if the site waits for the long log of this peer.
func (c *catchUp) progress(peer federation.SiteID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.askedAt.IsZero() && slices.Contains(c.unread, peer) {
		c.askedAt = time.Now()
	}
}

func (c *catchUp) isDone() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.present) > 0 && len(c.unread) == 0 && time.Since(c.seenAt) <= maxBlindTime
}

// observeLinks notices the peers that have returned, however brief their interruption was.
func (l siteLog) observeLinks(ctx context.Context) error {
	own := l.bus.Site().ID
	p, err := l.store.Presence(ctx, own)
	if err != nil {
		return err
	}
	links, err := l.store.LinksTo(ctx, own, p.Present)
	if err != nil {
		return err
	}
	returns := map[federation.SiteID]time.Time{}
	for _, link := range links {
		returns[link.Peer(own)] = link.Probe.ReturnedAt
	}
	l.catchUp.observe(returns, l.now())
	return nil
}

// isCaughtUp reports whether this site has read the logs of all reachable peers, and applied their erasures. If not, it
// takes the next step. A site without anything to forward therefore sends no request.
func (l siteLog) isCaughtUp(ctx context.Context) (bool, error) {
	if err := l.observeLinks(ctx); err != nil {
		return false, err
	}
	if err := l.continueCatchUp(ctx); err != nil || !l.catchUp.isDone() {
		return false, err
	}
	mustErase, err := l.store.HasNewErasures(ctx)
	return err == nil && !mustErase, err
}

func (l siteLog) continueCatchUp(ctx context.Context) error {
	c := l.catchUp
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case len(c.unread) == 0, time.Since(c.returnedAt) < settleTime:
		return nil
	case c.askedAt.IsZero():
		if err := l.store.ReadLogsAgain(ctx); err != nil {
			return err
		}
		c.askedAt = time.Now()
		return l.bus.Wake(ask.SiteLog)
	}
	unread, err := l.store.UnreadLogs(ctx)
	if err != nil {
		return err
	}
	if c.waitOnlyFor(unread); len(c.unread) > 0 && time.Since(c.askedAt) > catchUpTimeout {
		l.log.WarnContext(ctx, "forwarding without the site logs of some peers", "peers", c.unread)
		c.unread = nil
	}
	return nil
}

// awaitCatchUp returns an Unavailable error unless this site catches up within awaitTimeout.
func (l siteLog) awaitCatchUp(ctx context.Context, _ ask.None) (ask.None, error) {
	for start, n := time.Now(), 0; time.Since(start) < awaitTimeout; n++ {
		if isDone, err := l.isCaughtUp(ctx); err != nil || isDone {
			return ask.None{}, err
		}
		if err := backoff.Sleep(ctx, backoff.Delay(n, awaitInterval, awaitTimeout/8)); err != nil {
			return ask.None{}, err
		}
	}
	return ask.None{}, fault.New(fault.Unavailable, "%s is still reading the site logs of its peers", l.bus.Site().ID)
}
