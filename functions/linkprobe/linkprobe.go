// Package linkprobe measures the links of a site.
//
// It sends an echo to every peer once a second, and records the round-trip time or the loss. So a silent link shows
// within seconds, long before a heartbeat is late, and a disconnected peer can be distinguished from a slow one. A link
// that carries no alerts, because the primary forwards them, gets one echo per heartbeat interval. So does a link
// between two sites of one hub; see hub.go. Among more than ten sites, these links take turns while they are healthy;
// see turns.go. A site with thousands of peers sends less often.
//
// An overloaded site loses echoes although its links work. So each round also sends an echo to the own site, and losses
// do not count if that one is late.
//
// When the server reports that a leafnode connected or disconnected, the function immediately sends echoes to the peers
// that may be affected. The report alone proves nothing about a peer, because most peers are behind the primary.
//
// The function also answers the echoes of the peers.
package linkprobe

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/functions/internal/peerchange"
	"github.com/auroramesh/auroramesh/functions/internal/routecache"
	"github.com/auroramesh/auroramesh/internal/mesh/pace"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

const (
	// interval is the time between two echoes on a link that carries alerts.
	interval = federation.EchoEvery
	// maxRate is the maximum number of echoes per second. If there are too many peers for this rate, the interval is
	// longer.
	maxRate = 2000
	// roundTimeout limits one round of echoes. Peers whose echo was lost get another one in a second round.
	roundTimeout = 4 * time.Second
)

// New returns the linkprobe function for the site to which bus is connected. relayedInterval is the time between two
// echoes on a link that carries no alerts.
func New(relayedInterval time.Duration, t federation.Thresholds, st *store.Store, bus *function.Bus,
	reg prometheus.Registerer, log *slog.Logger, now func() time.Time) function.Function {
	p := prober{relayedInterval: relayedInterval, thresholds: t, store: st.MeshTables, bus: bus, log: log, now: now,
		routes: routecache.New(st.Routes, st.Peers), lastFullRound: new(atomic.Int64),
		following: new(sync.Mutex), rest: new(atomic.Pointer[rest]), isStarved: bus.IsOverloaded,
		buffer: &buffer{}, links: &slowLinks{late: map[federation.SiteID]federation.Echo{}},
		echoes: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "aurora_link_echoes_total",
			Help: "Echoes sent to a peer by outcome: answered, lost (no answer within 0.8 s, or 3 s on a slow link), " +
				"unjudged (lost while this site was overloaded, which says nothing about the link), disconnected (the peer " +
				"is unreachable) or forbidden (the local server does not permit the echo)."},
			[]string{"peer", "outcome"}),
		trips: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "aurora_link_echo_seconds", Help: "Round-trip times of the echoes to a peer.",
			Buckets: []float64{.0005, .001, .0025, .005, .01, .02, .04, .08, .16, .32, .64, 1, 2, 3},
		}, []string{"peer"}),
	}
	reg.MustRegister(p.echoes, p.trips)
	reports := func(name string, pause time.Duration) []function.Option {
		return []function.Option{function.Named(name), function.Batch(reportBatch, pause), function.CancelOnStop()}
	}
	return function.Function{
		Name:        "linkprobe",
		Description: "Measures the round-trip time to every peer and answers the echoes of the peers.",
		Triggers: []function.Trigger{
			function.OnDue(interval, p.probe, function.Named("probe"), function.Timeout(2*roundTimeout),
				function.Woken(pace.Rounds(now, p.recheck), function.CancelOnStop()),
				function.Woken(p.followHub, function.Named(peerchange.HubTrigger), function.CancelOnStop())),
			function.OnBatch(subject.Disconnected, p.onDisconnected, reports("cut", 0)...),
			function.OnBatch(subject.Connected, p.onConnected, reports("joined", 0)...),
			function.On(subject.Refused, p.publishRejected, function.Named("refused")),
			function.OnBatch(subject.AllRefused, p.recordRejected, reports("told", recheckPause)...),
			function.Reply(ask.Echo, p.echo, function.Parallel(2), function.OncePerServer()),
		},
		Checks: []function.Check{{Part: "database", Run: st.Ready}},
	}
}

type prober struct {
	relayedInterval time.Duration
	thresholds      federation.Thresholds
	store           store.MeshTables
	routes          routecache.Read
	lastFullRound   *atomic.Int64 // Unix time in milliseconds; see candidates
	following       *sync.Mutex   // held by followHub
	rest            *atomic.Pointer[rest]
	links           *slowLinks
	buffer          *buffer
	bus             *function.Bus
	echoes          *prometheus.CounterVec
	trips           *prometheus.HistogramVec
	log             *slog.Logger
	now             func() time.Time
	isStarved       func() bool
}

func (p prober) echo(context.Context, ask.None) (federation.EchoReply, error) {
	return federation.EchoReply{At: p.now().UTC(), Server: function.ServerName(p.bus.Conn())}, nil
}

// probe sends an echo to each peer that is due. If an echo is lost although the link is known to work, it immediately
// sends a second echo to that peer.
func (p prober) probe(ctx context.Context) error {
	due, s, err := p.dueOrResting(ctx)
	send := func(ctx context.Context, peer federation.SiteID) (federation.Echo, bool) {
		return p.sendRegular(ctx, peer, s.peers(), s.behind[peer] && s.hubReports() && !s.link.Probe.ServerAnswers)
	}
	for err == nil && len(due) > 0 {
		due, err = p.runRound(ctx, s, due, send)
	}
	return err
}

// runRound sends one echo to each of the given peers and records the results. It returns the peers whose echo was lost
// although the link is known to work, with their intervals.
func (p prober) runRound(ctx context.Context, s star, due map[federation.SiteID]time.Duration, send sender) (
	retry map[federation.SiteID]time.Duration, err error) {
	overloaded := make(chan bool, 1)
	go func() { overloaded <- p.overloaded(ctx) }()
	results := p.sendAll(ctx, slices.Sorted(maps.Keys(due)), send)
	p.addLate(results)
	ignoreLosses, isHubLost := <-overloaded, s.explainsLosses(results)
	for peer, e := range results {
		if ignoreLosses && e.Outcome == federation.Lost {
			p.echoes.WithLabelValues(string(peer), unjudged).Inc()
			delete(results, peer)
			continue
		}
		e.Every = due[peer]
		e.IsExplained = isHubLost && s.behind[peer] && (e.Outcome == federation.Lost || e.Outcome == federation.Disconnected)
		if e.IsExplained { // it says nothing about the peer, so it does not use up the turn of the link
			e.Every = min(e.Every, p.relayedInterval)
		}
		results[peer] = e
	}
	doubted, err := p.record(ctx, results)
	retry = map[federation.SiteID]time.Duration{}
	for peer, e := range results {
		if e.Outcome != federation.Lost || e.IsExplained || !doubted[federation.LinkID(p.bus.Site().ID, peer)] {
			continue
		}
		if !s.behind[peer] {
			retry[peer] = due[peer]
		} else if len(retry) <= maxChecks {
			retry[peer], retry[s.hub] = interval, interval
		}
	}
	return retry, err
}
