package e2e_test

import (
	"testing"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestAlertThatHasLeftCountsAsSharedAndPeerLearnsOfLaterRules(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	onEachDatabase(t, comparing, func(t *testing.T, in *installation) {
		in.Options.Sites = 2
		m := startSites(t, in.Mesh)
		m.raise(t, 0, from("edr", "excluded", federation.High))
		m.raise(t, 0, from("scanner", "muted", federation.Critical))
		m.arrives(t, 1, "excluded")
		m.arrives(t, 1, "muted")
		m.setGate(t, 0, "site-b", federation.Outbound, federation.GateSetting{MinSeverity: federation.Critical})
		m.raise(t, 0, from("edr", "not shared", federation.High))
		must(m.api[0].AddMuteRule(t.Context(), muteRule("scanner", "noise")))(t)
		natstest.Eventually(t, "the peer knows why it gets no updates", func() bool {
			return m.titled(t, 1, "excluded")[0].Origin.ExcludedAt != nil && m.titled(t, 1, "muted")[0].Origin.Muted
		})
		natstest.Eventually(t, "the origin counts two alerts as shared and one as not shared", func() bool {
			c := m.outbound(t, 0, "site-b").LastDay
			return equals(c.Shared, 2) && len(c.NotShared) == 1 && c.NotShared[0].Alerts == 1
		})
	})
}
