package released_test

import (
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// A released version that ignored the origin would mute its own alerts.
func TestOlderSiteRejectsMuteRuleWithOrigin(t *testing.T) {
	t.Parallel()
	forEachServingRelease(t, func(t *testing.T, r *release, released, _ string) {
		s := serveSite(t, released, initSite(t, r, released))
		_, err := s.api.AddMuteRule(t.Context(), federation.NewMuteRule{
			Origin: "site-b", Title: "Scan", Reason: "noise", Until: time.Now().Add(time.Hour),
		})
		if rules := must(s.api.MuteRules(t.Context()))(t); !fault.Is(err, fault.Invalid) || len(rules.Items) > 0 {
			t.Errorf("the site answers %v, and has the rules %+v", err, rules.Items)
		}
	})
}
