package function_test

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/simtime"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/function"
)

// page is a message of some size.
type page struct {
	N    int    `json:"n"`
	Text string `json:"text"`
}

// leafPair is a site that pulls from a peer over a link.
type leafPair struct {
	line      *linkproxy.Proxy
	near, far *server.Server
	own, peer *function.Bus
	publish   func(string)
	from      function.Source
}

func joinedByLink(t *testing.T) leafPair {
	t.Helper()
	return joinedWithPings(t, time.Second)
}

// joinedWithPings joins two sites. Their leafnode connection is closed after two unanswered pings, which are sent at
// the given interval.
func joinedWithPings(t *testing.T, interval time.Duration) leafPair {
	t.Helper()
	var p leafPair
	p.far = natstest.StartOptions(t, &server.Options{
		ServerName: "site-b", JetStreamDomain: "site-b", StoreDir: t.TempDir(), PingInterval: interval, MaxPingsOut: 2,
		LeafNode: server.LeafNodeOpts{Host: "127.0.0.1", Port: server.RANDOM_PORT, NoAdvertise: true},
	})
	vars, err := p.far.Varz(nil)
	if err != nil {
		t.Fatal(err)
	}
	p.line = natstest.LinkProxy(t, net.JoinHostPort("127.0.0.1", strconv.Itoa(vars.LeafNode.Port)))
	p.near = natstest.StartOptions(t, &server.Options{
		ServerName: string(site), JetStreamDomain: string(site), StoreDir: t.TempDir(), PingInterval: interval, MaxPingsOut: 2,
		LeafNode: server.LeafNodeOpts{ReconnectInterval: 100 * time.Millisecond, Remotes: []*server.RemoteLeafOpts{{URLs: []*url.URL{{Scheme: "nats-leaf", Host: p.line.Addr()}}}}},
	})
	natstest.AwaitLeaf(t, p.far, p.near)
	p.own, p.peer = natstest.Bus(t, p.near, site, "observer"), natstest.Bus(t, p.far, "site-b", "origin")
	p.publish = numbers(t, p.peer)
	p.from = source
	p.from.Site = "site-b"
	return p
}

// waitFor sets how long the consumer waits for an acknowledgement.
func waitFor(t *testing.T, b *function.Bus, d time.Duration) {
	t.Helper()
	if _, err := b.JetStream().UpdateConsumer(ctx(t), "NUMBERS", jetstream.ConsumerConfig{Durable: "reader", AckPolicy: jetstream.AckExplicitPolicy, AckWait: d}); err != nil {
		t.Fatal(err)
	}
}

// pages publishes n messages of a size.
func (p leafPair) pages(t *testing.T, n, size int) {
	t.Helper()
	random := rand.NewChaCha8([32]byte{})
	for i := range n {
		raw := make([]byte, size/2)
		if _, err := random.Read(raw); err != nil { // leafnodes compress repeated text
			t.Fatal(err)
		}
		data, err := json.Marshal(page{i, hex.EncodeToString(raw)})
		if err != nil {
			t.Fatal(err)
		}
		p.publish(string(data))
	}
}

// leafnode returns the ID of the connection between the sites.
func (p leafPair) leafnode(t *testing.T) uint64 {
	t.Helper()
	l, err := p.far.Leafz(nil)
	if err != nil || len(l.Leafs) != 1 {
		t.Fatalf("the leafnodes are %+v, %v", l, err)
	}
	return l.Leafs[0].ID
}

// inFlight returns the number of messages that the consumer has sent and that are not acknowledged.
func (p leafPair) inFlight(t *testing.T) int {
	t.Helper()
	c, err := p.peer.JetStream().Consumer(ctx(t), "NUMBERS", "reader")
	if err != nil {
		t.Fatal(err)
	}
	return c.CachedInfo().NumAckPending
}

func TestTotalSizeOfMessagesInFlightIsLimited(t *testing.T) {
	t.Parallel()
	const n, size = 90, 290 << 10
	p := joinedWithPings(t, time.Minute) // on a busy machine, pings wait for seconds behind the messages
	p.pages(t, n, size)
	var mu sync.Mutex
	received, most, batch := 0, 0, 0
	_, reg := start(t, p.near, function.Function{Name: "reader", Triggers: []function.Trigger{function.Consume(p.from, func(_ context.Context, pages []page) error {
		sent := p.inFlight(t)
		mu.Lock()
		defer mu.Unlock()
		received += len(pages)
		most, batch = max(most, sent), max(batch, len(pages))
		return nil
	}, function.Batch(100, 50*time.Millisecond))}})
	natstest.Eventually(t, "all messages have arrived", func() bool { mu.Lock(); defer mu.Unlock(); return received >= n })
	settled(t, p.peer)
	if batch*size > 3<<20 || most*size > 12<<20 {
		t.Errorf("%d messages of %[3]d KiB were handled together, and %[2]d were in flight", batch, most, size>>10)
	}
	if again := counter(t, reg, "aurora_function_messages_redelivered_total", "function", "reader"); received != n || again != 0 {
		t.Errorf("received %d messages, %v of them again", received, again)
	}
}

// crossNarrowLink sends n messages of a size over a link with 1 Mbit/s and waits until they are handled. It returns the
// number of repeated deliveries, and fails the test if the leafnode was lost.
func (p leafPair) crossNarrowLink(t *testing.T, n, size int) (redelivered float64) {
	t.Helper()
	waitFor(t, p.peer, 5*time.Second)
	leafnode := p.leafnode(t)
	p.pages(t, n, size)
	p.line.LimitRate(125_000)
	var received atomic.Int64
	_, reg := start(t, p.near, function.Function{Name: "reader", Triggers: []function.Trigger{function.Consume(p.from, func(_ context.Context, pages []page) error {
		received.Add(int64(len(pages)))
		return nil
	}, function.Batch(1000, 50*time.Millisecond), function.Calm(30*time.Second, func(string, []byte) bool { return false }))}})
	natstest.Eventually(t, "all messages have arrived", func() bool { return received.Load() >= int64(n) })
	settled(t, p.peer)
	if p.leafnode(t) != leafnode {
		t.Error("the leafnode was lost")
	}
	return counter(t, reg, "aurora_function_messages_redelivered_total", "function", "reader")
}

func TestPullOverNarrowLinkKeepsLeafnodeConnected(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	const n = 500
	if again := joinedByLink(t).crossNarrowLink(t, n, 2<<10); again > n/50 {
		t.Errorf("%v messages arrived again", again)
	}
}

// Each message takes 2.3 s. The leafnode counts as lost if it does not answer for 4 s.
func TestLargeMessagesAreDeliveredOnceOverNarrowLink(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	if again := joinedWithPings(t, 2*time.Second).crossNarrowLink(t, 12, 290<<10); again != 0 {
		t.Errorf("%v messages arrived again", again)
	}
}

// The next batches wait while the previous one is handled, so their deadlines must be extended too.
func TestFetchedMessagesAreNotRedeliveredWhileTheyWait(t *testing.T) {
	t.Parallel()
	s := natstest.Start(t, site)
	b := natstest.Bus(t, s, site, "test")
	publish := numbers(t, b)
	extended := map[string]bool{}
	var mu sync.Mutex
	if _, err := b.Conn().Subscribe("$JS.ACK.>", func(msg *nats.Msg) {
		mu.Lock()
		defer mu.Unlock()
		if string(msg.Data) == "+WPI" {
			extended[msg.Subject] = true
		}
	}); err != nil {
		t.Fatal(err)
	}
	if err := b.Conn().Flush(); err != nil {
		t.Fatal(err)
	}
	for n := range 6 { // before the start, so that three full batches arrive
		publish(fmt.Sprintf(`{"n":%d}`, n))
	}
	release := make(chan struct{})
	var got seen
	_, reg := start(t, s, reader(func(_ context.Context, ns []number) error {
		<-release
		got.add(ns...)
		return nil
	}, function.Batch(2, time.Second), function.Timeout(time.Minute)))
	natstest.Eventually(t, "the deadline of each message is extended", func() bool { mu.Lock(); defer mu.Unlock(); return len(extended) == 6 })
	close(release)
	settled(t, b)
	if again := counter(t, reg, "aurora_function_messages_redelivered_total", "function", "reader"); again != 0 || len(got.sorted()) != 6 {
		t.Errorf("received %v, %v of them again", got.sorted(), again)
	}
}

func TestFailureAfterTemporaryErrorsCountsAsFirstAttempt(t *testing.T) {
	t.Parallel()
	s := natstest.Start(t, site)
	b := natstest.Bus(t, s, site, "test")
	publish := numbers(t, b)
	publish(`{"n":1}`)
	var mu sync.Mutex
	calls := 0
	var got seen
	start(t, s, reader(func(_ context.Context, ns []number) error {
		mu.Lock()
		defer mu.Unlock()
		switch calls++; {
		case calls <= 2:
			return fault.New(fault.Unavailable, "no database")
		case calls == 3:
			return errors.New("failed")
		}
		got.add(ns...)
		return nil
	}, function.Attempts(2)))
	natstest.Eventually(t, "it is handled", func() bool { return len(got.sorted()) == 1 })
	settled(t, b)
	if l := letters(t, b); len(l) != 0 {
		t.Errorf("the dead letters are %q", l)
	}
}

// Heartbeats must not use up the room for messages in the inbox.
func TestPullHeartbeatsDoNotFillInboxOfSlowHandler(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		s := natstest.Start(t, site)
		b := natstest.Bus(t, s, site, "test")
		publish := numbers(t, b)
		publish(`{"n":1}`)
		publish(`{"n":2}`) // is read and waits, so that no third one is requested
		own := natstest.Bus(t, s, site, "reader")
		inboxes, _, _ := strings.Cut(own.Conn().NewInbox(), ".")
		beats := make(chan *nats.Msg, 100)
		if _, err := b.Conn().ChanSubscribe(inboxes+".>", beats); err != nil {
			t.Fatal(err)
		}
		if err := b.Conn().Flush(); err != nil {
			t.Fatal(err)
		}
		release := make(chan struct{})
		r, err := function.Start(reader(func(context.Context, []number) error { <-release; return nil }, function.Timeout(time.Minute)), own, function.NewMetrics(prometheus.NewRegistry()), slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { stop(t, r) })
		heartbeats := 0
		natstest.Eventually(t, "more heartbeats have arrived than the inbox has room for", func() bool {
			for {
				select {
				case msg := <-beats:
					if msg.Header.Get("Status") != "" {
						heartbeats++
					}
				default:
					return heartbeats > 3
				}
			}
		})
		if err := own.Conn().Flush(); err != nil {
			t.Fatal(err)
		}
		if err := own.Conn().LastError(); err != nil {
			t.Errorf("NATS reports %v", err)
		}
		close(release)
		settled(t, b)
	})
}
