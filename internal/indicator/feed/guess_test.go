package feed_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/internal/indicator/feed"
)

func TestImportNeitherGuessesNorGarbles(t *testing.T) {
	for _, c := range [][2]string{
		{
			"1,domain,a.example,https://posts.example/1\n2,url,https://b.example/a,https://other.example/2\n" +
				"3,ip,203.0.113.7,https://posts.example/3\n4,url,https://c.example/<ID>,https://posts.example/4\n",
			"a.example https://b.example/a 203.0.113.7; 1 rejected",
		},
		{"1,https://posts.example/1,a.example\n2,https://posts.example/2,b.example\n", "a.example b.example; 0 rejected"},
		{"1,203.0.113.7,a.example\n2,203.0.113.8,b.example\n", `or in column 3, such as "a.example": choose one with --column`},
		{
			"a.example\n||b.example^\n||c.example/a.exe^$all\n|https://d.example/a?b=1|\n||e.example$document\n",
			"a.example b.example http://c.example/a.exe https://d.example/a?b=1 e.example; 0 rejected",
		},
		{
			"||a.example^\n||b.example/*.js\n||c.example^$badfilter\n||d.example^$script,domain=e.example\n/ads/a.js\n||ads.^\n",
			"a.example; 5 rejected",
		},
		{
			"[Adblock Plus 2.0]\n||a.example^$third-party\n||b.example^$websocket\n||c.example^$script,3p\n" +
				"||d.example^$script,document\n||e.example/a.js$script\n",
			"a.example d.example http://e.example/a.js; 2 rejected",
		},
		{"type,name\ndocker image,ghcr.io/acme/tool\ndomain,a.example\n", "a.example; 1 rejected"},
		{
			"$ORIGIN block.example.\n@ SOA ns.example. root.example. (\n 1 ; serial\n 1h 15m\n 30d 1h )\n" +
				"a.example.block.example. CNAME .\nb.example CNAME .\nc.example. CNAME .\n",
			"a.example b.example c.example; 0 rejected",
		},
		{
			"$ORIGIN .\nblock.example IN SOA ns.example. root.example. 1 2 3 4 5\n$ORIGIN example.block.example.\n" +
				"a CNAME .\n$ORIGIN b.example.block.example.\nwww 60 IN A 192.0.2.1\n",
			"a.example www.b.example; 0 rejected",
		},
		{"block.example. 60 IN SOA ns.example. root.example. 1 2 3 4 5\na.example.block.example. 60 IN CNAME .", "a.example; 0"},
		{"a.example.rpz.example.org. CNAME .\nb.example. CNAME .\n", "b.example; 1 rejected"},
		{"1,url,https://a.example/1,https://one.example/1\n2,url,https://a.example/2,https://two.example/2\n", "--column"},
		{"1,url,https://a.example/<ID>,https://posts.example/1\n2,url,https://b.example/<ID>,https://posts.example/2\n", "--column"},
		{"a.example\nb.example/a.exe^$all\n", "a.example; 1 rejected"},
		{"1 | A | 203.0.113.7\n2 | B | 203.0.113.8\n3 | C | D | 203.0.113.9\n", "203.0.113.7 203.0.113.8; 1 rejected"},
		{"md5,certificate\n" + strings.Repeat("0f", 16) + "," + strings.Repeat("1f", 20), strings.Repeat("0f", 16) + "; 0"},
		{"seen,url\na.example,https://posts.example/1\nb.example,https://posts.example/2\n", "choose one with --column"},
		{"1,a.example,https://posts.example/1\n2,-,https://posts.example/2\n3,-,https://posts.example/3", "--column"},
		{"# One, two\n1 | A,B | 203.0.113.7\n2 | B | 203.0.113.8\n", "203.0.113.7 203.0.113.8; 0 rejected"},
		{"a.zip\nb.exe\nc.example\n", "b.exe c.example; 1 rejected"}, {"*.a.example\n||b.example^", "a.example b.example; 0"},
		{"198.51.100.0 /24\nhttp://a.example/my file.exe\n", "198.51.100.0/24; 1 rejected"},
		{"a.sh\nb.zip CNAME .\n" + strings.Repeat("0f", 16) + ".example\n", "a.sh b.zip 0f0f"},
	} {
		list, err := feed.Source{Location: "-", Stdin: strings.NewReader(c[0])}.Read(t.Context())
		var all []string
		for _, i := range list.Items {
			all = append(all, i.Value)
		}
		got := fmt.Sprintf("%s; %d rejected", strings.Join(all, " "), len(list.Rejected))
		if !strings.HasPrefix(got, c[1]) && (err == nil || !strings.HasSuffix(err.Error(), c[1])) {
			t.Errorf("%q: got %s, %v, want %s", c[0], got, err, c[1])
		}
	}
}

func TestEndDateIsReadIfItsMonthIsCertain(t *testing.T) {
	for dates, want := range map[string]string{
		"31/01/2027": "01-31 23:59", "1/31/2027": "01-31 23:59", "02.03.2027": "03-02 23:59", "3/3/2027": "03-03 23:59",
		"31.01.2027 14:30": "01-31 14:30", "46418": "01-31 23:59", "46418.5": "01-31 12:00", "31-Jan-2027": "01-31 23:59",
		"02/03/2027;31/01/2027": "03-02 23:59", "02/03/2027;01/31/2027": "02-03 23:59",
		"2027/3/2 10:00": "03-02 10:00", `"Tue, 02 Mar 2027 10:00:00 GMT"`: "03-02 10:00",
		"02/03/2027": "", "02/03/2027;31/01/2027;01/31/2027": "", "31/13/2027": "", "02/03/2027;2.3.2027": "",
	} {
		text := "value,until\na.example," + strings.ReplaceAll(dates, ";", "\nb.example,")
		all, _ := values(t, feed.Source{Location: file(t, "list.csv", text)})
		if i, ok := all["domain a.example"]; ok != (want != "") || ok && i.Until.Format("2006-01-02 15:04") != "2027-"+want {
			t.Errorf("%s: got %v, want %q", dates, i.Until, want)
		}
	}
}

func TestRangeCountsAsWhole(t *testing.T) {
	for text, want := range map[string]bool{"52.0.0.1 - 52.255.255.254": true, "52.0.0.1 - 52.64.0.0": false, "52.0.0.1 - 52.64.0.1": true} {
		_, list := values(t, feed.Source{Location: file(t, "list.txt", text)})
		if len(list.Items) == 0 || slices.ContainsFunc(list.Items, func(i feed.Item) bool { return i.InLargeRange != want }) {
			t.Errorf("%s: got %v", text, list.Items)
		}
	}
}
