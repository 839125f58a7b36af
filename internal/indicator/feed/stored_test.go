package feed_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/internal/indicator/feed"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// readWith returns the values of a list, separated by spaces, or else the error. stored are those of its last import.
func readWith(t *testing.T, text, column, stored string) string {
	t.Helper()
	s := feed.Source{Location: "-", Stdin: strings.NewReader(text), Column: column}
	list, err := s.WithStored(func(visit func(kind, value string)) error {
		for value := range strings.FieldsSeq(stored) {
			kind, _, ok := federation.ReadIndicator("", value)
			if !ok {
				return errors.New("not allowed")
			}
			visit(kind, value)
		}
		return nil
	}).Read(t.Context())
	if err != nil {
		return err.Error()
	}
	var all []string
	for _, i := range list.Items {
		all = append(all, i.Value)
	}
	for _, r := range list.Rejected {
		all = append(all, "rejected:"+r.Value)
	}
	return strings.Join(append(all, list.Warnings...), " ")
}

func TestStoredValuesChooseColumn(t *testing.T) {
	const (
		honeypot  = "time,attacker,trap\n2026-12-01,203.0.113.1,198.51.100.1\n2026-12-01,203.0.113.2,198.51.100.1\n"
		unnamed   = "2026-12-01,a.example,203.0.113.1\n2026-12-02,b.example,203.0.113.2\n"
		reverse   = "3\t203.0.113.1\ta.isp.example\n6\t203.0.113.2\tb.isp.example\n"
		oneHost   = "date,url,resolved\n2026-12-01,https://files.example/1,203.0.113.1\n2026-12-01,https://files.example/2,203.0.113.2\n"
		providers = "ipAddress,isp,domain\n203.0.113.1,One,one.example\n203.0.113.2,Two,two.example\n"
		addresses = "203.0.113.1 203.0.113.2"
		asks      = "choose one with --column"
	)
	for _, c := range []struct{ text, column, stored, want string }{
		{honeypot, "", "", asks},
		{honeypot, "", "203.0.113.2", addresses},
		{honeypot, "", "198.51.100.1", "198.51.100.1"},
		{honeypot, "", "192.0.2.1", "neither column has more of them"},
		{honeypot, "", "?", "the stored values of the list cannot decide it: not allowed"},
		{unnamed, "", "", asks},
		{unnamed, "", "b.example", "a.example b.example"},
		{reverse, "", "", asks},
		{reverse, "", "203.0.113.1", addresses},
		{oneHost, "", "", asks},
		{oneHost, "", "https://yesterday.example/1", "https://files.example/1 https://files.example/2"},
		{providers, "", "", asks + ", or both with --column ipaddress,domain"},
		{providers, "", "192.0.2.1", addresses},
		{providers, "", "203.0.113.1 one.example", "two.example the list keeps the domains of column domain, which may only name " +
			"the providers of its addresses: to withdraw them, use --column ipaddress"},
		{providers, "1,domain", "", "203.0.113.1 one.example 203.0.113.2 two.example"},
		{strings.Replace(providers, "isp", "note", 1), "", "", "203.0.113.1 one.example 203.0.113.2 two.example"},
	} {
		if got := readWith(t, c.text, c.column, c.stored); !strings.HasSuffix(got, c.want) || c.want == addresses && got != addresses {
			t.Errorf("%q with %q stored: got %s, want %s", c.text, c.stored, got, c.want)
		}
	}
}

func TestSeparatorOfListEndsEachValue(t *testing.T) {
	for _, separator := range []string{"|", ";", ",", "\t"} {
		for text, want := range map[string]string{
			"a.example_Staging server\n203.0.113.9_C2\nhttps://b.example/r.vhd_VHD file\nhttps://b.example/g.php_Stager\n" +
				`C:\Temp\a.exe_Loader` + "\n" + `HKCU\Software\Run_Persistence`: "a.example 203.0.113.9 https://b.example/r.vhd " +
				`https://b.example/g.php C:\Temp\a.exe HKCU\Software\Run`,
			"https://b.example/r.vhd_VHD file\nhttps://b.example/g.php_Stager\n": "https://b.example/r.vhd https://b.example/g.php",
		} {
			if got := readWith(t, strings.ReplaceAll(text, "_", separator), "", ""); !strings.EqualFold(got, want) {
				t.Errorf("%q with %q: got %s, want %s", text, separator, got, want)
			}
		}
	}
}

func TestValuesKeepTheirMeaning(t *testing.T) {
	for text, want := range map[string]string{
		"a.example\nhttps://b.example/?ids=1,2\nhttps://b.example/a;b\n":                  "a.example https://b.example/?ids=1,2 https://b.example/a;b",
		"https://b.example/?ids=1,2\nhttps://b.example/?ids=3,4\n":                        "https://b.example/?ids=1,2 https://b.example/?ids=3,4",
		"url_selection,n\na.example,1\nb.example/x,2\n":                                   "a.example http://b.example/x",
		"203.0.113[.10\n203.0.113.]11\nbad[.example\n":                                    "203.0.113.10 203.0.113.11 bad.example",
		`\\a\.exe;80` + "\n" + `\\[a-z]\.dll$;45` + "\n" + `\\b.exe;80` + "\na.example\n": "a.example",
		"URLs,Note\nhttps://cdn.bad.]example/a.exe,x\nc2.example:6606,y\n":                "https://cdn.bad.example/a.exe c2.example",
		"Type,Data\nSTRING,tool.exe  get it\nFILENAME,a.exe\n":                            "a.exe rejected:tool.exe  get it",
		"a.exe\ntool.exe   -hidden x\n":                                                   "a.exe rejected:tool.exe   -hidden x",
		`C:\Users\a\.ssh\key` + "\n" + `\\.\pipe\evil` + "\n":                             `C:\Users\a\.ssh\key \\.\pipe\evil`,
		"||a.example^\nhttp://b.example/$a.exe\nhttp://b.example/*\nc.example/x$y\nhttp://d.example/a.js$script,domain=e.example\n": "a.example " +
			"http://b.example/$a.exe http://b.example/* http://c.example/x$y rejected:http://d.example/a.js$script,domain=e.example",
	} {
		if got := readWith(t, text, "", ""); !strings.EqualFold(got, want) {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
}

func TestURLThatMayContainSeparatorIsNamed(t *testing.T) {
	_, list := values(t, feed.Source{Location: file(t, "list.txt", "a.example,C2\nhttps://b.example/?x=1,2,Stager\nhttps://c.example/,C2\n")})
	if len(list.Omitted) != 1 || list.Omitted[0].First != "line 2" || list.Omitted[0].Count != 1 {
		t.Errorf("got %+v", list.Omitted)
	}
}
