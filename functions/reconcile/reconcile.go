// Package reconcile compares the alerts that each peer has shared with those that this site has stored, and requests
// the missing ones.
//
// The site first sends digests per hour. For the hours that differ, it sends the IDs and versions of its alerts. The
// origin then sends every alert again that is missing and not on its way. Both sites store the result. This repairs
// what redelivery cannot: alerts that a stream lost, or deleted before the site could pull them, for example because
// the site is new.
//
// If the origin has restored an older database, the site returns the alerts that the origin has lost.
//
// A reconciliation covers recentPeriod. Every fullInterval, and for a new peer or after an absence, it covers the whole
// backfill period. The receiver sends these requests to the origin:
//
//  1. token: check and renew the token of the receiver's newest restriction, which the origin keeps. The receiver also
//     does this after each change of a restriction.
//  2. digest: a count and a hash per hour show which hours differ.
//  3. compare: the IDs and versions of these hours show which alerts are missing and not in transit.
//  4. resend: the origin sends them again.
//  5. return: the receiver returns alerts that the origin has lost.
//  6. changes: the origin lists the older alerts that have changed, for example during an absence; see absence.go.
//  7. open: after a join or a wider gate, the origin lists the older alerts that are still open; see open.go.
//  8. conclude: both sites store the result.
//
// A frequent reconciliation usually needs only the digests; see unchanged.go.
//
// While an origin is away, the site reconciles its alerts with the primary and the standby: see lost.go and holder.go.
package reconcile

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/functions/internal/routecache"
	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/mesh/absence"
	"github.com/auroramesh/auroramesh/internal/mesh/lostsite"
	"github.com/auroramesh/auroramesh/internal/mesh/pace"
	"github.com/auroramesh/auroramesh/internal/recovery"
	"github.com/auroramesh/auroramesh/internal/recovery/restriction"
	"github.com/auroramesh/auroramesh/internal/sharing/audience"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/deliverydb"
	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

const (
	// recentPeriod is the period that the frequent reconciliations cover.
	recentPeriod = 2 * time.Hour
	// fullInterval is the time between two reconciliations of the whole backfill period.
	fullInterval = 10 * time.Minute
	// settleTime is the minimum age of the alerts that are reconciled. Newer alerts may still be on their way.
	settleTime = 10 * time.Second
	// runTimeout limits a reconciliation with all peers.
	runTimeout = 5 * time.Minute
	// New peers that appear within seenLinger are reconciled together, at most seenBatch at a time.
	seenBatch  = 500
	seenLinger = 100 * time.Millisecond
)

// Config contains the settings of the function.
type Config struct {
	Gate     federation.Gate // for peers without a gate of their own
	Interval time.Duration   // between two frequent reconciliations
	Backfill time.Duration   // period of a full reconciliation
	CAFile   string          // verifies the roster; empty without an authority
}

// New returns the reconcile function for the site to which bus is connected.
func New(c Config, st *store.Store, bus *function.Bus, reg prometheus.Registerer, log *slog.Logger,
	now func() time.Time) function.Function {
	r := reconciler{Config: c, store: tablesOf(st), bus: bus, log: log, now: now, keptTokens: new(sync.Map),
		restrictions: restriction.New(st, bus, true, now), recovery: recovery.New(st, bus, log, now),
		confirmed: &confirmed{}, recentRoutes: routecache.New(st.Routes, st.Peers),
		lost: &lostState{},
		resent: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "aurora_alerts_resent_total",
			Help: "Alerts that this site sent again, because they were missing at a peer."}, []string{"peer"}),
	}
	reg.MustRegister(r.resent)
	site := bus.Site().ID
	options := func(opts ...function.Option) []function.Option {
		return append(opts, function.Timeout(runTimeout), function.CancelOnStop())
	}
	return function.Function{
		Name:        ask.Reconcile,
		Description: "Compares the alerts that each peer has shared with those stored here, and requests the missing ones.",
		Triggers: []function.Trigger{
			function.OnDue(c.Interval, r.reconcileRecent, options(function.Named("recent"), function.Routine(),
				function.Woken(r.exchangeTokens, options(function.Lingering(100*time.Millisecond))...))...),
			function.Every(fullInterval, r.reconcileAll, options(function.Named("full"))...),
			function.OnBatch(subject.Event(site, federation.SiteSeen), r.onSitesSeen,
				options(function.Named("seen"), function.Batch(seenBatch, seenLinger))...),
			function.On(subject.Event(site, federation.LinkTransition), r.onLinkRecovered, options(function.Named("healed"))...),
			function.Reply(ask.ReconcileDigest(ask.AnyPeer), r.digest),
			function.Reply(ask.ReconcileCompare(ask.AnyPeer), r.compare),
			function.Reply(ask.ReconcileResend(ask.AnyPeer), r.resend),
			function.Reply(absence.Changes(ask.AnyPeer), r.listChanges),
			function.Reply(absence.Open(ask.AnyPeer), r.listOpen, function.Timeout(stepTimeout)),
			function.Reply(ask.ReconcileConclude(ask.AnyPeer), r.conclude),
			function.Reply(ask.ReconcileReturn(ask.AnyPeer), r.recoverAlerts),
			function.Reply(ask.ReconcileHeld(ask.AnyPeer), r.held),
			function.Reply(ask.ReconcileToken(ask.AnyPeer), r.keepToken),
			function.Every(c.Interval, r.reconcileLost, options(function.Named("lost"))...),
			function.OnBatch(subject.Event(site, federation.LinkTransition), r.onLinksChanged,
				options(function.Named("links"), function.Batch(seenBatch, seenLinger))...),
			function.Reply(lostsite.Digests(ask.AnyPeer), r.signedDigests, function.Timeout(holderTimeout)),
			function.Reply(lostsite.List(ask.AnyPeer), r.listSigned),
			function.Reply(lostsite.Fetch(ask.AnyPeer), r.fetchSigned, function.Timeout(holderTimeout)),
		},
		Checks: []function.Check{{Part: "database", Run: st.Ready}},
	}
}

type reconciler struct {
	Config
	store  tables
	bus    *function.Bus
	resent *prometheus.CounterVec
	log    *slog.Logger
	now    func() time.Time

	restrictions restriction.Copy
	recovery     recovery.Site
	confirmed    *confirmed
	recentRoutes routecache.Read
	lost         *lostState
	keptTokens   *sync.Map // by peer, the token that it has last confirmed
}

// backfillStart returns the start of the period that a full reconciliation covers.
func (r reconciler) backfillStart() time.Time {
	return r.now().UTC().Add(-r.Backfill).Truncate(time.Hour)
}

// onSitesSeen reconciles with peers that were seen for the first time.
func (r reconciler) onSitesSeen(ctx context.Context, events []function.Received[federation.Event]) error {
	seen := map[federation.SiteID]bool{}
	for _, e := range events {
		seen[e.Value.SiteID] = true
	}
	return r.reconcileEach(ctx, func(o origin) (time.Time, bool) { return r.backfillStart(), seen[o.id] })
}

// onLinkRecovered reconciles with the peer at the other end of the link. It does nothing if the primary forwards the
// alerts of this peer, because these alerts did not depend on the link. After a short interruption, the pulls
// suffice. The site pauses before each peer, because a fault of the hub affects the links of all pairs.
func (r reconciler) onLinkRecovered(ctx context.Context, e federation.Event) error {
	if e.Transition == nil || e.Transition.To != string(federation.Healthy) {
		return nil
	}
	if err := r.wakeIfUnconfirmed(ctx); err != nil {
		return err
	}
	routes, err := r.recentRoutes(ctx, r.bus.Site()) // all links can recover at once
	all := r.originsOf(routes)
	i := slices.IndexFunc(all, func(o origin) bool { return o.link == e.Transition.ID && !o.relayed() })
	if err != nil || i < 0 {
		return err
	}
	links, err := r.store.LinksTo(ctx, r.bus.Site().ID, []federation.SiteID{all[i].id})
	if err != nil || len(links) == 0 || wasBrief(links[0], *e.Transition) {
		return err
	}
	last, err := r.store.LastReconciliation(ctx, all[i].id, federation.Inbound)
	isDone := last.Until.After(e.Transition.At) && !last.From.After(r.backfillStart())
	if err != nil || isDone || backoff.Sleep(ctx, backoff.Jitter(2*pace.Pause(all[i].peers))) != nil {
		return err
	}
	return r.reconcile(ctx, all[i], r.backfillStart())
}

// wasBrief reports whether a link has returned before its peer counted as absent.
func wasBrief(l federation.Link, returned federation.Transition) bool {
	return audience.UntilAbsent(l, returned.At) > 0
}

// reconcileAll reconciles the whole backfill period with each peer from which this site pulls.
func (r reconciler) reconcileAll(ctx context.Context) error {
	start := r.backfillStart()
	if err := r.store.ForgetResends(ctx, start); err != nil {
		return err
	}
	return r.reconcileEach(ctx, func(o origin) (time.Time, bool) { return start, !o.relayed() })
}

// reconcileRecent reconciles the last hours. If the last reconciliation with a peer found missing alerts, the next one
// covers at least the same period, until nothing is missing. In relay mode it skips peers that have shared nothing
// since the last reconciliation, and reconciles the whole backfill period once per fullInterval, at a different time
// for each peer. After an absence, and each time after the database went back, it reconciles that period too.
func (r reconciler) reconcileRecent(ctx context.Context) error {
	results, err := r.store.Reconciliations(ctx)
	if err != nil {
		return err
	}
	recovered, err := r.recovery.Last(ctx)
	if err != nil {
		return err
	}
	now, start := r.now().UTC(), r.backfillStart()
	err = r.reconcileEach(ctx, func(o origin) (time.Time, bool) {
		last, found := results[deliverydb.PeerDirection{Peer: o.id, Direction: federation.Inbound}]
		missing := found && last.Lost+last.Pending > 0
		switch {
		case recovered.IsOpen(), found && last.At.Before(now.Add(-recentPeriod)),
			!found && now.Sub(o.joinedAt) > settleTime, // the first one has failed
			o.relayed() && (!found || r.fullTurn(o.id, now) != r.fullTurn(o.id, last.At)):
			return start, true
		case o.relayed() && !missing && last.Until.After(o.sharedAt), r.canRest(o, last, now):
			return time.Time{}, false
		case missing && last.From.Before(now.Add(-recentPeriod)):
			return later(last.From, start), true
		}
		from := later(now.Add(-recentPeriod), start)
		return from, !r.check(ctx, o, from, last)
	})
	if ctx.Err() != nil { // the function stops
		return err
	}
	return errors.Join(err, r.storeConfirmed(ctx))
}

// fullTurn returns the number of the interval that contains the given time. The intervals have the length fullInterval
// and start at a different time for each origin. In each interval, the site reconciles the whole backfill period with
// the origin once.
func (r reconciler) fullTurn(o federation.SiteID, at time.Time) int64 {
	return federation.Turn(at, fullInterval, federation.Shift(r.bus.Site().ID, o, fullInterval))
}

// origin is a peer whose alerts this site reconciles.
type origin struct {
	id   federation.SiteID
	link string // ID of the link between this site and the peer
	// primary is the site that forwards the alerts of the peer. It is empty if this site pulls them from the peer.
	primary federation.SiteID
	// sharedAt is the time at which the newest shared alert of the peer was raised, according to its last heartbeat.
	sharedAt time.Time
	joinedAt time.Time // since when this site knows the peer
	ownJoin  time.Time // since when it knows any peer
	peers    int       // of this site
}

func (o origin) relayed() bool { return o.primary != "" }

// origins returns all peers, with the site that forwards their alerts.
func (r reconciler) origins(ctx context.Context) ([]origin, error) {
	routes, err := r.store.Routes(ctx, r.bus.Site())
	return r.originsOf(routes), err
}

func (r reconciler) originsOf(routes meshdb.Routes) []origin {
	own := r.bus.Site().ID
	var all []origin
	ownJoin := r.ownJoin(routes.Sites)
	for _, s := range routes.Sites {
		if s.ID == own {
			continue
		}
		o := origin{id: s.ID, link: federation.LinkID(own, s.ID), sharedAt: s.SharedAt}
		if routes.From[s.ID] {
			o.primary = routes.Primary
		}
		o.peers, o.joinedAt, o.ownJoin = len(routes.Sites)-1, s.FirstSeenAt, ownJoin
		all = append(all, o)
	}
	return all
}

// reconcileEach reconciles with each peer for which due returns true. due also returns the start of the period to
// reconcile.
func (r reconciler) reconcileEach(ctx context.Context, due func(origin) (time.Time, bool)) error {
	all, err := r.origins(ctx)
	if err != nil {
		return err
	}
	var errs []error
	for _, o := range all {
		if from, ok := due(o); ok {
			errs = append(errs, r.reconcile(ctx, o, from))
		}
	}
	return errors.Join(errs...)
}

func later(a, b time.Time) time.Time {
	if a.Before(b) {
		return b
	}
	return a
}
