package match_test

import (
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/auroramesh/auroramesh/internal/alert/match"
	"github.com/auroramesh/auroramesh/internal/alert/match/matchtest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func question(t *testing.T, text string, exact bool) match.Question {
	t.Helper()
	q, err := match.Read(text, exact)
	if err != nil {
		t.Fatal(err)
	}
	return q
}

func TestQuestionsMatchDocumentedValues(t *testing.T) {
	for _, c := range []struct {
		question        string
		matches, others []string
	}{
		{"bad.example", []string{
			"bad.example", "A1.bad.example", "https://bad.example/a", "https://u:p@a.bad.example:8443/", "eve@bad.example",
			"bad.example:53", "bad.example/gate.php",
		}, []string{"notbad.example", "bad.example.org", "https://good.example/bad.example", "bad.example@good.example"}},
		{"203.0.113.9", []string{"203.0.113.9", "203.0.113.9:4444", "http://203.0.113.9/x", "::ffff:203.0.113.9"},
			[]string{"203.0.113.90", "203.0.113.9.in.example"}},
		{"203.0.113.0/24", []string{"203.0.113.0", "203.0.113.255:1", "http://203.0.113.9/x", "203.0.113.0/24"},
			[]string{"203.0.114.0", "203.0.112.255", "2001:db8::1"}},
		{"2001:db8::/48", []string{"2001:DB8:0:ffff::1", "https://[2001:db8::1]:8443/"}, []string{"2001:db8:1::1"}},
		{"https://bad.example/a", []string{
			"https://bad.example:443/a", "https://bad.example/a#top", "https://bad.example/a?id=1", "http://bad.example/%61/",
		}, []string{"https://bad.example/ab", "https://bad.example:8443/a", "https://a.bad.example/a", "bad.example"}},
		{"https://bad.example:443/a", []string{"https://bad.example/a"}, []string{"ftp://bad.example/a"}},
		{"http://bad.example", []string{"http://bad.example/"}, []string{"http://bad.example/a"}},
		{"bad.example/g.php?id=1", []string{"https://bad.example/g.php?id=1"}, []string{"http://bad.example/g.php?id=2"}},
		{"dropper.exe", []string{"Dropper.exe", `C:\Users\Public\dropper.exe`, "/tmp/dropper.exe"},
			[]string{"notdropper.exe", "not.dropper.exe", `C:\notdropper.exe`, `C:\dropper.exe\a`}},
		{"my file.py", []string{"/opt/my file.py"}, []string{"/opt/file.py"}},
		{"setup.py", []string{"/opt/setup.py"}, []string{"/opt/a.setup.py"}},
		{`C:\Users\dropper.exe`, []string{"c:/users/dropper.exe"}, []string{`C:\Temp\dropper.exe`, "dropper.exe"}},
		{`HKEY_LOCAL_MACHINE\Software\Bad`, []string{`HKLM\Software\Bad`}, []string{`HKCU\Software\Bad`}},
		{"T1059", []string{"T1059", "T1059.001"}, []string{"T1058"}},
		{"ws-1", []string{"WS-1", "ws-1.corp.example", "http://ws-1/a"}, []string{"ws-12", "a.ws-1"}},
		{"10", []string{"10"}, []string{"10.9.0.1"}},
		{"STRASSE-1", []string{"straße-1"}, []string{"strase-1"}},
		{"ΟΔΟΣ", []string{"οδος"}, []string{"οδο"}},
		{"münchen.example", []string{"www.xn--mnchen-3ya.example", "http://m%C3%BCnchen.example/", "MÜNCHEN.example"},
			[]string{"munchen.example"}},
	} {
		q := question(t, c.question, false)
		for _, v := range slices.Concat(c.matches, c.others) {
			want := slices.Contains(c.matches, v)
			if got := q.Matches(federation.Asset, v); got != want {
				t.Errorf("%s matches %s: got %v, want %v", c.question, v, got, want)
			}
			if got := isInIndex(q, federation.Asset, v); got != want {
				t.Errorf("%s finds %s in the index: got %v, want %v", c.question, v, got, want)
			}
		}
	}
}

func TestFirstLabelMatchesNoIOC(t *testing.T) {
	if question(t, "mail", false).Matches(string(federation.Domain), "mail.bad.example") {
		t.Error("the name of a host matches a domain")
	}
}

func TestExactQuestionMatchesOnlyEqualValues(t *testing.T) {
	q := question(t, "bad.example", true)
	if !q.Matches("domain", "BAD.example") || q.Matches("domain", "a.bad.example") || q.Matches("url", "http://bad.example") {
		t.Error("an exact question must match equal values, and only these")
	}
	if !question(t, "db.corp.example:5432", true).Matches(federation.Asset, "db.corp.example:5432") {
		t.Error("an exact question has lost its port")
	}
}

func TestIndicatorThatIsPublicSuffixMatchesOnlyItself(t *testing.T) {
	for _, suffix := range []string{"co.uk", "duckdns.org"} {
		q := match.Indicator("domain", suffix)
		if !q.Matches("domain", suffix) || q.Matches("domain", "a."+suffix) {
			t.Errorf("the indicator %s must match only itself", suffix)
		}
		if !question(t, suffix, false).Matches("domain", "a."+suffix) {
			t.Errorf("a search for %s must find the names below it", suffix)
		}
	}
}

func TestIndicatorThatWasStoredAsAssetMatchesByItsForm(t *testing.T) {
	for _, value := range []string{"*.bad.example", "bad.example/gate.php"} {
		if !match.Indicator(federation.Asset, value).Matches("url", "http://bad.example/gate.php") {
			t.Errorf("%s does not match", value)
		}
	}
}

func TestOnlySuffixesAndLargeNetworksAreWide(t *testing.T) {
	for text, want := range map[string]bool{
		"co.uk": true, "bad.co.uk": false, "10.9.0.0/23": true, "10.9.0.0/24": false, "2001:db8::/63": true,
		"[co.uk]": true, "co.uk:99999": true, "2001:db8::/64": false, "ws-1": false, "10.9.0.1": false,
	} {
		if got := question(t, text, false).IsWide(); got != want {
			t.Errorf("%s is wide: got %v, want %v", text, got, want)
		}
	}
}

func isInIndex(q match.Question, kind, value string) bool {
	key, prefix := match.Key(value), q.NamePrefix()
	return slices.ContainsFunc(q.Ranges(), func(r match.Range) bool { return r.From <= key && key <= r.To }) ||
		prefix != "" && match.IsName(kind) && strings.HasPrefix(strings.ToLower(value), prefix)
}

func TestRangesAndSetAgreeWithPlainFunction(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		questions := rapid.SliceOfN(matchtest.Question(), 20, 20).Draw(t, "questions")
		var set match.Set
		for _, q := range questions {
			set.Add(name(q), q)
		}
		for _, value := range rapid.SliceOfN(matchtest.Value(), 50, 50).Draw(t, "values") {
			kind := rapid.SampledFrom([]string{federation.Asset, "mutex"}).Draw(t, "kind")
			found := set.Find(kind, value)
			for _, q := range questions {
				want := q.Matches(kind, value)
				if got := slices.Contains(found, name(q)); got != want {
					t.Fatalf("the set finds %+v for %q: got %v, want %v", q, value, got, want)
				}
				if got := isInIndex(q, kind, value); got != want && (want || !q.Exact) {
					t.Fatalf("%+v finds %q in the index: got %v, want %v", q, value, got, want)
				}
			}
		}
	})
}

func name(q match.Question) string {
	if q.Exact {
		return "=" + q.Value
	}
	return "~" + q.Value
}

func TestEveryValueMatchesItsOwnText(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		for _, value := range rapid.SliceOfN(matchtest.Value(), 50, 50).Draw(t, "values") {
			if !match.Indicator(federation.Asset, value).Matches(federation.Asset, value) {
				t.Fatalf("the indicator %q does not match an equal asset", value)
			}
		}
	})
}

func BenchmarkKey(b *testing.B) {
	values := []string{"203.0.113.9", "a.bad.example", "https://bad.example/a?b", strings.Repeat("ab", 32), "ws-1"}
	for b.Loop() {
		for _, v := range values {
			match.Key(v)
		}
	}
}
