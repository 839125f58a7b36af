package e2e_test

import (
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestPeerLearnsNothingOfExcludedSensorFromSearchOrSighting(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	for name, gate := range map[string]federation.GateSetting{
		"excluded": {ExceptSources: []string{"hr"}}, "not listed": {Sources: []string{"edr"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := start(t, meshtest.Options{})
			m.awaitPeers(t)
			m.setGate(t, 0, "site-b", federation.Outbound, gate)
			for _, source := range []string{"hr", "edr"} {
				for _, severity := range []federation.Severity{federation.Low, federation.Critical} {
					m.raise(t, 0, from(source, string(severity), severity))
				}
			}
			search := func(value string) federation.Found {
				return must(m.api[1].Search(t.Context(), ask.SearchQuery{Value: value, Site: ask.AllSites}))(t).Items[1]
			}
			if f := search("evil.example"); f.Alerts != 1 || !equals(f.NotShared, 1) || f.State != federation.SearchComplete {
				t.Errorf("got %+v, want only the two alerts of edr", f)
			}
			if f := search("unknown.example"); !f.ExcludesSensors {
				t.Errorf("got %+v, want the remark about sensors for any value", f)
			}
			if out := command(t, "search", "evil.example", "--api-base="+m.Sites[1].API); !strings.Contains(out, "Of site-a, ") {
				t.Errorf("the command does not say that sensors are omitted:\n%s", out)
			}

			m.watch(t, 1, "evil.example", federation.TLPAmber)
			var seen federation.Sighting
			natstest.Eventually(t, "site-a reports its sighting", func() bool {
				for _, s := range must(m.api[1].Indicators(t.Context(), federation.IndicatorQuery{}))(t).Items[0].Sightings {
					if s.Site == "site-a" {
						seen = s
					}
				}
				return seen.Site != ""
			})
			if seen.Alerts != 1 || !equals(seen.NotShared, 1) {
				t.Errorf("got the sighting %+v, want only the two alerts of edr", seen)
			}
		})
	}
}
