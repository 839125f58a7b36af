package function_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

func TestDormantPullAsksAgainIfItsRequestMayBeLost(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	report := func(missing ...string) federation.Gossip {
		return federation.Gossip{Pulls: &federation.PullState{Missing: missing}}
	}
	recovered := federation.Event{Transition: &federation.Transition{
		ID: federation.LinkID(site, "site-b"), From: string(federation.Down), To: string(federation.Healthy),
	}}
	for name, doubt := range map[string]func(context.Context, leafPair) error{
		"gossip lists the consumer": func(ctx context.Context, p leafPair) error {
			return p.peer.Publish(ctx, subject.Health("site-b"), report("reader"))
		},
		"link returns": func(ctx context.Context, p leafPair) error {
			return errors.Join(p.peer.Publish(ctx, subject.Health("site-b"), report()),
				p.own.Publish(ctx, subject.Event(site, federation.LinkTransition), recovered))
		},
		"gossip stops": func(context.Context, leafPair) error { return nil },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p, got := joinedByLink(t), &seen{}
			var isDormant atomic.Bool
			if _, err := p.peer.Conn().Subscribe("$JS.API.CONSUMER.MSG.NEXT.NUMBERS.reader", func(msg *nats.Msg) {
				isDormant.Store(strings.Contains(string(msg.Data), `"expires":600000000000`))
			}); err != nil {
				t.Fatal(err)
			}
			start(t, p.near, function.Function{Name: "reader", Triggers: []function.Trigger{function.Consume(p.from,
				func(_ context.Context, ns []number) error { got.add(ns...); return nil }, function.Batch(100, 0),
				function.Calm(time.Hour, func(string, []byte) bool { return false }), function.ConfirmedByGossip())}})
			natstest.Eventually(t, "the pull is dormant", func() bool {
				return p.peer.Publish(t.Context(), subject.Health("site-b"), report()) == nil && isDormant.Load()
			})
			p.line.Set(linkproxy.Cut)
			natstest.Eventually(t, "the link is cut", func() bool { return p.far.NumLeafNodes() == 0 })
			natstest.Eventually(t, "the server has dropped the request", func() bool {
				c, err := p.peer.JetStream().Consumer(t.Context(), "NUMBERS", "reader")
				return err == nil && c.CachedInfo().NumWaiting == 0
			})
			p.publish(`{"n":1}`)
			p.line.Set(linkproxy.Pass)
			natstest.Eventually(t, "the message arrives", func() bool {
				return doubt(t.Context(), p) == nil && len(got.sorted()) > 0
			})
		})
	}
}
