package console_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/testkit/browsertest"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func searchFor(p *browsertest.Page, text string) {
	pasteInto(p, ".ask textarea", text)
	p.Keys("\r")
}

// addressLines returns n different addresses.
func addressLines(n int) (text string) {
	for i := range n {
		text += fmt.Sprintf("192.0.2.%d\n", i)
	}
	return text
}

func TestSearchShowsSitesForEachValueOfList(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	s := start(t)
	address := federation.IOC{Type: federation.IP, Value: "192.0.2.99"}
	raise(t, s.a, "Here", federation.Low, address)
	raise(t, s.b, "There", federation.High, address)
	raise(t, s.b, "Not shared", federation.Low, federation.IOC{Type: federation.URL, Value: "https://evil.example/a"})
	if _, _, _, err := s.a.Raise(t.Context(), federation.NewAlert{Title: "Secret", Severity: federation.High, Source: "edr",
		TLP: federation.TLPRed, AffectedAssets: []string{"vault-01"}}); err != nil {
		t.Fatal(err)
	}
	s.awaitFromPeer(t, "There")
	p := s.browser.Open(t, s.Sites[0].API+"/search", browsertest.Size{Width: 1280, Height: 800})
	searchFor(p, "Network indicators:\n- 203.0.113.1, 198.51.0.0/16\n- hxxps://evil[.]example/a\n192.0.2[.]99\t192.0.2.99\n192.0.2.999\nvault-01")
	p.Await("the list is searched", hasText("#verdict", "3 of 5 values seen")+" && "+hasText("#gaps", "Line 5: 192.0.2.999")+
		" && "+hasText("#ignored", "Network indicators"))
	got := browsertest.Eval[[]string](p, `[...document.querySelectorAll('#list tbody tr')].map(r =>
		[...r.querySelectorAll('th, li')].map(e => e.textContent).join('|'))`)
	if want := []string{
		"192.0.2.99|This site 1 alert|Site B 1 alert",
		"https://evil.example/a|Site B 1 not shared",
		"vault-01|This site 1 alert|Other sites not searched: the value must not leave this site. Review",
		"198.51.0.0/16|Unknown at Site B",
		"203.0.113.1|Not seen",
	}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	checkLook(t, p, "search-list")
	p.Do(chromedp.EmulateViewport(360, 1300))
	checkLook(t, p, "search-list-phone")
	p.Click("#list .site + a")
	p.Await("the number leads to the alerts of its site", titles+` === 'There'`)
	p.Back()
	p.Await("the result is still there", hasText("#verdict", "3 of 5")+` && document.querySelector('.ask textarea').value.endsWith('vault-01')`)
	log, err := s.b.Audit(t.Context(), ask.AuditFilter{})
	searches := slices.DeleteFunc(log.Items, func(r access.Record) bool { return r.Kind != access.KindPeer })
	if err != nil || len(searches) != 4 || strings.Contains(fmt.Sprint(searches), "vault") {
		t.Errorf("the peer has recorded %v, %v; want each value once, except the red one", searches, err)
	}

	p.Await("an unknown answer has its reason", hasText("#gaps", "network larger than /24"))

	searchFor(p, "hxxp://192.0.2[.]99:8080/\nevil.example/b\nhttps://other.example/")
	p.Await("the hosts of URLs are found", hasText("#complete", "Of 2 URLs, only the host was seen. 1 not seen")+" && "+
		hasText("#list .seen", "Only its host 192.0.2.99:This site 1 alertSite B 1 alert"))
	checkLook(t, p, "search-list-hosts")

	searchFor(p, addressLines(101))
	p.Await("a longer list is rejected", hasText("#result .failed", "101 different values: use at most 100"))

	if _, err := s.Lines.Set(t.Context(), linkAB, linkproxy.Setting{Mode: linkproxy.LineBlackHole}); err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	searchFor(p, addressLines(100))
	p.Await("the page shows the progress", hasText("#searching:not([hidden])", "of 100 values"))
	p.Await("a silent site makes the result unknown", hasText("#complete", "99 unknown")+" && !"+hasText("#list", "Not seen")+
		" && "+hasText("#gaps", "Site B, 100 values")+" && "+hasText("#list .seen", "Site B at least 1 alert"))
	t.Logf("100 values took %v", time.Since(began))

	searchFor(p, "192.0.2[.]99")
	p.Await("one value has its own page", `location.search.includes('sites=all') && document.querySelector('#site-site-b')`)
}
