package gateway

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// blockingBatcher is a batcher whose batches get no reply until the test sends one.
type blockingBatcher struct {
	batcher[string, string]
	sent  chan []string
	reply chan error
}

func newBlockingBatcher(timeout time.Duration) *blockingBatcher {
	b := &blockingBatcher{sent: make(chan []string, 10), reply: make(chan error)}
	b.batcher = batcher[string, string]{
		maxItems: 3, maxBytes: 10, size: func(s string) int { return len(s) }, timeout: timeout,
	}
	b.send = func(_ context.Context, items []string) ([]string, error) {
		b.sent <- slices.Clone(items)
		err := <-b.reply
		answers := slices.Clone(items)
		for i := range answers {
			answers[i] += "!"
		}
		return answers, err
	}
	return b
}

// start sends items one after the other. The returned function waits for the results.
func (b *blockingBatcher) start(t *testing.T, items ...string) (wait func() []string) {
	var wg sync.WaitGroup
	got := make([]string, len(items))
	for i, item := range items {
		before := b.queued()
		wg.Go(func() {
			answer, err := b.do(t.Context(), item)
			if got[i] = answer; err != nil {
				got[i] = err.Error()
			}
		})
		natstest.Eventually(t, item+" waits", func() bool { return b.queued() == before+1 || len(b.sent) > 0 })
	}
	return func() []string { wg.Wait(); return got }
}

func (b *blockingBatcher) queued() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.waiting)
}

func TestBatcherCombinesItemsWhileABatchIsInFlight(t *testing.T) {
	b := newBlockingBatcher(time.Hour)
	first := b.start(t, "a")
	if diff := cmp.Diff([]string{"a"}, <-b.sent); diff != "" { // the first item is sent at once
		t.Error(diff)
	}
	rest := b.start(t, "b", "c", "d", "e", "0123456789", "f")
	for _, want := range [][]string{{"b", "c", "d"}, {"e"}, {"0123456789"}, {"f"}} { // at most three items and ten bytes
		b.reply <- nil
		if diff := cmp.Diff(want, <-b.sent); diff != "" {
			t.Error(diff)
		}
	}
	b.reply <- nil
	if diff := cmp.Diff([]string{"a!", "b!", "c!", "d!", "e!", "0123456789!", "f!"}, append(first(), rest()...)); diff != "" {
		t.Errorf("answers (-want +got):\n%s", diff)
	}
	again := b.start(t, "g") // sent at once again
	b.reply <- errors.New("no")
	if diff := cmp.Diff([]string{"no"}, again()); diff != "" {
		t.Error(diff)
	}
}

func TestBatcherSendsTwoBatchesAtOnceIfManyItemsWait(t *testing.T) {
	b := newBlockingBatcher(time.Hour)
	b.parallelFrom, b.maxItems = 3, 4
	first := b.start(t, "a")
	<-b.sent
	rest := b.start(t, "b", "c", "d")
	if diff := cmp.Diff([]string{"b", "c", "d"}, <-b.sent); diff != "" { // while the first is in flight
		t.Error(diff)
	}
	later := b.start(t, "e", "f", "g", "h", "i") // no third batch
	b.reply <- nil
	if diff := cmp.Diff([]string{"e", "f", "g", "h"}, <-b.sent); diff != "" {
		t.Error(diff)
	}
	b.reply <- nil // too few items wait for a second batch
	natstest.Eventually(t, "one batch is in flight",
		func() bool { b.mu.Lock(); defer b.mu.Unlock(); return b.inFlight == 1 })
	b.reply <- nil
	if diff := cmp.Diff([]string{"i"}, <-b.sent); diff != "" {
		t.Error(diff)
	}
	b.reply <- nil
	if diff := cmp.Diff([]string{"a!", "b!", "c!", "d!", "e!", "f!", "g!", "h!", "i!"}, append(append(first(), rest()...), later()...)); diff != "" {
		t.Errorf("answers (-want +got):\n%s", diff)
	}
	natstest.Eventually(t, "no batch is in flight",
		func() bool { b.mu.Lock(); defer b.mu.Unlock(); return b.inFlight == 0 })
}

// A batch is lost if the NATS server is killed while it is in flight.
func TestLostBatchDoesNotBlockOtherItems(t *testing.T) {
	b := newBlockingBatcher(10 * time.Millisecond)
	lost := b.start(t, "lost")
	<-b.sent
	next := b.start(t, "next")
	if diff := cmp.Diff([]string{"next"}, <-b.sent); diff != "" {
		t.Error(diff)
	}
	b.reply <- nil
	b.reply <- nil
	if diff := cmp.Diff([]string{"lost!", "next!"}, append(lost(), next()...)); diff != "" {
		t.Error(diff)
	}
	again := b.start(t, "again")
	b.reply <- nil
	if diff := cmp.Diff([]string{"again!"}, again()); diff != "" {
		t.Error(diff)
	}
}

func TestBatcherDropsItemsOfEndedRequests(t *testing.T) {
	b := newBlockingBatcher(time.Hour)
	b.timeoutError = func() error { return fault.New(fault.Timeout, "too late") }
	ctx, cancel := context.WithCancel(t.Context())
	sent := make(chan error)
	go func() { _, err := b.do(ctx, "sent"); sent <- err }()
	<-b.sent
	late, over := context.WithDeadline(t.Context(), time.Now())
	defer over()
	if _, err := b.do(late, "late"); !fault.Is(err, fault.Timeout) || err.Error() != "too late" {
		t.Errorf("%v", err)
	}
	cancel()
	if err := <-sent; !errors.Is(err, context.Canceled) {
		t.Errorf("%v", err)
	}
	next := b.start(t, "next")
	b.reply <- nil                                                // items that were sent are processed
	if diff := cmp.Diff([]string{"next"}, <-b.sent); diff != "" { // items of ended requests are not sent
		t.Error(diff)
	}
	b.reply <- nil
	if diff := cmp.Diff([]string{"next!"}, next()); diff != "" {
		t.Error(diff)
	}
}

// All calls of a request share one deadline. A batch, which serves several requests, has its own.
func TestCallsOfARequestShareOneDeadline(t *testing.T) {
	s := &requestState{callDeadline: time.Now().Add(time.Second)}
	request := context.WithValue(t.Context(), requestStateKey{}, s)
	until := func(ctx context.Context) time.Time {
		ctx, cancel := withCallTimeout(ctx)
		defer cancel()
		d, _ := ctx.Deadline()
		return d
	}
	if got := until(request); !got.Equal(s.callDeadline) {
		t.Errorf("deadline of the call %v, of the request %v", got, s.callDeadline)
	}
	if got := until(detached(request)); !got.After(s.callDeadline) {
		t.Errorf("deadline of the batch %v, the same as of its first request", got)
	}
	setCallDeadline(request, time.Time{}) // an event stream
	if got := until(request); !got.After(time.Now()) {
		t.Errorf("deadline of a call for an event stream %v", got)
	}
}

// The audit record can be written for at least auditTimeout, even if the function call has used up the time of the
// request. After that, the client gets its response.
func TestResponseIsSentAfterAuditTimeout(t *testing.T) {
	log := &strings.Builder{}
	release := make(chan struct{})
	defer close(release)
	g := &gateway{log: slog.New(slog.NewTextHandler(log, nil)), now: time.Now}
	g.audit = &batcher[access.Entry, struct{}]{
		timeoutError: func() error { return fault.New(fault.Timeout, "too late") },
		maxItems:     1, size: func(access.Entry) int { return 0 }, timeout: time.Hour,
		send: func(context.Context, []access.Entry) ([]struct{}, error) {
			<-release
			return make([]struct{}, 1), nil
		},
	}
	s := &requestState{principal: access.Local(), callDeadline: time.Now()}
	gone, cancel := context.WithCancel(context.WithValue(t.Context(), requestStateKey{}, s))
	cancel()
	w := httptest.NewRecorder()
	g.audited(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		writeProblem(w, r, fault.New(fault.Timeout, "the function alertintake did not answer in time"))
	})).ServeHTTP(w, httptest.NewRequestWithContext(gone, http.MethodPost, alertsPath, http.NoBody))
	if w.Code != http.StatusGatewayTimeout || !strings.Contains(w.Body.String(), "the function alertintake") {
		t.Errorf("%d %s", w.Code, w.Body)
	}
	if !strings.Contains(log.String(), `error="too late"`) { // not that the client closed the connection
		t.Errorf("log: %s", log)
	}
}
