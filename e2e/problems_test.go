package e2e_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/alert/alertrule"
	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// The tests in e2e/deployed cause each kind of problem.
func TestPeerLearnsOnlyKindOfProblem(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	m := start(t, meshtest.Options{})
	walls := func(want ...string) {
		t.Helper()
		natstest.Eventually(t, "the walls say "+strings.Join(want, " and "), func() bool {
			_, atA := get(t, m.Sites[0].API+"/wall")
			_, atB := get(t, m.Sites[1].API+"/wall")
			return strings.Contains(atA, want[0]) && strings.Contains(atB, want[1])
		})
	}
	const calm = "The mesh has no problem"
	walls(calm, calm)
	m.addFunction(t, 1, on("quarantine", federation.OnDemand))
	walls("Site B has a function that needs attention", "The own function quarantine has no replica")
	if tables := m.tablesWith(t, 0, "quarantine"); len(tables) > 0 {
		t.Errorf("the peer has the name in %v", tables)
	}
	if err := m.api[1].RemoveFunction(t.Context(), "quarantine"); err != nil {
		t.Fatal(err)
	}
	walls(calm, calm)
}

func TestTitleOfStormNeedsBothScopes(t *testing.T) {
	both := []access.Scope{access.SitesRead, access.AlertsRead}
	for _, scopes := range [][]access.Scope{nil, both[:1], both[1:], both} {
		ctx := access.WithPrincipal(t.Context(), access.Principal{Scopes: scopes})
		storm := alertrule.Storm{Rule: alertrule.Rule{Sensor: "ids", Title: "secret"}, Shared: alertrule.Shared{Field: "rule", Value: "secret"}, Alerts: 501}
		p := problems.ForCaller(ctx, problems.OfStorms([]alertrule.Storm{storm}))[0]
		if (p.Quote == "") != (p.Query == "") {
			t.Errorf("the problem has the quote %q, but the query %q", p.Quote, p.Query)
		}
		if strings.Contains(fmt.Sprint(p), "secret") != (len(scopes) == 2) || p.Title == "" {
			t.Errorf("with %v: %+v", scopes, p)
		}
	}
}
