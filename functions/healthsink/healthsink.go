// Package healthsink records gossip, which is the state that each peer publishes at a regular interval. It updates the
// peer and the link to it in the database. Package gossip then reads its topics.
//
// It drops the gossip of its own site and gossip that is older than the recorded one. The runtime rejects gossip with
// an invalid signature or format. All of these are counted by reason.
package healthsink

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/functions/internal/gossip"
	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/store"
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
	s := sink{
		primary: primary, thresholds: t, store: st.MeshTables, bus: bus, now: now,
		topics: gossip.New(gossip.Config{}, st, bus, now), buffer: newBuffer(bus.IsOverloaded),
	}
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
	store      store.MeshTables
	bus        *function.Bus
	now        func() time.Time
	topics     gossip.Site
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
		arrived[i].ArrivedAt = now
		if i == kept && s.buffer.keep(own, arrived[i], s.thresholds) {
			kept++
		}
	}
	gossips := slices.Concat(s.buffer.kept, arrived[kept:])
	areAllKept := onStale != nil && kept == len(arrived)
	if len(gossips) == 0 || areAllKept {
		return nil
	}
	s.buffer.kept = nil
	results, err := s.store.RecordGossips(ctx, own, gossips, now, s.thresholds)
	if err != nil {
		clear(s.buffer.last)
		return fmt.Errorf("recording the gossip of %d sites: %w", len(gossips), err)
	}
	var stored []gossip.Received
	for i, r := range results {
		g := gossips[i]
		if !r.Stale {
			stored = append(stored, gossip.Received{Gossip: g, Result: r, Previous: s.buffer.last[g.SiteID]})
			s.buffer.stored(own, g)
		} else if earlier := len(gossips) - len(arrived); i >= earlier {
			onStale(i - earlier)
		}
	}
	return s.topics.Read(ctx, stored)
}
