package blocklist_test

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/internal/indicator/blocklist"
	"github.com/auroramesh/auroramesh/internal/sharing/policyfile"
	"github.com/auroramesh/auroramesh/internal/source/home"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestRiskyValueIsBlockableOnlyWithItsConfirmation(t *testing.T) {
	check := blocklist.NewCheck("here", home.Parse("192.0.2.0/28, 2001:db8:1::/48,10.7.0.0/16,eu.company.example"))
	const large, resolver, own = federation.RiskLargeNetwork, federation.RiskResolver, federation.RiskOwn
	const essential, suffix = federation.RiskEssential, federation.RiskPublicSuffix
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
		{"url", "https://company.example", own, ""}, {"domain", "www.update.microsoft.com", essential, ""},
		{"domain", "dns.google", essential, ""}, {"domain", "notgithub.com", "", ""}, {"email", "a@gmail.com", "", ""},
		{"url", "https://mega.nz/#!a", essential, ""}, {"url", "https://outlook.office.com:443", essential, ""},
		{"url", "https://github.com/a/a.exe", "", ""}, {"url", "https://drive.google.com/?id=1", "", ""},
		{"url", "http://a.windowsupdate.com/b/", essential, ""}, {"url", "https://github.com/a/", "", ""},
		{"domain", "sharepoint.com", essential, ""}, {"domain", "a.sharepoint.com", "", ""},
		{"domain", "co.uk", suffix, ""}, {"url", "https://github.io/", suffix, ""}, {"domain", "a.github.io", "", ""},
		{"domain", "ec2-203-0-113-7.compute-1.amazonaws.com", "", ""},
		{"hash_sha256", fmt.Sprintf("%x", sha256.Sum256(nil)), federation.RiskHarmlessFile, ""},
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

func TestAllowListsProtectHostsButNotTheirFiles(t *testing.T) {
	var lists policyfile.AllowLists
	for _, text := range []string{
		"plain.example\n", `{"type":"hostname","list":["host.example"]}`, `{"type":"cidr","list":["198.51.100.0/24"]}`,
		`{"type":"string","list":["exact.example",".dotted.example"]}`, `{"type":"substring","list":["part.example"]}`,
		`{"type":"regex","list":["/^abuse\\@.*$/i"]}`,
	} {
		_, errNew := policyfile.CheckNewAllowList("list", []byte(text), nil)
		if err := cmp.Or(lists.Add("list", []byte(text)), errNew); err != nil {
			t.Fatal(err)
		}
	}
	check := blocklist.NewCheck("here", home.Site{}).WithAllowed(blocklist.AllowedBy(&lists))
	for text, want := range map[string]bool{
		"https://plain.example": true, "https://plain.example/a": false, "a.plain.example": false, "a.host.example": true,
		"https://a.host.example/#b": true, "https://bad.example/a.host.example": false, "eve@a.host.example": false,
		"198.51.100.7": true, "http://198.51.100.7/": true, "exact.example": true, "a.exact.example": false,
		"a.dotted.example": true, "part.example": true, "part.example.bad.example": false, "abuse@bad.example": true,
	} {
		kind, value, _ := federation.ReadIndicator("", text)
		if got := check.Risk(federation.Indicator{Type: kind, Value: value}); (got == federation.RiskAllowed) != want {
			t.Errorf("%s has the risk %q", text, got)
		}
	}
	for _, text := range []string{
		`["a.example"]`, "1,a.example\n2,b.example", "<html>", `{"type":"regex","list":["/(?<!a)/"]}`, "404: Not Found",
		"a.example\n*.b.example", "a.example\n- b.example", "a.example\n192.0.2.1 - 192.0.2.9", "2001:db8::1-2001:db8::9",
		"a\x00.\x00b\x00", "a.example\rb.example",
	} {
		if _, err := policyfile.CheckNewAllowList("list", []byte(text), []byte("a.example\n*.c.example")); err == nil {
			t.Errorf("%s passes as an allow list", text)
		}
		if warnings, err := policyfile.CheckNewAllowList("list", []byte(text), []byte(text)); err != nil || len(warnings) == 0 {
			t.Errorf("%s is in force, and gives %v and the warnings %q", text, err, warnings)
		}
	}
}

func TestURLWithoutPathIsAsPrivateAsItsHost(t *testing.T) {
	check := blocklist.NewCheck("here", home.Site{})
	for value, want := range map[string]federation.BlockRisk{
		"http://10.0.0.5/": federation.RiskPrivate, "http://[::1]:80": federation.RiskPrivate, "http://10.0.0.5/a.exe": "",
	} {
		i := federation.Indicator{Type: "url", Value: value, WatchOnly: blocklist.IsPrivate("url", value, "")}
		if got := check.Risk(i); got != want {
			t.Errorf("%s has the risk %q, want %q", value, got, want)
		}
	}
}
