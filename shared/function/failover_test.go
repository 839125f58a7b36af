package function_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// watchedPull is a pull over a link, with the calls that it sends to the API of the peer.
type watchedPull struct {
	leafPair
	calls *nats.Subscription
	seen  *seen
}

// watchPull starts a pull that needs an event to continue after a failure.
func watchPull(t *testing.T, p leafPair) watchedPull {
	t.Helper()
	calls, err := p.own.Conn().SubscribeSync("$JS.site-b.API.CONSUMER.>")
	if err != nil {
		t.Fatal(err)
	}
	if err := p.own.Conn().Flush(); err != nil {
		t.Fatal(err)
	}
	w := watchedPull{p, calls, &seen{}}
	trigger := function.Consume(p.from, func(_ context.Context, ns []number) error { w.seen.add(ns...); return nil },
		function.Batch(100, 0), function.ConfirmedByGossip(),
		function.Calm(time.Hour, func(string, []byte) bool { return true }, "links.changed"))
	function.SetFirstRetry[number](trigger, time.Hour)
	start(t, p.near, function.Function{Name: "reader", Triggers: []function.Trigger{trigger}})
	return w
}

// await waits for the next call whose body contains text.
func (w watchedPull) await(t *testing.T, text string) {
	t.Helper()
	for ctx := ctx(t); ; {
		msg, err := w.calls.NextMsgWithContext(ctx)
		if err != nil {
			t.Fatalf("waiting for a call with %q: %v", text, err)
		}
		if strings.Contains(string(msg.Data), text) {
			return
		}
	}
}

func (w watchedPull) send(t *testing.T, subj string, event any) {
	t.Helper()
	if err := w.own.Publish(t.Context(), subj, event); err != nil {
		t.Fatal(err)
	}
}

func (w watchedPull) linkReturns(t *testing.T) {
	t.Helper()
	w.send(t, subject.Event(site, federation.LinkTransition), federation.Event{Transition: &federation.Transition{
		ID: federation.LinkID(site, "site-b"), From: string(federation.Down), To: string(federation.Healthy),
	}})
}

// A failover can end within a second, so all its events may arrive before an answer of the server is overdue.
func TestEventRightAfterRequestRepeatsItIfServerStaysSilent(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	const brisk, trial, dormant = `"expires":5000000000,`, `"expires":1000000000,`, `"expires":600000000000,`
	t.Run("with heartbeats", func(t *testing.T) {
		t.Parallel()
		w := watchPull(t, joinedByLink(t))
		w.await(t, brisk)
		w.line.Set(linkproxy.Cut)
		w.send(t, "links.changed", struct{}{})
		w.await(t, brisk)
	})
	t.Run("with gossip", func(t *testing.T) {
		t.Parallel()
		w := watchPull(t, joinedByLink(t))
		w.await(t, brisk)
		w.send(t, subject.Health("site-b"), federation.Gossip{Pulls: &federation.PullState{}})
		w.await(t, dormant)
		w.line.Set(linkproxy.Cut)
		w.linkReturns(t)
		w.await(t, trial) // if the pull waited for the gossip to expire, it would ask for heartbeats
		w.send(t, "links.changed", struct{}{})
		w.await(t, trial)
	})
}

func TestFailedPullContinuesWhenItsLinkReturns(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	p := joinedByLink(t)
	p.line.Set(linkproxy.Cut)
	natstest.Eventually(t, "the link is cut", func() bool { return p.near.NumLeafNodes() == 0 })
	p.publish(`{"n":1}`)
	w := watchPull(t, p)
	w.await(t, "") // it looks for its consumer, and gets no answer
	p.line.Set(linkproxy.Pass)
	natstest.Eventually(t, "the message arrives", func() bool {
		w.linkReturns(t)
		return len(w.seen.sorted()) > 0
	})
}
