// Package healthsink records gossip, which is the state that each peer publishes at a regular interval. It updates the
// peer and the link to it in the database.
//
// It drops the gossip of its own site and gossip that is older than the recorded one. The runtime rejects gossip with
// an invalid signature or format. All of these are counted by reason.
package healthsink

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/functions/internal/peerchange"
	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/mesh/roster"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// Up to maxBatch messages are recorded in one transaction, and transactions start at least batchInterval apart.
const (
	maxBatch      = 500
	batchInterval = 100 * time.Millisecond
)

// New returns the healthsink function for the site to which bus is connected. primary is the ID of the only site that
// may have the tier "primary"; if it is empty, any site may.
func New(primary federation.SiteID, t federation.Thresholds, st *store.Store, bus *function.Bus,
	now func() time.Time) function.Function {
	s := sink{primary, t, tablesOf(st), bus, now, newBuffer(bus.IsOverloaded)}
	return function.Function{
		Name:        "healthsink",
		Description: "Records the gossip of the peers: updates their sites and links.",
		Triggers: []function.Trigger{
			function.OnBatch(subject.AllHealth, s.record, function.Named("gossip"), function.Verified(subject.HealthSite),
				function.Batch(maxBatch, batchInterval)),
			function.OnBatch(subject.HealthFor(bus.Site().ID, subject.AnySite), s.record, function.Named("direct"),
				function.Verified(subject.ReconcilePeer), function.Batch(maxBatch, batchInterval)),
			function.Background(s.storeKept, function.Named("store")),
		},
		Checks: []function.Check{{Part: "database", Run: st.Ready}},
	}
}

type sink struct {
	primary    federation.SiteID
	thresholds federation.Thresholds
	store      tables
	bus        *function.Bus
	now        func() time.Time
	buffer     *buffer
}

// storeKept stores the heartbeats in the buffer once per storeInterval, until ctx ends.
func (s sink) storeKept(ctx context.Context) error {
	for backoff.Sleep(ctx, storeInterval(s.thresholds)) == nil {
		limited, cancel := context.WithTimeout(ctx, maxStoreInterval)
		revoked, err := s.store.RevokedSites(limited)
		if err == nil {
			s.buffer.drop(revoked)
			err = s.save(limited, nil, nil)
		}
		cancel()
		if err != nil && ctx.Err() == nil {
			return err
		}
	}
	return nil
}

// record stores a batch of gossip and wakes the functions that react to changes in it.
func (s sink) record(ctx context.Context, batch []function.Received[federation.Gossip]) error {
	own := s.bus.Site().ID
	revoked, err := s.store.RevokedSites(ctx)
	if err != nil {
		return err
	}
	s.buffer.drop(revoked)
	rejected := function.MessageErrors{}
	var gossips []federation.Gossip
	var indexes []int // of the gossips in the batch
	var violations []federation.Violation
	for i, m := range batch {
		switch g := m.Value; {
		case g.SiteID == own:
			rejected[i] = function.Drop("own gossip")
		case slices.Contains(revoked, g.SiteID):
			rejected[i] = function.Drop("revoked site")
		case m.Subject != subject.Health(g.SiteID) && m.Subject != subject.HealthFor(own, g.SiteID):
			rejected[i] = fault.New(fault.Invalid, "gossip of site %s on the subject of another site: %s", g.SiteID, m.Subject)
		default:
			if g.Tier == federation.Primary && s.primary != "" && s.primary != g.SiteID {
				g.Tier = federation.Secondary
				violations = append(violations, federation.Violation{Site: g.SiteID, Kind: federation.ClaimedPrimary, Count: 1,
					At: s.now()})
			}
			gossips, indexes = append(gossips, g), append(indexes, i)
		}
	}
	if err := s.store.RecordViolations(ctx, violations); err != nil {
		return err
	}
	if err := s.save(ctx, gossips, func(i int) { rejected[indexes[i]] = function.Drop("older than known") }); err != nil {
		return errors.Join(rejected, err)
	}
	return rejected
}

// save stores the heartbeats in the buffer and then the new ones, unless all new ones fit into the buffer. It calls
// onStale with the index of each new heartbeat that is older than the stored one. Without onStale, it always
// empties the buffer.
func (s sink) save(ctx context.Context, arrived []federation.Gossip, onStale func(int)) error {
	s.buffer.Lock()
	defer s.buffer.Unlock()
	own, now, kept := s.bus.Site().ID, s.now(), 0
	for i := range arrived {
		if arrived[i].ArrivedAt = now; i == kept && s.buffer.keep(own, arrived[i], s.thresholds) {
			kept++
		}
	}
	gossips := slices.Concat(s.buffer.kept, arrived[kept:])
	if len(gossips) == 0 || onStale != nil && kept == len(arrived) {
		return nil
	}
	s.buffer.kept = nil
	results, err := s.store.RecordGossips(ctx, own, gossips, now, s.thresholds)
	if err != nil {
		clear(s.buffer.last)
		return fmt.Errorf("recording the gossip of %d sites: %w", len(gossips), err)
	}
	var recorded []federation.Gossip
	var seen, returned []federation.SiteID
	statusChanged, exchangeChanged, routesChanged, hasNewReport := false, false, false, false
	for i, r := range results {
		if r.Stale {
			if earlier := len(gossips) - len(arrived); i >= earlier {
				onStale(i - earlier)
			}
			continue
		}
		if reach := gossips[i].Reach; reach != nil && reach.IsHub {
			hasNewReport = hasNewReport || !reflect.DeepEqual(reach, s.buffer.last[gossips[i].SiteID].Reach)
		}
		s.buffer.stored(own, gossips[i])
		recorded = append(recorded, gossips[i])
		if r.FirstSeen {
			seen = append(seen, gossips[i].SiteID)
		} else if len(r.Transitions) > 0 && !gossips[i].Leaving {
			returned = append(returned, gossips[i].SiteID)
		}
		statusChanged = statusChanged || r.FirstSeen || len(r.Transitions) > 0
		exchangeChanged = exchangeChanged || r.Exchanged
		routesChanged = routesChanged || r.FirstSeen || r.Rerouted
	}
	// The gossip is committed, so it will not be handled again. If one of these steps fails, the others still follow.
	failed := s.answer(seen, returned)
	if exchangeChanged { // alerts may need another route
		failed = errors.Join(failed, s.bus.Wake(ask.PeerAdmit))
	}
	if routesChanged {
		failed = errors.Join(failed, peerchange.ReportRoutes(s.bus))
	}
	if statusChanged { // alertrelay publishes the events about the change
		failed = errors.Join(failed, s.bus.Wake(ask.AlertRelay))
	}
	if hasNewReport {
		failed = errors.Join(failed, peerchange.ReportHub(s.bus))
	}
	return errors.Join(failed, s.recordLogPositions(ctx, recorded), s.probeContradicted(ctx, recorded),
		s.compareRosters(ctx, recorded), s.storeStatements(ctx, recorded))
}

// answer asks for a heartbeat to the peers that are new or back, because they may not know this site. The hubs need the
// statement that admits a new one.
func (s sink) answer(seen, returned []federation.SiteID) (err error) {
	if len(seen) > 0 {
		err = peerchange.Inform(s.bus, peerchange.Receivers{Peers: seen, Hubs: true})
	}
	if len(returned) > 0 {
		err = errors.Join(err, peerchange.Report(s.bus, returned...))
	}
	return err
}

// storeStatements stores the statements about audiences that their senders have signed.
func (s sink) storeStatements(ctx context.Context, gossips []federation.Gossip) error {
	var statements []federation.Entry
	var sites []federation.SiteID
	for _, g := range gossips {
		if g.Statement != nil && g.Statement.Site == g.SiteID {
			statements, sites = append(statements, *g.Statement), append(sites, g.SiteID)
		}
	}
	if len(statements) == 0 {
		return nil
	}
	keys, err := s.store.TrustedKeysOf(ctx, sites)
	if err != nil {
		return err
	}
	// sitelog gets the same statements, and logs those with a wrong signature.
	isForged := func(e federation.Entry) bool { return !function.IsSignedBy(e, []string{keys[e.Site]}) }
	return s.store.ReceiveStatements(ctx, s.bus.Site().ID, slices.DeleteFunc(statements, isForged), s.now())
}

// recordLogPositions stores how long the site logs of the peers are, and wakes sitelog if this site is behind.
func (s sink) recordLogPositions(ctx context.Context, gossips []federation.Gossip) error {
	positions := map[federation.SiteID]int64{}
	for _, g := range gossips {
		if g.LogPosition != nil && !g.Leaving {
			positions[g.SiteID] = *g.LogPosition
		}
	}
	isBehind, err := s.store.RecordLogPositions(ctx, positions)
	if err != nil || !isBehind {
		return err
	}
	return s.bus.Wake(ask.SiteLog)
}

// compareRosters wakes trust if a peer has another roster than this site, or if this site has yet to enforce its own.
func (s sink) compareRosters(ctx context.Context, gossips []federation.Gossip) error {
	own, err := s.store.RosterState(ctx)
	if err != nil || !slices.ContainsFunc(gossips, func(g federation.Gossip) bool {
		return g.Roster != nil && g.Roster.ID != "" && (g.Roster.ID != own.ID || !own.Enforced)
	}) {
		return err
	}
	return s.bus.Wake(roster.Keeper)
}

// probeContradicted wakes linkprobe if any of the gossip contradicts the measured state of a link.
func (s sink) probeContradicted(ctx context.Context, gossips []federation.Gossip) error {
	own := s.bus.Site().ID
	var peers []federation.SiteID // whose links matter for the comparison
	for _, g := range gossips {
		peers = append(peers, g.SiteID)
		for _, v := range g.Links {
			if v.Status == federation.Down {
				peers = append(peers, v.Peer)
			}
		}
	}
	slices.Sort(peers)
	links, err := s.store.LinksTo(ctx, own, slices.Compact(peers))
	if err != nil {
		return fmt.Errorf("reading the links: %w", err)
	}
	if slices.ContainsFunc(gossips, func(g federation.Gossip) bool { return g.Contradicts(own, links) }) {
		return s.bus.Wake(ask.LinkProbe)
	}
	return nil
}
