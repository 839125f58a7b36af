// Package pace derives from the number of peers how often a site repeats work for all of them.
//
// All sites notice a changed link at about the same time. If each informs or probes all others at once, and again for
// each further link, the messages grow with the cube of the number of sites. They then delay the echoes, which changes
// more links.
package pace

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
)

const (
	// perPair is the pause per pair of sender and receiver. It limits a mesh to about 500 such messages per second.
	perPair = 2 * time.Millisecond
	// maxPause is the longest pause, which applies from 50 peers.
	maxPause = 5 * time.Second
	// checksPerRound is about the number of complete reconciliations that a site checks per round.
	checksPerRound = 12
	// echoesPerRound is about the number of healthy links behind its hub that a site tests per round.
	echoesPerRound = 8
	// maxEchoInterval limits the turn of such a link, so that its fault is found within two minutes.
	maxEchoInterval = 105 * time.Second
)

// addedPeers is empty in a release. The fault suite sets it with the linker, to get the rates of a large mesh.
var (
	addedPeers string
	added, _   = strconv.Atoi(addedPeers)
)

// Spread returns the time over which the sites spread work that an event gives to each pair of them: 0.3 s with three
// peers, 15 s with 22, and 80 s from 50.
func Spread(peers int) time.Duration { return 16 * Pause(peers) }

// Connect returns the time over which the sites spread their connections to a hub, which checks the subscriptions of
// all pairs for each: 2.7 s with 22 peers, and 15 s from 40.
func Connect(peers int) time.Duration {
	return min(Pause(peers)*time.Duration(peers+added)/8, 3*maxPause)
}

// Timeout returns a timeout for a site with many peers, whose hub may be busy. It is up to four times as long as base.
func Timeout(base time.Duration, peers int) time.Duration {
	return base + time.Duration(3*float64(base)*Pause(peers).Seconds()/maxPause.Seconds())
}

// Grace returns how long a link may be interrupted before its sites forward and reconcile: 10 s, or less if they
// regard a link as degraded before the default age of its heartbeat.
func Grace(degradedAfter time.Duration) time.Duration { return min(degradedAfter/9*2, 10*time.Second) }

// Pause returns the minimum time between two rounds of messages to the given number of peers.
func Pause(peers int) time.Duration {
	n := time.Duration(peers + added)
	return min(n*n*perPair, maxPause)
}

// RouteAge returns how long a site reuses the routes to its peers: 0.2 s with one peer, and 5 s from five.
func RouteAge(peers int) time.Duration { return min(100*Pause(peers), maxPause) }

// Turns returns the number of rounds over which a site spreads its checks of complete reconciliations.
func Turns(peers int) int { return max((peers+added)/checksPerRound, 1) }

// EchoInterval returns the time between two echoes to each healthy peer behind the hub. It is a multiple of round:
// with rounds of 15 s, it is 15 s up to eight such peers, 90 s with 48, and 105 s with more.
func EchoInterval(peers int, round time.Duration) time.Duration {
	turns := time.Duration((peers + added + echoesPerRound - 1) / echoesPerRound)
	return round * max(min(turns, maxEchoInterval/round), 1)
}

// Rounds returns a handler for wake-ups that calls round at most once per [Pause]. It delays a call that comes too
// early, so that one round handles all wake-ups of this time. The first call after a quiet period is not delayed. If
// ctx ends during the delay, the round is skipped. The handler must not be called concurrently.
func Rounds(now func() time.Time, round func(context.Context) (peers int, err error)) func(context.Context) error {
	var last time.Time
	var pause time.Duration
	return func(ctx context.Context) error {
		if elapsed := now().Sub(last); elapsed >= 0 && elapsed < pause { // negative if the clock was set back
			if backoff.Sleep(ctx, pause-elapsed) != nil {
				return nil
			}
		}
		last = now()
		peers, err := round(ctx)
		pause = Pause(peers)
		if errors.Is(ctx.Err(), context.Canceled) {
			return nil // the function stops
		}
		return err
	}
}

// Idle is the interval of the triggers that work wakes, and so the longest delay after a lost wake-up.
const Idle = 10 * time.Second

// MaxPage is the maximum size in bytes of a page that one site requests from another. On a slow link, larger pages
// would delay the pings of the NATS servers until they close the connection.
const MaxPage = 60 << 10
