package natstest

import (
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/linkproxy"
)

// Joined is the former name of [AwaitLeaf].
//
// Deprecated: use [AwaitLeaf].
func Joined(t testing.TB, hub, leaf *server.Server) {
	t.Helper()
	AwaitLeaf(t, hub, leaf)
}

// Line is the former name of [LinkProxy].
//
// Deprecated: use [LinkProxy].
func Line(t testing.TB, target string) *linkproxy.Proxy {
	t.Helper()
	return LinkProxy(t, target)
}

// Lose is the former name of [RestartEmpty].
//
// Deprecated: use [RestartEmpty].
func Lose(t testing.TB, s *server.Server, site federation.SiteID) *server.Server {
	t.Helper()
	return RestartEmpty(t, s, site)
}

// RunMeasured is the former name of [RunWithMetrics].
//
// Deprecated: use [RunWithMetrics].
func RunMeasured(t testing.TB, b *function.Bus, f function.Function, reg prometheus.Registerer) {
	t.Helper()
	RunWithMetrics(t, b, f, reg)
}
