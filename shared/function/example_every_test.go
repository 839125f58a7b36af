package function_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/function"
)

// newGreeter returns the function. Its handler needs the bus to publish.
func newGreeter(bus *function.Bus) function.Function {
	g := greeter{bus}
	return function.Function{
		Name:        "greeter",
		Description: "Publishes a greeting every minute.",
		Triggers:    []function.Trigger{function.Every(time.Minute, g.greet)},
	}
}

type greeter struct{ bus *function.Bus }

func (g greeter) greet(ctx context.Context) error {
	return g.bus.Publish(ctx, "example.greetings", "hello from "+string(g.bus.Site().ID))
}

// This function works on a schedule. The first call comes immediately, and each call goes to one replica only.
func ExampleEvery() {
	natstest.Example(func(t testing.TB) {
		server := natstest.Start(t, "site-a")
		greetings, err := natstest.Bus(t, server, "site-a", "client").Conn().SubscribeSync("example.greetings")
		if err != nil {
			t.Fatal(err)
		}
		bus := natstest.Bus(t, server, "site-a", "greeter")
		natstest.Run(t, bus, newGreeter(bus))

		msg, err := greetings.NextMsg(natstest.Limit)
		if err != nil {
			t.Fatal(err)
		}
		fmt.Println(string(msg.Data))
	})
	// Output: "hello from site-a"
}
