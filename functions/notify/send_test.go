package notify_test

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// state returns the stored state of a target.
func (s *site) state(t *testing.T, name string) federation.NotificationTarget {
	t.Helper()
	all, err := s.store.NotificationTargets(t.Context(), []string{name})
	if err != nil {
		t.Fatal(err)
	}
	return all[0]
}

// await waits until the receiver has got the alerts with the given titles.
func (r *receiver) await(t testing.TB, titles ...string) {
	t.Helper()
	natstest.Eventually(t, fmt.Sprintf("the alerts %.80s have arrived", strings.Join(titles, ", ")), func() bool {
		texts := r.texts()
		return !slices.ContainsFunc(titles, func(title string) bool { return !contains(texts, title) })
	})
}

// startTickets starts a site whose only target, tickets, is the receiver.
func startTickets(t *testing.T, r *receiver) *site {
	t.Helper()
	s := newSite(t, "{tickets: "+tickets+"}", r)
	s.start(t)
	s.awaitConsumer(t)
	return s
}

// silentServer accepts connections and never answers.
type silentServer struct {
	net.Listener
	opened, closed atomic.Int64
}

func newSilentServer(t testing.TB) *silentServer {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	s := &silentServer{Listener: l}
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			s.opened.Add(1)
			go func() {
				defer conn.Close()
				_, _ = io.Copy(io.Discard, conn) // until the client closes the connection
				s.closed.Add(1)
			}()
		}
	}()
	return s
}

func TestHealthyTargetGetsEveryAlertWhileOthersHangAndReject(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	hanging, rejecting, healthy := newSilentServer(t), newReceiver(t), newReceiver(t)
	rejecting.status.Store(http.StatusForbidden)
	s := newSite(t, fmt.Sprintf("{hanging: {kind: mail, server: '%s', from: soc@example.org, to: [ada@example.org], "+
		"group_for: 1s, alerts: }, rejecting: %s, healthy: %[2]s}", hanging.Addr(), tickets), rejecting, healthy)
	s.start(t)
	s.start(t)
	s.awaitConsumer(t)
	s.raise(t, federation.High, "first")
	natstest.Eventually(t, "one target hangs and one has rejected a message", func() bool {
		return hanging.opened.Load() > 0 && rejecting.failed.Load() > 0
	})
	s.raise(t, federation.High, "second", "third")
	healthy.await(t, "first", "second", "third")
	if opened, closed := hanging.opened.Load(), hanging.closed.Load(); opened != 1 || closed != 0 {
		t.Errorf("the target that hangs had %d attempts, and %d have ended; want one that still runs", opened, closed)
	}
}

// BenchmarkHealthyTarget measures the time from storing an alert until a healthy target has it. This includes the second
// for which the target groups alerts. With -benchtime 20x, the webhook that hangs times out and is tried again.
func BenchmarkHealthyTarget(b *testing.B) {
	measure := func(b *testing.B, others string) {
		healthy := newReceiver(b)
		s := newSite(b, "{"+others+"healthy: "+tickets+"}", healthy)
		s.start(b)
		s.awaitConsumer(b)
		deliver := func(title string) time.Duration {
			start := time.Now()
			s.raise(b, federation.High, title)
			healthy.await(b, title)
			return time.Since(start)
		}
		deliver("first")
		var slowest time.Duration
		for i := 0; b.Loop(); i++ {
			slowest = max(slowest, deliver(fmt.Sprint("alert-", i)))
		}
		b.ReportMetric(slowest.Seconds(), "max-s")
	}
	b.Run("alone", func(b *testing.B) { measure(b, "") })
	b.Run("others hang and reject", func(b *testing.B) {
		hanging, rejecting := newSilentServer(b), newReceiver(b)
		rejecting.status.Store(http.StatusForbidden)
		at := func(url string) string { return strings.Replace(tickets, "URL", url, 1) }
		measure(b, fmt.Sprintf("hanging: %s, rejecting: %s, ", at("http://"+hanging.Addr().String()), at(rejecting.URL)))
		if hanging.opened.Load() == 0 || rejecting.failed.Load() == 0 {
			b.Error("the other targets got no requests")
		}
	})
}

func TestAlertThatFilterRejectsHoldsBackOnlyItself(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	var allowed atomic.Bool
	r := newFilteringReceiver(t, func(body string) int {
		if strings.Contains(body, "union-select") && !allowed.Load() {
			return http.StatusForbidden
		}
		return http.StatusOK
	})
	s := startTickets(t, r)
	s.raise(t, federation.High, "before", "union-select", "after")
	r.await(t, "before", "after")
	s.raise(t, federation.High, "later")
	r.await(t, "later")
	natstest.Eventually(t, "the state shows the rejected notification", func() bool {
		state := s.state(t, "tickets")
		return state.Sent == 3 && state.Pending == 1 && state.FailingSince != nil && strings.Contains(state.Error, "403")
	})
	allowed.Store(true)
	natstest.Eventually(t, "the target has recovered", func() bool {
		state := s.state(t, "tickets")
		if time.Duration(s.passed.Load()) < time.Hour {
			s.passed.Add(int64(time.Second))
		}
		return state.Sent == 4 && state.FailingSince == nil
	})
	r.await(t, "union-select")
}

func TestMessageThatIsTooLargeArrivesInParts(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	r := newFilteringReceiver(t, func(body string) int {
		if len(body) > 25_000 {
			return http.StatusRequestEntityTooLarge
		}
		return http.StatusOK
	})
	s := startTickets(t, r)
	titles := make([]string, 100)
	for i := range titles {
		titles[i] = fmt.Sprint("alert-", i)
	}
	s.raise(t, federation.High, titles...)
	r.await(t, titles...)
	if r.failed.Load() == 0 {
		t.Error("no message was too large")
	}
}

func TestOutageDoesNotCountAsRejection(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	var attempts atomic.Int64
	r := newFilteringReceiver(t, func(string) int {
		return []int{503, 503, 400, 200}[min(attempts.Add(1)-1, 3)]
	})
	startTickets(t, r).raise(t, federation.High, "one")
	r.await(t, "one")
}
