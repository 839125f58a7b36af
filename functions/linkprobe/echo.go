package linkprobe

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/auroramesh/auroramesh/functions/internal/extrabeat"
	"github.com/auroramesh/auroramesh/internal/mesh/lostsite"
	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

const (
	// echoTimeout is the time after which an unanswered echo counts as lost. A link counts as degraded after two lost
	// echoes. The second one is sent as soon as the first is lost, so a silent link is detected within interval + 2 ×
	// echoTimeout. A slow link has [slowTimeout].
	echoTimeout = 800 * time.Millisecond
	// overloadedAfter is the limit for an echo that this site sends to itself. If the answer takes longer, this site
	// counts as overloaded.
	overloadedAfter = echoTimeout / 4
	// maxPending limits the echoes that wait for an answer.
	maxPending = 256
	// sendPeriod limits the time in which a round sends echoes, so that the rest of [roundTimeout] suffices to record
	// them. The remaining peers get an echo in a later round. Without this limit, a round with thousands of silent peers
	// would never finish.
	sendPeriod = 2 * time.Second
)

// unjudged is the outcome that the metric shows for an echo that was lost while this site was overloaded. Such a loss
// does not affect the link.
const unjudged = "unjudged"

// overloaded sends an echo to this site itself and reports whether the answer is late.
func (p prober) overloaded(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, echoTimeout)
	defer cancel()
	sent := time.Now()
	_, err := function.Ask(ctx, p.bus, p.bus.Site().ID, ask.Echo, ask.None{})
	return err == nil && time.Since(sent) > overloadedAfter || fault.Is(err, fault.Timeout)
}

// sender sends one echo to a peer, and reports whether it has a result.
type sender func(context.Context, federation.SiteID) (federation.Echo, bool)

// sendAll sends one echo to each peer and returns the results. It starts with a random peer, because [sendPeriod] can
// end before all peers get an echo. The results lack the echoes for which send returns false.
func (p prober) sendAll(ctx context.Context, peers []federation.SiteID,
	send sender) map[federation.SiteID]federation.Echo {
	var (
		results = make(map[federation.SiteID]federation.Echo, len(peers))
		mu      sync.Mutex
		echoes  sync.WaitGroup
		slots   = make(chan struct{}, maxPending)
	)
	start, first := time.Now(), rand.IntN(len(peers)+1)
	for _, peer := range slices.Concat(peers[first:], peers[:first]) {
		slots <- struct{}{}
		if time.Since(start) > sendPeriod {
			break
		}
		echoes.Go(func() {
			defer func() { <-slots }()
			e, ok := send(ctx, peer)
			if !ok {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			results[peer] = e
		})
	}
	echoes.Wait()
	return results
}

// send sends one echo. If the function linkprobe of the peer does not answer, it checks whether the whole site is
// unreachable.
func (p prober) send(ctx context.Context, peer federation.SiteID, timeout time.Duration) federation.Echo {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	e := federation.Echo{At: p.now(), Outcome: federation.Lost}
	sent := time.Now()
	reply, err := function.Ask(ctx, p.bus, peer, ask.Echo, ask.None{})
	trip := time.Since(sent)
	switch {
	case err == nil:
		e.Outcome, e.Trip, e.PeerAt = federation.Answered, trip, reply.At
		p.trips.WithLabelValues(string(peer)).Observe(trip.Seconds())
	case fault.Is(err, fault.Forbidden):
		e.Outcome = federation.Forbidden
	case fault.Is(err, fault.Unavailable):
		reached, err := p.bus.Reaches(ctx, peer)
		if e.ServerAnswers = reached; err == nil && !reached {
			e.Outcome = federation.Disconnected
		}
	}
	if err != nil {
		p.log.DebugContext(ctx, "echo not answered", "peer", peer, "outcome", e.Outcome, "error", err)
	}
	return e
}

// record stores the results of echoes and publishes changed links. It returns the IDs of the links whose last echo
// contradicts their known state.
func (p prober) record(ctx context.Context, results map[federation.SiteID]federation.Echo) (doubted map[string]bool,
	err error) {
	own := p.bus.Site().ID
	echoes := make(map[string]federation.Echo, len(results)) // by link ID
	for peer, e := range results {
		p.echoes.WithLabelValues(string(peer), string(e.Outcome)).Inc()
		if e, isKept := p.buffer.add(peer, e); !isKept {
			echoes[federation.LinkID(own, peer)] = e
		}
	}
	done, err := p.store.RecordEchoes(ctx, own, echoes, p.now(), p.thresholds)
	if err != nil {
		return nil, fmt.Errorf("recording the echoes: %w", err)
	}
	if len(done.Changes) == 0 {
		return done.Doubted, nil
	}
	return done.Doubted, errors.Join(p.publishChanges(ctx, done.Changes), p.informPeers(ctx, done.Changes))
}

// publishChanges logs changed links, and lets alertrelay publish their events.
func (p prober) publishChanges(ctx context.Context, changes []meshdb.Change) error {
	for _, c := range changes {
		p.log.WarnContext(ctx, "link status changed", "id", c.ID, "from", c.From, "to", c.To, "cause", c.Cause)
	}
	return p.bus.Wake(ask.AlertRelay)
}

// informPeers asks for a heartbeat after echoes have changed links. A hub reports to all sites. A site at a hub informs
// only the other end of each link. Any other site informs all peers, whose servers may not have noticed the change.
// Lost echoes between secondaries in relay mode can wait for the next regular heartbeat.
func (p prober) informPeers(ctx context.Context, changes []meshdb.Change) error {
	own := p.bus.Site().ID
	routes, err := p.routes(ctx, p.bus.Site())
	const down = string(federation.Down)
	changed := map[string]meshdb.Change{}
	for _, c := range changes {
		changed[c.ID] = c
	}
	var reached []federation.SiteID
	hub, isHub, isUrgent, isHubChanged, isHubBack := hubOf(routes), false, false, false, false
	for _, s := range routes.Sites {
		isHub = isHub || s.Local && lostsite.IsHub(s)
		c, ok := changed[federation.LinkID(own, s.ID)]
		if !ok || isRelayed(routes, s.ID) && c.From != down && c.To != down {
			continue
		}
		isUrgent, isHubChanged = true, isHubChanged || s.ID == hub || lostsite.IsHub(s)
		if isHubBack = isHubBack || lostsite.IsHub(s) && c.Cause != federation.TransportDisconnected; c.To != down {
			reached = append(reached, s.ID)
		}
	}
	if hub != "" && isHubChanged {
		err = errors.Join(err, p.followHub(ctx))
	}
	switch {
	case !isUrgent:
	case isHub:
		err = errors.Join(err, extrabeat.Ask(p.bus, extrabeat.Reach, extrabeat.ToAll))
	case hub == "":
		err = errors.Join(err, extrabeat.Ask(p.bus, extrabeat.Now, extrabeat.ToAll))
	default:
		if isHubBack { // heartbeat also finds out to which hub the site is connected
			err = errors.Join(err, extrabeat.Ask(p.bus, extrabeat.Now, extrabeat.ToHubs))
		}
		if len(reached) > 0 {
			err = errors.Join(err, extrabeat.Ask(p.bus, extrabeat.Spread, extrabeat.Receivers{Peers: reached}))
		}
	}
	return err
}
