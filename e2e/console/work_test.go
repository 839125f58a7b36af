package console_test

import (
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/testkit/browsertest"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// pulsed records whether the map has shown a pulse, because a pulse is short.
const pulsed = `window.pulsed = 0; new MutationObserver(() => { window.pulsed += document.querySelectorAll('#map .pulse').length; }).observe(document.getElementById('live'), {subtree: true, attributes: true, childList: true}); true`

func (s *sites) campaignIsShownAsOneLine(t *testing.T) {
	home := s.browser.Open(t, s.Sites[0].API+"/mesh", browsertest.Desk)
	home.Await("the map is live", `document.body.classList.contains('live')`)
	browsertest.Eval[bool](home, pulsed)
	ioc := federation.IOC{Type: federation.Domain, Value: "c2.example.net"}
	raise(t, s.a, "Lookup of a known domain", federation.Medium, ioc)
	raise(t, s.b, "Beacon to a known domain", federation.Critical, ioc)
	home.Await("the map has shown an alert on the link", `window.pulsed > 0`)
	home.Close()

	p := s.browser.Open(t, s.Sites[0].API+"/alerts", browsertest.Desk)
	p.Await("both alerts are one campaign with its sites",
		`[...document.querySelectorAll('#campaigns li')].some(l => l.textContent.includes('c2.example.net') &&
			l.textContent.includes('2 sites') && [...l.querySelectorAll('.site')].map(o => o.textContent).join() === 'Site A,Site B')`)
	if browsertest.Eval[bool](p, `document.querySelector('#campaigns').open`) {
		t.Error("the campaigns are open although nobody has asked for them")
	}
	p.Click("#campaigns summary")
	p.Accessible()
	browsertest.Eval[bool](p, `[...document.querySelectorAll('#campaigns li a')].find(a => a.title === 'c2.example.net').click() ?? true`)
	p.Await("the campaign links to its alerts", `new URLSearchParams(location.search).get('query') === 'value:c2.example.net' && `+rows+`.length === 2`)
}

// queryText is the text in the search field of the queue.
const queryText = `document.querySelector('#filters [name=query]')?.value`

func (s *sites) filtersAreInURL(t *testing.T) {
	raise(t, s.a, "To be looked for", federation.Low)
	p := s.browser.Open(t, s.Sites[0].API+"/alerts", browsertest.Desk)
	p.Await("the page is live", `document.body.classList.contains('live')`)
	// A page that is not yet live returns from the cache of the browser, without the event for which NavigateBack waits.
	choose := func(name, value string) {
		t.Helper()
		browsertest.Eval[bool](p, `(f => { f.value = '`+value+`'; f.dispatchEvent(new Event('change', {bubbles: true})); return true })(document.querySelector('#filters [name=`+name+`]'))`)
		p.Await("the URL contains "+name, `new URLSearchParams(location.search).get('`+name+`') === '`+value+`' && `+isLive)
	}
	choose("origin", ask.OriginLocal)
	choose("status", "all")
	choose("within", "24h")
	only := rows + `.length > 0 && ` + rows + `.every(r => !r.querySelector('.from .site'))`
	p.Await("the queue shows only matching alerts", only+` && ![...new URLSearchParams(location.search)].some(([, v]) => v === '')`)
	p.Do(chromedp.Reload())
	p.Await("the filters stay after a reload", only+` && `+queryText+` === 'origin:local status:all received:>24h'`)
	p.Do(chromedp.NavigateBack())
	p.Await("the back button removes the last filter",
		`!new URLSearchParams(location.search).has('within') && `+queryText+` === 'origin:local status:all'`)

	raise(t, s.a, "Looked for second", federation.Low)
	p.Do(chromedp.Navigate(s.Sites[0].API + "/alerts?severity=low&sort=newest"))
	p.Await("the page is live", `document.body.classList.contains('live') && `+rows+`.length > 1`)
	p.Keys("j")
	p.Await("the next alert has the focus", `document.activeElement.textContent === 'To be looked for'`)
	p.Keys("\r")
	p.Await("Enter opens the alert", `location.pathname.startsWith('/alerts/') &&
		document.querySelector('h1')?.textContent === 'To be looked for' && document.body.classList.contains('live')`)
	p.Accessible()
	chooseStatus(p, "escalated")
	p.Await("the page changes the status", `document.querySelector('#alert').dataset.status === 'escalated' &&
		document.querySelector('.entries').textContent.includes('status: new → escalated')`)
	p.Click("#previous")
	p.Await("the page leads to the alert before it in the queue", `document.querySelector('h1')?.textContent === 'Looked for second' &&
		document.querySelector('#back').search === '?severity=low&sort=newest'`)
	p.Click("#back")
	p.Await("the page leads back to the same filter", `location.search === '?severity=low&sort=newest'`)

	p.Expect("422") // the browser logs rejected requests
	p.Do(chromedp.Navigate(s.Sites[0].API + "/alerts?query=severity:hgh"))
	p.Await("the page keeps an invalid query and shows the accepted values", queryText+` === 'severity:hgh' &&
		document.querySelector('.empty')?.textContent.includes('critical, high')`)
	p.Accessible()
	p.Do(chromedp.Navigate(s.Sites[0].API + "/alerts?q=no+such+thing"))
	p.Await("the page shows that there are no matching alerts",
		`document.querySelector('.empty')?.textContent.includes('No matching alerts')`)
}

// outdatedPageIsMarked connects the page to the site through a proxy, which it interrupts and restores.
func (s *sites) outdatedPageIsMarked(t *testing.T) {
	line := natstest.LinkProxy(t, strings.TrimPrefix(s.Sites[0].API, "http://"))
	for _, path := range []string{"/mesh", "/alerts"} {
		p := s.browser.Open(t, "http://"+line.Addr()+path, browsertest.Desk)
		p.Await("the page is live", `document.body.classList.contains('live') && document.querySelector('#banner').hidden`)
		browsertest.Eval[bool](p, `window.same = true`)
		p.Expect("ERR_") // the browser logs failed connections
		line.Set(linkproxy.Cut)
		p.Await("the banner shows the time and the status loses its colour",
			`document.body.classList.contains('stale') && !document.querySelector('#banner').hidden &&
				document.querySelector('#banner').textContent.includes('This site is not reachable. This page shows the state at') && getComputedStyle(document.getElementById('main')).filter.includes('grayscale') && document.querySelector('#live-state .word').textContent === 'Not live'`)
		p.Accessible()
		line.Set(linkproxy.Pass)
		p.Await("the page is live again", `document.body.classList.contains('live') &&
			document.querySelector('#banner').hidden && window.same === true`)
		p.Close()
	}
}
