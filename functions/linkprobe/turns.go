package linkprobe

import (
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// A site sends the echoes to the peers behind its hub in rounds, so that they need one transaction. A quiet link takes
// part only in some of the rounds, because its echoes can only find a fault that the hub does not see.

// turns is the schedule of the echoes to the peers behind the hub.
type turns struct {
	own       federation.SiteID
	round     time.Duration // time between two rounds
	reportEnd time.Time     // see [star]
	// pathDelay is how long a link keeps waiting for its turn after its path has failed. While this site's link to the
	// hub fails, it lasts one round, so that a short stall of the hub causes no extra echoes. Otherwise it is zero.
	pathDelay time.Duration
	// hasReconnected is set if the connection to a hub is closed, or was closed within the stored echoes.
	hasReconnected bool
}

func newTurns(own federation.SiteID, round time.Duration, s star, links []federation.Link) turns {
	t := turns{own: own, round: round, reportEnd: s.reportEnd}
	if s.ownFault() != "" {
		t.pathDelay = round
	}
	t.hasReconnected = slices.ContainsFunc(links, func(l federation.Link) bool {
		return s.hubs[l.Peer(own)] && (l.Probe.Anew > 0 || l.Probe.State.Unreachable())
	})
	return t
}

// isQuiet reports whether a link can wait for its turn: both of its sites regard it as healthy, none of its stored
// echoes was lost, and this site has not reconnected since the last one.
func (t turns) isQuiet(l federation.Link, now time.Time) bool {
	if l.Probe.Path.Applies() {
		return now.Sub(l.Probe.Path.At).Abs() < t.pathDelay
	}
	isHealthy := l.Status == federation.Healthy && (l.PeerView == nil || l.PeerView.Status == federation.Healthy)
	isUntested := t.hasReconnected && l.Probe.ReturnedAt.After(l.Probe.At)
	return isHealthy && !isUntested && !slices.Contains(l.Probe.Trips, -1)
}

// isDue reports whether a link needs an echo if it gets one per the interval every. The interval that was stored with
// the last echo also applies, because it limits how long this echo describes the link.
func (t turns) isDue(l federation.Link, every time.Duration, now time.Time) bool {
	peer, stored := l.Peer(t.own), time.Duration(l.Probe.EverySeconds)*time.Second
	if stored == 0 || t.number(peer, stored, now) != t.number(peer, stored, l.Probe.At) {
		return true
	}
	// A fault of the hub or its end affects all pairs at once, so their echoes wait for the next round of each site.
	since := l.Probe.At
	for _, event := range []time.Time{l.Probe.Path.At.Add(t.pathDelay), l.Probe.ReturnedAt, t.reportEnd} {
		if event.After(since) && !event.After(now) {
			since = event
		}
	}
	return t.number(peer, every, now) != t.number(peer, every, since)
}

// number returns the number of the interval of a peer that contains the given time. An interval that is longer than a
// round begins with a round that depends on the peer.
func (t turns) number(peer federation.SiteID, every time.Duration, at time.Time) int64 {
	round := min(t.round, every)
	shift := federation.Shift(t.own, t.own, round) + federation.Shift(t.own, peer, every).Truncate(round)
	return federation.Turn(at, every, shift)
}
