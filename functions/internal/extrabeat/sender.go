package extrabeat

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/mesh/lostsite"
	"github.com/auroramesh/auroramesh/internal/mesh/pace"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// informPause is the least time between two heartbeats for single peers.
const informPause = 200 * time.Millisecond

// Sender decides whether and when a request causes an extra heartbeat.
type Sender struct {
	Store    store.MeshTables
	Bus      *function.Bus
	Interval time.Duration // of the regular heartbeats
	// Beat sends a heartbeat on each of the subjects, and Timeout limits it.
	Beat    func(ctx context.Context, subjects ...string) error
	Timeout time.Duration
	// BeatToAll sends a heartbeat to all peers. SentToAll counts these, also the regular ones. Each makes the waiting
	// requests with [Spread] unnecessary.
	BeatToAll func(context.Context) error
	SentToAll func() int64
}

// Paced returns a handler that calls BeatToAll with a pause between two calls.
func (s *Sender) Paced(now func() time.Time) func(context.Context) error {
	return pace.Rounds(now, func(ctx context.Context) (int, error) {
		if err := s.BeatToAll(ctx); err != nil {
			return 0, err
		}
		peers, err := s.Store.Peers(ctx, s.Bus.Site().ID)
		return len(peers), err
	})
}

// OnRequests returns a trigger that joins the receivers of all waiting requests. An empty one means all peers.
func (s *Sender) OnRequests(name string, send func(context.Context, Receivers) error) function.Trigger {
	join := func(ctx context.Context, requests []function.Received[Receivers]) error {
		var to Receivers
		for _, r := range requests {
			if r.Value.areAll() {
				return send(ctx, r.Value)
			}
			to.Peers = append(to.Peers, r.Value.Peers...)
			to.Hubs = to.Hubs || r.Value.Hubs
		}
		return send(ctx, to)
	}
	return function.OnBatch(subject.HandOver(s.Bus.Site().ID, ask.Heartbeat, name), join, function.Named(name),
		function.Batch(math.MaxInt, informPause), function.Timeout(s.Interval+s.Timeout), function.CancelOnStop())
}

// InformLater waits, and then sends a heartbeat unless one for all peers has come first.
func (s *Sender) InformLater(ctx context.Context, to Receivers) error {
	sent := s.SentToAll()
	peers, err := s.Store.Peers(ctx, s.Bus.Site().ID)
	if err != nil {
		return err
	}
	wait := pace.Spread(len(peers))
	if wait >= s.Interval { // the regular heartbeat comes first
		return nil
	}
	hasStopped := backoff.Sleep(ctx, backoff.Jitter(wait)) != nil
	if hasStopped || s.SentToAll() != sent {
		return nil
	}
	if to.areAll() {
		return Ask(s.Bus, Now, ToAll)
	}
	return s.Inform(ctx, to)
}

// Inform sends a heartbeat to some peers, or to all if it cannot read the sites.
func (s *Sender) Inform(ctx context.Context, to Receivers) error {
	own := s.Bus.Site().ID
	sites, err := s.Store.Sites(ctx, own)
	if err != nil {
		return errors.Join(err, Ask(s.Bus, Now, ToAll))
	}
	var subjects []string
	for _, site := range sites {
		isReceiver := (to.Hubs && lostsite.IsHub(site)) || slices.Contains(to.Peers, site.ID)
		if isReceiver && !site.Local && !site.Revoked {
			subjects = append(subjects, subject.HealthFor(site.ID, own))
		}
	}
	return s.Beat(ctx, subjects...)
}

// OnElected asks for a heartbeat after a consumer has moved to another machine, so that its peer pulls again.
func (s *Sender) OnElected(context.Context, struct{}) error { return Ask(s.Bus, Tick, ToAll) }
