package function_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/function"
)

type login struct {
	User string `json:"user"`
	OK   bool   `json:"ok"`
}

// newLoginWatch returns the function. The runtime creates its stream.
func newLoginWatch(bus *function.Bus, alarm func(user string)) function.Function {
	w := loginWatch{bus, alarm}
	return function.Function{
		Name:        "loginwatch",
		Description: "Reports failed logins.",
		Streams:     []jetstream.StreamConfig{{Name: "LOGINS", Subjects: []string{"example.logins"}}},
		Triggers: []function.Trigger{function.ConsumeEach(w.sources, time.Second, w.check,
			function.Batch(100, 10*time.Millisecond))},
	}
}

type loginWatch struct {
	bus   *function.Bus
	alarm func(user string)
}

// sources creates the durable consumer that all replicas share. The runtime calls it every second, so a failure
// at start does no harm.
func (w loginWatch) sources(ctx context.Context) ([]function.Source, error) {
	config := jetstream.ConsumerConfig{Durable: "loginwatch", AckPolicy: jetstream.AckExplicitPolicy}
	if _, err := w.bus.JetStream().CreateOrUpdateConsumer(ctx, "LOGINS", config); err != nil {
		return nil, err
	}
	return []function.Source{{Site: w.bus.Site().ID, Stream: "LOGINS", Consumer: "loginwatch"}}, nil
}

// check handles a batch. The messages are acknowledged when it returns nil. After an error, they are delivered again.
func (w loginWatch) check(_ context.Context, logins []login) error {
	for _, l := range logins {
		if !l.OK {
			w.alarm(l.User)
		}
	}
	return nil
}

// This function reads a stream, so it misses no message while it does not run.
func ExampleConsumeEach() {
	natstest.Example(func(t testing.TB) {
		server := natstest.Start(t, "site-a")
		bus := natstest.Bus(t, server, "site-a", "loginwatch")
		failed := make(chan string, 10)
		natstest.Run(t, bus, newLoginWatch(bus, func(user string) { failed <- user }))

		client := natstest.Bus(t, server, "site-a", "client")
		_, err := client.Store(t.Context(), []function.Message{
			{Subject: "example.logins", ID: "1", Payload: []byte(`{"user":"backup","ok":true}`)},
			{Subject: "example.logins", ID: "2", Payload: []byte(`{"user":"root","ok":false}`)},
		})
		if err != nil {
			t.Fatal(err)
		}
		fmt.Println("failed login:", <-failed)
	})
	// Output: failed login: root
}
