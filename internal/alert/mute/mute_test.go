package mute_test

import (
	"testing"

	"github.com/auroramesh/auroramesh/internal/alert/mute"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func matches(n federation.NewMuteRule, a federation.Alert) bool {
	return mute.Rules([]federation.MuteRule{{ID: "rule", NewMuteRule: n}}).Match(a) != ""
}

func TestOnlyNewRuleMatchesAddressesOfNetwork(t *testing.T) {
	for _, c := range []struct {
		pattern, value string
		want           bool
	}{
		{"203.0.113.0/24", "203.0.113.7", true},
		{"203.0.113.9/24", "203.0.113.7:443", true},
		{"203.0.113[.]0/24", "http://203.0.113.7/a", true},
		{"203.0.113.7/32", "::ffff:203.0.113.7", true},
		{"2001:DB8::/32", "2001:db8::1", true},
		{"203.0.113.0/25", "203.0.113.128", false},
		{"203.0.113.0/24", "203.0.113.7.bad.example", false},
		{"203.0.113.0/33", "203.0.113.7", false},
		{"203.0.113.7", "http://203.0.113.7/a", false},
		{"bad.example", "www.bad.example", false},
	} {
		asset, ioc := federation.Alert{AffectedAssets: []string{c.value}}, federation.Alert{IOCs: []federation.IOC{{Value: c.value}}}
		for n, alerts := range map[federation.NewMuteRule][2]federation.Alert{
			{Asset: c.pattern}: {asset, ioc}, {IOC: c.pattern}: {ioc, asset},
		} {
			got := [...]bool{matches(mute.New(n), alerts[0]), matches(mute.New(n), alerts[1]), matches(n.Canonical(), alerts[0])}
			if want := [...]bool{c.want, false, false}; got != want {
				t.Errorf("%v, %s: new rule, other field, stored rule: got %v, want %v", n.Fields(), c.value, got, want)
			}
		}
	}
}

func TestNetworkMustContainAllJoinedAssets(t *testing.T) {
	a := federation.Alert{AffectedAssets: []string{"10.9.0.1", "10.9.1.1"}, Occurrences: 2}
	a.Tracking.IsIOC = true
	for network, want := range map[string]bool{"10.9.0.0/24": false, "10.9.0.0/23": true} {
		if got := matches(mute.New(federation.NewMuteRule{Asset: network}), a); got != want {
			t.Errorf("%s: got %t, want %t", network, got, want)
		}
	}
}

func TestInvalidNetworkGetsWarning(t *testing.T) {
	for text, want := range map[string]bool{
		"10.9.0.0/33": true, "10.9.0/24": true, "2001:db8::/129": true, "10.9.0.0/24": false, "10.9.*": false, "db/1": false,
	} {
		if got := mute.Warning(federation.MuteRule{NewMuteRule: mute.New(federation.NewMuteRule{Asset: text})}); (got != "") != want {
			t.Errorf("%s has the warning %q", text, got)
		}
	}
}
