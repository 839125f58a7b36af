package ledger

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/internal/store/deliverydb"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

const (
	// countPeriod is the period whose alerts are counted. It ends with the current hour, so that two sites count the
	// same alerts.
	countPeriod = 24 * time.Hour
	// countCacheTime is the time for which the numbers are cached, because they are read from one index entry per alert.
	countCacheTime = 2 * time.Second
	// publishTime is the longest expected time between the creation of an alert and its publication.
	publishTime = time.Minute
)

// dayCounts are the numbers of alerts of the last day.
type dayCounts struct {
	since    time.Time
	outbound map[federation.SiteID]federation.AlertCounts
	inbound  map[federation.SiteID]deliverydb.ReceivedCount
}

// countCache holds the last result of [ledger.lastDay].
type countCache struct {
	mu     sync.Mutex
	at     time.Time
	counts dayCounts
}

// lastDay counts the alerts of the last day for every delivery. Concurrent callers share one result.
func (l ledger) lastDay(ctx context.Context, s snapshot) (dayCounts, error) {
	l.counts.mu.Lock()
	defer l.counts.mu.Unlock()
	if time.Since(l.counts.at) < countCacheTime {
		return l.counts.counts, nil
	}
	d, err := l.countLastDay(ctx, s)
	if err == nil {
		l.counts.at, l.counts.counts = time.Now(), d
	}
	return d, err
}

func (l ledger) countLastDay(ctx context.Context, s snapshot) (dayCounts, error) {
	since := l.now().UTC().Truncate(time.Hour).Add(time.Hour - countPeriod)
	d := dayCounts{since: since, outbound: make(map[federation.SiteID]federation.AlertCounts, len(s.peers))}
	var err error
	if d.inbound, err = l.store.CountReceived(ctx, since, s.peers); err != nil {
		return d, err
	}
	gates, err := l.store.Gates(ctx, l.bus.Site().ID, federation.Outbound, l.gate)
	if err != nil {
		return d, err
	}
	groups, withheld, err := l.store.CountShareable(ctx, since)
	if err != nil {
		return d, err
	}
	rejected, err := l.store.CountRejectedByPeers(ctx, since)
	if err != nil {
		return d, err
	}
	queued, err := l.store.OldestQueuedAlert(ctx)
	if err != nil {
		return d, err
	}
	excluded, err := l.store.CountExcluded(ctx, since)
	if err != nil {
		return d, err
	}
	usual := judge(gates.Default, groups, nil, withheld)
	for _, p := range s.peers {
		c, gate := usual, gates.For(p)
		if gates.Own(p) || len(excluded[p]) > 0 {
			c = judge(gate, groups, excluded[p], withheld)
		}
		c.Since, c.Rejected = since, rejected[p]
		var pending int
		if _, relayed := s.routes.To[p]; relayed {
			out, err := l.relayedOutbound(ctx, s, p)
			if err != nil {
				return d, err
			}
			if out.Pending != nil {
				c.Rejected, pending = *out.Refused, *out.Pending
			}
		} else if pending, err = l.countPending(ctx, s, p, gate, since, queued); err != nil {
			return d, err
		}
		c.Stored = max(*c.Shared-c.Rejected-pending, 0)
		d.outbound[p] = c
	}
	return d, nil
}

// judge returns how many alerts a gate admits, and why it rejects the others. The alerts in left count as shared,
// because an earlier gate has admitted them.
func judge(gate federation.Gate, groups, left []deliverydb.SharedGroup, withheld int) federation.AlertCounts {
	var (
		c    federation.AlertCounts
		kept = map[federation.NotShared]int{}
	)
	c.Shared = new(int)
	for _, g := range groups {
		a := g.Alert()
		for _, l := range left {
			if l.SharedSeverity == g.SharedSeverity && l.TLP == g.TLP && l.Source == g.Source {
				n := min(l.Alerts, g.Alerts)
				*c.Shared, g.Alerts = *c.Shared+n, g.Alerts-n
			}
		}
		switch decision := gate.Admits(a); {
		case decision.Admitted || g.Alerts == 0:
			*c.Shared += g.Alerts
		case decision.Rule == federation.RuleSource:
			kept[federation.NotShared{Rule: decision.Rule, Source: a.Source}] += g.Alerts
		default:
			kept[federation.NotShared{Rule: decision.Rule}] += g.Alerts
		}
	}
	if withheld > 0 {
		kept[federation.NotShared{Rule: federation.RuleTLP}] += withheld
	}
	for _, n := range slices.Collect(maps.Keys(kept)) {
		c.NotShared = append(c.NotShared, federation.NotShared{Rule: n.Rule, Source: n.Source, Alerts: kept[n]})
	}
	slices.SortFunc(c.NotShared, func(a, b federation.NotShared) int {
		return cmp.Or(cmp.Compare(b.Alerts, a.Alerts), cmp.Compare(a.Rule, b.Rule), cmp.Compare(a.Source, b.Source))
	})
	return c
}

// countPending counts the alerts of which a peer that pulls from this site has acknowledged no version. queued is the
// time of the oldest alert in the outbox, or nil. Only alerts that were raised after the oldest pending message can
// be pending, apart from a few old alerts that are shared later.
func (l ledger) countPending(ctx context.Context, s snapshot, peer federation.SiteID, gate federation.Gate,
	since time.Time, queued *time.Time) (int, error) {
	oldest, lanes := queued, s.alerts.lanes(peer)
	if slices.ContainsFunc(lanes, isPending) {
		sent, err := s.alerts.oldestPending(ctx, lanes)
		if err != nil {
			return 0, err
		}
		if sent != nil && (oldest == nil || sent.Before(*oldest)) {
			oldest = sent
		}
	}
	if oldest == nil {
		return 0, nil
	}
	if start := oldest.Add(-publishTime); start.After(since) {
		since = start
	}
	recipients := []federation.SiteID{peer}
	if !gate.OwnCopy() {
		recipients = append(recipients, "")
	}
	n := 0
	for _, lane := range subject.AlertConsumers(peer) {
		acknowledged := s.alerts.state.LastSeq
		if c := s.alerts.consumers[lane.Consumer]; c != nil && isPending(c) {
			acknowledged = c.AckFloor.Stream
		}
		groups, err := l.store.CountUnacknowledged(ctx, since, deliverydb.Acknowledged{
			Severities: lane.Severities, Sequence: acknowledged, Recipients: recipients,
		})
		if err != nil {
			return 0, err
		}
		for _, g := range groups {
			if gate.Admits(g.Alert()).Admitted {
				n += g.Alerts
			}
		}
	}
	return n, nil
}

// isPending reports whether a peer has not acknowledged all messages of a lane.
func isPending(lane *jetstream.ConsumerInfo) bool { return int(lane.NumPending)+lane.NumAckPending > 0 }

// of returns the numbers of one delivery.
func (c dayCounts) of(d federation.Delivery) *federation.AlertCounts {
	if d.Direction == federation.Outbound {
		found := c.outbound[d.Peer]
		return &found
	}
	in := c.inbound[d.Peer]
	found := federation.AlertCounts{Since: c.since, Stored: in.Stored, Rejected: in.Rejected}
	if d.Pending != nil && *d.Pending == 0 {
		found.Shared = new(in.Stored + in.Rejected)
	}
	return &found
}
