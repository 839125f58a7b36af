package blocklist_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/internal/indicator/blocklist"
	"github.com/auroramesh/auroramesh/internal/source/home"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestOnlyValuesThatCoverNothingAllowedAreBlockable(t *testing.T) {
	allowed := blocklist.NewAllowed(slices.Values([]string{
		"192.0.2.53", "10.0.0.0/8", "10.1.0.0/16", "198.51.100.128/25", "2001:db8::1", "www.good.example",
		"https://portal.example/a?id=1", "soc@mail.example", "team.github.io", "http://203.0.113.9/update",
	}))
	check := blocklist.NewCheck("site-a", home.Site{}).WithAllowed(allowed)
	for _, c := range []struct{ kind, value, want string }{
		{"ip", "192.0.2.53", ""}, {"ip", "192.0.2.54", "192.0.2.54"}, {"ip", "203.0.113.9", ""},
		{"ip", "10.200.0.1", ""}, {"ip", "10.2.0.0/16", ""}, {"ip", "10.0.0.0/8", ""}, {"ip", "11.0.0.0/8", "11.0.0.0/8"},
		{"ip", "10.0.0.0/7", "11.0.0.0/8"}, {"ip", "198.51.100.0/24", "198.51.100.0/25"},
		{"ip", "192.0.2.48/29", "192.0.2.48/30 192.0.2.52 192.0.2.54/31"},
		{"ip", "2001:db8::/126", "2001:db8:: 2001:db8::2/127"},
		{"domain", "www.good.example", ""}, {"domain", "good.example", ""}, {"domain", "github.io", ""},
		{"domain", "portal.example", ""}, {"domain", "mail.example", ""},
		{"domain", "notgood.example", "notgood.example"}, {"domain", "bad.good.example", "bad.good.example"},
		{"url", "https://portal.example/a", ""}, {"url", "https://portal.example/b", "https://portal.example/b"},
		{"email", "soc@mail.example", ""}, {"email", "eve@mail.example", "eve@mail.example"},
	} {
		i := federation.Indicator{Type: c.kind, Value: c.value, Confirmed: federation.RiskLargeNetwork}
		got := strings.Join(check.AppendBlockable(nil, i), " ")
		if got != c.want || allowed.IsCoveredBy(c.kind, c.value) != (c.want != c.value) {
			t.Errorf("%s: got %q, want %q", c.value, got, c.want)
		}
	}
}

func TestLinesContainOnlyValuesThatFitFormat(t *testing.T) {
	addresses := []string{"203.0.113.7", "2001:db8::/32", "198.51.100.0/24", "203.0.113.7", "0.0.0.0/0", "fe80::1%a\nb"}
	long := strings.Repeat("a.", 100) + "example"
	for _, c := range []struct {
		kind, format string
		values       []string
		want         string
	}{
		{"ip", "", addresses, "198.51.100.0/24\n2001:db8::/32\n203.0.113.7\n"},
		{"ipv6", "plain", addresses, "2001:db8::/32\n"},
		{"ipv4", "iprep", addresses, "198.51.100.0/24,1,127\n203.0.113.7/32,1,127\n"},
		{"domain", "base64", []string{"bad.example"}, "YmFkLmV4YW1wbGU=\n"},
		{"domain", "plain", []string{"a\nb.example", "a..example", long}, long + "\n"},
		{
			"domain", "rpz", []string{"bad.example", "github.io", "8.0.0.0.10.rpz-ip", "a b.example", long},
			"bad.example CNAME .\n*.bad.example CNAME .\ngithub.io CNAME .\n",
		},
		{"mutex", "plain", []string{"a\nb", "c"}, "c\n"},
		{"mutex", "base64", []string{"a\nb"}, "YQpi\n"},
	} {
		list := blocklist.List{Type: c.kind, Format: c.format}
		if got := string(list.Lines(slices.Clone(c.values))); got != c.want || list.Validate() != nil {
			t.Errorf("%+v: got %q, %v, want %q", list, got, list.Validate(), c.want)
		}
	}
}

func TestListWithUnsuitableTypeOrFormatIsInvalid(t *testing.T) {
	for _, l := range []blocklist.List{
		{}, {Type: "asset"}, {Type: "ip", Format: "xml"}, {Type: "ip", Format: "rpz"}, {Type: "url", Format: "iprep"},
	} {
		if err := l.Validate(); !fault.Is(err, fault.Invalid) {
			t.Errorf("%+v: %v", l, err)
		}
	}
}

func TestURLsWithoutSchemeHaveNoDuplicatesOrWildcards(t *testing.T) {
	got := blocklist.List{Type: "url", Format: blocklist.NoScheme}.Lines([]string{
		"https://a.example/x?u=http://b", "http://a.example/x?u=http://b#top", "http://bank.example@c.example",
		"http://d.example/*", "ftp://e.example/",
	})
	if want := "a.example/x?u=http://b\nc.example/\n"; string(got) != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
