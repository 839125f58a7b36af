// Package alertintake stores new alerts and applies changes to alerts.
//
// It validates a record and creates an alert from it. If the record belongs to an existing alert, it only increases the
// count of that alert. In the same transaction it writes to the outbox the event for the console of this site and, if
// the sharing gates admit the alert, the messages for the peers. The function alertrelay publishes them after the
// commit. So a request never waits for the peers, and a crash loses nothing.
package alertintake

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"time"
	"uuid"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/functions/internal/owncall"
	"github.com/auroramesh/auroramesh/internal/mesh/pace"
	"github.com/auroramesh/auroramesh/internal/sharing/audience"
	"github.com/auroramesh/auroramesh/internal/sharing/outbox"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/intake"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// maxDue is the maximum number of alerts that shareDue shares in one transaction.
const maxDue = 200

// New returns the alertintake function for the site to which bus is connected. gate is the outbound gate for peers
// without a gate of their own.
func New(gate federation.Gate, st *store.Store, bus *function.Bus, reg prometheus.Registerer, log *slog.Logger,
	now func() time.Time) function.Function {
	i := writer{gate: gate, store: tablesOf(st), bus: bus, log: log, now: now,
		decided: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "aurora_sharing_decisions_total",
			Help: "Decisions of the gates about new and changed alerts: admitted or kept (not shared), by peer and by " +
				"the rule that decided."},
			[]string{"peer", "decision", "rule"}),
		raised: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "aurora_alerts_raised_total",
			Help: "Alerts raised at this site, by severity and outcome: shared (with at least one peer), " +
				"kept (stored but not shared) or duplicate."},
			[]string{"severity", "outcome"}),
	}
	reg.MustRegister(i.raised, i.decided)
	return function.Function{
		Name:        "alertintake",
		Description: "Validates, deduplicates and stores new alerts, applies changes, and shares what the gates admit.",
		Triggers: []function.Trigger{
			function.Reply(ask.RaiseAlert, i.raise, function.Parallel(8)),
			function.Reply(ask.RaiseAlerts, i.raiseAll),
			function.Reply(ask.UpdateAlert, i.update),
			function.Reply(ask.UpdateAlerts, i.updateAll),
			function.Reply(ask.UpdateMatching, i.updateMatching),
			function.Reply(owncall.ApplyResult, i.applyResult, function.Parallel(2)),
			function.OnDue(pace.Idle, bus.UntilDone("alertintake", "share", i.shareDue), function.Named("share"),
				function.AsFallback()),
		},
		Checks: []function.Check{{Part: "database", Run: st.Ready}},
	}
}

type writer struct {
	gate    federation.Gate
	store   tables
	bus     *function.Bus
	raised  *prometheus.CounterVec
	decided *prometheus.CounterVec
	log     *slog.Logger
	now     func() time.Time
}

// raise stores one alert. It writes no audit record.
func (i writer) raise(ctx context.Context, alert federation.NewAlert) (ask.SingleRaiseResult, error) {
	r := i.storeValid(ctx, []ask.RaiseRequest{{Alert: alert}})[0]
	if r.err != nil {
		return ask.SingleRaiseResult{}, r.err
	}
	return ask.SingleRaiseResult{
		Alert: r.Alert, Created: r.Outcome == federation.Created, Outcome: r.Outcome, Unreadable: alert.IOCs.Unreadable,
	}, nil
}

// raiseAll stores several alerts in one transaction. An invalid alert does not affect the others; its result contains
// the error.
func (i writer) raiseAll(ctx context.Context, batch ask.RaiseBatch) (ask.RaiseBatchResult, error) {
	results := make([]ask.RaiseResult, len(batch.Items))
	for n, r := range i.storeValid(ctx, batch.Items) {
		if r.err != nil {
			results[n].Problem = i.problem(ctx, r.err)
			continue
		}
		if r.Alert.ID == "" {
			results[n].Outcome = r.Outcome
			continue
		}
		data, err := federation.Marshal(r.Alert)
		if err != nil {
			results[n].Problem = i.problem(ctx, fmt.Errorf("encoding an alert: %w", err))
			continue
		}
		results[n] = ask.RaiseResult{
			Alert: data, ID: r.Alert.ID, Created: r.Outcome == federation.Created, Outcome: r.Outcome,
			Unreadable: batch.Items[n].Alert.IOCs.Unreadable,
		}
	}
	return ask.RaiseBatchResult{Items: i.limitSize(results)}, nil
}

// result is the result for one alert: the stored record or, if the alert was not stored, the error.
type result struct {
	intake.StoredRecord
	err error
}

// storeValid validates alerts and stores the valid ones in one transaction. It returns one result per request.
func (i writer) storeValid(ctx context.Context, requests []ask.RaiseRequest) []result {
	results := make([]result, len(requests))
	valid := make([]intake.NewRecord, 0, len(requests))
	validRequests := make([]ask.RaiseRequest, 0, len(requests))
	var indexes []int // of the valid requests
	for n, request := range requests {
		if len(requests) == 1 {
			request.Trace = "" // the context has the trace of a single request
		}
		r, err := i.prepare(request)
		if err != nil {
			results[n].err = err
			continue
		}
		valid, validRequests, indexes = append(valid, r), append(validRequests, request), append(indexes, n)
	}
	if err := i.relabel(ctx, validRequests, valid); err != nil {
		for _, n := range indexes {
			results[n].err = err
		}
		return results
	}
	for n, r := range i.storeTogether(ctx, valid) {
		results[indexes[n]] = r
	}
	return results
}

// prepare validates a new alert and returns the record to store.
func (i writer) prepare(request ask.RaiseRequest) (intake.NewRecord, error) {
	if err := request.Alert.Validate(); err != nil {
		return intake.NewRecord{}, err
	}
	id := uuid.NewV7()
	record, err := request.Alert.Record(id.String(), i.now())
	if err != nil {
		return intake.NewRecord{}, fmt.Errorf("encoding a record: %w", err)
	}
	record.Tracking.Sender = cmp.Or(request.Sender, federation.TrustedSender)
	if err := i.checkSize(record.Alert); err != nil {
		return intake.NewRecord{}, err
	}
	return intake.NewRecord{Record: record, Audit: request.Audit, Share: i.share(request.Trace)}, nil
}

// share returns the function that creates the messages for the peers. trace is the trace context of the request.
func (i writer) share(trace string) intake.ShareFunc {
	return func(gates federation.Gates, alert federation.Alert) ([]outboxdb.Outgoing, error) {
		return i.newOutboxMessages(gates, alert, trace)
	}
}

// shareDue shares a new version of each alert that has got new assets or many more records since it was last shared.
func (i writer) shareDue(ctx context.Context) (isPending bool, err error) {
	if isPending, err = i.store.HasPendingVersions(ctx); err != nil || !isPending {
		return false, err
	}
	for {
		n, err := i.store.ShareDueAlerts(ctx, i.bus.Site().ID, i.gate, i.now(), maxDue, i.share(""))
		if n > 0 && err == nil {
			outbox.Wake(ctx, i.bus, i.log)
		}
		if err != nil || n < maxDue {
			return true, err
		}
	}
}

// storeTogether stores alerts in one transaction and wakes alertrelay, which publishes their messages. If the
// transaction fails and one of the alerts may be the cause, it stores each alert in its own transaction.
func (i writer) storeTogether(ctx context.Context, all []intake.NewRecord) []result {
	results := make([]result, len(all))
	if len(all) == 0 {
		return results
	}
	stored, err := i.store.RaiseAlerts(ctx, i.bus.Site().ID, i.gate, all)
	switch {
	case err == nil:
		wake := outbox.WakeForEvents
		for n, r := range stored.Records {
			results[n].StoredRecord = r
			i.countRaised(stored.Gates, r)
			if r.Shared {
				wake = outbox.Wake
			}
		}
		wake(ctx, i.bus, i.log)
	case len(all) == 1 || fault.Is(err, fault.Unavailable) || fault.Is(err, fault.Timeout):
		for n := range results {
			results[n].err = err
		}
	default:
		for n := range all {
			results[n] = i.storeTogether(ctx, all[n:n+1])[0]
		}
	}
	return results
}

// problem converts the error for one alert of a batch to the error that the client gets. It logs an internal error,
// because the client does not get its cause.
func (i writer) problem(ctx context.Context, err error) *fault.Error {
	function.CountFailure(ctx, err)
	f := fault.Of(err)
	if f.Code == fault.Internal {
		i.log.ErrorContext(ctx, "processing one of several alerts failed", "error", err)
	}
	return f
}

// limitSize removes alerts from the results until the results fit into one message. The client can read a removed alert
// by its ID. Only results for duplicates can be too large: they contain the existing alert, which may be larger than
// the alert in the request.
func (i writer) limitSize(results []ask.RaiseResult) []ask.RaiseResult {
	if len(results) == 1 {
		return results
	}
	free := i.maxAlertBytes() - ask.MaxRaiseBatchBytes - 1000*len(results)
	for n, a := range results {
		switch {
		case a.Created || a.Problem != nil:
		case len(a.Alert) > free:
			results[n].Alert = nil
		default:
			free -= len(a.Alert)
		}
	}
	return results
}

// maxAlertBytes returns the maximum size of an alert as JSON. The rest of a NATS message, 64 KiB, is for its headers
// and for the JSON around the alert.
func (i writer) maxAlertBytes() int { return int(i.bus.Conn().MaxPayload()) - 64<<10 }

// checkSize rejects an alert that does not fit into a message, because no client could read it.
func (i writer) checkSize(alert federation.Alert) error {
	limit := i.maxAlertBytes()
	if alert.Size() <= limit/6 { // JSON needs at most six bytes for one byte of text
		return nil
	}
	data, err := federation.Marshal(alert)
	if err == nil && len(data) > limit {
		err = fault.New(fault.TooLarge,
			"the alert has %d bytes as JSON, allowed are %d: shorten raw_log or the list of IOCs", len(data), limit)
	}
	return err
}

// newOutboxMessages returns the message for each route on which an alert leaves this site.
func (i writer) newOutboxMessages(gates federation.Gates, alert federation.Alert,
	trace string) (messages []outboxdb.Outgoing, err error) {
	for _, route := range gates.Routes(alert) {
		m, err := newOutboxMessage(i.bus.Site(), gates, route, audience.Of(gates, alert, route.Peer))
		if err != nil {
			return nil, err
		}
		m.Trace = trace
		messages = append(messages, m)
	}
	return messages, nil
}

// newOutboxMessage returns the message for one route. In relay mode, a message for all peers permits the primary to
// forward the alert.
func newOutboxMessage(site federation.Identity, gates federation.Gates, route federation.Route,
	admitted *federation.AlertAudience) (outboxdb.Outgoing, error) {
	alert := route.Alert
	shared := federation.Share(alert, site)
	shared.Audience = admitted
	if route.Peer == "" && site.Exchange == federation.ExchangeHub && site.Tier == federation.Secondary {
		shared.Relay = gates.Relay(alert)
	}
	payload, err := federation.Marshal(shared)
	if err != nil {
		return outboxdb.Outgoing{}, fmt.Errorf("encoding a shared alert: %w", err)
	}
	m := outboxdb.Outgoing{
		Subject: subject.Alert(alert.SharedSeverity), MsgID: federation.SharedMsgID(site.ID, alert.ID, alert.Version),
		Priority: alert.SharedSeverity.Rank(), AlertID: alert.ID, Version: alert.Version, Peer: route.Peer,
		Withdraws: alert.Withheld(), Payload: payload,
	}
	if route.Peer != "" {
		m.Subject, m.MsgID = subject.AlertTo(alert.SharedSeverity, route.Peer), m.MsgID+"/"+string(route.Peer)
	}
	return m, nil
}

// countRaised counts a stored record by its outcome.
func (i writer) countRaised(gates federation.Gates, stored intake.StoredRecord) {
	outcome := "duplicate"
	if stored.Outcome == federation.Created {
		outcome = "kept"
		if stored.Shared {
			outcome = "shared"
		}
		i.countDecisions(gates, stored.Alert)
	}
	if stored.Alert.ID != "" {
		i.raised.WithLabelValues(string(stored.Alert.Severity), outcome).Inc()
	}
}

// countDecisions counts the decision of each peer's gate on an alert.
func (i writer) countDecisions(gates federation.Gates, alert federation.Alert) {
	for peer, gate := range gates.Peers {
		d, decision := gate.Admits(alert), "kept"
		if d.Admitted {
			decision = "admitted"
		}
		i.decided.WithLabelValues(string(peer), decision, string(d.Rule)).Inc()
	}
}
