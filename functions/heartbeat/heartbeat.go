// Package heartbeat publishes the state of this site to its peers (gossip) once per interval, and updates the site's
// own row in the database. Package gossip has the topics of a heartbeat, and package extrabeat decides when news cause
// one before it is due.
package heartbeat

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/auroramesh/auroramesh/functions/internal/extrabeat"
	"github.com/auroramesh/auroramesh/functions/internal/functionlist"
	"github.com/auroramesh/auroramesh/functions/internal/gossip"
	"github.com/auroramesh/auroramesh/functions/internal/problemlist"
	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// Config has the settings of the site.
type Config = gossip.Config

// New returns the heartbeat function for the site to which bus is connected. If federated is false, heartbeat publishes
// nothing and only writes to the database of the site. functions are the names of all functions of the site.
func New(c Config, federated bool, functions []string, st *store.Store, bus *function.Bus,
	now func() time.Time) function.Function {
	h := &heartbeat{
		federated: federated, store: st.MeshTables, bus: bus, now: now,
		topics:    gossip.New(c, st, bus, now),
		problems:  problemlist.NewRecorder(st.MeshTables, bus, c.Thresholds.Degraded),
		functions: functionlist.BuiltIn{Bus: bus, Names: functions},
	}
	extra := &extrabeat.Sender{
		Store: st.MeshTables, Bus: bus, Interval: c.Interval, Beat: h.beat, Timeout: gossip.MaxDelay,
		BeatToAll: h.beatToAll, SentToAll: h.sentToAll.Load,
	}
	triggers := []function.Trigger{
		function.OnDue(c.Interval, h.beatToAll, function.Named("beat"), // all handlers of extra send extra heartbeats
			function.Woken(extra.Paced(now), function.CancelOnStop()),
			function.Woken(extra.Paced(now), function.Named(extrabeat.ReachTrigger), function.CancelOnStop())),
		extra.OnRequests(extrabeat.SpreadTrigger, extra.InformLater),
		extra.OnRequests(extrabeat.InformTrigger, extra.Inform),
		function.Reply(ask.SetAgents, h.setAgents, function.Parallel(1)),
	}
	if federated {
		elected := subject.Elected(subject.AlertStream(bus.Site().ID), "*")
		triggers = append(triggers,
			function.Reply(ask.FunctionsAtPeer, h.functions.AskPeer),
			function.Reply(ask.PeerFunctions(ask.AnyPeer), h.functions.ListForPeer, function.Parallel(1)),
			function.On(elected, extra.OnElected, function.Named("elected")),
			function.Background(extra.AnnounceStart, function.Named("start")))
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
	federated bool
	store     store.MeshTables
	bus       *function.Bus
	now       func() time.Time
	topics    gossip.Site
	functions functionlist.BuiltIn
	sentToAll atomic.Int64

	// mu keeps a scheduled and an extra heartbeat from overlapping. The one with the earlier time could get the higher
	// number, and would replace the newer one at the peers.
	mu       sync.Mutex
	problems *problemlist.Recorder
	last     federation.Gossip // has the state that is repeated if it cannot be read
	// announcedAfter is the number of the last heartbeat before [heartbeat.announceReadOnly].
	announcedAfter int64
}

// beatToAll sends a heartbeat to all peers.
func (h *heartbeat) beatToAll(ctx context.Context) error {
	h.sentToAll.Add(1)
	return h.beat(ctx, subject.Health(h.bus.Site().ID))
}

// beat records a heartbeat in the site's own row, fills it and publishes it on the subjects. It then records the
// problems of the site for the shift report.
func (h *heartbeat) beat(ctx context.Context, subjects ...string) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	own, now := h.bus.Site(), h.now().UTC()
	before, err := h.store.OwnSite(ctx, own.ID)
	if err != nil {
		return err
	}
	site, err := h.store.RecordOwnHeartbeat(ctx, own, now)
	if err != nil {
		return errors.Join(err, h.announceReadOnly(ctx, before, now))
	}
	found := h.problems.Read(ctx, true) // an older list will do
	if h.federated {
		g := h.topics.Begin(site, now)
		g.Problems = found.Kinds
		err = h.topics.Fill(ctx, &g, h.last, before.HeartbeatSentAt)
		h.last = g
		for _, subj := range subjects { // also if a topic is missing
			err = errors.Join(err, h.bus.Publish(ctx, subj, g))
		}
	}
	return errors.Join(err, h.problems.Record(ctx, found, before.LastHeartbeatAt, now))
}

// announceReadOnly sends one last heartbeat if the database accepts no writes, so that the peers know why no further
// one comes. With more heartbeats, they would regard the site as working.
func (h *heartbeat) announceReadOnly(ctx context.Context, site federation.Site, now time.Time) error {
	isKnownToPeers := h.federated && site.ID != ""
	if !isKnownToPeers || h.announcedAfter == site.Heartbeats {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second) // a lock has used up the time
	defer cancel()
	g := h.topics.Begin(site, now)
	g.Problems = h.problems.Read(ctx, false).Kinds
	if !slices.Contains(g.Problems, problems.Database) {
		return nil
	}
	if err := h.topics.FillStored(ctx, &g); err != nil {
		return err
	}
	h.announcedAfter = site.Heartbeats
	return h.bus.Publish(ctx, subject.Health(site.ID), g)
}

// announceShutdown informs the peers that this site stops, unless another function of the site is still running.
// Without this message, the peers would notice it only after several missing heartbeats.
func (h *heartbeat) announceShutdown(ctx context.Context) error {
	if !h.federated || h.functions.AnyRuns(ctx) {
		return nil
	}
	site, err := h.store.OwnSite(ctx, h.bus.Site().ID)
	if err != nil {
		return err
	}
	if site.ID == "" { // there was no heartbeat, so no peer knows the site
		return nil
	}
	g := h.topics.Begin(site, h.now().UTC())
	g.Leaving = true
	g.Number++
	return h.bus.Publish(ctx, subject.Health(site.ID), g)
}

func (h *heartbeat) setAgents(ctx context.Context, a federation.Agents) (federation.Site, error) {
	return h.store.SetAgents(ctx, h.bus.Site(), a, h.now())
}
