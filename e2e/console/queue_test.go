package console_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/testkit/browsertest"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// JavaScript expressions for the queue page.
const (
	rows    = `[...document.querySelectorAll('#live .queue tr[data-id]')]`
	titles  = rows + `.map(r => r.querySelector('.title a').textContent).join()`
	cursor  = `document.querySelector('#live tr.here .title a')?.textContent`
	outcome = `document.querySelector('#outcome').textContent`
	isLive  = `document.body.classList.contains('live')`
)

// laptop is the size for which the design gives the number of visible alerts.
var laptop = browsertest.Size{Width: 1440, Height: 900}

func (s *sites) queue(t *testing.T, query string, size browsertest.Size) *browsertest.Page {
	t.Helper()
	p := s.browser.Open(t, s.Sites[0].API+"/alerts"+query, size)
	p.Await("the page is live", isLive)
	return p
}

func (s *sites) queueIsLive(t *testing.T) {
	p := s.browser.Open(t, s.Sites[0].API, browsertest.Desk)
	p.Await("the console opens at the queue", `location.pathname === '/alerts' && `+isLive)
	p.Await("the empty queue shows the first step", `document.querySelector('.empty')?.textContent.includes('auroramesh simulate')`)
	browsertest.Eval[bool](p, `window.same = true`)
	raise(t, s.b, "Beacon at the peer", federation.Critical)
	p.Await("the queue shows the alert with its site", rows+`[0]?.querySelector('.from').textContent === 'Site B'`)
	p.Await("the panel shows the alert", `document.querySelector('#panel h2')?.textContent === 'Beacon at the peer'`)

	// New alerts must not move the visible ones.
	places := `JSON.stringify([...document.querySelectorAll('#live tr, #filters, .foot')].map(e => { const r = e.getBoundingClientRect(); return [r.x, r.y, r.width] }))`
	before := browsertest.Eval[string](p, places)
	raise(t, s.a, "At home", federation.Critical)
	p.Await("the new alert waits behind a button and is counted",
		`document.querySelector('#fresh').textContent === '1 new alert' && document.querySelector('#work b').textContent === '2'`)
	if after := browsertest.Eval[string](p, places); after != before {
		t.Errorf("the page moved from %s to %s", before, after)
	}
	p.Keys(".")
	p.Await("the button shows the new alert", rows+`.length === 2`)
	if got := browsertest.Eval[string](p, cursor); got != "Beacon at the peer" {
		t.Errorf("the cursor moved to %q", got)
	}
	if !browsertest.Eval[bool](p, `window.same === true`) {
		t.Error("the page was loaded again")
	}
	p.Accessible()
}

func (s *sites) queueHasFilters(t *testing.T) {
	for i := range 60 {
		raise(t, s.a, fmt.Sprintf("Numbered %02d", i), federation.Medium,
			federation.IOC{Type: federation.IP, Value: fmt.Sprintf("203.0.113.%d", i+1)})
	}
	p := s.queue(t, "?severity=medium", browsertest.Desk)
	p.Await("the page is full of matching alerts", rows+`.length === 50 && `+titles+`.startsWith('Numbered 59,')`)
	const size = `[...performance.getEntriesByType('navigation'), ...performance.getEntriesByType('resource').filter(e => e.name.includes('/assets/'))].reduce((n, e) => n + e.transferSize, 0)`
	if n := browsertest.Eval[float64](p, size); n < 1000 || n > 150_000 {
		t.Errorf("a full page with its scripts, styles and fonts transfers %.0f bytes, want at most 150,000", n)
	}
	p.Click("a[rel=next]")
	p.Await("the next page starts after the first one", rows+`.length === 10 && `+titles+`.startsWith('Numbered 09,')`)
	p.Click("a[rel=first]")
	p.Await("the first page opens", titles+`.startsWith('Numbered 59,')`)
	p.Await("the page is live", isLive)
	p.Keys("/")
	browsertest.Eval[bool](p, `document.activeElement.select() ?? true`) // otherwise the key is also typed into the field
	p.Keys("203.0.113.42\r")
	p.Await("the search finds an IOC", titles+` === 'Numbered 41' && location.search.includes('query=203.0.113.42')`)

	raise(t, s.a, "To be filtered", federation.Critical)
	p = s.queue(t, "", browsertest.Desk)
	p.Await("the figures count all open alerts", `[...document.querySelectorAll('#work a')].some(a => a.textContent === '60 to work on' || parseInt(a.textContent) > 60)`)
	p.Click("#work a.critical")
	p.Await("a figure is a filter", `location.search === '?hide=settled&severity=critical' && `+rows+`.length > 0 && `+rows+`.every(r => r.dataset.severity === 'critical')`)
	p.Await("the page is live", isLive)
	showFilters(p)
	p.Click("#views summary")
	p.Do(chromedp.SendKeys(chromedp.CSS("#views input"), "Mine\r"))
	p.Do(chromedp.Navigate(s.Sites[0].API + "/alerts?sort=rule"))
	p.Await("the alerts are grouped by rule", `document.querySelector('[name=group]').value === 'rule' && `+rows+`.length > 1 && `+isLive)
	showFilters(p)
	p.Click("#views summary")
	p.Click("#views .view a")
	p.Await("the saved view opens", `location.search === '?hide=settled&severity=critical'`)
}

// keysActOnCursor checks that a change does not move the cursor, although the changed alert no longer matches the filter.
func (s *sites) keysActOnCursor(t *testing.T) {
	for i := range 6 {
		raise(t, s.a, fmt.Sprintf("Key %d", 5-i), federation.High)
	}
	p := s.queue(t, "?severity=high&status=new&sort=newest", browsertest.Desk)
	p.Await("the cursor is at the first alert", cursor+` === 'Key 0'`)
	p.Keys("j")
	p.Keys("j")
	p.Keys("t")
	p.Await("the alert is triaged", `document.querySelector('#live tr.here').dataset.status === 'triaged'`)
	p.Keys("j")
	p.Await("the next key moves to the next alert", cursor+` === 'Key 3' && document.activeElement.textContent === 'Key 3'`)
	p.Keys(".")
	p.Await("the triaged alert is gone after loading the list again", `!`+titles+`.includes('Key 2')`)
	if got := browsertest.Eval[string](p, cursor); got != "Key 3" {
		t.Errorf("the cursor moved to %q", got)
	}
	first := browsertest.Eval[string](p, titles)
	raise(t, s.a, "Under the pointer", federation.High)
	p.Await("the new alert waits", `!document.querySelector('#fresh').hidden`)
	if after := browsertest.Eval[string](p, titles); after != first {
		t.Errorf("the rows changed from %s to %s", first, after)
	}
	p.Keys("r")
	p.Await("the released key resolves the alert", `document.querySelector('#live tr.here').dataset.status === 'resolved'`)
}

func (s *sites) changesCanBeUndone(t *testing.T) {
	for i := range 3 {
		raise(t, s.a, fmt.Sprintf("Noise %d", i), federation.Low)
	}
	p := s.queue(t, "?severity=low&sort=newest", browsertest.Desk)
	for range 3 {
		p.Keys("x")
		p.Keys("j")
	}
	p.Await("three alerts are selected", `document.querySelector('#selected').textContent === '3 selected'`)
	statuses := func(status string) string {
		return rows + `.slice(0, 3).every(r => r.dataset.status === '` + status + `')`
	}
	p.Keys("c")
	p.Await("the reason has the focus", `document.activeElement.name === 'reason'`)
	browsertest.Eval[bool](p, `document.activeElement.value = '' , true`)
	p.Click("#bulk button[value=false_positive]")
	p.Await("a false positive needs a reason", outcome+`.includes('Give a reason')`)
	if !browsertest.Eval[bool](p, statuses("new")) {
		t.Error("the alerts changed without a reason")
	}
	p.Accessible()
	p.Do(chromedp.SendKeys(chromedp.CSS("#bulk [name=reason]"), "planned test"))
	p.Click("#bulk button[value=false_positive]")
	p.Await("the alerts are closed", statuses("false_positive")+` && `+outcome+`.includes('3 alerts marked as false positive')`)
	p.Keys("u")
	p.Await("the change is undone", statuses("new")+` && `+outcome+`.includes('Undone')`)

	phone := s.queue(t, "?severity=low&sort=newest", browsertest.Phone)
	if browsertest.Eval[bool](phone, `document.querySelector('#bulk').checkVisibility()`) {
		t.Error("a phone shows the buttons for selected alerts without a selection")
	}
	phone.Click("#live input[name=id]")
	phone.Click("#bulk .closing summary")
	phone.Click("#bulk button[value=resolved]")
	phone.Await("a phone shows the result with its undo", outcome+`.includes('resolved') && document.querySelector('#outcome button')?.checkVisibility()`)
	phone.Click("#outcome button")
	phone.Await("the change is undone on a phone", outcome+`.includes('Undone')`)
	phone.Close()

	line := natstest.LinkProxy(t, strings.TrimPrefix(s.Sites[0].API, "http://"))
	p = s.browser.Open(t, "http://"+line.Addr()+"/alerts?severity=low", browsertest.Desk)
	p.Await("the page is live", isLive)
	p.Expect("ERR_") // the browser logs failed connections
	line.Set(linkproxy.Cut)
	p.Keys("t")
	p.Await("the page says that the change is not confirmed", `document.querySelector('#outcome .failed')?.textContent.includes('not confirmed')`)
	if ground := browsertest.Eval[string](p, `getComputedStyle(document.querySelector('#outcome').closest('.foot')).backgroundColor`); ground == "rgba(0, 0, 0, 0)" {
		t.Error("the message has no background")
	}
	line.Set(linkproxy.Pass)
}

func (s *sites) peerAlertsShowTheirOrigin(t *testing.T) {
	away := raise(t, s.b, "Closed at its origin", federation.Critical)
	s.awaitFromPeer(t, away.Title)
	p := s.queue(t, "", browsertest.Desk)
	row := rows + `.find(r => r.textContent.includes('Closed at its origin'))`
	p.Await("the alert has arrived", row)
	if _, err := s.b.Update(t.Context(), away.ID, federation.AlertPatch{Status: federation.Resolved}); err != nil {
		t.Fatal(err)
	}
	p.Await("the row shows that the origin has closed the alert", row+`.querySelector('.owner').textContent.trim() === 'Closed at Site B'`)
	p.Await("the alert is settled", row+`.matches('.done')`)
	picture(t, p, "settled")
	p.Keys(".")
	p.Await("it leaves the queue", `!`+row)
	p.Do(chromedp.Navigate(s.Sites[0].API + "/alerts?status=settled"))
	p.Await("an old address shows it", titles+` === 'Closed at its origin'`)
	p.Do(chromedp.Navigate(s.Sites[0].API + "/alerts?status=closed_at_origin"))
	p.Await("a filter selects these alerts", titles+` === 'Closed at its origin'`)
	p.Await("the page is live", isLive)
	p.Keys("nseen here too")
	browsertest.Eval[bool](p, `document.activeElement.form.requestSubmit() ?? true`)
	p.Await("with a note, it needs work again", `!`+row+`.matches('.done')`)
	p.Keys("\x1bt")
	p.Await("the alert is triaged here", row+`.dataset.status === 'triaged'`)
	browsertest.Eval[bool](p, row+`.querySelector('a').dispatchEvent(new MouseEvent('click', {bubbles: true, cancelable: true})) || true`)
	p.Await("the page shows the time of each status", `document.querySelector('h1')?.textContent === 'Closed at its origin' &&
		document.querySelector('.side .pairs').textContent.includes('Status since') && document.querySelector('.hint').textContent.includes('resolved since')`)
	if browsertest.Eval[bool](p, `[...document.querySelectorAll('button')].some(b => b.textContent.trim() === 'Escalate')`) {
		t.Error("a button promises to escalate the alert, but only changes its status")
	}
}

func (s *sites) hostileTextsStayInPlace(t *testing.T) {
	long := federation.IOC{Type: federation.URL, Value: "https://example.net/" + strings.Repeat("a", 900)}
	raise(t, s.a, "invoice_\u202efdp.exe", federation.Critical, long)
	wide := raise(t, s.a, strings.Repeat("W", 300), federation.Critical)
	raise(t, s.b, "The same long address", federation.Critical, long)
	p := s.queue(t, "", browsertest.Desk)
	p.Await("the direction of the text is visible", titles+`.includes('invoice_U+202Efdp.exe')`)
	p.Await("the campaigns are loaded", `document.querySelector('#campaign-line').textContent.includes('at several sites:')`)
	if height := browsertest.Eval[float64](p, `document.querySelector('#campaigns').getBoundingClientRect().height`); height > 40 {
		t.Errorf("the campaigns are %.0f pixels high", height)
	}
	p.Do(chromedp.Navigate(s.Sites[0].API + "/alerts/" + wide.ID))
	p.Await("the alert is open", `document.querySelector('h1')?.textContent.startsWith('WWW')`)
	if wide := browsertest.Eval[int](p, `document.documentElement.scrollWidth - innerWidth`); wide > 0 {
		t.Errorf("the page is %d pixels too wide", wide)
	}
}

func (s *sites) queueFitsEveryScreen(t *testing.T) {
	for i := range 20 {
		raise(t, s.a, fmt.Sprintf("Row %02d", i), federation.Critical, federation.IOC{Type: federation.IP, Value: "198.208.208.208"})
	}
	p := s.queue(t, "", laptop)
	visible := rows + `.filter(r => r.getBoundingClientRect().bottom <= document.querySelector('.foot').getBoundingClientRect().top + 1).length`
	if n := browsertest.Eval[int](p, visible); n < 16 {
		t.Errorf("%d alerts are visible on a laptop, want 16", n)
	}
	if skip := browsertest.Eval[string](p, `document.querySelector('.skip').getAttribute('href')`); skip != "#queue" {
		t.Errorf("the first link leads to %s, not to the queue", skip)
	}
	for _, size := range []browsertest.Size{browsertest.Phone, browsertest.Desk, browsertest.Wall} {
		p := s.queue(t, "", size)
		for _, scheme := range browsertest.Schemes {
			p.Scheme(scheme)
			p.Accessible()
		}
		if wide := browsertest.Eval[int](p, `document.documentElement.scrollWidth - innerWidth`); wide > 0 {
			t.Errorf("at %d the page is %d pixels too wide", size.Width, wide)
		}
		if top := browsertest.Eval[float64](p, rows+`[0].getBoundingClientRect().top`); top > 320 {
			t.Errorf("at %d the first alert begins at %.0f pixels", size.Width, top)
		}
		if ioc := browsertest.Eval[float64](p, rows+`[0].querySelector('.ioc').getBoundingClientRect().width`); size.Width >= 1280 && ioc < 60 {
			t.Errorf("at %d the IOC is %.0f pixels wide", size.Width, ioc)
		}
		if box := browsertest.Eval[float64](p, rows+`[0].querySelector('input').getBoundingClientRect().width`); size == browsertest.Phone && box < 20 {
			t.Errorf("a box on a phone is only %.0f pixels wide", box)
		}
		p.Close()
	}
	for _, width := range []int64{769, 1050, 1100, laptop.Width} {
		p := s.queue(t, "", browsertest.Size{Width: width, Height: 800})
		if cut := browsertest.Eval[bool](p, rows+`.some(r => { const c = r.querySelector('.ioc'); return c.textContent === '198.208.208.208' && (c.clientWidth < 60 || c.scrollWidth > c.clientWidth) })`); cut {
			t.Errorf("at %d an IP address is cut off or hidden", width)
		}
		p.Close()
	}
	p.Print()
	// The button that assigns an alert is printed as "Unassigned".
	controls := browsertest.Eval[string](p, `[...document.querySelectorAll('button:not(.take), select, .nav')].filter(e => e.offsetParent !== null).map(e => e.outerHTML).join()`)
	if controls != "" {
		t.Errorf("the printed page has controls: %s", controls)
	}
	if browsertest.Eval[bool](p, rows+`.some(r => { const a = r.querySelector('.title a'); return a.scrollWidth > a.clientWidth + 1 })`) {
		t.Error("the printed page cuts titles")
	}
	if !browsertest.Eval[bool](p, rows+`.every(r => getComputedStyle(r.querySelector('.title a'), '::after').content.includes(r.dataset.id) &&
		r.querySelector('.mark .hidden').getBoundingClientRect().width > 20)`) {
		t.Error("the printed page lacks the ID or the severity of an alert")
	}
}

func TestSearchShowsOneRowPerSite(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	s := start(t)
	ioc := federation.IOC{Type: federation.IP, Value: "203.0.113.99"}
	raise(t, s.a, "Here", federation.Low, ioc)
	raise(t, s.b, "Not shared", federation.Low, ioc)
	p := s.browser.Open(t, s.Sites[0].API+"/search?value=203.0.113%5B.%5D99", browsertest.Desk)
	p.Await("only this site is searched", `document.querySelector('#verdict')?.textContent === '1 alert at 1 site' && document.querySelectorAll('#answers tr').length === 1`)
	p.Click(".head a.button")
	p.Await("the other site says how many alerts it does not share",
		`document.querySelector('#site-site-b')?.cells[1].textContent === 'Complete' && document.querySelector('#site-site-b').cells[3].textContent === '1'`)
	p.Accessible()
	raise(t, s.b, "Only there", federation.Medium, federation.IOC{Type: federation.IP, Value: "198.51.100.7"})
	for value, want := range map[string]string{
		"203.0.113.99":  "1 alert at 1 site. 1 more alert at Site B, not shared with you",
		"198.51.100.7":  "1 alert at Site B, not shared with you",
		"198.51.0.0/16": "Nothing found, but Site B may have alerts that are not shared with you",
		"192.0.2.1":     "No alerts",
	} {
		p.Do(chromedp.Navigate(s.Sites[0].API + "/search?sites=all&value=" + value))
		p.Await("the heading is "+want, textOf("#verdict")+" === '"+want+"'")
	}
	p.Do(chromedp.Navigate(s.Sites[0].API + "/alerts?q=" + ask.OriginLocal + "-nothing"))
	p.Await("an empty result says what was searched and offers the other sites",
		`document.querySelector('.empty')?.textContent.includes('No alert matches') && document.querySelector('.empty a[href^="/search"]')`)
}
