package console_test

import (
	"errors"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/testkit/browsertest"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestAnalystsSeeRejectedOwnerAndClosureThatDoesNotCount(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	s := startWith(t, func(_ int, s *settings.Settings) { s.PeersMayClose = "false" })
	raise(t, s.b, "Scan", federation.Medium)
	raise(t, s.b, "Beacon", federation.Critical)
	s.awaitFromPeer(t, "Beacon")
	lead := queueOf(t, s.browser, "lead", s.Sites[1].API, "Scan", laptop)
	lead.Await("the panel shows the alert", panelTitle+` === 'Scan'`)
	lead.Keys("Aanalyst@site-a\r")
	lead.Await("the owner is rejected, and stays in the field", outcome+`.includes('not shared with site-a: open a case') &&
		[...document.querySelectorAll('[name=colleague]')].some(f => f.value === 'analyst@site-a')`)
	picture(t, lead, "owner-rejected")
	lead.Expect("422")
	lead.Click("#panel [data-note] textarea")
	browsertest.Eval[bool](lead, `document.execCommand('insertText', false, 'x'.repeat(19210)) &&
		(document.activeElement.form.requestSubmit() ?? true)`)
	lead.Await("a long note is rejected, and stays", `/10,?000/.test(document.body.innerText) && `+typed+`.length === 19210`)
	picture(t, lead, "note-too-long")

	lead = queueOf(t, s.browser, "lead", s.Sites[1].API, "Beacon", laptop)
	lead.Await("the panel shows the alert", panelTitle+` === 'Beacon'`)
	lead.Keys("Aanalyst@site-a\r")
	lead.Await("the assignment warns", outcome+`.includes('closure will not count')`)
	analyst := queueOf(t, browsertest.Start(t), "analyst", s.Sites[0].API, "Beacon", laptop)
	analyst.Await("the alert is theirs", panelText+`.includes('has assigned the alert to you') && `+hasText("#panel .where", "here only")+
		` && !document.querySelector('#panel [data-do=assign]')`)
	analyst.Keys("r")
	lead.Await("the origin sees the closure", markedRow+`.textContent.includes('resolved at site-a') && `+
		panelText+`.includes('Close it here too')`)
	lead.Do(chromedp.EmulateViewport(1280, 800))
	lead.Await("the name of the owner is whole", isWhole("tr.here .owner")+" && "+isWhole("#panel .assigning .line")+
		` && document.querySelector('tr.here .owner .keep').getClientRects().length === 1`)
	picture(t, lead, "owner-closed")
	lead.Do(chromedp.Navigate(s.Sites[1].API + "/wall"))
	lead.Await("the wall shows the closure", hasText(".queue", "closed only at site-a"))
	analyst.Do(chromedp.Navigate(s.Sites[0].API + "/work"))
	analyst.Await("the alert is listed", textOf("#still-open")+`.includes('Beacon')`)
	fits(t, analyst)
	picture(t, analyst, "owner-still-open")
	analyst.Click("#still-open a")
	analyst.Await("the page says why", textOf("main")+`.includes('has not counted')`)
}

func TestAssignSuggestsRecentOwnerAtPeerWhoGetsTheAlert(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	s := start(t)
	peer, err := store.Open(t.Context(), s.Sites[0].Settings.DatabaseURL)
	if err != nil {
		t.Fatal(err)
	}
	_, err = peer.AddPerson(t.Context(), access.NewAccount{Name: "analyst", Role: access.RoleAnalyst}, time.Now())
	if err := errors.Join(err, peer.Close()); err != nil {
		t.Fatal(err)
	}
	raise(t, s.b, "Scan", federation.Medium)
	raise(t, s.b, "Beacon", federation.Critical)
	s.awaitFromPeer(t, "Beacon")
	open := func(title, keys, condition string) {
		p := queueOf(t, s.browser, "lead", s.Sites[1].API, title, laptop)
		p.Await("the panel shows the alert", panelTitle+` === '`+title+`'`)
		p.Keys(keys)
		p.Await(title+": "+condition, condition)
	}
	const suggested = `[...document.querySelectorAll('#people option')].map(o => o.value).join()`
	open("Beacon", "Aanalyst@site-a\r", outcome+`.includes('assigned to')`)
	open("Beacon", "A", suggested+` === 'lead,analyst@site-a'`)
	open("Scan", "A", suggested+` === 'lead'`)
}

func TestTimelineSaysWhyOriginRepeatsClosure(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	s := start(t)
	a := raise(t, s.b, "Beacon", federation.Critical)
	s.awaitFromPeer(t, "Beacon")
	lead := queueOf(t, s.browser, "lead", s.Sites[1].API, "Beacon", laptop)
	lead.Await("the panel shows the alert", panelTitle+` === 'Beacon'`)
	lead.Keys("Aanalyst@site-a\r")
	analyst := queueOf(t, browsertest.Start(t), "analyst", s.Sites[0].API, "Beacon", laptop)
	analyst.Await("the alert is theirs", hasText("#panel .assigning", "analyst"))
	analyst.Keys("r")
	lead.Do(chromedp.Navigate(s.Sites[1].API + "/alerts/" + a.ID))
	lead.Await("one entry is explained", textOf("main")+`.split('the change at Site A counts at the origin').length === 2`)
}
