package sensorname_test

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/auroramesh/auroramesh/internal/alert/mute"
	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/alert/sensorname"
	"github.com/auroramesh/auroramesh/shared/federation"
)

var check = sensorname.Check{Known: sensorname.Known{
	Own: []string{"edr", "suricata", "wazuh"}, All: []string{"edr", "suricata", "wazuh", "zeek"},
	BySource: map[string]string{"ids": "suricata", "key:agents": "wazuh", "firewalls": ""},
}}

func TestUnknownNameInGateGetsProbableOne(t *testing.T) {
	const (
		unknown = " matches no sensor that this site knows. "
		source  = " is the name of a source, and matches no sensor. "
		list    = "Known sensors: edr, suricata, wazuh."
	)
	for typed, want := range map[string]string{
		"suricata":      "",
		"ids":           source + `Did you mean "suricata"?`,
		"IDS":           source + `Did you mean "suricata"?`,
		"agents":        source + `Did you mean "wazuh"?`,
		"firewalls":     source + list,
		"Suricata":      unknown + `Did you mean "suricata"?`,
		"suri*":         unknown + `Did you mean "suricata"?`,
		"wazhu":         unknown + `Did you mean "wazuh"?`,
		"wazuh-manager": unknown + `Did you mean "wazuh"?`,
		"lab":           unknown + list,
		"zeek":          " matches only a sensor of other sites. " + list,
	} {
		got := strings.Join(check.Gate(federation.Outbound, federation.GateSetting{ExceptSources: []string{typed}}), "\n")
		if strings.TrimPrefix(got, `"`+typed+`"`) != want {
			t.Errorf("%s: got %q, want %q", typed, got, want)
		}
	}
}

func TestMuteRuleGetsWarningExactlyIfItCannotMatch(t *testing.T) {
	for _, typed := range []string{"suricata", "SURI*", "*cat*", "suri", "ids", "s*x"} {
		rule := federation.NewMuteRule{Source: typed}
		rules := mute.Rules([]federation.MuteRule{{ID: "1", NewMuteRule: rule}})
		matches := rules.Match(federation.Alert{Source: "suricata"}) != ""
		if warning := check.Mute(rule); (warning == "") != matches {
			t.Errorf("%s: matches is %t, and the warning %q", typed, matches, warning)
		}
	}
	if warning := check.Mute(federation.NewMuteRule{Source: "zeek", Origin: "london"}); warning != "" {
		t.Errorf("the sensor of a peer: %s", warning)
	}
}

func TestWarningsAboutPolicyAndQueryNameTheirField(t *testing.T) {
	hiding := sensorname.Check{Known: check.Known, HideOthers: true}
	q, err := query.Parse("source:Zeek,lab -source:x* -source:federation:london", time.Now(), query.Me)
	if err != nil {
		t.Fatal(err)
	}
	got := append(hiding.Query("query", q), hiding.Policy(federation.Policy{
		Gate:     federation.GateSetting{Sources: []string{"zeek", "a"}, ExceptSources: []string{"b"}},
		Severity: []federation.SeverityRule{{Title: "any"}, {Source: "c"}}, Mute: []federation.NewMuteRule{{Source: "d"}},
	})...)
	for i := range got {
		got[i] = strings.TrimSuffix(got[i], " matches no sensor that this site knows.")
	}
	if diff := cmp.Diff([]string{
		`"lab" in query`, `"x*" in query`, `"a" in gate.sources`, `"b" in gate.except_sources`,
		`"c" in severity[1].source`, `"d" in mute[0].source`,
	}, got); diff != "" {
		t.Error(diff)
	}
}
