package natstest

import (
	"testing"

	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
)

// LinkProxy returns a proxy that forwards connections to the address HOST:PORT and can interrupt them. It runs until
// the test ends.
func LinkProxy(t testing.TB, target string) *linkproxy.Proxy {
	t.Helper()
	p, err := linkproxy.Listen("127.0.0.1:0", target)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := p.Close(); err != nil {
			t.Error(err)
		}
	})
	return p
}
