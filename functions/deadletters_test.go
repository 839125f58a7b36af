package functions_test

import (
	"context"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/functions/deadletters"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/function"
)

var source = function.Source{Site: own, Stream: "NUMBERS", Consumer: "reader"}

type number struct {
	N int `json:"n"`
}

type handler func(context.Context, []number) error

// deadLettersSite is a site that runs deadletters and the function reader, which handles numbers.
type deadLettersSite struct {
	*testing.T
	bus     *function.Bus
	reader  *function.Running
	handler atomic.Pointer[handler] // of reader
}

// startDeadLetters runs a site whose reader rejects every number.
func startDeadLetters(t *testing.T) *deadLettersSite {
	t.Helper()
	t.Parallel()
	server := natstest.Start(t, own)
	s := &deadLettersSite{T: t, bus: natstest.Bus(t, server, own, "test")}
	s.handle(func(context.Context, []number) error { return fault.New(fault.Forbidden, "not yet") })
	js := s.bus.JetStream()
	if _, err := js.CreateStream(t.Context(),
		jetstream.StreamConfig{Name: "NUMBERS", Subjects: []string{"n"}}); err != nil {
		t.Fatal(err)
	}
	if _, err := js.CreateConsumer(t.Context(), "NUMBERS",
		jetstream.ConsumerConfig{Durable: "reader", AckPolicy: jetstream.AckExplicitPolicy}); err != nil {
		t.Fatal(err)
	}
	bus := natstest.Bus(t, server, own, "deadletters")
	natstest.Run(t, bus, deadletters.New(bus))

	reader := function.Function{Name: "reader", Triggers: []function.Trigger{
		function.Consume(source, func(ctx context.Context, n []number) error { return (*s.handler.Load())(ctx, n) },
			function.Named("numbers")),
	}}
	var err error
	if s.reader, err = function.Start(reader, natstest.Bus(t, server, own, "reader"),
		function.NewMetrics(prometheus.NewRegistry()), slog.New(slog.DiscardHandler)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.stopReader)
	natstest.Eventually(t, "reader is ready", func() bool { return s.reader.NotReady(t.Context()) == nil })
	return s
}

func (s *deadLettersSite) handle(h handler) { s.handler.Store(&h) }

func (s *deadLettersSite) stopReader() {
	s.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), natstest.Limit)
	defer cancel()
	if err := s.reader.Stop(ctx); err != nil {
		s.Errorf("stopping reader: %v", err)
	}
}

// send sends messages to the reader and waits until they are dead letters, one by one to keep their order.
func (s *deadLettersSite) send(payloads ...string) {
	s.Helper()
	before := s.list(ask.Page{}).Total
	for i, p := range payloads {
		if _, err := s.bus.JetStream().Publish(s.Context(), "n", []byte(p)); err != nil {
			s.Fatal(err)
		}
		natstest.Eventually(s.T, "the message is a dead letter",
			func() bool { return s.list(ask.Page{}).Total == before+i+1 })
	}
}

func (s *deadLettersSite) client() *function.Bus { return s.bus }

func (s *deadLettersSite) list(p ask.Page) ask.List[ask.DeadLetter] {
	s.Helper()
	l, err := request(s, ask.ListDeadLetters, p)
	if err != nil {
		s.Fatal(err)
	}
	return l
}

// left reports an error unless the stream has exactly the dead letters with these IDs, newest first.
func (s *deadLettersSite) left(want ...uint64) {
	s.Helper()
	if got := ids(s.list(ask.Page{})); !slices.Equal(got, want) {
		s.Errorf("the dead letters %v are left, want %v", got, want)
	}
}

func ids(l ask.List[ask.DeadLetter]) []uint64 {
	var all []uint64
	for _, i := range l.Items {
		all = append(all, i.ID)
	}
	return all
}

func id(n uint64) ask.DeadLetterID { return ask.DeadLetterID{ID: n} }

func TestListReturnsNewestFirstAndSkipsDeleted(t *testing.T) {
	s := startDeadLetters(t)
	if l := s.list(ask.Page{}); l.Total != 0 || l.Items == nil || len(l.Items) != 0 {
		t.Errorf("without dead letters: got %+v", l)
	}
	for i := range 8 {
		s.send(`{"n":` + strconv.Itoa(i) + `}`)
	}
	for _, deleted := range []uint64{1, 4, 5, 8} {
		if l, err := request(s, ask.DropDeadLetter, id(deleted)); err != nil || l.ID != deleted {
			t.Fatalf("dropping %d: %+v, %v", deleted, l, err)
		}
	}
	for _, c := range []struct {
		page ask.Page
		want []uint64
		next string
	}{
		{ask.Page{}, []uint64{7, 6, 3, 2}, ""},
		{ask.Page{Limit: 3}, []uint64{7, 6, 3}, "3"},
		{ask.Page{Skip: 1, Limit: 2}, []uint64{6, 3}, "3"},
		{ask.Page{Skip: 3, Limit: 2}, []uint64{2}, ""},
		{ask.Page{Skip: 4}, nil, ""},
		{ask.Page{After: "7", Limit: 1}, []uint64{6}, "6"},
		{ask.Page{After: "4", Limit: 2}, []uint64{3, 2}, ""}, // deleted since the previous page
		{ask.Page{After: "2"}, nil, ""},
	} {
		l := s.list(c.page)
		if !slices.Equal(ids(l), c.want) || l.Total != 4 || l.Skip != c.page.Skip || l.Next != c.next {
			t.Errorf("%+v: got %v of %d and next %q, want %v of 4 and next %q", c.page, ids(l), l.Total, l.Next, c.want, c.next)
		}
	}
	if _, err := request(s, ask.ListDeadLetters, ask.Page{After: "x"}); !fault.Is(err, fault.Invalid) {
		t.Errorf("after an invalid position: %v", err)
	}
	got := s.list(ask.Page{Limit: 1}).Items[0]
	if got.At.IsZero() || time.Since(got.At) > time.Hour {
		t.Errorf("the time of the failure is %s", got.At)
	}
	got.At = time.Time{}
	want := ask.DeadLetter{ID: 7, Function: "reader", Trigger: "numbers", Reason: "not yet", Code: "forbidden",
		Source: "site-a/NUMBERS/reader", Subject: "n", Sequence: 7, Size: len(`{"n":6}`)}
	if got != want {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}
}

func TestRetryDeletesDeadLetterOnlyIfItSucceeds(t *testing.T) {
	s := startDeadLetters(t)
	s.send(`{"n":5}`)
	before := s.list(ask.Page{}).Items
	for range 2 {
		if _, err := request(s, ask.RetryDeadLetter, id(1)); !fault.Is(err, fault.Forbidden) || err.Error() != "not yet" {
			t.Fatalf("failed retry: got the error %v", err)
		}
	}
	if after := s.list(ask.Page{}).Items; !slices.Equal(before, after) {
		t.Errorf("a failed retry changed %+v to %+v", before, after)
	}

	type call struct {
		source  function.Source
		numbers []number
	}
	calls := make(chan call, 10)
	s.handle(func(ctx context.Context, n []number) error {
		calls <- call{function.SourceOf(ctx), n}
		return nil
	})
	if l, err := request(s, ask.RetryDeadLetter, id(1)); err != nil || l != before[0] {
		t.Fatalf("successful retry: got %+v, %v", l, err)
	}
	if c := <-calls; !slices.Equal(c.numbers, []number{{5}}) || c.source != source {
		t.Errorf("the reader got %+v", c)
	}
	s.left()
	if _, err := request(s, ask.RetryDeadLetter, id(1)); !fault.Is(err, fault.NotFound) || len(calls) != 0 {
		t.Errorf("retry of a deleted one: got the error %v and %d calls", err, len(calls))
	}
}

func TestRetryKeepsDeadLetterIfItsFunctionIsNotRunning(t *testing.T) {
	s := startDeadLetters(t)
	s.send(`{"n":6}`)
	s.stopReader()
	if _, err := request(s, ask.RetryDeadLetter, id(1)); !fault.Is(err, fault.Unavailable) ||
		!strings.Contains(err.Error(), "reader") {
		t.Errorf("got the error %v", err)
	}
	s.left(1)
}

func TestRejectedRetryKeepsTheDeadLetter(t *testing.T) {
	s := startDeadLetters(t)
	s.send(`{"n":1}`)
	s.handle(func(context.Context, []number) error { return function.Rejected{0: "not this one"} })
	if _, err := request(s, ask.RetryDeadLetter, id(1)); !fault.Is(err, fault.Conflict) ||
		!strings.Contains(err.Error(), "not this one") {
		t.Errorf("got the error %v", err)
	}
	s.left(1)
}

func TestRetrySucceedsIfTheDeadLetterIsDeletedMeanwhile(t *testing.T) {
	s := startDeadLetters(t)
	s.send(`{"n":1}`, `{"n":2}`)
	s.handle(func(context.Context, []number) error {
		_, err := request(s, ask.DropDeadLetter, id(1))
		return err
	})
	if l, err := request(s, ask.RetryDeadLetter, id(1)); err != nil || l.ID != 1 {
		t.Errorf("got %+v, %v", l, err)
	}
	s.left(2)
}

func TestInvalidPayloadIsShownAndKept(t *testing.T) {
	s := startDeadLetters(t)
	// This text is the largest as JSON. The limit would split its last character.
	fitting := strings.Repeat("<", 128<<10-2)
	long := "\xff" + fitting + "é" + strings.Repeat("\x00", 100)
	s.send("a\xffb", "[]", long)
	for n, want := range map[uint64]string{1: "a\uFFFDb", 2: "[]"} {
		got, err := request(s, ask.GetDeadLetter, id(n))
		if err != nil || got.Payload != want || got.Truncated || got.Code != "invalid" {
			t.Errorf("%d: got %+v, %v", n, got, err)
		}
	}
	got, err := request(s, ask.GetDeadLetter, id(3))
	if err != nil || !got.Truncated || got.Size != len(long) || got.Payload != "\uFFFD"+fitting {
		t.Errorf("long payload: got %d of %d bytes, truncated is %t, %v", len(got.Payload), got.Size, got.Truncated, err)
	}
	if _, err := request(s, ask.RetryDeadLetter, id(1)); !fault.Is(err, fault.Invalid) {
		t.Errorf("retry: got the error %v, want %s", err, fault.Invalid)
	}
	s.left(3, 2, 1)
}

func TestUnknownAndInvalidIDsAreRejected(t *testing.T) {
	s := startDeadLetters(t)
	requests := func(n uint64) map[string]error {
		_, get := request(s, ask.GetDeadLetter, id(n))
		_, drop := request(s, ask.DropDeadLetter, id(n))
		_, retry := request(s, ask.RetryDeadLetter, id(n))
		return map[string]error{"get": get, "drop": drop, "retry": retry}
	}
	for name, err := range requests(7) {
		if !fault.Is(err, fault.NotFound) || !strings.Contains(err.Error(), "7") {
			t.Errorf("%s with an unknown ID: got the error %v", name, err)
		}
	}
	for name, err := range requests(0) {
		if f := fault.Of(err); f.Code != fault.Invalid || len(f.Fields) != 1 || f.Fields[0].Name != "id" ||
			f.Fields[0].Value != "0" {
			t.Errorf("%s with an invalid ID: got the error %v", name, err)
		}
	}
}
