//go:build linux

package released_test

import (
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// fillPeerRulesAndRisks stores what version 0.5.0 has added at both sites: a mute rule for the peer, and an indicator
// with and one without a confirmation for block lists.
func fillPeerRulesAndRisks(t *testing.T, sites []*site) {
	t.Helper()
	for i, s := range sites {
		peer := sites[1-i]
		must(s.api.AddMuteRule(t.Context(), federation.NewMuteRule{
			Origin: federation.SiteID(peer.id), Title: "Noise of the peer", Reason: "noise", Until: time.Now().Add(time.Hour),
		}))(t)
		for n, value := range [][]string{{"8.8.8.8", "10.5.0.1"}, {"1.1.1.1", "10.5.0.2"}}[i] {
			must(s.api.AddIndicators(t.Context(),
				ask.NewIndicators{Items: []ask.IndicatorInput{{Value: value}}, Reason: "risky", Confirm: n == 0}))(t)
		}
	}
	for _, s := range sites {
		s.waitForIndicators(t, "risky", 4)
	}
}

// endsRedIndicatorAt shares two values in one entry, makes one red, and waits until the peer watches only the other.
func (s *site) endsRedIndicatorAt(t *testing.T, peer *site) {
	t.Helper()
	domain := "of-" + s.id + ".example"
	n := ask.NewIndicators{Items: []ask.IndicatorInput{{Value: "secret." + domain}, {Value: "open." + domain}}, Reason: "test"}
	must(s.api.AddIndicators(t.Context(), n))(t)
	peer.waitForIndicators(t, domain, 2)
	n.Items, n.TLP = n.Items[:1], federation.TLPRed
	must(s.api.AddIndicators(t.Context(), n))(t)
	peer.waitForIndicators(t, "secret."+domain, 0)
	peer.waitForIndicators(t, "open."+domain, 1)
}

// waitForIndicators waits until a number of active indicators contain a text.
func (s *site) waitForIndicators(t *testing.T, text string, want int) {
	t.Helper()
	natstest.Within(t, sitetest.Timeout, s.id+" has the expected indicators with "+text, func() bool {
		list, err := s.api.Indicators(t.Context(), federation.IndicatorQuery{Text: text})
		return err == nil && len(list.Items) == want
	})
}
