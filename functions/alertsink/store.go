package alertsink

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/internal/alert/alertid"
	"github.com/auroramesh/auroramesh/internal/recovery"
	"github.com/auroramesh/auroramesh/internal/sharing/outbox"
	"github.com/auroramesh/auroramesh/internal/store/deliverydb"
	"github.com/auroramesh/auroramesh/internal/store/intake"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/internal/store/recoverydb"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// violationAge is the time for which a violation has an effect. If a site has used the display name of another site
// within this time, its alerts are stored without a display name. While the site uses that name, each of its heartbeats
// is a new violation.
const violationAge = time.Hour

// signedAlert is an alert with the signature of its origin.
type signedAlert = function.Signed[federation.SharedAlert]

// storeBatch stores alerts from one peer in one transaction. If the inbound gate rejects some of them, storeBatch
// stores the others and returns the reasons for the rejections as a [function.Rejected].
func (s sink) storeBatch(ctx context.Context, batch []signedAlert) error {
	from := function.SourceOf(ctx).Site
	if err := s.checkForwarded(ctx, from, batch); err != nil {
		return err
	}
	return s.storeVerified(ctx, from, batch, false)
}

// storeVerified stores alerts that this site may have. See [intake.ReceivedBatch] for isLate.
func (s sink) storeVerified(ctx context.Context, from federation.SiteID, batch []signedAlert, isLate bool) error {
	own, now := s.bus.Site().ID, s.now()
	gates, relayPeers, err := s.store.Inbound(ctx, own, federation.InboundGate())
	if err != nil {
		return err
	}
	decisions, err := s.decide(ctx, gates, batch)
	if err != nil {
		return err
	}
	violations, err := s.store.Violations(ctx, now.Add(-violationAge))
	if err != nil {
		return err
	}

	accepted := make([]federation.Alert, 0, len(batch))
	var rejected []deliverydb.RejectedAlert
	reasons := function.Rejected{} // of the rejected alerts, by index in the batch
	counts := outcomeCounts{}
	for i, signed := range batch {
		alert, origin := signed.Said, signed.Proof.Site
		if origin == own || alert.OriginSite == own {
			counts.add(from, "echo")
			continue
		}
		if alert.OriginSite != origin {
			return fault.New(fault.Invalid,
				"alert from %s names the origin %s but is signed by %s", from, alert.OriginSite, origin)
		}
		if d := decisions[i]; !d.Admitted {
			reasons[i] = fmt.Sprintf("rejected by %s: %s", own, d.Reason)
			rejected = append(rejected, deliverydb.RejectedAlert{
				OriginSite: origin, OriginID: alert.OriginID, Version: max(alert.AlertVersion, 1), Rule: d.Rule, Reason: d.Reason,
				RaisedAt: alert.RaisedAt, At: now,
			})
			counts.add(origin, "refused")
			continue
		}
		if slices.ContainsFunc(violations, func(v federation.Violation) bool {
			return v.Site == origin && v.Kind == federation.TakenSiteName
		}) {
			alert.OriginName = "" // the ID is shown instead
		}
		alert.IOCs.Items = gates.For(origin).Strip(alert.IOCs.Items)
		accepted = append(accepted, alert.Received(alertid.AtPeer(origin, alert.OriginID), now))
	}

	forwarder, err := s.newForwarder(ctx, relayPeers, batch, reasons)
	if err != nil {
		return err
	}
	var state recoverydb.State
	if slices.ContainsFunc(accepted, func(a federation.Alert) bool { return a.Version > 1 }) {
		if state, err = s.store.RecoveryState(ctx); err != nil {
			return err
		}
	}
	wake := outbox.WakeForEvents
	messages := func(arrived []intake.ReceivedAlert) []outboxdb.Outgoing {
		forwarded := forwarder.messages(from, batch, arrived)
		if len(forwarded) > 0 {
			wake = outbox.Wake
		}
		return append(newEvents(own, now, arrived, state.Last), forwarded...)
	}
	signed, err := s.forPeers(ctx, batch)
	if err != nil {
		return err
	}
	arrivals, err := s.store.ReceiveBatch(ctx, intake.ReceivedBatch{
		Alerts: accepted, Rejected: rejected, Messages: messages, Signed: signed, IsLate: isLate,
	})
	if err != nil {
		return fmt.Errorf("storing %d alerts from %s: %w", len(accepted), from, err)
	}
	for i, arrival := range arrivals {
		counts.add(accepted[i].Origin.SiteID, arrivalOutcomes[arrival])
	}
	s.count(counts) // after the commit: a batch that fails is delivered again
	wake(ctx, s.bus, s.log)
	if len(reasons) > 0 {
		return reasons
	}
	return nil
}

// newEvents returns the events for the console of this site: those about updated alerts, and those about new
// ones. A changed alert that returns after a recovery has both, because the site may have had an older version.
func newEvents(own federation.SiteID, now time.Time, arrived []intake.ReceivedAlert,
	last recoverydb.Recovery) (events []outboxdb.Outgoing) {
	created := make([]federation.Alert, 0, len(arrived))
	var ofStatus []federation.Event
	var backfilled []string
	for i := range arrived {
		a := &arrived[i]
		if a.Arrival == intake.Stored {
			// A muted alert has its event when it returns to the queue. An erasure can overtake its alert.
			if a.Alert.IsMuted() || a.Alert.Erased == federation.EraseAlert {
				continue
			}
			if a.Alert.IsBackfilled() {
				backfilled = append(backfilled, a.Alert.ID)
				continue
			}
			created = append(created, a.Alert)
			if a.Alert.Version == 1 || !recovery.MayRepeat(last, a.Alert.Origin.RaisedAt, now) {
				continue
			}
		}
		updated := federation.Event{Kind: federation.AlertUpdated, At: now, Alert: &a.Alert}
		updated.Change = fmt.Sprint("v", a.Alert.Version)
		if a.IsWorkedOn {
			ofStatus = append(ofStatus, updated)
		} else {
			events = append(events, outboxdb.EventMessage(own, updated, a.Alert.ID))
		}
	}
	return slices.Concat(outboxdb.StoredMessages(own, now, created), events, outboxdb.StatusMessages(own, ofStatus),
		outboxdb.TimelineMessages(own, now, backfilled, "backfilled"))
}

// decide returns the decision of the inbound gate for each alert. If another version of an alert is already stored, or
// is admitted in the same batch, decide admits the alert regardless of the gate. Otherwise this site would keep an
// outdated version after the origin had lowered the severity or retracted the alert.
func (s sink) decide(ctx context.Context, gates federation.Gates, batch []signedAlert) ([]federation.Decision, error) {
	decisions := make([]federation.Decision, len(batch))
	var rejected []string // replay hashes
	for i, signed := range batch {
		alert := signed.Said
		decisions[i] = gates.For(alert.OriginSite).Decide(alert.Severity, alert.TLP, alert.Source)
		if !decisions[i].Admitted {
			rejected = append(rejected, replayHash(signed))
		}
	}
	if len(rejected) == 0 {
		return decisions, nil
	}
	stored, err := s.store.FindStored(ctx, rejected)
	if err != nil {
		return nil, err
	}
	admitted := map[string]bool{} // by replay hash
	for i, signed := range batch {
		if decisions[i].Admitted {
			admitted[replayHash(signed)] = true
		}
	}
	for i, signed := range batch {
		if hash := replayHash(signed); stored[hash] || admitted[hash] {
			decisions[i].Admitted = true
		}
	}
	return decisions, nil
}

// replayHash returns a hash that is the same for all versions of an alert.
func replayHash(signed signedAlert) string {
	return federation.ReplayHash(signed.Said.OriginSite, signed.Said.OriginID)
}

// outcomes are the label values of aurora_alerts_received_total.
var outcomes = []string{"stored", "updated", "replay", "refused", "echo"}

var arrivalOutcomes = map[intake.Arrival]string{
	intake.Stored: "stored", intake.Updated: "updated", intake.Replayed: "replay",
}

// outcomeCounts counts alerts by origin and outcome.
type outcomeCounts map[federation.SiteID]map[string]int

func (c outcomeCounts) add(origin federation.SiteID, outcome string) {
	if c[origin] == nil {
		c[origin] = map[string]int{}
	}
	c[origin][outcome]++
}

// count adds the counts to the metric. It also creates the series of the outcomes that did not occur, with the value 0.
func (s sink) count(counts outcomeCounts) {
	for origin, n := range counts {
		for _, outcome := range outcomes {
			s.received.WithLabelValues(string(origin), outcome).Add(float64(n[outcome]))
		}
	}
}
