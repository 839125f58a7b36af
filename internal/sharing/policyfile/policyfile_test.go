package policyfile_test

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/auroramesh/auroramesh/internal/sharing/policyfile"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestRulesAreRead(t *testing.T) {
	got, err := policyfile.ReadRules([]byte(`
name: group-baseline
gate: {min_severity: HIGH, except_sources: [lab, lab]}
severity: [{source: wazuh, title: "sshd: brute*", set: medium}]
mute: [{source: suricata, asset: scanner-01, reason: weekly scan, until: 2027-03-01}]
allow_lists: [resolvers.txt]
sensor_files: [suricata/local.rules]
`))
	want := federation.Policy{
		Name: "group-baseline", Gate: federation.GateSetting{MinSeverity: federation.High, ExceptSources: []string{"lab"}},
		Severity: []federation.SeverityRule{{Source: "wazuh", Title: "sshd: brute*", Set: federation.Medium}},
		Mute: []federation.NewMuteRule{{
			Source: "suricata", Asset: "scanner-01", Reason: "weekly scan", Until: time.Date(2027, 3, 1, 23, 59, 59, 0, time.UTC),
		}},
		AllowLists: []string{"resolvers.txt"}, SensorFiles: []string{"suricata/local.rules"},
	}
	if diff := cmp.Diff(want, got); err != nil || diff != "" {
		t.Errorf("%v (-want +got):\n%s", err, diff)
	}
}

func TestInvalidRulesAreNamedWithValueAndAllowedValues(t *testing.T) {
	for text, want := range map[string]string{
		"name: a\n---\ngate: {sources: [lab]}":                 "policy.yaml has more than one document",
		"name: a\n\ngate:\n  min_severity: hgh":                "info (line 4)",
		"name: a\nseverity:\n- set: low\n  title: a\n- set: x": "policy.yaml is not valid: severity[1].source, title, asset, ioc: at least one of them, with other text than * (line 5)",
		"":                                   "policy.yaml is empty",
		"name: [":                            "policy.yaml is not YAML",
		"- a":                                "an object with the fields name, gate, severity",
		"gate: {}":                           "name: is required",
		"name: a\ngates: {}":                 "gates: is unknown: use name, gate, severity, mute",
		"name: a\nname: b":                   "name: occurs twice",
		"name: a\ngate: {min: high}":         "gate.min: is unknown: use min_severity, sources",
		"name: a\ngate: {sources: lab}":      `invalid gate.sources "lab": use a list`,
		"name: a\ngate: {strip_iocs: [i]}":   `invalid gate.strip_iocs[0] "i": use ip, domain`,
		"name: a\ngate: {min_severity: hgh}": `invalid gate.min_severity "hgh": use critical, high`,
		"name: a\nseverity: [{title: a, set: low}, {title: b, set: mid}]":                           `invalid severity[1].set "mid": use critical, high`,
		"name: a\nseverity: [{title: '*', set: low}]":                                               "severity[0].source, title, asset, ioc: at least one",
		"name: a\nseverity: [{titel: a}]":                                                           "severity[0].titel: is unknown: use source, title, asset, ioc, set",
		"name: a\nmute: [{asset: a, until: 2027-01-01}]":                                            "mute[0].reason: is required",
		"name: a\nmute: [{asset: a, reason: b}]":                                                    "mute[0].until: is required",
		"name: a\nmute: [{asset: a, reason: b, until: soon}]":                                       `invalid mute[0].until "soon": use a day such as`,
		"name: a\nallow_lists: [../a]":                                                              `invalid allow_lists "../a": use the path of a file within the directory`,
		"name: a\nsensor_files: [/etc/passwd]":                                                      `invalid sensor_files "/etc/passwd": use the path`,
		"name: a\nsensor_files: ['a\\b']":                                                           `use the path of a file within the directory`,
		"name: a\nallow_lists: [a.txt]\nsensor_files: [A.txt]":                                      `invalid sensor_files "A.txt": use each file once`,
		"name: a\nsensor_files: [policy.yaml]":                                                      `invalid sensor_files "policy.yaml": use each file once`,
		"name: a\nmute: [" + strings.Repeat("{asset: a, reason: b, until: 2027-01-01},", 501) + "]": `invalid mute "501 rules": use at most 500 rules`,
	} {
		if _, err := policyfile.ReadRules([]byte(text)); !fault.Is(err, fault.Invalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("%.100s\n got: %v\nwant: %s", text, err, want)
		}
	}
}

func TestMuteRuleThatEndsTooLateIsInvalidOnlyInNewRules(t *testing.T) {
	data, now := []byte("name: a\nmute:\n- {asset: a, reason: b, until: 2027-12-01}\n---\n"), time.Date(2026, 12, 24, 0, 0, 0, 0, time.UTC)
	if _, err := policyfile.ReadRules(data); err != nil {
		t.Error(err)
	}
	if _, err := policyfile.ReadNewRules(data, now); err == nil || !strings.Contains(err.Error(), "at most 90 days ahead, before 2027-03-25T00:00:00Z (line 3)") {
		t.Errorf("got %v", err)
	}
}

func TestAllowListContainsValuesAndAddressesOfNetworks(t *testing.T) {
	var lists policyfile.AllowLists
	if err := lists.Add("resolvers.txt", []byte("\uFEFF192.0.2.54\r\n192.0.2.53\n\n10.0.0.0/8 # inside\n")); err != nil {
		t.Fatal(err)
	}
	if err := lists.Add("names.txt", []byte("Update[.]example\r\nhttps://a.example/#top\nfe80::/10")); err != nil {
		t.Fatal(err)
	}
	for value, want := range map[string]string{
		"192.0.2.53": "resolvers.txt", "192.0.2.54": "resolvers.txt", "10.1.2.3": "resolvers.txt", "update.example": "names.txt", "fe80::1": "names.txt",
		"https://a.example/#top": "names.txt", "192.0.2.5": "", "11.0.0.1": "", "example": "",
	} {
		if list, ok := lists.Find(value); list != want || ok != (want != "") {
			t.Errorf("%s: got %q, want %q", value, list, want)
		}
	}
	if err := lists.Add("binary", []byte("a\n\xff\xfe")); !fault.Is(err, fault.Invalid) || !strings.Contains(err.Error(), "binary line 2") {
		t.Errorf("invalid text: got %v", err)
	}
	if err := lists.Add("a.txt", []byte("10.0.0.0/33")); err == nil || !strings.Contains(err.Error(), `invalid a.txt line 1 "10.0.0.0/33": use a network`) {
		t.Errorf("invalid network: got %v", err)
	}
}
