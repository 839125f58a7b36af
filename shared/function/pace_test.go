package function_test

import (
	"context"
	"encoding/json"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/function"
)

// pullRequests records the heartbeats of the pull requests to a consumer, in order, and the highest number of messages
// in one of them.
type pullRequests struct {
	mu    sync.Mutex
	beats []time.Duration
	most  int
}

func (a *pullRequests) note(msg *nats.Msg) {
	var pull struct {
		Heartbeat time.Duration `json:"idle_heartbeat"`
		Batch     int           `json:"batch"`
	}
	if err := json.Unmarshal(msg.Data, &pull); err != nil {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.beats, a.most = append(a.beats, pull.Heartbeat), max(a.most, pull.Batch)
}

// wide reports whether a request asked for more messages than an idle pull does.
func (a *pullRequests) wide() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.most > 32
}

// last returns the heartbeat of the last request, or 0 if there was none.
func (a *pullRequests) last() time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.beats) == 0 {
		return 0
	}
	return a.beats[len(a.beats)-1]
}

const (
	briskHeartbeat = time.Second
	calmHeartbeat  = 5 * time.Second
)

// calmPair is a site that pulls from a peer over a link. After a second without messages, it pulls less often; see
// [function.Calm].
type calmPair struct {
	leafPair
	pulls *pullRequests
	seen  *seen
	asked chan string // arguments of isNews
}

func pullCalmly(t *testing.T) calmPair {
	t.Helper()
	p := calmPair{leafPair: joinedByLink(t), pulls: &pullRequests{}, seen: &seen{}, asked: make(chan string, 10)}
	waitFor(t, p.peer, 2*time.Second) // a message may be sent to a pull that is lost
	if _, err := p.peer.Conn().Subscribe("$JS.API.CONSUMER.MSG.NEXT.NUMBERS.reader", p.pulls.note); err != nil {
		t.Fatal(err)
	}
	if err := p.peer.Conn().Flush(); err != nil {
		t.Fatal(err)
	}
	r, _ := start(t, p.near, function.Function{Name: "reader", Triggers: []function.Trigger{function.Consume(p.from,
		func(_ context.Context, ns []number) error { p.seen.add(ns...); return nil }, function.Batch(100, 10*time.Millisecond),
		function.Calm(time.Second, func(_ string, data []byte) bool { p.asked <- string(data); return string(data) == "news" }, "links.>"))}})
	ready(t, r)
	natstest.Eventually(t, "the pull has a heartbeat per second", func() bool { return p.pulls.last() == briskHeartbeat })
	p.awaitCalm(t)
	return p
}

func (p calmPair) awaitCalm(t *testing.T) {
	t.Helper()
	natstest.Eventually(t, "the pull is calm", func() bool { return p.pulls.last() == calmHeartbeat })
}

// announce publishes a link event and waits until the pull has read it.
func (p calmPair) announce(t *testing.T, what string) {
	t.Helper()
	if err := p.own.Conn().Publish("links.changed", []byte(what)); err != nil {
		t.Fatal(err)
	}
	select {
	case got := <-p.asked:
		if got != what {
			t.Fatalf("isNews was called with %q", got)
		}
	case <-time.After(natstest.Limit):
		t.Fatalf("isNews was not called with %q", what)
	}
}

// receives waits until the first n messages have arrived in order.
func (p calmPair) receives(t *testing.T, n int) {
	t.Helper()
	natstest.Eventually(t, "all messages have arrived", func() bool { return len(p.seen.sorted()) >= n })
	for i, got := range p.seen.sorted() {
		if got != i+1 {
			t.Errorf("received %v", p.seen.sorted())
			return
		}
	}
}

func TestIdlePullHasFewerHeartbeatsUntilLinkChanges(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	p := pullCalmly(t)
	p.publish(`{"n":1}`)
	p.receives(t, 1)
	p.announce(t, "nothing")
	p.publish(`{"n":2}`)
	p.receives(t, 2)
	if p.pulls.last() != calmHeartbeat {
		t.Error("an event that is no news renewed the pull")
	}
	p.announce(t, "news")
	natstest.Eventually(t, "the pull is renewed", func() bool { return p.pulls.last() == briskHeartbeat })
	p.publish(`{"n":3}`)
	p.receives(t, 3)
	p.awaitCalm(t)
}

// No event reports this interruption, so the pull must notice the missing heartbeats.
func TestLostIdlePullIsRepeatedWithoutEvent(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	p := pullCalmly(t)
	p.line.Set(linkproxy.Cut)
	p.publish(`{"n":1}`)
	natstest.Eventually(t, "the pull is lost", func() bool {
		c, err := p.peer.JetStream().Consumer(ctx(t), source.Stream, source.Consumer)
		return err == nil && c.CachedInfo().NumWaiting == 0
	})
	if len(p.seen.sorted()) > 0 {
		t.Fatal("a message crossed the cut link")
	}
	p.line.Set(linkproxy.Pass)
	p.receives(t, 1)
}

func TestPullRequestsManyMessagesOnlyWhileManyArrive(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	p := pullCalmly(t)
	if p.pulls.wide() {
		t.Error("an idle pull requested many messages")
	}
	waitFor(t, p.peer, time.Minute) // no message may arrive twice
	// Requests grow only if messages are waiting. Without the pause, the reader could keep up with the publisher.
	js := p.peer.JetStream()
	if _, err := js.PauseConsumer(ctx(t), source.Stream, source.Consumer, time.Now().Add(time.Hour)); err != nil {
		t.Fatal(err)
	}
	for n := range 1000 {
		p.publish(`{"n":` + strconv.Itoa(n+1) + `}`)
	}
	if _, err := js.ResumeConsumer(ctx(t), source.Stream, source.Consumer); err != nil {
		t.Fatal(err)
	}
	p.receives(t, 1000)
	natstest.Eventually(t, "many messages are requested", p.pulls.wide)
	p.awaitCalm(t)
}

func TestScheduleAtSingleServerHasFewHeartbeats(t *testing.T) {
	t.Parallel()
	for interval, want := range map[time.Duration]time.Duration{
		2 * time.Second: 3 * time.Second, 3 * time.Second: 15 * time.Second,
	} {
		s := natstest.Start(t, site)
		var requests pullRequests
		if _, err := natstest.Bus(t, s, site, "observer").Conn().
			Subscribe("$JS.API.CONSUMER.MSG.NEXT.>", requests.note); err != nil {
			t.Fatal(err)
		}
		start(t, s, function.Function{Name: "clock", Triggers: []function.Trigger{
			function.Every(interval, func(context.Context) error { return nil }),
		}})
		natstest.Eventually(t, "the pull asks for a heartbeat every "+want.String(), func() bool {
			return requests.last() == want
		})
	}
}
