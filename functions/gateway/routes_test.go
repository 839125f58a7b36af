package gateway

import (
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Patterns returns the patterns of all routes, for the tests in the package gateway_test.
func Patterns() []string { return slices.Sorted(maps.Keys(routeRules)) }

// AuditOf reports whether each request to a route gets an audit record, and whether the route has words for it.
func AuditOf(pattern string) (isAudited, hasWords bool) {
	return routeRules[pattern].audited, routeActivities[pattern].Verb != "" || polledExports[pattern].Verb != ""
}

func TestEveryRouteHasARuleAndEveryRuleARoute(t *testing.T) {
	g := newGateway(Config{Site: federation.Identity{ID: "site-a"}, Listen: "127.0.0.1:0",
		Registry: prometheus.NewRegistry()})
	if unused := g.routes.unused(); len(unused) > 0 {
		t.Errorf("rules without a route: %v", unused)
	}
	defer func() {
		if recover() == nil {
			t.Error("a route without a rule was registered")
		}
	}()
	g.routes.HandleFunc("GET /api/v1/secrets", func(http.ResponseWriter, *http.Request) {})
}

func TestRoutesThatChangeDataRequireWriteScopes(t *testing.T) {
	for pattern, rule := range routeRules {
		method, path, _ := strings.Cut(pattern, " ")
		if rule.scope != "" && !rule.scope.Valid() {
			t.Errorf("%s requires the unknown scope %q", pattern, rule.scope)
		}
		raises := slices.Contains([]string{"POST " + alertsPath, "POST " + alertBatchPath, "POST " + ingestPath}, pattern)
		raises = raises || method == http.MethodPost && isHECPath(path)
		if raises != (rule.scope == access.AlertsRaise) {
			t.Errorf("%s requires the scope %q", pattern, rule.scope)
		}
		if rule.audited && !rule.public && !raises && !strings.HasPrefix(path, "/account/") && // these need the password
			!slices.Contains([]access.Scope{access.AlertsWrite, access.SharingWrite, access.Admin}, rule.scope) {
			t.Errorf("%s changes data, but requires only the scope %q", pattern, rule.scope)
		}
		if (method == http.MethodPut || method == http.MethodPatch || method == http.MethodDelete) && !rule.audited {
			t.Errorf("%s is not audited", pattern)
		}
		if rule.public && strings.HasPrefix(path, "/api/") {
			t.Errorf("%s is public", pattern)
		}
	}
}

// unused returns the patterns in [routeRules] that have no route in m.
func (m *routes) unused() []string {
	var unused []string
	for pattern := range routeRules {
		if !slices.Contains(m.patterns, pattern) {
			unused = append(unused, pattern)
		}
	}
	slices.Sort(unused)
	return unused
}
