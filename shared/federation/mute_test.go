package federation_test

import (
	"cmp"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// muteTime is when the alerts of these tests arrive.
var muteTime = time.Date(2026, 12, 24, 0, 0, 0, 0, time.UTC)

func TestMuteRuleNamesInvalidFields(t *testing.T) {
	now := muteTime
	valid := federation.NewMuteRule{Asset: "scan-02", Reason: "weekly scan", Until: now.AddDate(0, 0, 90)}
	check := func(n federation.NewMuteRule) error { return cmp.Or(n.Validate(), n.ValidateUntil(now)) }
	if err := check(valid); err != nil {
		t.Fatal(err)
	}
	for field, change := range map[string]func(*federation.NewMuteRule){
		"reason":                    func(n *federation.NewMuteRule) { n.Reason = " " },
		"until":                     func(n *federation.NewMuteRule) { n.Until = now.AddDate(0, 0, 100) },
		"source, title, asset, ioc": func(n *federation.NewMuteRule) { n.Asset = "**" },
		"source":                    func(n *federation.NewMuteRule) { n.Source = "federation:site-b" },
		"title":                     func(n *federation.NewMuteRule) { n.Title = strings.Repeat("x", federation.MaxTitle+1) },
	} {
		n := valid
		change(&n)
		err := check(n)
		if fields := fault.Of(err).Fields; !fault.Is(err, fault.Invalid) || len(fields) != 1 || fields[0].Name != field {
			t.Errorf("%s: got %v", field, err)
		}
	}
	for _, until := range []time.Time{{}, now} {
		valid.Until = until
		if err := check(valid); !fault.Is(err, fault.Invalid) {
			t.Errorf("until %s: got %v", until, err)
		}
	}
}

func TestMutedAlertIsNotShared(t *testing.T) {
	a := federation.NewAlert{Title: "scan", Source: "ids", Severity: federation.High}.Alert("id", muteTime)
	gate := federation.Gate{MinSeverity: federation.Info}
	if d := gate.Admits(a.Mute("rule", false)); d.Admitted || d.Rule != federation.RuleMuted {
		t.Errorf("muted on arrival: %+v", d)
	}
	if d := gate.Admits(a.Mute("rule", true)); !d.Admitted {
		t.Errorf("shared before it was muted: %+v", d)
	}
	returned, due := a.Mute("rule", false).Unmute(muteTime).NextVersion(muteTime)
	if d := gate.Admits(returned); !due || !d.Admitted || returned.MatchKey != a.MatchKey {
		t.Errorf("after the rule was deleted: due %t, %+v", due, d)
	}
}
