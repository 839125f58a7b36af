package audience_test

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/sharing/audience"
	"github.com/auroramesh/auroramesh/shared/federation"
)

var (
	noon  = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	high  = federation.Gate{MinSeverity: federation.High}
	alert = federation.NewAlert{Title: "Ransomware", Severity: federation.Critical, Source: "edr"}.Alert("1", noon)
	peers = []federation.Site{{ID: "oslo"}, {ID: "paris"}}
)

func TestAudienceOfDefaultGatesIsSmall(t *testing.T) {
	gates := federation.Gates{Default: high, Peers: map[federation.SiteID]federation.Gate{"oslo": high}, Rules: noon.UnixMicro()}
	got, err := json.Marshal(audience.Of(gates, alert, ""))
	if want := `{"rules":1772366400000000}`; err != nil || string(got) != want {
		t.Errorf("the audience is %s (%v), want %s", got, err, want)
	}
}

func TestStricterRuleVoidsEarlierAudiencesForGood(t *testing.T) {
	forOslo := func(s federation.GateSetting) federation.Gates {
		return federation.Gates{Default: high, Peers: map[federation.SiteID]federation.Gate{"oslo": s.Over(high)}}
	}
	holding := func(r federation.HoldReason) federation.Gates {
		return federation.Gates{Default: federation.Gate{MinSeverity: federation.High, Hold: r}}
	}
	for name, c := range map[string]struct {
		between     federation.Gates
		oslo, paris bool
	}{
		"no change":              {forOslo(federation.GateSetting{}), true, true},
		"hold":                   {holding(federation.HoldPolicy), true, true},
		"severity":               {forOslo(federation.GateSetting{MinSeverity: federation.Critical}), false, true},
		"only some sources":      {forOslo(federation.GateSetting{Sources: []string{"edr"}}), false, true},
		"excluded source":        {forOslo(federation.GateSetting{ExceptSources: []string{"hr"}}), false, true},
		"stripped IOCs":          {forOslo(federation.GateSetting{StripIOCs: []federation.IOCType{federation.IP}}), false, true},
		"setting or policy":      {federation.Gates{Default: federation.Gate{MinSeverity: federation.Critical}}, false, false},
		"lost restrictions":      {holding(federation.HoldLost), false, false},
		"a peer has a newer one": {federation.Gates{Default: high, Rules: noon.Add(time.Hour).UnixMicro()}, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			gates, earlier := federation.Gates{Default: high}, noon.Add(-time.Hour) // the clock goes back
			rules := audience.Rules{}.Next(gates, noon)
			gates.Rules = rules.Number
			old := audience.Of(gates, alert, "")
			s := rules.Next(c.between, earlier).Next(gates, earlier).Statement(peers, false)
			if oslo, paris := s.Admits(old, "oslo"), s.Admits(old, "paris"); oslo != c.oslo || paris != c.paris {
				t.Errorf("the old audience has oslo: %t, and paris: %t; want %t and %t", oslo, paris, c.oslo, c.paris)
			}
			if gates.Rules = s.Rules; !s.Admits(audience.Of(gates, alert, ""), "oslo", "paris") {
				t.Error("a new audience lacks a peer")
			}
		})
	}
}

func TestAudienceHasOnlyPeersThatGetWholeAlert(t *testing.T) {
	withIOC := alert
	withIOC.IOCs = []federation.IOC{{Type: federation.IP, Value: "203.0.113.7"}}
	strips := federation.GateSetting{StripIOCs: []federation.IOCType{federation.IP}}.Over(high)
	rejects := federation.GateSetting{ExceptSources: []string{"edr"}}.Over(high)
	for name, c := range map[string]struct {
		others, oslo federation.Gate
		alert        federation.Alert
		to           federation.SiteID
		want         string
	}{
		"gate rejects":         {high, rejects, alert, "", `{"rules":1,"except":["oslo"]}`},
		"gate strips":          {high, strips, withIOC, "", `{"rules":1,"except":["oslo"]}`},
		"stripped copy":        {high, strips, withIOC, "oslo", `null`},
		"nothing to strip":     {high, strips, alert, "oslo", `{"rules":1}`},
		"only one gate admits": {rejects, high, alert, "", `{"rules":1,"only":["oslo"]}`},
		"no gate admits":       {rejects, rejects, alert, "", `null`},
	} {
		gates := federation.Gates{Default: c.others, Peers: map[federation.SiteID]federation.Gate{"oslo": c.oslo}, Rules: 1}
		if got, err := json.Marshal(audience.Of(gates, c.alert, c.to)); err != nil || string(got) != c.want {
			t.Errorf("%s: the audience is %s (%v), want %s", name, got, err, c.want)
		}
	}
}
