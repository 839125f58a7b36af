// Package alertrelay publishes the messages in the outbox to the streams of this site, and deletes those that a stream
// has confirmed.
//
// Other functions commit a message to the outbox in the transaction that changes the alert or link. Alerts for the
// peers are published first, by severity, then events. If the function stops between publishing and deleting, it
// publishes the message again, and the stream drops the duplicate by its message ID.
//
// An alert for all peers waits in the outbox while the filter of a peer may be out of date. See filters.go.
//
// Changes of the site pass through this function, so it also wakes the functions that react to them.
package alertrelay

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/internal/sharing/outbox"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/function/starved"
	"github.com/auroramesh/auroramesh/shared/metric"
	"github.com/auroramesh/auroramesh/shared/stream"
	"github.com/auroramesh/auroramesh/shared/subject"
)

const (
	// sweepInterval is the time after which the outbox is read even without a wake-up. It is short, because an alert
	// waits for it if a replica is killed between its commit and the wake-up.
	sweepInterval = 2 * time.Second
	// wakeInterval is the minimum time between two reads of the outbox, so that one read serves several wake-ups.
	wakeInterval = 2 * time.Millisecond
	// maxBatch is the number of messages that are read from the outbox, published and deleted together. After a full
	// batch whose payloads have at most smallPayload bytes on average, it is doubled, which halves the syncs to disk.
	maxBatch     = 500
	smallPayload = 8 << 10
	// maxWithdrawn is the number of versions of an alert that one batch deletes from the stream. The server writes a
	// whole file for each, and the other alerts must not wait for hundreds of them.
	maxWithdrawn = 8
	// deleteTimeout limits the deletion of a published batch from the outbox.
	deleteTimeout = 10 * time.Second
)

// errMoreVersions is returned by a withdrawal that the next batch must continue.
var errMoreVersions = errors.New("further versions are in the stream")

// New returns the alertrelay function for the site to which bus is connected. gate is the outbound gate for
// peers without a gate of their own.
func New(gate federation.Gate, limits stream.Limits, st *store.Store, bus *function.Bus,
	reg prometheus.Registerer, now func() time.Time) function.Function {
	r := newRelay(gate, st, bus, now)
	site := bus.Site().ID
	reg.MustRegister(r.outboxMetrics())
	onWake := func(ctx context.Context) error {
		r.wakeOthers() // also for a change without a message
		return r.emptyOutbox(ctx)
	}
	// A replica that stops may take a wake-up with it. This includes the previous one of this function.
	afterStart := sync.OnceFunc(r.wakeOthers)
	sweep := func(ctx context.Context) error {
		afterStart()
		return errors.Join(r.emptyOutbox(ctx), r.recordLostPositions(ctx))
	}
	onDisconnect := func(ctx context.Context, _ json.RawMessage) error { return onWake(ctx) }
	return function.Function{
		Name:        ask.AlertRelay,
		Description: "Publishes the shared alerts and events in the outbox to the streams of the site.",
		Triggers: []function.Trigger{
			function.OnDue(sweepInterval, sweep, function.Named("sweep"), function.AsFallback(),
				function.Woken(onWake, function.Lingering(wakeInterval)),
				function.Woken(onWake, function.Named(outbox.Events), function.Lingering(5*wakeInterval))),
			function.On(subject.Disconnected, onDisconnect, function.Named("disconnected"), function.Coalesced()),
		},
		Streams: []jetstream.StreamConfig{stream.Alerts(site, limits), stream.Events(site), stream.Receipts(site)},
		Checks:  []function.Check{{Part: "database", Run: st.Ready}},
	}
}

type relay struct {
	store   tables
	filters *filterCheck
	lost    *lostPositions
	bus     *function.Bus
	now     func() time.Time
	// busy has a value while a batch is published. Otherwise the sweep and a wake-up would publish the same messages.
	// The stream rejects a batch with a duplicate, and its messages would then be sent one by one.
	busy chan struct{}
	// maxWait limits the wait for another batch, whose confirmation may be lost.
	maxWait    time.Duration
	isStarved  func() bool
	wakeOthers func()
}

func newRelay(gate federation.Gate, st *store.Store, bus *function.Bus, now func() time.Time) relay {
	return relay{
		store: tablesOf(st), filters: &filterCheck{gate: gate, store: tablesOf(st), bus: bus}, bus: bus, now: now,
		lost: &lostPositions{}, busy: make(chan struct{}, 1), maxWait: time.Second, isStarved: starved.Process,
		wakeOthers: func() {
			bus.WakeSoon(ask.SiteLog, "exchange")
			bus.WakeSoon("alertintake", "share")
			bus.WakeSoon("notify", "send")
			bus.WakeSoon("notify", "links")
		},
	}
}

// outboxMetrics returns a collector that reads the size and age of the outbox at each scrape.
func (r relay) outboxMetrics() prometheus.Collector {
	return metric.Read(func(ctx context.Context, put metric.Put) error {
		n, oldest, err := r.store.OutboxDepth(ctx)
		if err != nil {
			return err
		}
		age := 0.0
		if oldest != nil {
			age = max(r.now().Sub(*oldest).Seconds(), 0)
		}
		put("aurora_outbox_messages", float64(n))
		put("aurora_outbox_oldest_seconds", age)
		return nil
	},
		metric.Figure{Name: "aurora_outbox_messages", Help: "Messages in the outbox that are not published yet."},
		metric.Figure{Name: "aurora_outbox_oldest_seconds",
			Help: "Age of the oldest message in the outbox; 0 if the outbox is empty."},
	)
}

// emptyOutbox reads, publishes and deletes messages until the outbox is empty.
func (r relay) emptyOutbox(ctx context.Context) (err error) {
	for limit := maxBatch; ctx.Err() == nil; {
		if limit, err = r.publishNext(ctx, limit); limit == 0 {
			return err
		}
	}
	return ctx.Err()
}

// publishNext reads, publishes and deletes up to limit messages. It returns the limit for the next batch, or 0 if none
// should follow at once.
func (r relay) publishNext(ctx context.Context, limit int) (next int, err error) {
	unlock, err := r.lock(ctx)
	if err != nil {
		return 0, err
	}
	defer unlock()
	queued, err := r.store.Outbox(ctx, limit)
	if err != nil || len(queued) == 0 {
		return 0, err
	}
	done, failed := r.publish(ctx, queued)
	r.wakeOthers()
	// Without this step, a site that needs longer than its timeout for a batch would repeat this batch for ever.
	deleting, cancel := context.WithTimeout(context.WithoutCancel(ctx), deleteTimeout)
	defer cancel()
	if err := r.deletePublished(deleting, done); err != nil {
		return 0, err
	}
	if errors.Is(failed, errMoreVersions) {
		return maxBatch, failed
	}
	if len(queued) < limit || len(done) == 0 { // a message that was added since has its own wake-up
		return 0, failed
	}
	size := 0
	for _, q := range queued {
		size += len(q.Payload)
	}
	if size > limit*smallPayload {
		return maxBatch, failed
	}
	return 2 * maxBatch, failed
}

// lock waits until no other batch is being published, or for maxWait. In a starved process, the other batch is only
// slow, and a second copy would slow it down further.
func (r relay) lock(ctx context.Context) (unlock func(), _ error) {
	for {
		select {
		case r.busy <- struct{}{}:
			return func() { <-r.busy }, nil
		case <-time.After(r.maxWait):
			if !r.isStarved() {
				return func() {}, nil
			}
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// publish publishes messages and returns those that can be deleted from the outbox. If older versions of an alert
// cannot be withdrawn from the stream, all messages of this alert remain in the outbox; the messages of other alerts
// are published.
func (r relay) publish(ctx context.Context, queued []outboxdb.Queued) (done []outboxdb.Confirmed, err error) {
	blocked := map[string]bool{} // alerts with a failed withdrawal, by ID
	var failed error
	for _, q := range queued {
		if !q.Withdraws || blocked[q.AlertID] {
			continue
		}
		if err := r.withdraw(ctx, q.AlertID, q.Version, maxWithdrawn); err != nil {
			if ctx.Err() != nil { // the other messages would fail too
				return nil, err
			}
			blocked[q.AlertID] = true
			failed = errors.Join(failed, err)
		}
	}
	queued = r.withMACs(queued)
	if slices.ContainsFunc(queued, isForAllPeers) {
		if err := r.filters.confirm(ctx); err != nil {
			queued, failed = slices.DeleteFunc(queued, isForAllPeers), errors.Join(failed, err)
		}
	}
	gates, err := r.gatesFor(ctx, queued)
	if err != nil {
		return nil, err
	}
	msgs, sent := make([]function.Message, 0, len(queued)), make([]outboxdb.Queued, 0, len(queued))
	for _, q := range queued {
		switch {
		case q.AlertID != "" && blocked[q.AlertID]:
			continue
		case q.Subject == "", isRejected(gates, q): // without a subject, it only withdraws older versions
			done = append(done, outboxdb.Confirmed{Queued: q})
			continue
		}
		msgs = append(msgs, function.Message{Subject: q.Subject, ID: q.MsgID, Payload: q.Payload, Trace: q.Trace,
			Proof: q.Proof})
		sent = append(sent, q)
	}
	sequences, err := r.bus.Store(ctx, msgs)
	done = slices.Grow(done, len(sent))
	for i, q := range sent {
		if sequences[i] > 0 {
			done = append(done, outboxdb.Confirmed{Queued: q, Sequence: sequences[i]})
		}
	}
	return done, errors.Join(failed, err, r.withdrawOvertaken(ctx, gates, sent, sequences))
}

// withMACs returns a copy of the messages in which each alert of this site has its MAC. It uses all processors, because
// this is most of the work for a batch.
func (r relay) withMACs(queued []outboxdb.Queued) []outboxdb.Queued {
	queued = slices.Clone(queued)
	add := func(part []outboxdb.Queued) {
		for i, q := range part {
			if q.AlertID != "" && q.Proof == nil {
				part[i].Payload = r.bus.AddMAC(q.Payload)
			}
		}
	}
	const partSize = 50
	first := min(partSize, len(queued)) // a few alerts take less time than the start of a goroutine
	var parts sync.WaitGroup
	for part := range slices.Chunk(queued[first:], partSize) {
		parts.Go(func() { add(part) })
	}
	add(queued[:first])
	parts.Wait()
	return queued
}

// deletePublished deletes published messages from the outbox.
//
// While an alert is being published, a change may end its sharing. If the withdrawal for that change runs before the
// alert reaches the stream, it finds nothing to delete. Therefore deletePublished withdraws such alerts again. For the
// same reason, it deletes alerts and events whose content was erased in the meantime.
func (r relay) deletePublished(ctx context.Context, done []outboxdb.Confirmed) error {
	gone, err := r.store.Published(ctx, r.now(), done)
	if err != nil {
		return err
	}
	for _, m := range gone {
		alert, err := r.currentAlert(ctx, m)
		switch {
		case fault.Is(err, fault.NotFound):
			continue
		case err != nil:
			return err
		}
		if err := r.deleteIfErased(ctx, m, alert); err != nil {
			return err
		}
		if m.AlertID != "" && alert.Withheld() {
			if err := r.withdraw(ctx, m.AlertID, alert.Version, math.MaxInt); err != nil {
				return err
			}
		}
	}
	return nil
}

// currentAlert returns the current version of the alert that a message shares or forwards, or that an event contains.
// The error is NotFound for other events.
func (r relay) currentAlert(ctx context.Context, m outboxdb.Confirmed) (federation.Alert, error) {
	if m.AlertID == "" {
		var event federation.Event
		if json.Unmarshal(m.Payload, &event) != nil || event.Alert == nil {
			return federation.Alert{}, fault.New(fault.NotFound, "the event %s contains no alert", m.MsgID)
		}
		return r.store.Alert(ctx, event.Alert.ID)
	}
	if m.Proof == nil {
		return r.store.Alert(ctx, m.AlertID)
	}
	return r.store.AlertByOrigin(ctx, m.Proof.Site, federation.OriginAlertID(m.Proof.Site, m.AlertID))
}

// withdraw deletes all versions of an alert that are older than the given version from the stream, so that no peer
// reads them later. After limit versions, it returns errMoreVersions.
func (r relay) withdraw(ctx context.Context, alertID string, version, limit int) error {
	if err := r.recordLostPositions(ctx); err != nil {
		return err
	}
	positions, err := r.store.Places(ctx, alertID, version)
	if err != nil || len(positions) == 0 {
		return err
	}
	alerts, err := r.bus.JetStream().Stream(ctx, subject.AlertStream(r.bus.Site().ID))
	if err != nil {
		return fmt.Errorf("opening the stream of shared alerts: %w", err)
	}
	for _, p := range positions {
		msg, err := alerts.GetMsg(ctx, p.Sequence)
		switch {
		case errors.Is(err, jetstream.ErrMsgNotFound):
			continue
		case err != nil:
			return fmt.Errorf("reading a published version of alert %s: %w", alertID, err)
		}
		if r.identify(msg.Data).AlertID != alertID { // the stream was recreated and counts from 1 again
			continue
		}
		if limit--; limit < 0 {
			return errMoreVersions
		}
		if err := stream.DeleteMsg(ctx, alerts, p.Sequence); err != nil && !errors.Is(err, jetstream.ErrMsgNotFound) {
			return fmt.Errorf("withdrawing alert %s: %w", alertID, err)
		}
	}
	return nil
}

// identify returns the fields with which the outbox names the alert in a stream message. They are empty if the payload
// is invalid.
func (r relay) identify(payload []byte) outboxdb.Outgoing {
	var alert struct {
		Site    federation.SiteID `json:"origin_site"`
		ID      string            `json:"origin_alert_id"`
		Version int               `json:"alert_version"`
	}
	if err := json.Unmarshal(payload, &alert); err != nil {
		return outboxdb.Outgoing{}
	}
	m := outboxdb.Outgoing{AlertID: alert.ID, Version: max(alert.Version, 1)}
	if alert.Site != r.bus.Site().ID {
		m.AlertID = federation.ForwardedAlertID(alert.Site, alert.ID)
		m.Proof = &federation.Proof{Site: alert.Site}
	}
	return m
}
