// This package has the tests of the small functions, in files that begin with the name of the function. Each test
// program links the NATS server and SQLite, which takes longer than the tests of such a function.
package functions_test

import (
	"context"
	"os"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/plaintest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

func TestMain(m *testing.M) { os.Exit(plaintest.MainWide(m)) }

const (
	own  federation.SiteID = "site-a"
	peer federation.SiteID = "site-b"

	address = "203.0.113.7"
)

var noon = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// caller is a test with a connection to the own site.
type caller interface {
	testing.TB
	client() *function.Bus
}

// request sends a request to a function of the own site.
func request[Req, Res any](c caller, e ask.Endpoint[Req, Res], req Req) (Res, error) {
	c.Helper()
	ctx, cancel := context.WithTimeout(c.Context(), natstest.Limit)
	defer cancel()
	return function.Ask(ctx, c.client(), own, e, req)
}

func equal(t *testing.T, what string, got, want any) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("%s (-want +got):\n%s", what, diff)
	}
}
