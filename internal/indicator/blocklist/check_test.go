package blocklist_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/internal/indicator/blocklist"
	"github.com/auroramesh/auroramesh/internal/rules/home"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestRiskyValueIsBlockableOnlyWithItsConfirmation(t *testing.T) {
	check := blocklist.NewCheck("here", home.Parse("192.0.2.0/28, 2001:db8:1::/48,10.7.0.0/16,eu.company.example"))
	const large, resolver, own = federation.RiskLargeNetwork, federation.RiskResolver, federation.RiskOwn
	for _, c := range []struct {
		kind, value string
		risk        federation.BlockRisk
		rest        string
	}{
		{"ip", "32.0.0.0/3", large, ""}, {"ip", "45.0.0.0/9", large, ""}, {"ip", "2a00::/19", large, ""},
		{"ip", "10.0.0.1", "", ""}, {"ip", "45.0.0.0/10", "", ""}, {"ip", "3fff::/20", "", ""},
		{"ip", "224.0.0.0/3", "", ""}, {"ip", "96.0.0.0/3", large, ""},
		{"ip", "8.8.8.8", resolver, ""}, {"ip", "1.1.1.3", resolver, ""}, {"ip", "2620:fe::fe", resolver, ""},
		{"ip", "8.8.8.8/30", resolver, "8.8.8.9 8.8.8.10/31"}, {"url", "https://[2620:fe::fe]:443/", resolver, ""},
		{"ip", "192.0.2.5", own, ""}, {"ip", "192.0.2.0/26", own, "192.0.2.16/28 192.0.2.32/27"},
		{"ip", "2001:db8::/47", own, "2001:db8::/48"}, {"ip", "10.7.0.1", own, ""}, {"ip", "192.0.2.16", "", ""},
		{"domain", "eu.company.example", own, ""}, {"domain", "www.eu.company.example", own, ""},
		{"domain", "company.example", own, ""}, {"domain", "us.company.example", "", ""},
		{"url", "https://eu.company.example./a", own, ""}, {"url", "http://192.0.2.5:8080/", own, ""},
		{"url", "https://eu.company.example@bad.example/", "", ""}, {"url", "https://company.example/a", "", ""},
		{"email", "soc@eu.company.example", own, ""}, {"mutex", "8.8.8.8", "", ""},
	} {
		expect := func(site federation.SiteID, confirmed, risk federation.BlockRisk) {
			i, want := federation.Indicator{Site: site, Type: c.kind, Value: c.value, Confirmed: confirmed}, c.rest
			if risk == "" {
				want = c.value
			}
			if got := strings.Join(check.AppendBlockable(nil, i), " "); got != want || check.Risk(i) != risk {
				t.Errorf("%s of %s, confirmed %q: got %q, %q, want %q, %q", c.value, site, confirmed, got, check.Risk(i),
					want, risk)
			}
		}
		expect("peer", "", c.risk)
		expect("here", c.risk, "")
		if c.risk == own {
			expect("peer", c.risk, own)
		} else {
			expect("peer", c.risk, "")
		}
	}
}

func TestConfirmedLargeNetworkStillOmitsResolversAndOwnAddresses(t *testing.T) {
	check := blocklist.NewCheck("here", home.Parse("9.1.0.0/16"))
	i := federation.Indicator{Site: "here", Type: "ip", Value: "8.0.0.0/7", Confirmed: federation.RiskLargeNetwork}
	listed := blocklist.NewAllowed(slices.Values(check.AppendBlockable(nil, i)))
	for address, want := range map[string]bool{"8.8.8.8": false, "9.1.2.3": false, "8.8.8.9": true, "9.200.0.1": true} {
		if got := listed.IsCoveredBy("ip", address); got != want {
			t.Errorf("%s is blocked: %t, want %t", address, got, want)
		}
	}
}

func TestManyValuesOfOneRiskHideNoOtherRisk(t *testing.T) {
	var r blocklist.Report
	for n := range 25 {
		r.Add(federation.RiskPrivate, fmt.Sprint("10.0.0.", n))
	}
	r.Add(federation.RiskLargeNetwork, "32.0.0.0/3")
	got := strings.Join(blocklist.Notes(r.Field(), "--private"), "\n")
	want := "10.0.0.19 and 5 more\nnot in block lists: very large network: 32.0.0.0/3\n" + blocklist.HowToConfirm
	if !strings.HasSuffix(got, want) {
		t.Errorf("got %s", got)
	}
}
