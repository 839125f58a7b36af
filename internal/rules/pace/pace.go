// Package pace limits how often a site of a large mesh repeats work for all its peers.
//
// All sites notice a changed link at about the same time. If each informs or probes all others at once, and again for
// each further link, the messages grow with the cube of the number of sites. They then delay the echoes, which changes
// more links.
package pace

import (
	"context"
	"errors"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
)

const (
	// perPair is the pause per pair of sender and receiver. It limits a mesh to about 500 such messages per second.
	perPair = 2 * time.Millisecond
	// maxPause is the longest pause, which applies from 50 peers.
	maxPause = 5 * time.Second
)

// ManyPeers is the number of peers from which a site avoids idle work per pair of sites. A smaller mesh would save
// little. See docs/adr/0037-an-idle-mesh-is-quiet.md.
const ManyPeers = 5

// LargeMeshPeers is the number of peers from which a site also avoids work per pair of sites after a fault. [Pause]
// then exceeds a second. Each function counts the peers with which it has such work. See
// docs/adr/0038-a-busy-hub-gets-no-more-work.md.
const LargeMeshPeers = 25

// Pause returns the minimum time between two rounds of messages to the given number of peers.
func Pause(peers int) time.Duration {
	return min(time.Duration(peers)*time.Duration(peers)*perPair, maxPause)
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
