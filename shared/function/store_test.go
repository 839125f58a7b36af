package function_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/stream"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// many is a number of messages for which [function.Bus.Store] uses an atomic batch.
const many = 100

// syncing starts a server that syncs before it confirms, as in production, with the alert and event streams. It returns
// a bus.
func syncing(t *testing.T) *function.Bus {
	t.Helper()
	s := natstest.StartOptions(t, &server.Options{ServerName: string(site), JetStreamDomain: subject.Domain(site),
		StoreDir: t.TempDir(), SyncAlways: true})
	b := natstest.Bus(t, s, site, "sender")
	for _, c := range []jetstream.StreamConfig{stream.Alerts(site, stream.Limits{}), stream.Events(site)} {
		if _, err := b.JetStream().CreateStream(ctx(t), c); err != nil {
			t.Fatal(err)
		}
	}
	return b
}

func alertsNumbered(from, to int) (msgs []function.Message) {
	for i := from; i < to; i++ {
		msgs = append(msgs, function.Message{Subject: subject.Alert(federation.High), ID: fmt.Sprint("alert ", i),
			Payload: fmt.Appendf(nil, `{"n":%d}`, i)})
	}
	return msgs
}

func eventsNumbered(from, to int) (msgs []function.Message) {
	for i := from; i < to; i++ {
		msgs = append(msgs, function.Message{Subject: subject.Event(site, federation.AlertStored),
			ID: fmt.Sprint("event ", i), Payload: fmt.Appendf(nil, `{"n":%d}`, i)})
	}
	return msgs
}

// at returns the message with a sequence.
func at(t *testing.T, b *function.Bus, name string, sequence uint64) *jetstream.RawStreamMsg {
	t.Helper()
	s, err := b.JetStream().Stream(ctx(t), name)
	if err != nil {
		t.Fatal(err)
	}
	m, err := s.GetMsg(ctx(t), sequence)
	if err != nil {
		t.Fatalf("%s at %d: %v", name, sequence, err)
	}
	return m
}

// batchOf returns the ID of the atomic batch of a message, or "" if it was published individually.
func batchOf(m *jetstream.RawStreamMsg) string { return m.Header.Get("Nats-Batch-Id") }

func held(t *testing.T, b *function.Bus, name string) uint64 {
	t.Helper()
	s, err := b.JetStream().Stream(ctx(t), name)
	if err != nil {
		t.Fatal(err)
	}
	return s.CachedInfo().State.Msgs
}

func store(t *testing.T, b *function.Bus, msgs []function.Message) []uint64 {
	t.Helper()
	sequences, err := b.Store(ctx(t), msgs)
	if err != nil || slices.Contains(sequences, 0) {
		t.Fatalf("stored as %v: %v", sequences, err)
	}
	return sequences
}

// The returned sequences must be right even if others publish to the stream at the same time.
func TestStoreSendsManyMessagesInBatchesAndReturnsTheirSequences(t *testing.T) {
	t.Parallel()
	b := syncing(t)
	done := make(chan struct{})
	var others sync.WaitGroup
	others.Go(func() { // another replica, which stores one message and a batch in turn
		for i := 1_000_000; ; i += many {
			select {
			case <-done:
				return
			default:
			}
			if _, err := b.Store(context.Background(), alertsNumbered(i, i+1+i/many%2*(many-1))); err != nil {
				t.Error(err)
				return
			}
		}
	})
	var msgs []function.Message
	for i := range 1200 { // more alerts than fit into one batch
		msgs = append(msgs, alertsNumbered(i, i+1)...)
		if i < many {
			msgs = append(msgs, eventsNumbered(i, i+1)...)
		}
	}
	const rounds = 3
	reported := map[string]map[uint64]function.Message{subject.AlertStream(site): {}, subject.EventStream(site): {}}
	for round := range rounds {
		fresh := slices.Clone(msgs)
		for i := range fresh {
			fresh[i].ID += fmt.Sprint(" of round ", round)
		}
		for i, sequence := range store(t, b, fresh) {
			reported[subject.CapturedBy(site, fresh[i].Subject)][sequence] = fresh[i]
		}
	}
	close(done)
	others.Wait()
	for name, want := range map[string][]int{subject.AlertStream(site): {200, 200, 200, 1000, 1000, 1000},
		subject.EventStream(site): {many, many, many}} {
		batches := map[string]int{}
		for sequence, m := range all(t, b, name) {
			sent, own := reported[name][sequence]
			if own && (m.Headers().Get(jetstream.MsgIDHeader) != sent.ID || !bytes.Equal(m.Data(),
				sent.Payload) || m.Subject() != sent.Subject) {
				t.Fatalf("%s should be at %d, but %s is there", sent.ID, sequence, m.Headers().Get(jetstream.MsgIDHeader))
			}
			if own {
				batches[m.Headers().Get("Nats-Batch-Id")]++
			}
		}
		if sizes := counts(batches); !slices.Equal(sizes, want) {
			t.Errorf("%s got batches of %v, want %v", name, sizes, want)
		}
	}
}

// all returns the messages of a stream by sequence.
func all(t *testing.T, b *function.Bus, name string) map[uint64]jetstream.Msg {
	t.Helper()
	c, err := b.JetStream().CreateConsumer(ctx(t), name, jetstream.ConsumerConfig{AckPolicy: jetstream.AckNonePolicy})
	if err != nil {
		t.Fatal(err)
	}
	msgs := map[uint64]jetstream.Msg{}
	for _, m := range natstest.Fetch(t, c, int(held(t, b, name))) {
		meta, err := m.Metadata()
		if err != nil {
			t.Fatal(err)
		}
		msgs[meta.Sequence.Stream] = m
	}
	return msgs
}

func counts(batches map[string]int) (sizes []int) {
	for _, n := range batches {
		sizes = append(sizes, n)
	}
	slices.Sort(sizes)
	return sizes
}

func TestStorePublishesFewMessagesIndividually(t *testing.T) {
	t.Parallel()
	b := syncing(t)
	msgs := append(alertsNumbered(0, 10), eventsNumbered(0, 10)...)
	for i, sequence := range store(t, b, msgs) {
		if id := batchOf(at(t, b, subject.CapturedBy(site, msgs[i].Subject), sequence)); id != "" {
			t.Errorf("message %d belongs to the batch %s", i, id)
		}
	}
}

// After a crash, messages may be stored again. The server rejects a batch that contains a duplicate.
func TestDuplicatesInBatchAreStoredOnce(t *testing.T) {
	t.Parallel()
	b := syncing(t)
	for _, c := range []struct {
		name string
		msgs []function.Message
		add  uint64 // number of new messages
	}{
		{"all new", alertsNumbered(0, many), many},
		{"all duplicates", alertsNumbered(0, many), 0},
		{"one duplicate", alertsNumbered(many-1, 2*many), many},
		{"one twice in the call", append(alertsNumbered(2*many, 3*many), alertsNumbered(2*many, 2*many+1)...), many},
	} {
		t.Run(c.name, func(t *testing.T) {
			before := held(t, b, subject.AlertStream(site))
			for i, sequence := range store(t, b, c.msgs) {
				if m := at(t, b, subject.AlertStream(site), sequence); m.Header.Get(jetstream.MsgIDHeader) != c.msgs[i].ID {
					t.Errorf("%s should be at %d, but %s is there", c.msgs[i].ID, sequence, m.Header.Get(jetstream.MsgIDHeader))
				}
			}
			if n := held(t, b, subject.AlertStream(site)) - before; n != c.add {
				t.Errorf("the stream has %d new messages, want %d", n, c.add)
			}
		})
	}
}

func TestStorePublishesIndividuallyIfTheStreamDisablesBatches(t *testing.T) {
	t.Parallel()
	s := natstest.Start(t, site)
	var log lines
	b, err := function.Connect(ctx(t), natstest.Identity(site), "sender", s.ClientURL(),
		slog.New(slog.NewTextHandler(&log, nil)))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(b.Conn().Close)
	b.SetKeys(natstest.Key(t, site), nil)
	alerts := stream.Alerts(site, stream.Limits{})
	alerts.AllowAtomicPublish = false
	if _, err := b.JetStream().CreateStream(ctx(t), alerts); err != nil {
		t.Fatal(err)
	}
	for round := range 3 {
		msgs := alertsNumbered(round*many, (round+1)*many)
		for i, sequence := range store(t, b, msgs) {
			if m := at(t, b, subject.AlertStream(site), sequence); !bytes.Equal(m.Data, msgs[i].Payload) || batchOf(m) != "" {
				t.Errorf("message %d should be at %d, but %s of the batch %q is there", i, sequence, m.Data, batchOf(m))
			}
		}
	}
	if n := log.count("does not support atomic batches"); n != 1 {
		t.Errorf("it is logged %d times", n)
	}
}

func TestStorePublishesARejectedBatchIndividually(t *testing.T) {
	t.Parallel()
	o := &server.Options{ServerName: string(site), JetStreamDomain: subject.Domain(site), StoreDir: t.TempDir()}
	o.JetStreamLimits.MaxBatchSize = many - 1
	b := natstest.Bus(t, natstest.StartOptions(t, o), site, "sender")
	if _, err := b.JetStream().CreateStream(ctx(t), stream.Alerts(site, stream.Limits{})); err != nil {
		t.Fatal(err)
	}
	for i, sequence := range store(t, b, alertsNumbered(0, many)) {
		if m := at(t, b, subject.AlertStream(site), sequence); sequence != uint64(i+1) || batchOf(m) != "" {
			t.Errorf("message %d is at %d, in the batch %q", i, sequence, batchOf(m))
		}
	}
	if m := at(t, b, subject.AlertStream(site), store(t, b, alertsNumbered(many, 2*many-1))[0]); batchOf(m) == "" {
		t.Error("a batch of the maximum size was not accepted")
	}
}

func TestMessagesBeforeOversizedOneAreStored(t *testing.T) {
	t.Parallel()
	b := syncing(t)
	for name, large := range map[string]int{"in the middle": 60, "at the end": many - 1} {
		t.Run(name, func(t *testing.T) {
			msgs := alertsNumbered(large*many, large*many+many)
			msgs[large].Payload = make([]byte, 2<<20)
			sequences, err := b.Store(ctx(t), msgs)
			if !fault.Is(err, fault.Unavailable) || slices.Contains(sequences[:large], 0) || sequences[large] != 0 {
				t.Errorf("stored as %v: %v", sequences, err)
			}
		})
	}
}

func TestStoreFailsBeforeItsTimeoutWhenTheConnectionIsLost(t *testing.T) {
	t.Parallel()
	s := natstest.Start(t, site)
	line := natstest.LinkProxy(t, strings.TrimPrefix(s.ClientURL(), "nats://"))
	b, err := function.Connect(ctx(t), natstest.Identity(site), "sender", "nats://"+line.Addr(),
		slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(b.Conn().Close)
	b.SetKeys(natstest.Key(t, site), nil)
	if _, err := b.JetStream().CreateStream(ctx(t), stream.Alerts(site, stream.Limits{})); err != nil {
		t.Fatal(err)
	}
	line.Set(linkproxy.BlackHole)
	failed := make(chan error, 1)
	before := b.Conn().Stats().OutMsgs
	long, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	go func() {
		_, err := b.Store(long, alertsNumbered(0, many))
		failed <- err
	}()
	natstest.Eventually(t, "the batch is sent", func() bool { return b.Conn().Stats().OutMsgs >= before+many })
	line.Set(linkproxy.Cut)
	select {
	case err := <-failed:
		if !fault.Is(err, fault.Unavailable) {
			t.Errorf("it failed with %v", err)
		}
	case <-time.After(time.Minute):
		t.Fatal("it still waits for the confirmation")
	}
	line.Set(linkproxy.Pass)
	natstest.Eventually(t, "the next attempt stores it", func() bool {
		sequences, err := b.Store(ctx(t), alertsNumbered(0, many))
		return err == nil && !slices.Contains(sequences, 0) && held(t, b, subject.AlertStream(site)) == many
	})
}

// The stream was created by an older version. It must keep its messages and consumers.
func TestStartEnablesBatchesOnAnExistingStream(t *testing.T) {
	t.Parallel()
	s := natstest.Start(t, site)
	b := natstest.Bus(t, s, site, "sender")
	old := stream.Alerts(site, stream.Limits{})
	old.AllowAtomicPublish = false
	st, err := b.JetStream().CreateStream(ctx(t), old)
	if err != nil {
		t.Fatal(err)
	}
	c, err := st.CreateConsumer(ctx(t), jetstream.ConsumerConfig{Durable: "site-b",
		AckPolicy: jetstream.AckExplicitPolicy})
	if err != nil {
		t.Fatal(err)
	}
	store(t, b, alertsNumbered(0, many))
	for _, m := range natstest.Fetch(t, c, 10) {
		if err := m.DoubleAck(ctx(t)); err != nil {
			t.Fatal(err)
		}
	}
	r, _ := start(t, s, function.Function{Name: "alertrelay",
		Streams: []jetstream.StreamConfig{stream.Alerts(site, stream.Limits{})}})
	ready(t, r)
	msgs := alertsNumbered(many/2, many) // the first half is already stored
	msgs = append(msgs, alertsNumbered(many, 2*many)...)
	store(t, natstest.Bus(t, s, site, "newer"), msgs)
	if id := batchOf(at(t, b, subject.AlertStream(site),
		store(t, natstest.Bus(t, s, site, "newer"), alertsNumbered(2*many, 3*many))[0])); id == "" {
		t.Error("many messages were not stored as a batch")
	}
	// The consumer counts a new message only after a moment.
	natstest.Eventually(t, "the consumer has acknowledged 10 messages and all others wait for it", func() bool {
		info, err := c.Info(ctx(t))
		return err == nil && info.AckFloor.Stream == 10 && info.NumPending == 3*many-10
	})
}
