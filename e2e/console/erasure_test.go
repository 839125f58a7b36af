package console_test

import (
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/auroramesh/auroramesh/internal/testkit/browsertest"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestNoteIsErasedFromPageOfItsAlert(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	s := start(t)
	a := raise(t, s.a, "Credentials read from memory", federation.High)
	if _, err := s.a.AppendTimeline(t.Context(), a.ID, ask.TimelineInput{Kind: federation.EntryNote, Text: "hunter2"}); err != nil {
		t.Fatal(err)
	}
	p := s.browser.Open(t, s.Sites[0].API+"/alerts/"+a.ID, browsertest.Desk)
	p.Expect("422") // the browser logs rejected requests
	p.Await("the page is live", `document.body.classList.contains('live')`)
	p.Click(`.entries a[href^="/erasures/new"]`)
	p.Await("the form is shown", `location.pathname === '/erasures/new' && !!document.querySelector('button.primary')`)
	p.Click("button.primary")
	p.Await("the reason is required", `!!document.querySelector('[name=reason][aria-invalid]')`)
	p.Accessible()
	picture(t, p, "erase")
	p.Do(chromedp.SendKeys(chromedp.CSS("[name=reason]"), "a password\r"))
	p.Await("all sites have confirmed", `document.querySelectorAll('#live tbody tr').length > 1 && !document.querySelector('#live .warn')`)
	p.Accessible()
	picture(t, p, "erasure")
	p.Click(`.actions a.button`)
	p.Await("the timeline names the erasure", `document.querySelector('.entries')?.textContent.includes('note (erased)') &&
		!document.body.textContent.includes('hunter2')`)
	picture(t, p, "erased")
}

func TestErasedAlertHasNoFormForNotes(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	s := start(t)
	a := raise(t, s.a, "Credentials read from memory", federation.High)
	p := s.browser.Open(t, s.Sites[0].API+"/alerts/"+a.ID, browsertest.Desk)
	p.Await("the page is live", `document.body.classList.contains('live') && !!document.querySelector('textarea[name=text]')`)
	if _, err := s.a.Erase(t.Context(), ask.NewErasure{Target: federation.EraseAlert, ID: a.ID, Reason: "a password"}); err != nil {
		t.Fatal(err)
	}
	p.Await("the form is gone", `document.querySelector('h1').textContent.includes('Erased alert') &&
		!document.querySelector('textarea[name=text]')`)
}
