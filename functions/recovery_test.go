package functions_test

import (
	"context"
	"encoding/json"
	"log/slog"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/internal/recovery"
	"github.com/auroramesh/auroramesh/internal/recovery/restriction"
	"github.com/auroramesh/auroramesh/internal/sharing/recorded"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/recoverydb"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/stream"
	"github.com/auroramesh/auroramesh/shared/subject"
)

func TestLostAlertBeginsOneRecoveryThatReplaysLaterEvents(t *testing.T) {
	t.Parallel()
	st, bus, ctx := storetest.Open(t), natstest.Bus(t, natstest.Start(t, own), own, "test"), t.Context()
	events, err := bus.JetStream().CreateStream(ctx, stream.Events(own))
	if err != nil {
		t.Fatal(err)
	}
	for _, id := range []string{"handled", "stored", "lost"} {
		a := closedAlert(id, 0)
		if id != "lost" {
			_, _, err := st.RaiseAlert(ctx, a, nil)
			equal(t, "storing", err, nil)
		}
		data, err := json.Marshal(federation.Event{Kind: federation.AlertStored, Alert: &a})
		equal(t, "encoding", err, nil)
		_, err = bus.JetStream().Publish(ctx, subject.Event(own, federation.AlertStored), data)
		equal(t, "publishing", err, nil)
	}
	equal(t, "the backup", st.ChangeRecoveryState(ctx, func(s *recoverydb.State) {
		s.Events = recoverydb.Position{Created: events.CachedInfo().Created, Sequence: 1}
		s.Handled = map[string]uint64{subject.NotifyConsumer: 1}
	}), nil)
	var replayed []string
	for range 2 {
		r := recovery.New(st, bus, noLog, time.Now)
		equal(t, "check", r.Check(ctx, false), nil)
		equal(t, "replay", r.Replay(ctx, subject.NotifyConsumer, func(_ context.Context, all []recovery.Event) error {
			for _, e := range all {
				replayed = append(replayed, e.Alert.ID)
			}
			return nil
		}), nil)
	}
	equal(t, "replayed", replayed, []string{"stored"})
}

func TestReplayStartsAgainIfItsWorkGoesBackWithDatabase(t *testing.T) {
	t.Parallel()
	st, bus, ctx := storetest.Open(t), natstest.Bus(t, natstest.Start(t, own), own, "test"), t.Context()
	events, err := bus.JetStream().CreateStream(ctx, stream.Events(own))
	if err != nil {
		t.Fatal(err)
	}
	_, err = bus.JetStream().Publish(ctx, subject.Event(own, federation.CaseUpdated), []byte(`{"case_id":"c"}`))
	equal(t, "publishing", err, nil)
	equal(t, "the replica", st.ChangeRecoveryState(ctx, func(s *recoverydb.State) {
		s.Events = recoverydb.Position{Created: events.CachedInfo().Created}
		s.Handled = map[string]uint64{subject.NotifyConsumer: 0}
	}), nil)
	r, replays := recovery.New(st, bus, noLog, time.Now), 0
	equal(t, "request", r.RequestReplay(ctx), nil)
	for range 3 {
		equal(t, "replay", r.Replay(ctx, subject.NotifyConsumer, func(ctx context.Context, _ []recovery.Event) error {
			if replays++; replays == 1 { // a failover between the work and the record of its progress
				return r.RequestReplay(ctx)
			}
			return nil
		}), nil)
	}
	equal(t, "replays", replays, 2)
}

func TestStartReplaysAcknowledgedEventsWithoutSignOfLoss(t *testing.T) {
	t.Parallel()
	st, bus, events := siteWithEvents(t, 1)
	ctx := t.Context()
	equal(t, "the backup", st.ChangeRecoveryState(ctx, func(s *recoverydb.State) {
		s.Events = recoverydb.Position{Created: events.CachedInfo().Created}
		s.Handled = map[string]uint64{subject.InvokeConsumer: 0, subject.NotifyConsumer: 0}
	}), nil)
	acknowledgeOnly(t, events, 1)
	_, err := events.CreateConsumer(ctx, jetstream.ConsumerConfig{
		Durable: subject.NotifyConsumer, DeliverPolicy: jetstream.DeliverNewPolicy,
	})
	equal(t, "the consumer for a first target", err, nil)

	r := recovery.New(st, bus, noLog, time.Now)
	equal(t, "check", r.Check(ctx, false), nil)
	natstest.Run(t, bus, function.Function{Name: "test", Triggers: []function.Trigger{r.Trigger()}})
	natstest.Eventually(t, "the new position is stored", func() bool {
		state, err := st.RecoveryState(ctx)
		return err == nil && state.Handled[subject.InvokeConsumer] == 1
	})
	for consumer, want := range map[string]int{subject.InvokeConsumer: 1, subject.NotifyConsumer: 0} {
		replayed := 0
		equal(t, "replay", r.Replay(ctx, consumer, func(_ context.Context, all []recovery.Event) error {
			replayed += len(all)
			return nil
		}), nil)
		equal(t, "events replayed for "+consumer, replayed, want)
	}
}

func TestStartReplaysEventsThatWereAcknowledgedOutOfOrder(t *testing.T) {
	t.Parallel()
	st, bus, events := siteWithEvents(t, 2)
	ctx := t.Context()
	equal(t, "the backup", st.ChangeRecoveryState(ctx, func(s *recoverydb.State) {
		s.Events = recoverydb.Position{Created: events.CachedInfo().Created, Sequence: 2}
		s.Handled = map[string]uint64{subject.InvokeConsumer: 0, subject.NotifyConsumer: 2}
	}), nil)
	acknowledgeOnly(t, events, 2) // no position moves, because the first event is still in progress

	r := recovery.New(st, bus, noLog, time.Now)
	natstest.Run(t, bus, function.Function{Name: "test", Triggers: []function.Trigger{r.Trigger()}})
	natstest.Eventually(t, "a replay of both events is requested", func() bool {
		state, err := st.RecoveryState(ctx)
		after, isRequested := state.Replay[subject.InvokeConsumer]
		return err == nil && isRequested && after == 0
	})
}

// siteWithEvents returns an empty database, and a stream with n events.
func siteWithEvents(t *testing.T, n int) (*store.Store, *function.Bus, jetstream.Stream) {
	t.Helper()
	st, bus := storetest.Open(t), natstest.Bus(t, natstest.Start(t, own), own, "test")
	events, err := bus.JetStream().CreateStream(t.Context(), stream.Events(own))
	if err != nil {
		t.Fatal(err)
	}
	for range n {
		_, err = bus.JetStream().Publish(t.Context(), subject.Event(own, federation.CaseUpdated), []byte(`{"case_id":"c"}`))
		equal(t, "publishing", err, nil)
	}
	return st, bus, events
}

// acknowledgeOnly reads n events with the consumer of invoke, and acknowledges the last one.
func acknowledgeOnly(t *testing.T, events jetstream.Stream, n int) {
	t.Helper()
	consumer, err := events.CreateConsumer(t.Context(), jetstream.ConsumerConfig{Durable: subject.InvokeConsumer})
	if err != nil {
		t.Fatal(err)
	}
	var msg jetstream.Msg
	for range n {
		if msg, err = consumer.Next(); err != nil {
			t.Fatal(err)
		}
	}
	equal(t, "acknowledging", msg.DoubleAck(t.Context()), nil)
}

func TestRestrictionIsConfirmedOnlyWithItsCopy(t *testing.T) {
	t.Parallel()
	st, bus := storetest.Open(t), natstest.Bus(t, natstest.Start(t, own), own, "test")
	_, err := bus.JetStream().CreateStream(t.Context(), stream.Restrictions(own))
	equal(t, "stream", err, nil)
	restrictions := restriction.New(st, bus, true, time.Now)
	restrictions.ConfirmTimeout = time.Hour // a slow disk must not count as an outage of JetStream
	log := slog.New(slog.NewTextHandler(t.Output(), nil))
	equal(t, "request", restrictions.Confirm(t.Context(), log, func(ctx context.Context) error {
		_, err := st.SaveFunction(ctx, federation.OwnFunction{Name: "ticket"}, time.Now())
		return err
	}), nil)
	if left, err := st.Uncopied(t.Context(), 1); err != nil || len(left) > 0 {
		t.Errorf("without a copy: %v (%v)", left, err)
	}
	err = restrictions.Confirm(t.Context(), noLog, func(ctx context.Context) error { recorded.Add(ctx, 7); return nil })
	if !fault.Is(err, fault.Unavailable) {
		t.Errorf("a change that the database has lost ends with %v", err)
	}
}

func TestRestrictionIsConfirmedAfterTimeoutAndCopiedLater(t *testing.T) {
	t.Parallel()
	st, bus := storetest.Open(t), natstest.Bus(t, natstest.Start(t, own), own, "test")
	_, err := bus.JetStream().CreateStream(t.Context(), stream.Restrictions(own))
	equal(t, "stream", err, nil)
	restrictions := restriction.New(st, bus, true, time.Now)
	restrictions.ConfirmTimeout = 0
	equal(t, "request", restrictions.Confirm(t.Context(), noLog, func(ctx context.Context) error {
		_, err := st.SaveFunction(ctx, federation.OwnFunction{Name: "ticket"}, time.Now())
		return err
	}), nil)
	for _, want := range []int{1, 0} {
		left, err := st.Uncopied(t.Context(), 1)
		equal(t, "reading", err, nil)
		equal(t, "changes without a copy", len(left), want)
		_, err = restrictions.Sync(t.Context())
		equal(t, "copying", err, nil)
	}
}
