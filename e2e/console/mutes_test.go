package console_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/auroramesh/auroramesh/internal/testkit/browsertest"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// A person mutes an alert of a scanner from its page, and returns it to the queue.
func TestAlertIsMutedFromItsPage(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	s := start(t)
	noise := raise(t, s.a, "Port scan from inside", federation.High)
	raise(t, s.a, "Credentials read from memory", federation.High)
	p := s.browser.Open(t, s.Sites[0].API+"/alerts/"+noise.ID, browsertest.Desk)
	p.Await("the page is live", `document.body.classList.contains('live')`)
	p.Click(`a[href^="/mutes/new"]`)
	p.Await("the form is filled and shows what the rule hides", `location.pathname === '/mutes/new' &&
		document.querySelector('[name=asset]').value === 'ws-017' && document.querySelector('#live h2').textContent.includes('Hides 1 open alert now')`)
	p.Accessible()
	picture(t, p, "mute")
	browsertest.Eval[bool](p, `(f => { f.value = ''; f.dispatchEvent(new Event('input', {bubbles: true})); return true })(document.querySelector('[name=title]'))`)
	p.Await("the preview follows the form", `document.querySelector('#live h2').textContent.includes('Hides 2 open alerts now') && !document.querySelector('#use-title').checked`)
	browsertest.Eval[bool](p, `(f => { f.value = 'port scan*'; f.dispatchEvent(new Event('input', {bubbles: true})); return true })(document.querySelector('[name=title]'))`)
	p.Do(chromedp.SendKeys(chromedp.CSS("#reason"), "weekly scan\r"))
	p.Await("the rule is listed", `location.pathname === '/policy' && document.querySelector('.said-page').textContent.includes('hides 1 open alert.') &&
		document.querySelector('#mutes tbody').textContent.includes('weekly scan')`)
	p.Accessible()
	picture(t, p, "mutes")

	p.Do(chromedp.Navigate(s.Sites[0].API + "/alerts"))
	p.Await("only the other alert is in the queue", rows+`.length === 1 && `+rows+`[0].textContent.includes('Credentials')`)
	p.Do(chromedp.Navigate(s.Sites[0].API + "/alerts?status=muted"))
	p.Await("the filter shows the muted alert", rows+`.length === 1 && `+rows+`[0].textContent.includes('Port scan')`)
	picture(t, p, "muted-queue")
	p.Do(chromedp.Navigate(s.Sites[0].API + "/alerts/" + noise.ID))
	p.Await("the alert names its rule", `document.querySelector('.hint a[href^="/policy#rule-"]') && !document.querySelector('a[href^="/mutes/new"]')`)
	picture(t, p, "muted-alert")

	p.Do(chromedp.Navigate(s.Sites[0].API + "/mutes"))
	p.Await("the page is live", `document.body.classList.contains('live')`)
	p.Click(`td form[action="/mutes/delete"] button`)
	p.Await("the rule is deleted", `document.querySelector('.said-page').textContent.includes('Rule deleted') && !document.querySelector('#mutes tbody')`)
	p.Click(".said-page button")
	p.Await("Undo adds it again", `document.querySelector('.said-page').textContent.includes('hides 1 open alert.') && document.querySelector('#mutes tbody').textContent.includes('weekly scan')`)
	p.Click(".said-page button")
	p.Await("Undo deletes a new rule", `document.querySelector('.said-page').textContent.includes('Rule deleted') && !document.querySelector('#mutes tbody')`)
	picture(t, p, "deleted")
}

func TestMutedAlertsAreClosedFromMessageOfRule(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	s := start(t)
	for i := range 52 {
		raise(t, s.a, fmt.Sprint("Scan ", i), federation.Low)
	}
	raise(t, s.a, "Beacon", federation.Low)
	p := s.browser.Open(t, s.Sites[0].API+"/mutes/new?use=title&title=Scan*", browsertest.Phone)
	p.Do(chromedp.SendKeys(chromedp.CSS("#reason"), "weekly scan\r"))
	p.Await("the message offers to close them", hasText(".said-page .primary", "Close them too"))
	checkLook(t, p, "mute-close")
	message := browsertest.Eval[string](p, `location.href`)
	p.Do(chromedp.Navigate(s.Sites[0].API + "/alerts?status=muted"))
	p.Await("a long list has the button above it", hasText("#all-matches", "Close or change all"))
	p.Do(chromedp.Navigate(message))
	p.Click(".said-page .primary")
	p.Await("the form counts the muted alerts", hasText("#matching #total", "52 alerts"))
	browsertest.Eval[bool](p, fill("#matching", `{status: 'resolved'}`))
	p.Await("they are closed", hasText("#progress", "resolved: 52."))
}

// picture saves a picture of the page if AURORAMESH_SCREENSHOTS names a directory.
func picture(t *testing.T, p *browsertest.Page, name string) {
	t.Helper()
	dir := os.Getenv("AURORAMESH_SCREENSHOTS")
	if dir == "" {
		return
	}
	if err := os.WriteFile(filepath.Join(dir, name+".png"), p.Screenshot(), 0o600); err != nil {
		t.Error(err)
	}
}
