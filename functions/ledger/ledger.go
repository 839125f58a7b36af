// Package ledger reports which alerts each peer has stored.
//
// A peer acknowledges an alert after it has committed it. So the durable consumers at the origin prove the deliveries,
// and the ledger only reads them: the local ones for outbound alerts, and those that each peer keeps for this site for
// inbound alerts. In relay mode the origin has no consumer for the receiver. There the last reconciliation is the
// proof, and for a single alert the ledger asks the receiver.
//
// The ledger stores only the alerts that a peer has rejected, because the server reports a rejection once. It also
// stores the reports of the last drills.
package ledger

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/deliverydb"
	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/drillreport"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/stream"
	"github.com/auroramesh/auroramesh/shared/subject"
)

const (
	// measureInterval is the time between two updates of the gauges.
	measureInterval = 5 * time.Second
	// peerTimeout limits a request to a peer.
	peerTimeout = 2 * time.Second
)

// New returns the ledger function for the site to which bus is connected. gate applies to peers without a gate of their
// own.
func New(gate federation.Gate, limit federation.BacklogBound, st *store.Store, bus *function.Bus,
	reg prometheus.Registerer, now func() time.Time) function.Function {
	l := ledger{
		gate: gate, limit: limit, store: tablesOf(st), bus: bus, now: now, metrics: newMetrics(reg), counts: &countCache{},
		idle: new(atomic.Pointer[alertStream]),
	}
	site := bus.Site().ID
	return function.Function{
		Name:        "ledger",
		Description: "Reports which alerts each peer has stored and which are pending.",
		Triggers: []function.Trigger{
			function.Reply(ask.Deliveries, l.deliveries),
			function.Reply(ask.OutboundDeliveries, l.outboundDeliveries),
			function.Reply(ask.AlertDeliveries, l.alertDeliveries),
			function.Reply(ask.KeepDrill, l.saveDrill),
			function.Reply(ask.Drills, l.drills),
			function.Every(measureInterval, l.measure, function.Named("measure"), function.Routine()),
			function.ConsumeEach(l.rejectionSource, sourceInterval, l.recordRejections, function.Named("refusals"),
				function.Batch(rejectionBatch, rejectionLinger)),
		},
		Streams: []jetstream.StreamConfig{stream.Alerts(site, stream.Above(limit)), stream.Refusals(site)},
		Checks:  []function.Check{{Part: "database", Run: st.Ready}},
	}
}

type ledger struct {
	gate    federation.Gate
	limit   federation.BacklogBound
	store   tables
	bus     *function.Bus
	now     func() time.Time
	metrics metrics
	counts  *countCache
	idle    *atomic.Pointer[alertStream] // the last measured stream, if no peer had pending alerts
}

func (l ledger) saveDrill(ctx context.Context, r drillreport.Report) (ask.None, error) {
	return ask.None{}, l.store.SaveDrill(ctx, r, l.now())
}

func (l ledger) drills(ctx context.Context, _ ask.None) (ask.DrillList, error) {
	all, err := l.store.Drills(ctx)
	return ask.DrillList{Items: all}, err
}

// snapshot holds everything that this site knows about its deliveries at one moment.
type snapshot struct {
	peers  []federation.SiteID // sorted
	alerts alertStream
	// queued counts the alerts in the outbox by subject. queuedAt is the time of the oldest, or nil.
	queued   map[string]int
	queuedAt *time.Time
	routes   meshdb.Routes
	// relayedSeverities are the severities that the peers in routes.To get.
	relayedSeverities []federation.Severity
	// down contains the peers whose link is down. A request to them would only wait for its timeout.
	down map[federation.SiteID]bool
	// lastHeard contains the last heartbeat of each peer whose link is not healthy.
	lastHeard map[federation.SiteID]*time.Time
	// reconciliations are the last results by peer and direction.
	reconciliations map[deliverydb.PeerDirection]federation.Reconciliation
}

// readSnapshot reads the state of the deliveries. earlier may be nil; see [ledger.readStream].
func (l ledger) readSnapshot(ctx context.Context, earlier *alertStream) (s snapshot, err error) {
	if s.peers, err = l.store.Peers(ctx, l.bus.Site().ID); err != nil {
		return s, err
	}
	if s.alerts, err = l.readStream(ctx, earlier); err != nil {
		return s, err
	}
	if s.queued, err = l.store.QueuedAlerts(ctx); err != nil {
		return s, err
	}
	if s.queuedAt, err = l.store.OldestQueuedAlert(ctx); err != nil {
		return s, err
	}
	if s.reconciliations, err = l.store.Reconciliations(ctx); err != nil {
		return s, err
	}
	if s.routes, err = l.store.Routes(ctx, l.bus.Site()); err != nil {
		return s, err
	}
	if len(s.routes.To) > 0 {
		gates, err := l.store.Gates(ctx, l.bus.Site().ID, federation.Outbound, l.gate)
		if err != nil {
			return s, err
		}
		s.relayedSeverities = gates.Default.Severities()
	}
	links, err := l.store.Links(ctx)
	s.down, s.lastHeard = map[federation.SiteID]bool{}, map[federation.SiteID]*time.Time{}
	for _, link := range links {
		if link.Status != federation.Healthy {
			s.lastHeard[link.Peer(l.bus.Site().ID)] = link.LastHeartbeatAt
		}
		if link.Status == federation.Down {
			s.down[link.Peer(l.bus.Site().ID)] = true
		}
	}
	return s, err
}

// reconciliation returns the last reconciliation with a peer in one direction, if there is one.
func (s snapshot) reconciliation(peer federation.SiteID, d federation.Direction) (federation.Reconciliation, bool) {
	r, found := s.reconciliations[deliverydb.PeerDirection{Peer: peer, Direction: d}]
	return r, found
}

func (l ledger) deliveries(ctx context.Context, _ ask.None) (federation.Deliveries, error) {
	s, err := l.readSnapshot(ctx, nil)
	if err != nil {
		return federation.Deliveries{}, err
	}
	stored, err := l.store.CountAlertsOf(ctx, s.peers)
	if err != nil {
		return federation.Deliveries{}, err
	}
	gaps, err := l.store.DeliveryGaps(ctx)
	if err != nil {
		return federation.Deliveries{}, err
	}
	primaryReachable := s.routes.Primary != "" && len(s.routes.From) > 0 && l.reaches(ctx, s.routes.Primary)
	var (
		rows = make([]federation.Delivery, 2*len(s.peers))
		errs = make([]error, len(s.peers))
		wait sync.WaitGroup
	)
	for i, p := range s.peers { // concurrently, because each unreachable peer takes the whole timeout
		wait.Go(func() {
			rows[2*i], errs[i] = l.outbound(ctx, s, p)
		})
		wait.Go(func() {
			if s.routes.From[p] {
				rows[2*i+1] = s.relayedInbound(p, stored[p], primaryReachable)
			} else {
				rows[2*i+1] = l.directInbound(ctx, s, p, stored[p])
			}
			rows[2*i+1].Gap = gaps[p]
			if in := &rows[2*i+1]; s.down[p] || !in.Reachable {
				in.UnreachableSince = s.lastHeard[p]
			}
		})
	}
	wait.Wait()
	if err := errors.Join(errs...); err != nil {
		return federation.Deliveries{}, err
	}
	return l.complete(ctx, s, rows)
}

// outboundDeliveries returns the deliveries to the peers. It sends no request to a peer, so it also answers at once if
// a link is down.
func (l ledger) outboundDeliveries(ctx context.Context, _ ask.None) (federation.Deliveries, error) {
	s, err := l.readSnapshot(ctx, nil)
	if err != nil {
		return federation.Deliveries{}, err
	}
	rows := make([]federation.Delivery, len(s.peers))
	for i, p := range s.peers {
		if rows[i], err = l.outbound(ctx, s, p); err != nil {
			return federation.Deliveries{}, err
		}
	}
	d, err := l.complete(ctx, s, rows)
	if err != nil {
		return d, err
	}
	counts, err := l.lastDay(ctx, s)
	d.Received = make(map[federation.SiteID]int, len(counts.inbound))
	for peer, in := range counts.inbound {
		d.Received[peer] = in.Stored
	}
	return d, err
}

// complete adds the holds, the last reconciliations, the numbers of alerts, and the backlog to the deliveries.
func (l ledger) complete(ctx context.Context, s snapshot, rows []federation.Delivery) (federation.Deliveries, error) {
	counts, err := l.lastDay(ctx, s)
	if err != nil {
		return federation.Deliveries{}, err
	}
	gates, err := l.store.Gates(ctx, l.bus.Site().ID, federation.Outbound, l.gate)
	if err != nil {
		return federation.Deliveries{}, err
	}
	for i, d := range rows {
		if hold := gates.For(d.Peer).Hold; hold != "" && d.Direction == federation.Outbound {
			rows[i].Hold = hold
			rows[i].Detail = cmp.Or(d.Detail, hold.Effect())
		}
		if r, found := s.reconciliation(d.Peer, d.Direction); found {
			rows[i].Reconciliation = &r
		}
		if d.Direction == federation.Outbound && d.Pending == nil {
			continue // not admitted yet
		}
		rows[i].LastDay = counts.of(d)
	}
	backlog, err := l.backlog(ctx, s.alerts)
	if err != nil {
		return federation.Deliveries{}, err
	}
	return federation.Deliveries{
		SiteID: l.bus.Site().ID, GeneratedAt: l.now().UTC(), Deliveries: rows, Backlog: backlog,
	}, nil
}

func (l ledger) backlog(ctx context.Context, alerts alertStream) (federation.Backlog, error) {
	dropped, last, err := l.store.BacklogDrops(ctx)
	return federation.Backlog{
		Messages: int(alerts.state.Msgs), Bytes: int64(alerts.state.Bytes),
		MaxMessages: l.limit.Messages, MaxBytes: l.limit.Bytes, Dropped: dropped, DroppedAt: last,
	}, err
}

// measure updates the gauges. It sends no request to a peer.
func (l ledger) measure(ctx context.Context) error {
	s, err := l.readSnapshot(ctx, l.idle.Swap(nil))
	if err != nil {
		return err
	}
	if s.alerts.isDelivered() {
		l.idle.Store(&s.alerts)
	}
	l.metrics.keepOnly(s.peers)
	l.metrics.setReconciliations(s.reconciliations, s.peers, l.now())
	for _, p := range s.peers {
		d, err := l.outbound(ctx, s, p)
		if err != nil {
			return err
		}
		l.metrics.setDelivery(d, l.now())
	}
	return nil
}

// outbound returns the delivery of this site's alerts to a peer.
func (l ledger) outbound(ctx context.Context, s snapshot, peer federation.SiteID) (federation.Delivery, error) {
	if _, relayed := s.routes.To[peer]; relayed {
		return l.relayedOutbound(ctx, s, peer)
	}
	d, err := l.directOutbound(ctx, s.alerts, peer)
	if err != nil {
		return d, err
	}
	filters := filtersOf(s.alerts.lanes(peer))
	for subj, n := range s.queued {
		if slices.ContainsFunc(filters, func(f string) bool { return subject.Matches(f, subj) }) {
			*d.Shared, *d.Pending = *d.Shared+n, *d.Pending+n
			l.setOldestPending(&d, cmp.Or(d.OldestPendingAt, s.queuedAt))
		}
	}
	return d, nil
}

// directOutbound returns the delivery to a peer that pulls from this site. The stream was read before its consumers, so
// an alert that was shared in between counts as pending and not as stored. A rejected alert counts as stored for a few
// milliseconds, until the rejection is recorded.
func (l ledger) directOutbound(ctx context.Context, alerts alertStream, peer federation.SiteID) (federation.Delivery,
	error) {
	d := federation.Delivery{Peer: peer, Direction: federation.Outbound, Reachable: true}
	lanes := alerts.lanes(peer)
	if len(lanes) == 0 {
		d.Detail = fmt.Sprintf("%s is not admitted yet", peer)
		return d, nil
	}
	setPending(&d, lanes)
	var (
		shared   int
		subjects []string
		filters  = filtersOf(lanes)
	)
	for subj, n := range alerts.state.Subjects {
		if slices.ContainsFunc(filters, func(f string) bool { return subject.Matches(f, subj) }) {
			shared, subjects = shared+int(n), append(subjects, subj)
		}
	}
	acknowledged := max(shared-*d.Pending, 0)
	rejected := 0
	if alerts.rejecting[peer] {
		var err error
		rejected, err = l.store.CountPeerRejections(ctx, peer, deliverydb.StreamPart{
			Subjects: subjects, First: alerts.state.FirstSeq, Last: alerts.state.LastSeq, Since: alerts.state.FirstTime,
		})
		if err != nil {
			return d, err
		}
	}
	d.Shared, d.Acknowledged, d.Refused, d.Stored = &shared, &acknowledged, &rejected, new(max(acknowledged-rejected, 0))
	if *d.Pending == 0 {
		return d, nil
	}
	oldest, err := alerts.oldestPending(ctx, lanes)
	l.setOldestPending(&d, oldest)
	return d, err
}

// directInbound returns the delivery of a peer's alerts that this site pulls from the peer. stored is the number of the
// peer's alerts in the local database.
func (l ledger) directInbound(ctx context.Context, s snapshot, peer federation.SiteID, stored int) federation.Delivery {
	d := federation.Delivery{Peer: peer, Direction: federation.Inbound, Stored: &stored}
	if s.down[peer] {
		d.Detail = "the link is down"
		return d
	}
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	lanes, err := l.remoteLanes(ctx, peer)
	switch {
	case err != nil: // not an error of the ledger: it reports that the link is down
		d.Detail = fmt.Sprintf("%s does not answer", peer)
	case len(lanes) == 0:
		d.Reachable, d.Detail = true, fmt.Sprintf("%s has not admitted this site yet", peer)
	default:
		d.Reachable = true
		setPending(&d, lanes)
	}
	return d
}

// reaches reports whether JetStream at a site answers.
func (l ledger) reaches(ctx context.Context, site federation.SiteID) bool {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	reached, err := l.bus.Reaches(ctx, site)
	return err == nil && reached
}

func setPending(d *federation.Delivery, lanes []*jetstream.ConsumerInfo) {
	d.Pending, d.Redelivered = new(int), new(int)
	for _, c := range lanes {
		*d.Pending += int(c.NumPending) + c.NumAckPending
		*d.Redelivered += c.NumRedelivered
	}
}

// setOldestPending sets the time and the age of the oldest pending alert. It does nothing if the time is nil.
func (l ledger) setOldestPending(d *federation.Delivery, at *time.Time) {
	if at != nil {
		d.OldestPendingAt, d.OldestPendingSeconds = at, new(max(l.now().Sub(*at), 0).Seconds())
	}
}
