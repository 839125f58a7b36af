package federation_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// somePolicyGate is the gate of a policy that cannot widen.
var somePolicyGate = rapid.Custom(func(t *rapid.T) *federation.PolicyGate {
	return &federation.PolicyGate{Number: 14, GateSetting: someSetting.Draw(t, "policy").Canonical()}
})

func TestAlertPassesOnlyIfPolicyAndSiteAdmitIt(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		own, policy, a := someGate.Draw(t, "own"), somePolicyGate.Draw(t, "policy"), someLeaves.Draw(t, "alert")
		alone := policy.Over(federation.Gate{MinSeverity: federation.Info})
		both := own.Under(policy)
		want := own.Decide(a.Severity, a.TLP, a.Source).Admitted && alone.Decide(a.Severity, a.TLP, a.Source).Admitted
		if got := both.Decide(a.Severity, a.TLP, a.Source); got.Admitted != want {
			t.Fatalf("admitted: %+v, want %t", got, want)
		}
		if diff := cmp.Diff(alone.Strip(own.Strip(a.IOCs)), both.Strip(a.IOCs)); diff != "" {
			t.Fatalf("IOCs:\n%s", diff)
		}
	})
}

func TestReasonNamesPolicyOnlyIfItDecides(t *testing.T) {
	policy := &federation.PolicyGate{Number: 14, GateSetting: federation.GateSetting{MinSeverity: federation.High, ExceptSources: []string{"lab"}}}
	gate := federation.Gate{MinSeverity: federation.Medium}.Under(policy)
	for _, c := range []struct {
		severity federation.Severity
		source   string
		want     string
	}{
		{federation.Medium, "edr", "policy 14: severity medium is below the minimum high"},
		{federation.Low, "edr", "severity low is below the minimum high"},
		{federation.High, "lab", "policy 14: source lab is excluded"},
		{federation.High, "edr", "severity high is at least high, and tlp amber may be shared"},
	} {
		if got := gate.Decide(c.severity, "", c.source).Reason; got != c.want {
			t.Errorf("%s %s: got %q, want %q", c.severity, c.source, got, c.want)
		}
	}
}

func TestPolicyReplacesMinimumSeverityOnlyWithConsent(t *testing.T) {
	own := federation.Gate{MinSeverity: federation.High}
	policy := federation.PolicyGate{GateSetting: federation.GateSetting{MinSeverity: federation.Low}}
	if got := policy.Default(own).Under(&policy); got.MinSeverity != federation.High || !got.IsStricter() {
		t.Errorf("without consent: got %s, stricter %t", got.MinSeverity, got.IsStricter())
	}
	policy.MayWiden = true
	if got := policy.Default(own).Under(&policy); got.MinSeverity != federation.Low || got.IsStricter() {
		t.Errorf("with consent: got %s, stricter %t", got.MinSeverity, got.IsStricter())
	}
	peer := federation.GateSetting{MinSeverity: federation.Critical}.Over(policy.Default(own)).Under(&policy)
	if peer.MinSeverity != federation.Critical || !(federation.Gates{Default: policy.Default(own).Under(&policy), Peers: map[federation.SiteID]federation.Gate{"site-b": peer}}).AreStricter() {
		t.Errorf("gate of a single peer: got %s", peer.MinSeverity)
	}
}

func TestPrimaryForwardsNothingIfPolicyNeedsCopies(t *testing.T) {
	gate := federation.Gate{MinSeverity: federation.High}
	a := federation.NewAlert{Title: "a", Source: "edr", Severity: federation.High}.Alert("1", muteTime)
	for isAllowed, setting := range map[bool]federation.GateSetting{
		true: {MinSeverity: federation.Critical}, false: {StripIOCs: []federation.IOCType{federation.IP}},
	} {
		g := gate.Under(&federation.PolicyGate{GateSetting: setting})
		gates := federation.Gates{Default: g, Peers: map[federation.SiteID]federation.Gate{"site-b": g}}
		if gates.AllowRelay("site-b") != isAllowed {
			t.Errorf("%+v: the primary may forward: %t", setting, !isAllowed)
		}
		if routes := gates.Routes(a); !isAllowed && (len(routes) != 1 || routes[0].Peer != "site-b" || gates.Relay(a) != nil) {
			t.Errorf("routes: %+v", routes)
		}
	}
}

func TestMuteRulesOfPolicyMayHaveEndedButNotBeTooLong(t *testing.T) {
	rule := federation.NewMuteRule{Asset: "a", Reason: "b", Until: muteTime.AddDate(-1, 0, 0)}
	if err := (federation.Policy{Mute: []federation.NewMuteRule{rule}}).ValidateEnds(muteTime); err != nil {
		t.Errorf("a rule that has ended: %v", err)
	}
	rule.Until = muteTime.AddDate(0, 0, 100)
	err := federation.Policy{Mute: []federation.NewMuteRule{rule}}.ValidateEnds(muteTime)
	if f := fault.Of(err).Fields; !fault.Is(err, fault.Invalid) || f[0].Name != "mute[0].until" {
		t.Errorf("a rule for 100 days: %v", err)
	}
}

func TestSiteCannotPublishInTheNameOfAnother(t *testing.T) {
	body, err := federation.Marshal(federation.PolicyBody{Number: 1, Name: "a", Files: []federation.PolicyFile{{Path: "policy.yaml", SHA256: strings.Repeat("a", 64)}}})
	if err != nil {
		t.Fatal(err)
	}
	e := federation.Entry{
		ID: "01a2a5ea-2868-7443-9833-8d8e37c5e1d2", Site: "site-c", Kind: federation.EntryPolicy, About: federation.AboutPolicies("site-c"), Order: 1,
		At: muteTime, TLP: federation.DefaultTLP, Body: body,
	}
	if err := e.Validate(); err != nil {
		t.Errorf("own policy: %v", err)
	}
	e.About = federation.AboutPolicies("site-a")
	if err := e.Validate(); !fault.Is(err, fault.Invalid) {
		t.Errorf("policy of site-a: got %v", err)
	}
}
