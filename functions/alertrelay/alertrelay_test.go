package alertrelay

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/internal/sharing/outbox"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/intake"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/internal/store/upkeep"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/function/fallback"
	"github.com/auroramesh/auroramesh/shared/stream"
	"github.com/auroramesh/auroramesh/shared/subject"
)

const own federation.SiteID = "site-a"

var defaultGate = federation.Gate{MinSeverity: federation.High}

// site is a site whose outbox alertrelay publishes.
type site struct {
	*testing.T
	store *store.Store
	bus   *function.Bus
}

func start(t *testing.T) site {
	t.Helper()
	s, st := natstest.Start(t, own), storetest.Open(t)
	bus := natstest.Bus(t, s, own, "alertrelay")
	natstest.Run(t, bus, New(defaultGate, stream.Limits{}, st, bus, prometheus.NewRegistry(), time.Now))
	return site{t, st, natstest.Bus(t, s, own, "test")}
}

// newAlert returns an alert, whose ID is its title, and the message that shares it.
func (s site) newAlert(title string, severity federation.Severity) (federation.Alert, outboxdb.Outgoing) {
	s.Helper()
	a := federation.NewAlert{Title: title, Severity: severity, Source: "edr"}.Alert(title, time.Now())
	payload, err := json.Marshal(federation.Share(a, federation.Identity{ID: own}))
	if err != nil {
		s.Fatal(err)
	}
	return a, outboxdb.Outgoing{
		Subject: subject.Alert(severity), MsgID: federation.SharedMsgID(own, a.ID,
			1), Priority: severity.Rank(), AlertID: a.ID, Version: 1, Payload: payload,
	}
}

// commit stores an alert and its message, without a wake-up.
func (s site) commit(title string, severity federation.Severity) federation.Alert {
	s.Helper()
	a, message := s.newAlert(title, severity)
	if _, _, err := s.store.RaiseAlert(s.Context(), a, []outboxdb.Outgoing{message}); err != nil {
		s.Fatal(err)
	}
	return a
}

func (s site) wake() {
	s.Helper()
	if err := s.bus.Wake(ask.AlertRelay); err != nil {
		s.Fatal(err)
	}
}

// published returns the IDs of the alerts in the stream.
func (s site) published() []string {
	s.Helper()
	alerts, err := s.bus.JetStream().Stream(s.Context(), subject.AlertStream(own))
	if err != nil {
		s.Fatal(err)
	}
	ids := []string{}
	state := alerts.CachedInfo().State
	for seq := max(state.FirstSeq, 1); seq <= state.LastSeq; seq++ {
		msg, err := alerts.GetMsg(s.Context(), seq)
		if errors.Is(err, jetstream.ErrMsgNotFound) { // withdrawn
			continue
		}
		if err != nil {
			s.Fatal(err)
		}
		var alert struct {
			ID string `json:"origin_alert_id"`
		}
		if err := json.Unmarshal(msg.Data, &alert); err != nil {
			s.Fatal(err)
		}
		ids = append(ids, alert.ID)
	}
	return ids
}

// eventuallyPublishes waits until the stream holds these alerts and the outbox is empty.
func (s site) eventuallyPublishes(want ...string) {
	s.Helper()
	natstest.Eventually(s.T, fmt.Sprintf("%s are published", want), func() bool {
		waiting, _, err := s.store.OutboxDepth(s.Context())
		return err == nil && waiting == 0 && slices.Equal(s.published(), want)
	})
}

func TestWakeUpPublishesMostSevereAlertsFirst(t *testing.T) {
	t.Parallel()
	s := start(t)
	low, lowMessage := s.newAlert("low", federation.Low)
	_, criticalMessage := s.newAlert("critical", federation.Critical)
	if _, _, err := s.store.RaiseAlert(t.Context(), low, []outboxdb.Outgoing{lowMessage, criticalMessage}); err != nil {
		t.Fatal(err)
	}
	s.wake()
	s.eventuallyPublishes("critical", "low")
	sharing, err := s.store.Sharing(t.Context(), "critical", "site-b")
	if err != nil || sharing.Sequence != 1 || sharing.Waiting {
		t.Errorf("sharing of the critical alert: %+v, %v", sharing, err)
	}
}

func TestSweepPublishesWithoutWakeUp(t *testing.T) {
	t.Parallel()
	s := start(t)
	fallback.Keep(s.bus.Conn().ConnectedServerId())
	s.commit("one", federation.High)
	s.eventuallyPublishes("one")
}

func TestWakeUpForEventsEmptiesOutboxWithoutSweep(t *testing.T) {
	t.Parallel()
	s := site{t, storetest.Open(t), natstest.Bus(t, natstest.Start(t, own), own, "alertrelay")}
	f := New(defaultGate, stream.Limits{}, s.store, s.bus, prometheus.NewRegistry(), time.Now)
	natstest.Run(t, s.bus, f)
	s.commit("one", federation.High)
	outbox.WakeForEvents(t.Context(), s.bus, slog.Default())
	s.eventuallyPublishes("one")
}

func TestBatchGrowsOnlyAfterFullBatchOfSmallMessages(t *testing.T) {
	t.Parallel()
	bus, st := start(t).bus, storetest.Open(t) // the running function has another outbox
	s, r := site{t, st, bus}, newRelay(defaultGate, st, bus, time.Now)
	for i, c := range []struct{ bytes, limit, want int }{
		{smallPayload, 1, 2 * maxBatch}, {smallPayload + 1, 1, maxBatch}, {smallPayload, 2, 0},
	} {
		a, message := s.newAlert(fmt.Sprint(i), federation.High)
		message.Payload = make([]byte, c.bytes)
		if _, _, err := st.RaiseAlert(t.Context(), a, []outboxdb.Outgoing{message}); err != nil {
			t.Fatal(err)
		}
		if next, err := r.publishNext(t.Context(), c.limit); err != nil || next != c.want {
			t.Errorf("%+v: the next limit is %d, %v", c, next, err)
		}
	}
}

func TestEventsArePublishedOnce(t *testing.T) {
	t.Parallel()
	s := start(t)
	const events = 50
	for n := range events {
		a, _ := s.newAlert(fmt.Sprint(n), federation.Low)
		if _, err := s.store.RaiseAlerts(t.Context(), own, federation.Gate{}, []intake.NewRecord{{Record: federation.Record{Alert: a}}}); err != nil {
			t.Fatal(err)
		}
		s.wake()
	}
	s.eventuallyPublishes() // no alerts
	published, err := s.bus.JetStream().Stream(t.Context(), subject.EventStream(own))
	if err != nil || published.CachedInfo().State.Msgs != events {
		t.Fatalf("%d events are published: %v", published.CachedInfo().State.Msgs, err)
	}
}

func TestAlertIsWithdrawnIfSharingEndsDuringPublication(t *testing.T) {
	t.Parallel()
	// The function does not run, so that the test can change the alert between two steps.
	srv, st := natstest.Start(t, own), storetest.Open(t)
	s := site{t, st, natstest.Bus(t, srv, own, "test")}
	if _, err := s.bus.JetStream().CreateStream(t.Context(), stream.Alerts(own, stream.Limits{})); err != nil {
		t.Fatal(err)
	}
	secret := s.commit("secret", federation.High)
	s.commit("next", federation.Low)
	r := newRelay(defaultGate, st, s.bus, time.Now)
	queued, err := st.Outbox(t.Context(), maxBatch)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := st.UpdateAlert(t.Context(), "", secret.ID, federation.AlertPatch{TLP: federation.TLPRed}, time.Now(),
		func(_, _ federation.Alert) ([]outboxdb.Outgoing, error) { return nil, nil }); err != nil {
		t.Fatal(err)
	}
	done, err := r.publish(t.Context(), queued)
	if err != nil || !slices.Equal(s.published(), []string{"secret", "next"}) {
		t.Fatalf("published are %v, %v", s.published(), err)
	}
	if err := r.deletePublished(t.Context(), done); err != nil {
		t.Fatal(err)
	}
	s.eventuallyPublishes("next")
}

func TestWithdrawalOfManyVersionsLetsOtherAlertsPass(t *testing.T) {
	t.Parallel()
	bus, st := start(t).bus, storetest.Open(t) // the running function has another outbox
	s, r := site{t, st, bus}, newRelay(defaultGate, st, bus, time.Now)
	a, message := s.newAlert("scan", federation.High)
	var versions []outboxdb.Outgoing
	for ; message.Version <= maxWithdrawn+1; message.Version++ {
		message.MsgID = fmt.Sprint(message.Version)
		versions = append(versions, message)
	}
	_, _, err := st.RaiseAlert(t.Context(), a, versions)
	if err := errors.Join(err, r.emptyOutbox(t.Context())); err != nil {
		t.Fatal(err)
	}
	other, shared := s.newAlert("other", federation.High)
	message.MsgID, message.Subject, message.Withdraws = "withdrawal", "", true
	if _, _, err := st.RaiseAlert(t.Context(), other, []outboxdb.Outgoing{message, shared}); err != nil {
		t.Fatal(err)
	}
	if next, err := r.publishNext(t.Context(), maxBatch); next == 0 || !slices.Equal(s.published(), []string{"scan", "other"}) {
		t.Errorf("after one batch, the stream has %v, and the next limit is %d: %v", s.published(), next, err)
	}
	if err := r.emptyOutbox(t.Context()); err != nil {
		t.Fatal(err)
	}
	s.eventuallyPublishes("other")
}

func TestFailedWithdrawalBlocksOnlyItsAlert(t *testing.T) {
	t.Parallel()
	s := start(t)
	a := s.commit("secret", federation.Critical)
	s.wake()
	s.eventuallyPublishes("secret")
	config := stream.Alerts(own, stream.Limits{})
	config.DenyDelete = true
	if _, err := s.bus.JetStream().UpdateStream(t.Context(), config); err != nil {
		t.Fatal(err)
	}
	retraction := outboxdb.Outgoing{
		Subject: subject.Alert(federation.Critical), MsgID: federation.SharedMsgID(own, a.ID,
			2), Priority: federation.Critical.Rank(),
		AlertID: a.ID, Version: 2, Withdraws: true, Payload: []byte(`{"origin_alert_id":"retracted"}`),
	}
	if _, err := s.store.UpdateAlert(t.Context(), "", a.ID, federation.AlertPatch{Retraction: "a test"}, time.Now(),
		func(_, _ federation.Alert) ([]outboxdb.Outgoing, error) {
			return []outboxdb.Outgoing{retraction}, nil
		}); err != nil {
		t.Fatal(err)
	}
	s.commit("next", federation.Low)
	s.wake()
	natstest.Eventually(t, "the next alert is published",
		func() bool { return slices.Equal(s.published(), []string{"secret", "next"}) })
	natstest.Eventually(t, "only the retraction remains in the outbox", func() bool {
		waiting, err := s.store.Outbox(t.Context(), 10)
		return err == nil && len(waiting) == 1 && waiting[0].MsgID == retraction.MsgID
	})
}

// The function may have been killed after it published messages and before it deleted them.
func TestMessagesInTheStreamAreNotPublishedAgain(t *testing.T) {
	t.Parallel()
	s := start(t)
	const n = 120 // enough for an atomic batch
	want := make([]string, n)
	var all []outboxdb.Outgoing
	var published []function.Message
	for i := range want {
		want[i] = fmt.Sprintf("%03d", i)
		_, m := s.newAlert(want[i], federation.High)
		all = append(all, m)
		if i < n/2 {
			published = append(published, function.Message{Subject: m.Subject, ID: m.MsgID, Payload: m.Payload})
		}
	}
	if _, err := s.bus.Store(t.Context(), published); err != nil {
		t.Fatal(err)
	}
	a, _ := s.newAlert("all", federation.High)
	if _, _, err := s.store.RaiseAlert(t.Context(), a, all); err != nil {
		t.Fatal(err)
	}
	s.wake()
	s.eventuallyPublishes(want...)
	for i, id := range want {
		sharing, err := s.store.Sharing(t.Context(), id, "site-b")
		if err != nil || sharing.Sequence != uint64(i+1) || sharing.Waiting {
			t.Errorf("sharing of %s: %+v, %v", id, sharing, err)
		}
	}
}

func TestAlertIsWithdrawnByTwoTriggersAtOnce(t *testing.T) {
	t.Parallel()
	s := start(t)
	var ids []string
	for i := range 100 {
		ids = append(ids, fmt.Sprintf("%03d", i))
		s.commit(ids[i], federation.High)
	}
	s.wake()
	s.eventuallyPublishes(ids...)
	r := newRelay(defaultGate, s.store, s.bus, time.Now)
	r.maxWait = natstest.Limit
	var triggers sync.WaitGroup
	for range 2 {
		triggers.Go(func() {
			for _, id := range ids {
				if err := r.withdraw(t.Context(), id, 2, maxWithdrawn); err != nil {
					t.Error(err)
				}
			}
		})
	}
	triggers.Wait()
	if left := s.published(); len(left) > 0 {
		t.Errorf("%s are still in the stream", left)
	}
}

func TestSweepAndWakeUpSendEachMessageOnce(t *testing.T) {
	srv := natstest.Start(t, own)
	s := site{t, storetest.Open(t), natstest.Bus(t, srv, own, "test")}
	if _, err := s.bus.JetStream().CreateStream(t.Context(), stream.Alerts(own, stream.Limits{})); err != nil {
		t.Fatal(err)
	}
	sent, err := s.bus.Conn().SubscribeSync(subject.AllAlerts)
	if err != nil {
		t.Fatal(err)
	}
	const n = 120
	for i := range n {
		s.commit(fmt.Sprint("alert-", i), federation.High)
	}
	r := newRelay(defaultGate, s.store, s.bus, time.Now)
	var triggers sync.WaitGroup
	for range 2 {
		triggers.Go(func() {
			if err := r.emptyOutbox(t.Context()); err != nil {
				t.Error(err)
			}
		})
	}
	triggers.Wait()
	if err := s.bus.Conn().Flush(); err != nil {
		t.Fatal(err)
	}
	if got, _, err := sent.Pending(); err != nil || got != n {
		t.Fatalf("%d messages were sent for %d alerts, %v", got, n, err)
	}
	for range n {
		msg, err := sent.NextMsgWithContext(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		var shared federation.SharedAlert
		if err := json.Unmarshal(msg.Data, &shared); err != nil || !s.bus.IsOwnAlert(shared) {
			t.Fatalf("an alert has no valid MAC: %s, %v", msg.Data, err)
		}
	}
}

func TestBatchThatIsPublishedAtTheTimeoutLeavesOutbox(t *testing.T) {
	s := site{t, storetest.Open(t), natstest.Bus(t, natstest.Start(t, own), own, "test")}
	if _, err := s.bus.JetStream().CreateStream(t.Context(), stream.Alerts(own, stream.Limits{})); err != nil {
		t.Fatal(err)
	}
	s.commit("slow", federation.High)
	r := newRelay(defaultGate, s.store, s.bus, time.Now)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	r.wakeOthers = cancel // it is called between publishing and deleting
	_, errPublish := r.publishNext(ctx, maxBatch)
	if n, _, err := s.store.OutboxDepth(t.Context()); errPublish != nil || err != nil || n != 0 {
		t.Errorf("%d messages are left in the outbox: %v, %v", n, errPublish, err)
	}
}

func TestStarvedSitePublishesOneBatchAtATime(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	r, waits := relay{busy: make(chan struct{}, 1), maxWait: time.Millisecond}, 0
	r.isStarved = func() bool {
		if waits++; waits == 3 {
			cancel()
		}
		return true
	}
	r.busy <- struct{}{}
	if _, err := r.lock(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("a second batch has begun after %d waits, with the error %v", waits, err)
	}
}

func TestHangingBatchDoesNotBlockOutbox(t *testing.T) {
	t.Parallel()
	s := site{t, storetest.Open(t), natstest.Bus(t, natstest.Start(t, own), own, "test")}
	if _, err := s.bus.JetStream().CreateStream(t.Context(), stream.Alerts(own, stream.Limits{})); err != nil {
		t.Fatal(err)
	}
	s.commit("next", federation.High)
	r := newRelay(defaultGate, s.store, s.bus, time.Now)
	r.busy <- struct{}{}
	ctx, cancel := context.WithTimeout(t.Context(), natstest.Limit)
	defer cancel()
	if err := r.emptyOutbox(ctx); err != nil {
		t.Fatal(err)
	}
	s.eventuallyPublishes("next")
}

func TestMessagesAreDeletedIfContentIsErasedDuringPublication(t *testing.T) {
	t.Parallel()
	for _, target := range []federation.ErasureTarget{federation.EraseRawLog, federation.EraseAlert} {
		t.Run(string(target), func(t *testing.T) {
			// The function does not run, so that the test can erase the content between two steps.
			ctx, st, bus := t.Context(), storetest.Open(t), natstest.Bus(t, natstest.Start(t, own), own, "test")
			alerts, err := bus.JetStream().CreateStream(ctx, stream.Alerts(own, stream.Limits{}))
			events, eventsErr := bus.JetStream().CreateStream(ctx, stream.Events(own))
			if err := errors.Join(err, eventsErr); err != nil {
				t.Fatal(err)
			}
			for _, id := range []string{"erased", "other"} {
				a, shared := site{t, st, bus}.newAlert(id, federation.High)
				a.RawLog = "password"
				if shared.Payload, err = json.Marshal(federation.Share(a, federation.Identity{ID: own})); err != nil {
					t.Fatal(err)
				}
				event := outboxdb.EventMessage(own, federation.Event{Kind: federation.AlertUpdated, At: time.Now(), Alert: &a}, id)
				if _, _, err := st.RaiseAlert(ctx, a, []outboxdb.Outgoing{shared, event}); err != nil {
					t.Fatal(err)
				}
			}
			queued, err := st.Outbox(ctx, maxBatch)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := st.Erase(ctx, own, upkeep.NewErasure{Target: target, ID: "erased", Reason: "r"}, time.Now()); err != nil {
				t.Fatal(err)
			}
			r := newRelay(defaultGate, st, bus, time.Now)
			for range 2 { // the second time as another replica, for which all messages have left the outbox
				done, err := r.publish(ctx, queued)
				if err := errors.Join(err, r.deletePublished(ctx, done)); err != nil {
					t.Fatal(err)
				}
				for name, s := range map[string]jetstream.Stream{"alerts": alerts, "events": events} {
					if _, err := s.GetMsg(ctx, 1); !errors.Is(err, jetstream.ErrMsgNotFound) {
						t.Errorf("reading the erased alert in the %s: got %v, want no message", name, err)
					}
					if _, err := s.GetMsg(ctx, 2); err != nil {
						t.Errorf("reading the other alert in the %s: %v", name, err)
					}
				}
			}
		})
	}
}

func TestStartChangeAndClosedConnectionWakeOtherSchedules(t *testing.T) {
	t.Parallel()
	s := start(t)
	ticks, err := s.bus.JetStream().Stream(t.Context(), subject.TickStream(own))
	if err != nil {
		t.Fatal(err)
	}
	var seen uint64
	awaitTick := func(cause string) {
		t.Helper()
		natstest.Eventually(t, "a tick of sitelog after "+cause, func() bool {
			tick, err := ticks.GetLastMsgForSubject(t.Context(), subject.Tick(own, ask.SiteLog, "exchange"))
			if err != nil || tick.Sequence == seen {
				return false
			}
			seen = tick.Sequence
			return true
		})
	}
	awaitTick("the start")
	s.wake()
	awaitTick("a wake-up")
	if err := s.bus.Conn().Publish(subject.Disconnected, []byte(`{"client":{"name":"site-a/notify"}}`)); err != nil {
		t.Fatal(err)
	}
	awaitTick("a closed connection")
	fallback.Keep(s.bus.Conn().ConnectedServerId())
	s.commit("beacon", federation.High)
	awaitTick("a commit without a wake-up")
}
