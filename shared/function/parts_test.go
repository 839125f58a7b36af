package function_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

type long struct {
	Text string `json:"text"`
}

// longText is an endpoint that returns a text of the requested length in bytes.
var longText = ask.Endpoint[number, long]{Function: "long", Name: "text"}

// longTexts answers [longText] and counts the calls of the handler.
func longTexts(calls *atomic.Int64, opts ...function.Option) function.Function {
	text := func(_ context.Context, n number) (long, error) {
		calls.Add(1)
		if n.N == 404 {
			return long{}, fault.New(fault.NotFound, "no such text")
		}
		return long{strings.Repeat("abcdefg", n.N/7)}, nil
	}
	return function.Function{Name: "long", Description: "Writes long texts.",
		Triggers: []function.Trigger{function.Reply(longText, text, opts...)}}
}

const oversized = 7 << 20 // seven times the maximum message size

func TestLargeResponsesArriveInParts(t *testing.T) {
	t.Parallel()
	s := natstest.Start(t, site)
	var calls atomic.Int64
	r, _ := start(t, s, longTexts(&calls))
	asker := natstest.Bus(t, s, site, "asker")
	for _, c := range []struct {
		what  string
		bytes int
		calls int64
	}{
		{"a short one", 7, 1},
		{"a large one needs two requests", oversized, 2},
		{"the next large one needs one", oversized, 1},
		{"a short one in one part", 7, 1},
		{"a short one in a single message", 7, 1},
	} {
		calls.Store(0)
		got, err := function.Ask(ctx(t), asker, site, longText, number{c.bytes})
		if err != nil || got.Text != strings.Repeat("abcdefg", c.bytes/7) || calls.Load() != c.calls {
			t.Fatalf("%s: %d bytes, %v after %d calls of the handler", c.what, len(got.Text), err, calls.Load())
		}
	}
	if _, err := function.Ask(ctx(t), asker, site, longText, number{oversized}); err != nil { // the next request asks for parts
		t.Fatal(err)
	}
	if _, err := function.Ask(ctx(t), asker, site, longText, number{404}); !fault.Is(err, fault.NotFound) {
		t.Errorf("an error: %v", err)
	}
	stop(t, r)
	if _, err := function.Ask(ctx(t), asker, site, longText, number{7}); !fault.Is(err, fault.Unavailable) {
		t.Errorf("without a function: %v", err)
	}
}

func TestLargeResponsesAreCached(t *testing.T) {
	t.Parallel()
	s := natstest.Start(t, site)
	var calls atomic.Int64
	start(t, s, longTexts(&calls, function.CacheFor(time.Hour), function.Parallel(1)))
	asker := natstest.Bus(t, s, site, "asker")
	for range 3 {
		got, err := function.Ask(ctx(t), asker, site, longText, number{oversized})
		if err != nil || len(got.Text) != oversized {
			t.Fatalf("%d bytes, %v", len(got.Text), err)
		}
	}
	if n := calls.Load(); n != 1 {
		t.Errorf("the handler was called %d times", n)
	}
}

func TestClientWithoutSupportForPartsGetsTooLargeError(t *testing.T) {
	t.Parallel()
	s := natstest.Start(t, site)
	start(t, s, longTexts(new(atomic.Int64), function.CacheFor(time.Hour)))
	nc := natstest.Bus(t, s, site, "asker").Conn()
	for _, what := range []string{"the first request", "the same from the cache"} {
		answer, err := nc.Request(subject.Function(site, "long", "text"), []byte(`{"n":7340032}`), natstest.Limit)
		if err != nil {
			t.Fatal(err)
		}
		if code := answer.Header.Get(micro.ErrorCodeHeader); code != "413" || answer.Header.Get(function.HeaderParts) == "" {
			t.Errorf("%s: the response has the headers %v", what, answer.Header)
		}
	}
}

// The signature covers the whole response, so the response must be one message.
func TestSignedResponsesAreNeverSentInParts(t *testing.T) {
	t.Parallel()
	s := natstest.Start(t, site)
	signed := longText
	signed.Subject = func(federation.SiteID) string { return "aurora.federation.reconcile.site-a.site-a.text" }
	signed.Asker = func(string) federation.SiteID { return site }
	start(t, s, function.Function{Name: "long", Description: "Writes long texts.", Triggers: []function.Trigger{
		function.Reply(signed, func(_ context.Context, n number) (long, error) {
			return long{strings.Repeat("a", n.N)},
				nil
		}),
	}})
	asker := natstest.Bus(t, s, site, "asker")
	if got, err := function.Ask(ctx(t), asker, site, signed, number{7}); err != nil || got.Text != "aaaaaaa" {
		t.Errorf("a short one: %q, %v", got.Text, err)
	}
	if _, err := function.Ask(ctx(t), asker, site, signed, number{oversized}); !fault.Is(err, fault.TooLarge) {
		t.Errorf("a long one: %v", err)
	}
}

// A function that announces parts and sends none must not cause endless requests.
func TestAskFailsIfAnnouncedPartsNeverArrive(t *testing.T) {
	t.Parallel()
	s := natstest.Start(t, site)
	nc := natstest.Bus(t, s, site, "broken").Conn()
	var asked atomic.Int64
	if _, err := nc.Subscribe(subject.Function(site, "long", "text"), func(msg *nats.Msg) {
		asked.Add(1)
		answer := nats.NewMsg("")
		answer.Header = nats.Header{micro.ErrorCodeHeader: {string(fault.TooLarge)}, micro.ErrorHeader: {"too large"},
			function.HeaderParts: {"yes"}}
		if err := msg.RespondMsg(answer); err != nil {
			t.Error(err)
		}
	}); err != nil {
		t.Fatal(err)
	}
	if err := nc.Flush(); err != nil {
		t.Fatal(err)
	}
	_, err := function.Ask(ctx(t), natstest.Bus(t, s, site, "asker"), site, longText, number{7})
	if n := asked.Load(); !fault.Is(err, fault.TooLarge) || n != 2 {
		t.Errorf("asked %d times: %v", n, err)
	}
}
