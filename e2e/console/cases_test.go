package console_test

import (
	"context"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/auroramesh/auroramesh/internal/testkit/browsertest"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// fill returns an expression that sets the fields of a form and sends it.
func fill(form, fields string) string {
	return `(f => { Object.entries(` + fields + `).forEach(([name, value]) => { f.elements[name].value = value; }); f.requestSubmit(); return true })(document.querySelector('` + form + `'))`
}

// Two people open a case from two alerts, and hand it over to the other site, which closes it.
func TestCaseMovesToOtherSite(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	s := start(t)
	beacon := federation.IOC{Type: federation.IP, Value: "203.0.113.7"}
	first := raise(t, s.a, "Beacon to a rare address", federation.Critical, beacon)
	raise(t, s.a, "DNS query to an external resolver", federation.Medium, beacon)
	a := s.browser.Open(t, s.Sites[0].API+"/alerts/"+first.ID, browsertest.Desk)
	a.Await("the page is live", `document.body.classList.contains('live')`)
	chooseStatus(a, "escalated")
	a.Await("an escalated alert offers a case", `document.querySelector('.hint a[href^="/cases/new?id="]')`)
	a.Accessible()
	picture(t, a, "case-escalated")
	a.Do(chromedp.Navigate(s.Sites[0].API + "/alerts"))
	a.Await("the queue shows both alerts", rows+`.length === 2 && document.body.classList.contains('live')`)
	a.Keys("xjx+")
	a.Await("the form has both alerts", `location.pathname === '/cases/new' && document.querySelector('h1').textContent === 'Add 2 alerts to a case' &&
		document.querySelector('#title').value === 'Beacon to a rare address' && document.querySelector('#severity').value === 'critical'`)
	a.Accessible()
	picture(t, a, "case-new")
	a.Click(`[name=site][value=site-b]`)
	a.Click("#open .primary")
	a.Await("the case is open with both alerts", `location.pathname.startsWith('/cases/') && document.querySelector('.entries').textContent.includes('opened the case with 2 alerts') &&
		document.querySelector('.facts').textContent.includes('With Site B') && document.body.classList.contains('live')`)
	path := browsertest.Eval[string](a, `location.pathname`)

	a.Do(chromedp.Navigate(s.Sites[0].API + "/alerts/" + first.ID))
	a.Await("the alert names its case", `document.querySelector('.side a[href="`+path+`"]') && !document.querySelector('.hint a[href^="/cases/new"]')`)
	picture(t, a, "case-alert")
	a.Click(`.side a[href^="/cases/"]`)
	a.Await("the case is open", `location.pathname === '`+path+`' && document.body.classList.contains('live')`)
	a.Keys("n")
	a.Await("the key n starts a note", `document.activeElement.id === 'note'`)
	a.Do(chromedp.SendKeys(chromedp.CSS("#note"), "ws-017 is isolated."))
	a.Click(".noting button")
	a.Await("the note is in the timeline, and its field is empty", `document.querySelector('.entries li').textContent.includes('ws-017 is isolated.') && document.querySelector('#note').value === ''`)
	for _, task := range []string{"Block 203.0.113.7", "Examine the memory image"} {
		browsertest.Eval[bool](a, fill(".adding", `{text: '`+task+`'}`))
		a.Await("the task is listed", `[...document.querySelectorAll('.tasks li')].some(l => l.textContent.includes('`+task+`')) && document.querySelector('.adding [name=text]').value === ''`)
	}
	a.Click(".tasks .tickable")
	a.Await("a task is done", `document.querySelector('#tasks h2').textContent.includes('1 of 2 done') && document.querySelector('.tasks li:last-child [aria-checked=true]')`)
	// A live update can show the task first. The response to the form would then clear the next message.
	a.Await("the site has confirmed the task", `!`+outcome+`.startsWith('Saving')`)

	browsertest.Eval[bool](a, `document.querySelector('.tasks summary').click() ?? true`)
	a.Await("the menu of a task focuses its field", `document.activeElement.name === 'person'`)
	a.Keys("\x1b")

	attach := func(content, name string) {
		browsertest.Eval[bool](a, `(f => { const d = new DataTransfer(); d.items.add(new File([`+content+`], '`+name+`')); f.elements.file.files = d.files; f.requestSubmit(); return true })(document.querySelector('.attaching form'))`)
	}
	attach("new Uint8Array((64 << 20) + 1)", "memory.img")
	a.Await("a file that is too large is rejected before the upload", `document.querySelector('#outcome').textContent === 'Not attached: memory.img has 65 MB. A file can have at most 64 MB.'`)
	attach("'x'", "invoice.eml")
	a.Await("the page says that the file is attached", `document.querySelector('#outcome').textContent === 'invoice.eml is attached.'`)
	a.Await("the file is attached", `document.querySelector('.files a[href^="/files/"]')?.textContent === 'invoice.eml' && document.querySelector('.entries .file')`)

	a.Do(chromedp.Navigate(s.Sites[0].API + path + "/offer"))
	a.Await("the form says what the other site will see", `document.querySelector('#live')?.textContent.includes('Site B takes part already')`)
	a.Expect("422") // the browser logs rejected requests
	browsertest.Eval[bool](a, fill("#change", `{last_action: 'ws-017 isolated.', next_step: 'Examine the memory image.'}`))
	a.Await("the form names the missing text and keeps the others", `document.activeElement.id === 'assessment' && document.querySelector('#assessment-hint').textContent.includes('Required') &&
		document.querySelector('#last_action').value === 'ws-017 isolated.'`)
	a.Accessible()
	picture(t, a, "case-offer")
	browsertest.Eval[bool](a, fill("#change", `{assessment: 'One host contacts the address.'}`))
	a.Await("the case is offered", `location.pathname === '`+path+`' && document.querySelector('.handover').textContent.includes('No answer')`)
	a.Accessible()
	picture(t, a, "case-offered")

	b := s.browser.Open(t, s.Sites[1].API+"/alerts", browsertest.Desk)
	b.Await("every page shows the offer", `document.querySelector('#offered')?.textContent.includes('1 offered to this site')`)
	b.Do(chromedp.Navigate(s.Sites[1].API + "/cases"))
	b.Await("the list begins with the offer", `document.querySelector('h1').textContent === '1 case is offered to this site' && document.querySelector('.brief').textContent.includes('Examine the memory image.')`)
	b.Accessible()
	picture(t, b, "cases-offer")
	b.Click(`button[value=accepted]`)
	b.Await("the other site owns the case", `location.pathname === '`+path+`' && document.querySelector('.crumb').textContent.includes('Owned by this site')`)
	a.Await("the first site shows it too", `document.querySelector('.crumb').textContent.includes('Taking part') && !document.querySelector('a[href$="/close"]')`)

	b.Do(chromedp.Navigate(s.Sites[1].API + path + "/close"))
	b.Await("the form counts the open tasks", `document.querySelector('.notice')?.textContent.includes('1 task of this case is not done')`)
	browsertest.Eval[bool](b, fill("#change", `{reason: 'The host is clean.'}`))
	b.Await("the case is closed", `document.querySelector('.crumb')?.textContent.includes('Closed') && document.querySelector('.entries li').textContent.includes('The host is clean.')`)
	b.Accessible()
	a.Await("both sites show it", `document.querySelector('.crumb').textContent.includes('Closed')`)
	a.Await("the untouched alert is closed at its origin", textOf(".side")+`.includes('resolved') && `+
		textOf(".side")+`.includes('escalated')`)
	a.Do(chromedp.Navigate(s.Sites[0].API + "/cases"))
	a.Await("the list has it among the closed ones", `document.querySelector('.group').textContent.startsWith('Closed') && document.querySelector('tr.off')`)
}

func TestParticipantTakesOverCaseOfRemovedSite(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	s := start(t)
	c, err := s.b.OpenCase(t.Context(), ask.NewCase{Title: "Beacons", Sites: []federation.SiteID{"site-a"}})
	if err != nil {
		t.Fatal(err)
	}
	natstest.Eventually(t, "the case has arrived", func() bool {
		got, err := s.a.Case(t.Context(), c.ID)
		return err == nil && got.Participates("site-a")
	})
	a := s.browser.Open(t, s.Sites[0].API+"/cases/"+c.ID, browsertest.Desk)
	a.Await("a case with an owner has no button", `document.querySelector('.crumb') && !document.querySelector('#take-over')`)
	ctx, cancel := context.WithTimeout(t.Context(), natstest.Limit) // without a deadline, Stop has only ten seconds
	defer cancel()
	if err := s.Sites[1].Stop(ctx); err != nil {
		t.Fatal(err)
	}
	natstest.Eventually(t, "the last heartbeat has arrived", func() bool {
		top, err := s.a.Topology(t.Context())
		return err == nil && top.Sites[1].Status == federation.Offline
	})
	if _, err := s.a.ForgetSite(t.Context(), "site-b"); err != nil {
		t.Fatal(err)
	}
	a.Do(chromedp.Navigate(s.Sites[0].API + "/cases/" + c.ID))
	a.Await("the page offers the takeover", `document.querySelector('#take-over') && document.body.classList.contains('live')`)
	a.Accessible()
	picture(t, a, "case-take-over")
	a.Click(`button[value=taken_over]`)
	a.Await("this site owns the case", `document.querySelector('.crumb').textContent.includes('Owned by this site') &&
		document.querySelector('.entries li').textContent.includes('took over the case from site-b') && !document.querySelector('#take-over')`)
}
