package function_test

import (
	"context"
	"fmt"
	"strconv"
	"testing"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/function"
)

// getService is the endpoint. The function and its clients share this declaration; package ask has those of the mesh.
var getService = ask.Endpoint[port, service]{Function: "portname", Name: "get", Doc: "usual service of a TCP port"}

type port struct {
	Number int `json:"number"`
}

// Validate rejects a request before it reaches the handler.
func (p port) Validate() error {
	var wrong fault.Fields
	if p.Number < 1 || p.Number > 65535 {
		wrong.Add("number", strconv.Itoa(p.Number), "a whole number from 1 to 65535")
	}
	return wrong.Err("the port is not valid")
}

type service struct {
	Name string `json:"name"`
}

// newPortName returns the function.
func newPortName() function.Function {
	return function.Function{
		Name:        "portname",
		Description: "Returns the usual service of a TCP port.",
		Triggers:    []function.Trigger{function.Reply(getService, serviceOf)},
	}
}

// serviceOf is the handler. The client gets its response or its error.
func serviceOf(_ context.Context, p port) (service, error) {
	names := map[int]string{22: "ssh", 443: "https"}
	name, ok := names[p.Number]
	if !ok {
		return service{}, fault.New(fault.NotFound, "no service is known for port %d", p.Number)
	}
	return service{name}, nil
}

// The smallest function has one endpoint.
func ExampleReply() {
	natstest.Example(func(t testing.TB) {
		server := natstest.Start(t, "site-a")
		natstest.Run(t, natstest.Bus(t, server, "site-a", "portname"), newPortName())

		client := natstest.Bus(t, server, "site-a", "client")
		for _, number := range []int{443, 444, 0} {
			s, err := function.Ask(t.Context(), client, "site-a", getService, port{number})
			fmt.Printf("%d: %q, error: %v\n", number, s.Name, err)
		}
	})
	// Output:
	// 443: "https", error: <nil>
	// 444: "", error: no service is known for port 444
	// 0: "", error: the port is not valid: invalid number "0": use a whole number from 1 to 65535
}
