package console_test

import (
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/auroramesh/auroramesh/internal/testkit/browsertest"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestResolverOfPeerIsBlockedOnlyWhileConfirmed(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	s := start(t)
	list := ask.IndicatorImport{List: "feed", Items: []ask.IndicatorInput{{Value: "8.8.8.8"}}}
	if _, err := s.b.ImportIndicators(t.Context(), list); err != nil {
		t.Fatal(err)
	}
	p := s.browser.Open(t, s.Sites[0].API+"/indicators", browsertest.Desk)
	const states = `[...document.querySelectorAll('.block-state')].map(e => e.textContent).join()`
	const leftOut = "Not in block lists: public resolver"
	p.Await("the row says why", states+` === '`+leftOut+`'`)
	p.Accessible()
	browsertest.Eval[bool](p, `(document.querySelector('[aria-label^="Block anyway"]').form.submit(), true)`)
	p.Await("the value is confirmed", states+` === 'Confirmed for block lists'`)
	p.Click(`[aria-label^="Stop blocking"]`)
	p.Await("both indicators are left out", states+` === '`+leftOut+`,`+leftOut+`'`)
	p.Click(`form[action="/indicators/withdraw"] button`)
	p.Await("the own indicator is withdrawn", states+` === '`+leftOut+`'`)
	p.Click(".said-page button")
	p.Await("Undo does not confirm it", states+` === '`+leftOut+`,`+leftOut+`'`)
}

// A person searches for an address, keeps searching for it, sees where it occurs, and withdraws it.
func TestSearchedValueBecomesAnIndicator(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	s := start(t)
	beacon := federation.IOC{Type: federation.IP, Value: "203.0.113.7"}
	here := raise(t, s.a, "Beacon at regular intervals", federation.High, beacon)
	raise(t, s.b, "Beacon to a known server", federation.High, beacon)
	p := s.browser.Open(t, s.Sites[0].API+"/search?value=203.0.113.7", browsertest.Desk)
	p.Click(`a[href^="/indicators?value="]`)
	p.Await("the form contains the value", `document.querySelector('#values')?.value === '203.0.113.7' && document.activeElement.id === 'reason'`)
	p.Keys("advisory 2026-41\r")
	p.Await("both sites report the value", `document.querySelector('#live tbody')?.textContent.includes('advisory 2026-41') &&
		document.querySelector('[data-name="Seen at"]').textContent.includes('here 1') && document.querySelector('[data-name="Seen at"] .site b')?.textContent === '1'`)
	p.Accessible()
	picture(t, p, "indicators")
	phone := s.browser.Open(t, s.Sites[0].API+"/indicators", browsertest.Phone)
	phone.Await("the page fits a phone", `document.querySelector('#live tbody') && document.documentElement.scrollWidth <= innerWidth`)
	phone.Accessible()
	picture(t, phone, "indicators-phone")
	phone.Close()

	p.Expect("422") // the browser logs rejected requests
	browsertest.Eval[bool](p, `(f => { f.elements.values.value = '198.51.100.23\n203.0.113.0/33'; f.elements.reason.value = 'password spraying';
		f.requestSubmit(); return true })(document.querySelector('#add'))`)
	p.Await("the form names the wrong line and keeps the rest", `document.querySelector('#add [role=alert]')?.textContent.includes('Line 2') &&
		document.querySelector('#values').value === '198.51.100.23\n203.0.113.0/33' && document.querySelector('#reason').value === 'password spraying'`)
	p.Accessible()
	picture(t, p, "indicators-error")

	p.Do(chromedp.Navigate(s.Sites[0].API + "/alerts/" + here.ID))
	p.Await("the alert names its indicator", `document.querySelector('.hint a[href^="/indicators?q="]')?.textContent === '203.0.113.7'`)
	p.Accessible()
	picture(t, p, "indicators-alert")
	p.Click(`.hint a[href^="/indicators?q="]`)
	p.Await("the link leads to the indicator", `location.pathname === '/indicators'`)
	p.Click(`form[action="/indicators/withdraw"] button`)
	p.Await("the indicator is withdrawn", `document.querySelector('.said-page')?.textContent.includes('203.0.113.7 is withdrawn') && !document.querySelector('#live tbody')`)
	p.Click(".said-page button")
	p.Await("Undo adds it again", `document.querySelector('#live tbody')?.textContent.includes('advisory 2026-41')`)
}
