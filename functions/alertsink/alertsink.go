// Package alertsink stores the alerts that the peers share with this site.
//
// It pulls from the alert stream of every known peer, across the leafnode. Each batch takes these steps:
//
//  1. The trigger verifies that the origin signed each alert. If not, the alert becomes a dead letter.
//  2. storeBatch drops alerts that this site raised itself (echoes), rejects those that its inbound gate for the origin
//     does not admit, and stores the others in one transaction. A version that is already stored (a replay) changes
//     nothing.
//  3. In relay mode, the sink of the primary adds to the same transaction the messages that forward the alerts to the
//     other peers, with the signature of their origin.
//  4. After the commit, the trigger acknowledges the batch to the peer.
//
// The primary and the standby also store the signed messages, and other sites the signed retractions. While an origin
// is away, the function reconcile fetches the missing ones from there: see late.go.
package alertsink

import (
	"context"
	"encoding/json"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/functions/internal/peerchange"
	"github.com/auroramesh/auroramesh/internal/kit/natsprivate"
	"github.com/auroramesh/auroramesh/internal/mesh/lostsite"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/deliverydb"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

const (
	// rescanInterval is the time after which the routes are read even without a report of a change.
	rescanInterval = 10 * time.Second
	// maxBatch is the maximum number of alerts that are stored together.
	maxBatch = 2 * maxHalf
	// maxBatchWait is the maximum time that an incomplete batch waits for alerts that are still pending at the origin.
	maxBatchWait = 50 * time.Millisecond
	// calmAfter is the time without a link change after which the sink polls its peers less often.
	calmAfter = 30 * time.Second
)

// New returns the alertsink function for the site to which bus is connected.
func New(st *store.Store, bus *function.Bus, reg prometheus.Registerer, log *slog.Logger,
	now func() time.Time) function.Function {
	s := sink{store: tablesOf(st), bus: bus, log: log, now: now, splitting: make(chan struct{}, maxSplitting),
		received: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "aurora_alerts_received_total",
			Help: "Alerts received from a peer, by outcome: stored, updated (newer version of a stored alert), " +
				"replay (already stored), refused (rejected by the inbound gate for this peer) or echo (raised at this site)."},
			[]string{"origin", "outcome"}),
	}
	reg.MustRegister(s.received)
	site := bus.Site().ID
	return function.Function{
		Name:        "alertsink",
		Description: "Pulls the alerts that the peers share and stores each new version once.",
		Triggers: []function.Trigger{
			function.ConsumeEach(s.sources, rescanInterval, s.receive,
				function.Named("alerts"), function.Batch(maxBatch, maxBatchWait), function.VerifiedOrigin(),
				function.OnDeadLetter(s.recordDeadLetter),
				function.Calm(calmAfter, isLinkChange, subject.Connected, subject.Disconnected,
					subject.Event(site, federation.LinkTransition)),
				function.ConfirmedByGossip(), function.AsFallback(),
				function.Relisted(subject.Event(site, federation.SiteSeen), peerchange.RoutesSubject(site))),
			function.Reply(lostsite.Receive, s.receiveLate),
		},
		Checks: []function.Check{{Part: "database", Run: st.Ready}},
	}
}

type sink struct {
	store     tables
	bus       *function.Bus
	log       *slog.Logger
	received  *prometheus.CounterVec
	now       func() time.Time
	splitting chan struct{} // holds one value for each batch that is being stored in halves
}

// sources lists the consumers that the peers have created for this site, one per lane and peer.
func (s sink) sources(ctx context.Context) ([]function.Source, error) {
	routes, err := s.store.Routes(ctx, s.bus.Site())
	if err != nil {
		return nil, err
	}
	var sources []function.Source
	for _, peer := range routes.PullsFrom() {
		for _, lane := range subject.AlertConsumers(s.bus.Site().ID) {
			sources = append(sources, function.Source{Site: peer, Stream: subject.AlertStream(peer), Consumer: lane.Consumer})
		}
	}
	return sources, nil
}

// isLinkChange reports whether a message means that a link between sites has changed. A pending pull request to a
// consumer may then be lost. Messages about leafnodes count, messages about client connections do not.
func isLinkChange(subj string, data []byte) bool {
	if subj != subject.Connected && subj != subject.Disconnected {
		return true
	}
	var event struct {
		Client struct {
			Kind string `json:"kind"`
		} `json:"client"`
	}
	return json.Unmarshal(data, &event) != nil || event.Client.Kind == natsprivate.Leafnode
}

// recordDeadLetter records that a version of an alert is a dead letter, so that reconciliation does not fetch it again
// while the dead letter exists. It ignores a payload that does not identify an alert of the site that wrote the
// message.
func (s sink) recordDeadLetter(ctx context.Context, payload []byte, reason error) error {
	var alert struct {
		OriginSite federation.SiteID `json:"origin_site"`
		OriginID   string            `json:"origin_alert_id"`
		Version    int               `json:"alert_version"`
		RaisedAt   time.Time         `json:"raised_at"`
	}
	origin := function.OriginOf(ctx)
	if json.Unmarshal(payload, &alert) != nil || alert.OriginSite != origin ||
		(ask.AlertID{ID: alert.OriginID}).Validate() != nil || alert.Version < 0 || alert.Version > federation.MaxVersion ||
		alert.RaisedAt.Year() < 1970 || alert.RaisedAt.Year() > 9999 {
		return nil
	}
	return s.store.SaveRejectedAlerts(ctx, deliverydb.RejectedAlert{
		OriginSite: origin, OriginID: alert.OriginID, Version: max(alert.Version, 1), RaisedAt: alert.RaisedAt, At: s.now(),
		Rule: deliverydb.RuleDeadLetter, Reason: fault.Of(reason).Message,
	})
}
