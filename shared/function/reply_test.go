package function_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go/micro"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

func TestReplyReturnsResponsesAndErrorCodes(t *testing.T) {
	t.Parallel()
	s := natstest.Start(t, site)
	calls := 0
	start(t, s, doubler(func(ctx context.Context, n number) (number, error) {
		calls++
		switch n.N {
		case 404:
			return n, fmt.Errorf("looking: %w", fault.New(fault.NotFound, "there is no %d", n.N))
		case 500:
			return n, errors.New("the secret of the database")
		case 13:
			panic("thirteen")
		case 1_000_000:
			<-ctx.Done()
			return n, ctx.Err()
		}
		return number{2 * n.N}, nil
	}, function.Parallel(1), function.Timeout(50*time.Millisecond)))
	asker := natstest.Bus(t, s, site, "asker")

	for _, c := range []struct {
		name string
		n    int
		code fault.Code
		text string
	}{
		{"an answer", 21, "", ""},
		{"a fault keeps its code and message", 404, fault.NotFound, "there is no 404"},
		{"the text of an internal error is hidden", 500, fault.Internal,
			"internal error; see the log of the function"},
		{"a panic is an internal error", 13, fault.Internal, "internal error; see the log of the function"},
		{"a handler that takes too long", 1_000_000, fault.Timeout, "the request timed out"},
		{"Validate rejects the message", -1, fault.Invalid,
			`the number is not valid: invalid n "-1": use a number from 0 on`},
		{"the function still works", 4, "", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			got, err := function.Ask(ctx(t), asker, site, double, number{c.n})
			if c.code == "" {
				if err != nil || got.N != 2*c.n {
					t.Fatalf("got %d, %v", got.N, err)
				}
				return
			}
			if f := fault.Of(err); f == nil || f.Code != c.code || f.Error() != c.text {
				t.Fatalf("got %v", err)
			}
		})
	}
	if calls != 6 {
		t.Errorf("the handler was called %d times, want 6: it must not get rejected messages", calls)
	}
	for name, data := range map[string]string{"no JSON": "{", "not UTF-8": "{\"n\":\"\xff\"}",
		"a field of the wrong type": `{"n":"one"}`} {
		t.Run(name, func(t *testing.T) {
			msg, err := asker.Conn().Request(subject.Function(site, "double", "do"), []byte(data), natstest.Limit)
			if err != nil || msg.Header.Get(micro.ErrorCodeHeader) != "422" ||
				!strings.Contains(string(msg.Data), `"code":"invalid"`) {
				t.Fatalf("got %v %v", msg, err)
			}
		})
	}
}

func TestAskReportsAMissingFunction(t *testing.T) {
	t.Parallel()
	s := natstest.Start(t, site)
	_, err := function.Ask(ctx(t), natstest.Bus(t, s, site, "asker"), site, double, number{1})
	if !fault.Is(err, fault.Unavailable) || !strings.Contains(err.Error(), "double") {
		t.Fatalf("got %v", err)
	}
}

func TestParallelRequestsAreHandledAtTheSameTime(t *testing.T) {
	t.Parallel()
	s := natstest.Start(t, site)
	const n = 4
	var inFlight atomic.Int64
	release := make(chan struct{})
	start(t, s, doubler(func(_ context.Context, m number) (number, error) {
		inFlight.Add(1)
		<-release
		return m, nil
	}, function.Parallel(n)))
	asker := natstest.Bus(t, s, site, "asker")
	var wg sync.WaitGroup
	for i := range 16 * n {
		wg.Go(func() {
			if _, err := function.Ask(ctx(t), asker, site, double, number{i}); err != nil {
				t.Error(err)
			}
		})
	}
	natstest.Eventually(t, "n requests are handled at the same time", func() bool { return inFlight.Load() == n })
	close(release)
	wg.Wait()
}

func TestFunctionRepliesAgainAfterRequestOverflow(t *testing.T) {
	s := natstest.Start(t, site)
	block := make(chan struct{})
	start(t, s, doubler(func(_ context.Context, n number) (number, error) { <-block; return n, nil },
		function.Parallel(1)))
	b := natstest.Bus(t, s, site, "sender")
	// Beyond the pending limit of a subscription, so that the client drops messages.
	for range 3 * 16_384 {
		if err := b.Conn().PublishRequest(subject.Function(site, "double", "do"), "nobody", []byte(`{"n":1}`)); err != nil {
			t.Fatal(err)
		}
	}
	if err := b.Conn().Flush(); err != nil {
		t.Fatal(err)
	}
	close(block)
	natstest.Eventually(t, "it answers again", func() bool {
		c, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_, err := function.Ask(c, b, site, double, number{1})
		return err == nil
	})
}

func TestHandlerCanReadSubjectOfRequest(t *testing.T) {
	t.Parallel()
	s := natstest.Start(t, site)
	at := func(who string) ask.Endpoint[struct{}, string] {
		return ask.Endpoint[struct{}, string]{Function: "who", Name: "asks", Doc: "says who asks",
			Subject: func(federation.SiteID) string { return "who." + who + ".asks" }}
	}
	r, _ := start(t, s, function.Function{Name: "who", Triggers: []function.Trigger{
		function.Reply(at("*"), func(c context.Context, _ struct{}) (string, error) { return function.SubjectOf(c), nil }),
	}})
	ready(t, r)
	got, err := function.Ask(ctx(t), natstest.Bus(t, s, site, "asker"), site, at("site-x"), struct{}{})
	if err != nil || got != "who.site-x.asks" {
		t.Errorf("got %q, %v", got, err)
	}
}

// Every site of the mesh can request the statistics of all services.
func TestServiceStatisticsHaveNoErrorText(t *testing.T) {
	t.Parallel()
	s := natstest.Start(t, site)
	start(t, s, doubler(func(context.Context, number) (number, error) {
		return number{}, fault.New(fault.NotFound, "there is no host db-7")
	}))
	asker := natstest.Bus(t, s, site, "asker")
	_, err := function.Ask(ctx(t), asker, site, double, number{1})
	if !fault.Is(err, fault.NotFound) || fault.Of(err).Message != "there is no host db-7" {
		t.Errorf("the caller got %v", err)
	}
	stats, err := asker.Conn().SubscribeSync(asker.Conn().NewRespInbox())
	if err != nil {
		t.Fatal(err)
	}
	natstest.Eventually(t, "the statistics count the error", func() bool {
		if err := asker.Conn().PublishRequest("$SRV.STATS", stats.Subject, nil); err != nil {
			t.Fatal(err)
		}
		for {
			msg, err := stats.NextMsg(100 * time.Millisecond)
			switch {
			case err != nil:
				return false
			case strings.Contains(string(msg.Data), "db-7"):
				t.Fatalf("the statistics contain the text of the error: %s", msg.Data)
			case strings.Contains(string(msg.Data), "see the log of the function"):
				return true
			}
		}
	})
}
