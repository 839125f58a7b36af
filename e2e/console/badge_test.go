package console_test

import (
	"bytes"
	"fmt"
	"net/http"
	"os"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/testkit/browsertest"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// rowFaults is a function that lists the faults of rows with alerts of other sites. A badge counts as visible if it is
// the topmost element at both of its ends, so it is neither clipped nor covered.
const rowFaults = `((selector) => {
	const faults = new Set(), box = (e) => e.getBoundingClientRect(), range = document.createRange();
	if (document.documentElement.scrollWidth > innerWidth) {
		faults.add('too wide: ' + [...document.querySelectorAll('body *')].find(e => box(e).right > innerWidth)?.outerHTML.slice(0, 200));
	}
	const rows = [...document.querySelectorAll(selector)].slice(0, 12);
	for (const row of rows) {
		const badge = row.querySelector('.site'), title = row.querySelector('.title');
		if (!badge) return 'a row has no badge';
		badge.scrollIntoView({ block: 'center' });
		const b = box(badge), isAt = (x) => badge.contains(document.elementFromPoint(x, b.top + b.height / 2));
		if (b.width < 40 || b.height < 12 || !isAt(b.left + 2) || !isAt(b.right - 2)) faults.add('a badge is hidden');
		if (badge.scrollWidth > badge.clientWidth + 1) faults.add('a name is cut off');
		const [red, green, blue] = getComputedStyle(badge).color.match(/\d+/g).map(Number);
		if (blue <= red || red <= green) faults.add('a badge is not purple');
		if (title && box(title).width < Math.min(box(row).width / 4.5, 400)) faults.add('a title has ' + box(title).width + ' pixels');
		const texts = document.createTreeWalker(row, NodeFilter.SHOW_TEXT);
		while (texts.nextNode()) for (const word of texts.currentNode.data.matchAll(/[\w.:]+/g)) {
			range.setStart(texts.currentNode, word.index);
			range.setEnd(texts.currentNode, word.index + word[0].length);
			if (new Set([...range.getClientRects()].map(r => r.top)).size > 1) faults.add(word[0] + ' is broken');
		}
	}
	for (let e = rows[0]; e; e = e.parentElement) e.scrollTop = 0;
	return [...faults].join(', ');
})`

func ingestSample(t *testing.T, site, name string) {
	t.Helper()
	records, err := os.ReadFile("../../internal/source/sensor/testdata/suricata/" + name)
	if err != nil {
		t.Fatal(err)
	}
	response, err := http.Post(site+"/api/v1/ingest", "application/x-ndjson", bytes.NewReader(records))
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if response.StatusCode >= 300 {
		t.Fatalf("ingesting %s: %s", name, response.Status)
	}
}

// awaitMatches waits until at least n alerts of site-a match a query, and returns them.
func (s *sites) awaitMatches(t *testing.T, query string, n int) (found []federation.Alert) {
	t.Helper()
	natstest.Eventually(t, "site-a has the alerts "+query, func() bool {
		page, err := s.a.QueryAlerts(t.Context(), ask.QueryRequest{Query: query})
		found = page.Items
		return err == nil && len(found) >= n
	})
	return found
}

// workOnPeerAlerts assigns one critical alert of site-b to the person Analyst, and puts another one into a case.
func (s *sites) workOnPeerAlerts(t *testing.T) (alertID, caseID string) {
	t.Helper()
	var ids []string
	for _, title := range []string{"Administrator rights granted by an account from abroad", "Terminal shell in container"} {
		raise(t, s.b, title, federation.Critical)
		ids = append(ids, s.awaitMatches(t, fmt.Sprintf("title:=%q", title), 1)[0].ID)
	}
	owner := ask.TimelineInput{Kind: federation.EntryOwner, Owner: new("Analyst")}
	if _, err := s.a.AppendTimeline(t.Context(), ids[0], owner); err != nil {
		t.Fatal(err)
	}
	c, err := s.a.OpenCase(t.Context(), ask.NewCase{Title: "Intrusion", Alerts: ids[1:]})
	if err != nil {
		t.Fatal(err)
	}
	return ids[0], c.ID
}

func TestAlertsOfPeersHaveBadgeAtEveryWidth(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	for length, name := range map[string]string{"usual": "johannesburg-plant", "long": "Rio de Janeiro Security Operations Centre"} {
		t.Run(length, func(t *testing.T) {
			s := startWith(t, func(i int, s *settings.Settings) { s.SiteName = []string{"London", name}[i] })
			s.addFunction(t, federation.OwnFunction{Name: "inventory", On: []federation.FunctionTrigger{federation.OnAlert}},
				func(federation.FunctionEvent) string {
					return `{"fields": {"team": "Finance", "room": 412, "os": "Windows Server 2019", "zone": "dmz"}}`
				})
			ingestSample(t, s.Sites[1].API, "first-2015.eve.json")
			for i := range 6 {
				raise(t, s.b, "Storm", federation.Critical, federation.IOC{Type: federation.IP, Value: fmt.Sprint("192.0.2.", i)})
			}
			s.awaitMatches(t, "title:=Storm", 6)
			alertID, caseID := s.workOnPeerAlerts(t)
			const queue = "#live .queue tr[data-id]"
			p := queueOf(t, s.browser, "Analyst", s.Sites[0].API, "", laptop)
			for _, list := range []struct{ name, path, rows string }{
				{"work", "/work", "#my-alerts tbody tr"},
				{"case", "/cases/" + caseID, "li[id^=alert-], .entries .lines li"},
				{"related", "/alerts/" + alertID, ".related li:has(.state-of)"},
				{"search", "/search?sites=all&value=192.168.0.53", "#found tr"},
				{"site", "/sites/site-b", ".queue tr"},
				{"report", "/report", `tr:has([href^="/alerts/"])`},
				{"queue", "/alerts", queue},
				{"folds", "/alerts", ".folded"},
				{"groups", "/alerts?sort=rule", queue},
				{"column", "/alerts?column=team", queue},
				{"columns", "/alerts?column=team&column=room&column=os&column=zone", queue},
				{"wall", "/wall", ".queue tr"},
			} {
				p.Do(chromedp.Navigate(s.Sites[0].API + list.path))
				p.Await(list.name+" has rows", fmt.Sprintf(`document.fonts.status === 'loaded' && document.querySelector(%q)`, list.rows))
				if list.name == "report" {
					expandedText(p)
				}
				for _, width := range []int64{360, 412, 768, 769, 900, 1025, 1093, 1229, 1280, 1440, 1728, 1920, 2560} {
					p.Do(chromedp.EmulateViewport(width, 800))
					if faults := browsertest.Eval[string](p, fmt.Sprintf("%s(%q)", rowFaults, list.rows)); faults != "" {
						t.Errorf("%s at %d pixels: %s", list.name, width, faults)
					}
					if width == 360 || width == 1025 || width == 1280 || width == 1920 {
						picture(t, p, fmt.Sprint("badge-", length, "-", list.name, "-", width))
					}
				}
			}
			p.Await("the wall does not call them new", hasText("#alert-"+alertID+" .owner", "Analyst")+" && "+hasText(".queue", "In a case"))
			s.checkQueueTools(t)
		})
	}
}

func (s *sites) checkQueueTools(t *testing.T) {
	t.Helper()
	p := s.queue(t, "?column=team", browsertest.Size{Width: 1280, Height: 800})
	p.Click("#columns summary")
	if faults := browsertest.Eval[string](p, `(() => {
		const box = (s) => document.querySelector(s).getBoundingClientRect(), menu = box('#columns ul'), button = box('#columns summary');
		return Object.entries({
			filters: box('#filters').height > 48, title: box('.title').width < 300,
			menu: Math.abs(menu.right - button.right) + Math.abs(menu.top - button.bottom) > 8,
			report: !document.querySelector('[href="/report"]').checkVisibility(),
		}).filter(([, isWrong]) => isWrong).map(([name]) => name).join();
	})()`); faults != "" {
		t.Errorf("these parts are out of place: %s", faults)
	}
	p.Do(chromedp.EmulateViewport(360, 800))
	p.Click("#filters .more summary")
	for _, menu := range []string{"#views", "#export", "#columns"} {
		p.Click(menu + " summary")
		p.Await(menu+" fits on a phone", `(b => b.left >= 0 && b.right <= innerWidth)(document.querySelector('`+menu+`[open] ul').getBoundingClientRect())`)
	}
}
