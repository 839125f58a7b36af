//go:build linux

package released_test

import (
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestUpgradeIsUndoneWithMuteRuleOfPeer(t *testing.T) {
	t.Parallel()
	released, current := newest.binary(t), currentBinary(t)
	a := serveSite(t, released, initSite(t, newest, released))
	b := serveSite(t, released, joinSite(t, newest, released, a, "site-b"))
	a = a.restart(t, current)
	hidden := a.waitForCopy(t, b.raiseFor(t, "Scan before"))
	rule := must(a.api.AddMuteRule(t.Context(), federation.NewMuteRule{
		Origin: "site-b", Title: "Scan*", Reason: "noise", Until: time.Now().Add(time.Hour),
	}))(t)
	isMuted := func(id string) bool { return must(a.api.Alert(t.Context(), id))(t).IsMuted() }
	natstest.Within(t, sitetest.Timeout, "the rule hides the alert", func() bool { return isMuted(hidden) })

	a = a.restart(t, released)
	own, ofPeer := a.raiseFor(t, "Scan here", b).ID, a.waitForCopy(t, b.raiseFor(t, "Scan afterwards"))
	if isMuted(own) || !isMuted(ofPeer) {
		t.Errorf("the released version mutes its own alert: %t, and that of the peer: %t", isMuted(own), isMuted(ofPeer))
	}

	a = a.restart(t, current)
	must(a.api.DeleteMuteRule(t.Context(), rule.ID))(t)
	natstest.Within(t, sitetest.Timeout, "the alert is back in the queue", func() bool { return !isMuted(hidden) })
}

func TestUpgradeDoesNotWidenMuteRuleForNetwork(t *testing.T) {
	t.Parallel()
	r := releaseOf("0.5.0") // the last one in which a network matches no address
	s := serveSite(t, r.binary(t), initSite(t, r, r.binary(t)))
	rule := federation.NewMuteRule{Asset: "10.9.0.0/24", Reason: "scanners", Until: time.Now().Add(time.Hour)}
	check := func(title string, want bool) {
		t.Helper()
		a, _, _, err := s.api.Raise(t.Context(),
			federation.NewAlert{Title: title, Severity: federation.High, Source: "edr", AffectedAssets: []string{"10.9.0.7"}})
		if err != nil || a.IsMuted() != want {
			t.Errorf("%s: the alert is muted: %t, %v", title, a.IsMuted(), err)
		}
	}
	must(s.api.AddMuteRule(t.Context(), rule))(t)
	s = s.restart(t, currentBinary(t))
	check("with the stored rule", false)
	must(s.api.AddMuteRule(t.Context(), rule))(t)
	check("with a new rule", true)
}

func TestLimitOfMuteRuleIsNeverDropped(t *testing.T) {
	t.Parallel()
	released, current := newest.binary(t), currentBinary(t)
	start := func(s *site) *site {
		s.env = append(s.env, "FEDERATION_POLICY_PUBLISHER=site-a")
		return serveSite(t, released, s)
	}
	a := start(initSite(t, newest, released))
	b := start(joinSite(t, newest, released, a, "site-b"))
	until := time.Now().Add(time.Hour)
	must(a.api.AddMuteRule(t.Context(), federation.NewMuteRule{Title: "Stored*", Reason: "noise", Until: until}))(t)
	a = a.restart(t, current)
	a.waitForHealthyLinks(t, 1)
	isMuted := func(s *site, title string, severity federation.Severity) bool {
		return must(s.api.RaiseRecord(t.Context(), alertTitled(title, severity)))(t).IsMuted()
	}
	if !isMuted(a, "Stored rule", federation.Critical) {
		t.Error("the rule of the released version hides no critical alert")
	}

	file := a.upload(t, "policy.yaml",
		"name: limits\nmute: [{title: Scan*, max_severity: low, reason: noise, until: "+until.UTC().Format(time.RFC3339)+"}]\n")
	files := []federation.PolicyFile{{Path: file.Name, SHA256: file.SHA256, Size: file.Size}}
	if _, err := a.api.PublishPolicy(t.Context(), files); err == nil || !strings.Contains(err.Error(), "first upgrade site-b") {
		t.Fatalf("publishing for a released site gives %v", err)
	}
	b = b.restart(t, current)
	natstest.Within(t, sitetest.Timeout, "the publisher knows of the upgrade", func() bool {
		_, err := a.api.TryPolicy(t.Context(), files)
		return err == nil
	})
	b.awaitPolicy(t, must(a.api.PublishPolicy(t.Context(), files))(t).Policy.Number)
	if !isMuted(b, "Scan of ports", federation.Low) || isMuted(b, "Scan for backups", federation.Medium) {
		t.Error("the rule of the policy does not hide exactly the low alert")
	}
}
