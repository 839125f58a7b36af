package valuelist_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/internal/alert/valuelist"
)

const hash = "44d88612fea8a8f36de82e1278abb02f"

func TestReadFindsValuesOfPastedLists(t *testing.T) {
	const both = "203.0.113.7|evil.example"
	for _, c := range [][2]string{
		{"203.0.113.7\r\nevil.example\r\n", both},
		{"203.0.113.7,evil.example", both},
		{"203.0.113.7; evil.example;", both},
		{"203.0.113.7\u00a0evil.example EVIL[.]example", both},
		{`["203.0.113.7", "evil.example"]`, both},
		{`'203.0.113.7','evil.example'`, both},
		{"IOCs:\n• 203[.]0[.]113[.]7[:]443\n2. evil [dot] example (C2 server)", both},
		{"Value\tType\tSeen\n203.0.113.7\tIPv4\t2026-01-31\nevil.example\tDomain\t2026-01-31", both},
		{"| IOC | Note |\n|---|---|\n| `203.0.113.7` | C2 |\n| **evil.example** | second-stage host |", both},
		{"It connects to 203.0.113[.]7 (and evil(.)example).", both},
		{"ip=203.0.113.7 domain:evil.example", both},
		{"MD5: " + hash + "\nmail[at]evil[.]example", hash + "|mail@evil.example"},
		{"hxxps[://]a[.]example/x hxxp[:]//b[.]example/y.", "https://a.example/x|http://b.example/y"},
		{"http://a.example/x?i=1,2,http://b.example/y", "http://a.example/x?i=1,2|http://b.example/y"},
		{"url,threat\nhttp://a.example/x,loader", "http://a.example/x"},
		{"ws-1, dc01 t1059 2001:db8:: [2001:db8::1]:80 10.0.0.0/8", "ws-1|dc01|T1059|2001:db8::|2001:db8::1|10.0.0.0/8"},
		{"root\n\"Domain Admins\"\nC:\\Program Files (x86)\\a b.exe", `root|Domain Admins|C:\Program Files (x86)\a b.exe`},
		{"a.exe b.dll, /tmp/x /tmp/y", "a.exe|b.dll|/tmp/x|/tmp/y"},
	} {
		l := valuelist.Read(c[0])
		var got []string
		for _, v := range l.Values {
			got = append(got, v.Value)
		}
		if strings.Join(got, "|") != c[1] || l.IsSingle() || len(l.Invalid) > 0 {
			t.Errorf("%q gives %+v, want %s", c[0], l, c[1])
		}
	}
}

func TestValueWithSeparatorsIsNoList(t *testing.T) {
	for _, text := range []string{
		"", "203.0.113.7\n", "203.0.113.999", "203,0,113,7", "evil [.] example", "Domain Admins", "CN=ws-1,OU=Sales",
		"Mozilla/5.0 (X11; Linux) Chrome/120.0.0.0, like Gecko", `C:\Program Files\a b.exe`, "annual report.exe",
		`HKLM\Software\Windows NT\Run`, "https://a.example/x;id=1,2", `"ws-1 ws-2"`,
	} {
		if l := valuelist.Read(text); !l.IsSingle() {
			t.Errorf("%q gives the list %+v", text, l)
		}
	}
}

func TestReadReportsUnusedText(t *testing.T) {
	l := valuelist.Read("203.0.113.7 first stage\n\n203.0.113.999\n" + hash[1:] + "\n203.0.113[.]7")
	if len(l.Invalid) != 2 || l.Invalid[0].Line != 3 || !strings.Contains(l.Invalid[1].Allowed, "has 31") ||
		l.Duplicates != 1 || !slices.Equal(l.Ignored, []string{"first stage"}) {
		t.Errorf("got %+v", l)
	}
}

func TestLimitCountsDifferentValues(t *testing.T) {
	var text string
	for i := range valuelist.Max {
		text += fmt.Sprintf("192.0.2.%d\n", i)
	}
	if err := valuelist.Read(text + text).Validate(); err != nil {
		t.Error(err)
	}
	if err := valuelist.Read(text + "ws-1").Validate(); err == nil || !strings.Contains(err.Error(), "101 different") {
		t.Errorf("got %v", err)
	}
}
