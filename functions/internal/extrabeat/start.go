package extrabeat

import (
	"context"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

const (
	// firstPause is the time between the first two attempts to announce the start. It grows by a quarter per attempt.
	firstPause = 200 * time.Millisecond
	// echoTimeout limits the echo that shows whether the link works.
	echoTimeout = time.Second
)

// AnnounceStart makes sure that the peers get a heartbeat as soon as the link works, and then waits until ctx ends. The
// first scheduled heartbeat is often sent before the leafnode has connected, and after a restart it may not be due.
func (s *Sender) AnnounceStart(ctx context.Context) error {
	for attempt, pause := 0, firstPause; pause < s.Interval; attempt, pause = attempt+1, pause+pause/4 {
		done, err := s.tryToAnnounce(ctx, attempt)
		if err != nil {
			return err
		}
		if done || backoff.Sleep(ctx, pause) != nil {
			break
		}
	}
	<-ctx.Done()
	return nil
}

// tryToAnnounce asks for a heartbeat if it may reach a peer, and reports whether no further attempt is needed.
func (s *Sender) tryToAnnounce(ctx context.Context, attempt int) (done bool, err error) {
	own := s.Bus.Site()
	peers, err := s.Store.Peers(ctx, own.ID)
	switch {
	case err != nil:
		return false, err
	case len(peers) == 0 && own.Tier == federation.Primary: // new sites announce themselves
		return true, nil
	case len(peers) == 0: // a peer that gets the heartbeat answers with its own
		return false, Ask(s.Bus, Now, ToAll)
	}
	ctx, cancel := context.WithTimeout(ctx, echoTimeout)
	defer cancel()
	if _, err := function.Ask(ctx, s.Bus, peers[attempt%len(peers)], ask.Echo, ask.None{}); err != nil {
		return false, nil // linkprobe reports a link that does not work
	}
	return true, Ask(s.Bus, Now, ToAll)
}
