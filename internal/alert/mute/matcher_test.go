package mute_test

import (
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/alert/mute"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func muteMatches(rule federation.NewMuteRule, a federation.Alert) bool {
	return mute.Rules([]federation.MuteRule{{ID: "rule", NewMuteRule: rule.Canonical()}}).Match(a) == "rule"
}

func TestMuteRuleMatchesAlertWithAllFields(t *testing.T) {
	a := federation.NewAlert{
		Title: "Port scan from inside", Source: "suricata", Severity: federation.High, AffectedAssets: []string{"10.0.0.5", "srv-1"},
		IOCs: federation.IOCInput{Items: []federation.IOC{{Type: federation.IP, Value: "203.0.113.5"}, {Type: federation.Domain, Value: "evil.example"}}},
	}.Alert("id", time.Now())
	for _, test := range []struct {
		rule federation.NewMuteRule
		want bool
	}{
		{federation.NewMuteRule{Source: "Suricata"}, true},
		{federation.NewMuteRule{Source: "suri"}, false},
		{federation.NewMuteRule{Title: "port scan*"}, true},
		{federation.NewMuteRule{Title: "*scan*inside"}, true},
		{federation.NewMuteRule{Title: "*inside*scan*"}, false},
		{federation.NewMuteRule{Title: "Port scan from inside*inside"}, false},
		{federation.NewMuteRule{Asset: "SRV-*"}, true},
		{federation.NewMuteRule{Asset: "srv-2"}, false},
		{federation.NewMuteRule{IOC: "evil[.]example"}, true},
		{federation.NewMuteRule{IOC: "203.0.113.*"}, true},
		{federation.NewMuteRule{Source: "suricata", Title: "*", Asset: "srv-1", IOC: "203.0.113.5"}, true},
		{federation.NewMuteRule{Source: "wazuh", Title: "Port scan from inside"}, false},
	} {
		if got := muteMatches(test.rule, a); got != test.want {
			t.Errorf("%+v matches: %t", test.rule, got)
		}
	}
	a.Origin = &federation.Origin{SiteID: "site-b"}
	if muteMatches(federation.NewMuteRule{Source: "suricata"}, a) {
		t.Error("the rule matches an alert of another site")
	}
}
