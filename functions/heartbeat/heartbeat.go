// Package heartbeat publishes the state of this site to its peers (gossip) once per interval, and updates the site's
// own row in the database. It records the problems and the downtime of the site for the shift report.
//
// Other functions report news to it, and it decides whether and when they cause an extra heartbeat. When the last
// function of the site stops, heartbeat announces the shutdown. It also exchanges the lists of running functions with
// the peers, on request.
package heartbeat

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/auroramesh/auroramesh/functions/internal/peerchange"
	"github.com/auroramesh/auroramesh/functions/internal/uplink"
	"github.com/auroramesh/auroramesh/internal/mesh/pace"
	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

const (
	// newestSharedWindow limits the age of the alert that the gossip announces in SharedAt. Peers find missing older
	// alerts with their periodic reconciliation.
	newestSharedWindow = time.Hour
	// workTimeout limits the time by which the other work can delay a heartbeat.
	workTimeout = 7 * time.Second
	// healthTimeout limits each health request that heartbeat sends to the other functions when it stops. A function that
	// does not answer in this time counts as running, so a busy NATS server needs enough time to report that none runs.
	healthTimeout = 3 * time.Second
)

// New returns the heartbeat function for the site to which bus is connected. If federated is false, heartbeat publishes
// nothing and only writes to the database of the site. functions are the names of all functions of the site, and gate
// is its default outbound gate. closing has the fields of the heartbeat that say whose closures count.
func New(interval time.Duration, federated bool, functions []string, gate federation.Gate,
	closing federation.SharingState, t federation.Thresholds, st *store.Store, bus *function.Bus,
	now func() time.Time) function.Function {
	h := heartbeat{
		interval: interval, federated: federated, functions: functions, gate: gate, closing: closing, thresholds: t,
		store: tablesOf(st), bus: bus, now: now, sending: &sending{startedAt: time.Now()},
	}
	triggers := []function.Trigger{
		function.OnDue(interval, h.beat, function.Named("beat"),
			function.Woken(pace.Rounds(now, h.extraBeat), function.CancelOnStop()),
			// The report of a hub does not wait for the pause after other news.
			function.Woken(pace.Rounds(now, h.extraBeat), function.Named(peerchange.ReachTrigger), function.CancelOnStop())),
		h.onReceivers(peerchange.Trigger, h.informLater),
		h.onReceivers(peerchange.InformTrigger, h.inform),
		function.Reply(ask.SetAgents, h.setAgents, function.Parallel(1)),
	}
	if federated {
		triggers = append(triggers, function.Reply(ask.FunctionsAtPeer, h.askPeer),
			function.Reply(ask.PeerFunctions(ask.AnyPeer), h.listForPeer, function.Parallel(1)),
			function.On(subject.Elected(subject.AlertStream(bus.Site().ID), "*"), h.onElected, function.Named("elected")),
			function.Background(h.announceStart, function.Named("start")))
	}
	return function.Function{
		Name:        ask.Heartbeat,
		Description: "Publishes the state of this site to its peers once per interval.",
		Triggers:    triggers,
		Checks:      []function.Check{{Part: "database", Run: st.Ready}},
		OnStop:      h.announceShutdown,
	}
}

type heartbeat struct {
	interval   time.Duration
	federated  bool
	functions  []string
	gate       federation.Gate
	closing    federation.SharingState
	thresholds federation.Thresholds
	store      tables
	bus        *function.Bus
	now        func() time.Time
	sending    *sending
}

// sending is the state of a replica. Its lock keeps a scheduled and an extra heartbeat from overlapping. The one with
// the earlier time could get the higher number, and would replace the newer one at the peers.
type sending struct {
	sync.Mutex
	startedAt time.Time
	// announcedAfter is the number of the last heartbeat before [heartbeat.announceReadOnly].
	announcedAfter int64
	toAll          atomic.Int64 // counts the heartbeats for all peers
	problems       problems.Watch
	last           federation.Gossip // has the state that is repeated if it cannot be read
}

// beat records a heartbeat in the site's own database row and publishes the gossip of the site.
func (h heartbeat) beat(ctx context.Context) error {
	h.sending.toAll.Add(1)
	return h.beatOn(ctx, subject.Health(h.bus.Site().ID))
}

// beatOn is [heartbeat.beat] for the given subjects.
func (h heartbeat) beatOn(ctx context.Context, subjects ...string) error {
	h.sending.Lock()
	defer h.sending.Unlock()
	own, now := h.bus.Site(), h.now().UTC()
	before, err := h.store.OwnSite(ctx, own.ID)
	if err != nil {
		return err
	}
	site, err := h.store.RecordOwnHeartbeat(ctx, own, now)
	if err != nil {
		return errors.Join(err, h.announceReadOnly(ctx, before, now))
	}
	found, isKnown := h.readProblems(ctx, true)
	if h.federated {
		g := h.newGossip(site, now)
		g.Problems = h.ownKinds(found)
		err = h.publish(ctx, g, before, subjects)
	}
	if isKnown { // the report has the faults of links from their history
		err = errors.Join(err, h.store.RecordProblems(ctx, slices.DeleteFunc(found, problems.IsOfLink), now))
	}
	return errors.Join(err, h.recordDowntime(ctx, before.LastHeartbeatAt, now))
}

// publish completes the gossip as far as it can, and publishes it in any case. before is the site at its previous
// heartbeat.
func (h heartbeat) publish(ctx context.Context, g federation.Gossip, before federation.Site, subjects []string) error {
	work, cancel := context.WithTimeout(ctx, workTimeout)
	defer cancel()
	err := function.CatchPanic(func() error {
		routes, gates, err := h.routesAndGates(work)
		if err != nil {
			return err
		}
		links, errLinks := h.store.Links(work)
		if errLinks == nil {
			errLinks = errors.Join(h.addViews(work, &g, links, before.HeartbeatSentAt, routes.To),
				h.addReach(work, &g, links, routes))
		}
		g.Pulls = h.pulls(work, routes)
		err = errors.Join(errLinks, h.store.StateAudiences(work, g.SiteID, gates, routes.Sites, g.SentAt, h.bus.SignEntry),
			h.addState(work, &g, routes, gates))
		if g.Roster != nil && g.Roster.ID != "" { // only the hubs of an authority have their names in certificates
			err = errors.Join(err, h.updateHub(work, &g))
		}
		return err
	})
	if last := h.sending.last; err != nil { // the peers would otherwise delete the state that they have
		if g.Sharing == nil {
			g.Sharing, g.PassesFor = last.Sharing, last.PassesFor
		}
		g.Roster, g.Policy = cmp.Or(g.Roster, last.Roster), cmp.Or(g.Policy, last.Policy)
		g.LogPosition = cmp.Or(g.LogPosition, last.LogPosition)
	}
	h.sending.last = g
	for _, subj := range subjects {
		err = errors.Join(err, h.bus.Publish(ctx, subj, g))
	}
	return err
}

func (h heartbeat) routesAndGates(ctx context.Context) (routes meshdb.Routes, gates federation.Gates, err error) {
	if routes, err = h.store.Routes(ctx, h.bus.Site()); err == nil {
		gates, err = h.store.Gates(ctx, h.bus.Site().ID, federation.Outbound, h.gate)
	}
	return routes, gates, err
}

// addState adds each part of the stored state that it can read to the gossip. It does not write to the database.
func (h heartbeat) addState(ctx context.Context, g *federation.Gossip, routes meshdb.Routes,
	gates federation.Gates) (err error) {
	// Peers that are not listed continue to exchange alerts directly.
	g.PassesFor = routes.ForwardsFor[:min(len(routes.ForwardsFor), federation.MaxPassesFor)]
	g.Sharing = new(h.closing)
	g.Sharing.Hold = gates.Default.Hold
	roster, errRoster := h.store.RosterState(ctx)
	if errRoster == nil {
		g.Roster = &roster
	}
	position, errLog := h.store.LogPosition(ctx)
	if errLog == nil {
		g.LogPosition = &position
	}
	policy, errPolicy := h.store.Policy(ctx)
	if errPolicy == nil {
		g.Policy = new(policy.State(h.store.Publisher(), gates))
	}
	statement, errStatement := h.store.StatementSince(ctx, g.SiteID, g.SentAt.Add(-h.interval-time.Second))
	g.Statement = statement
	if g.Exchange == federation.ExchangeHub {
		g.SharedAt, err = h.store.NewestShared(ctx, g.SentAt.Add(-newestSharedWindow), gates.Default.Severities())
	}
	return errors.Join(errRoster, errLog, errPolicy, errStatement, err)
}

// updateHub stores the hub of the site, and names it in the gossip. Without a connection, the last hub stays.
func (h heartbeat) updateHub(ctx context.Context, g *federation.Gossip) error {
	link, err := uplink.Read(ctx, h.bus.Conn())
	if link.Hub == "" || link.Hub == g.Hub {
		return err
	}
	g.Hub = link.Hub
	return errors.Join(h.store.SetHub(ctx, g.SiteID, g.Hub), peerchange.ReportHub(h.bus), peerchange.Report(h.bus))
}

func (h heartbeat) newGossip(site federation.Site, at time.Time) federation.Gossip {
	own := h.bus.Site()
	return federation.Gossip{
		Version: federation.GossipVersion, SiteID: own.ID, SiteName: own.Name, Tier: own.Tier,
		SoftwareVersion: own.Version, SentAt: at, IntervalSeconds: int(h.interval / time.Second),
		Number: site.Heartbeats, AgentsTotal: site.AgentsTotal, AgentsOnline: site.AgentsOnline, Exchange: own.Exchange,
		Hub: site.Hub, Reach: &federation.Reach{},
	}
}

// announceShutdown informs the peers that this site stops, unless another function of the site is still running.
// Without this message, the peers would notice it only after several missing heartbeats.
func (h heartbeat) announceShutdown(ctx context.Context) error {
	if !h.federated || h.anyFunctionRuns(ctx) {
		return nil
	}
	site, err := h.store.OwnSite(ctx, h.bus.Site().ID)
	if err != nil {
		return err
	}
	if site.ID == "" { // there was no heartbeat, so no peer knows the site
		return nil
	}
	g := h.newGossip(site, h.now().UTC())
	g.Leaving = true
	g.Number++
	return h.bus.Publish(ctx, subject.Health(site.ID), g)
}

// anyFunctionRuns reports whether a replica of any function of this site may be running, in any process.
func (h heartbeat) anyFunctionRuns(ctx context.Context) bool {
	for _, name := range h.functions {
		ctx, cancel := context.WithTimeout(ctx, healthTimeout)
		_, err := function.Ask(ctx, h.bus, h.bus.Site().ID, function.HealthEndpoint(name), struct{}{})
		cancel()
		if !fault.Is(err, fault.Unavailable) {
			return true
		}
	}
	return false
}

func (h heartbeat) setAgents(ctx context.Context, a federation.Agents) (federation.Site, error) {
	return h.store.SetAgents(ctx, h.bus.Site(), a, h.now())
}
