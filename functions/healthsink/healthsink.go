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
	"github.com/auroramesh/auroramesh/internal/store/meshdb"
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
		err := s.storeBuffer(limited)
		cancel()
		if err != nil && ctx.Err() == nil {
			return err
		}
	}
	return nil
}

func (s sink) storeBuffer(ctx context.Context) error {
	revoked, err := s.store.RevokedSites(ctx)
	if err != nil {
		return err
	}
	s.buffer.drop(revoked)
	s.buffer.Lock()
	defer s.buffer.Unlock()
	_, err = s.flush(ctx, s.now())
	return err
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
	results, err := s.save(ctx, gossips)
	for i, r := range results {
		if r.Stale {
			rejected[indexes[i]] = function.Drop("older than known")
		}
	}
	if err != nil {
		return errors.Join(rejected, err)
	}
	return rejected
}

// save puts new heartbeats into the buffer. If one of them cannot wait there, it stores the whole buffer, and returns
// the result of each new heartbeat.
func (s sink) save(ctx context.Context, arrived []federation.Gossip) ([]meshdb.GossipResult, error) {
	s.buffer.Lock()
	defer s.buffer.Unlock()
	now, canWait := s.now(), true
	for _, g := range arrived {
		g.ArrivedAt = now
		if canWait = canWait && s.buffer.canWait(s.bus.Site().ID, g, s.thresholds); canWait {
			s.buffer.last[g.SiteID] = g
		}
		s.buffer.kept = append(s.buffer.kept, g)
	}
	if canWait {
		return nil, nil
	}
	results, err := s.flush(ctx, now)
	return results[max(len(results)-len(arrived), 0):], err
}

// flush stores the heartbeats in the buffer, lets the topics read them, and returns their results. The caller holds the
// lock of the buffer.
func (s sink) flush(ctx context.Context, now time.Time) ([]meshdb.GossipResult, error) {
	own, gossips := s.bus.Site().ID, s.buffer.kept
	if len(gossips) == 0 {
		return nil, nil
	}
	s.buffer.kept = nil
	results, err := s.store.RecordGossips(ctx, own, gossips, now, s.thresholds)
	if err != nil {
		clear(s.buffer.last)
		return nil, fmt.Errorf("recording the gossip of %d sites: %w", len(gossips), err)
	}
	var stored []gossip.Received
	for i, g := range gossips {
		if !results[i].Stale {
			stored = append(stored, gossip.Received{Gossip: g, Result: results[i], Previous: s.buffer.last[g.SiteID]})
			s.buffer.stored(own, g)
		}
	}
	return results, s.topics.Read(ctx, stored)
}
