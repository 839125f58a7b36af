package console_test

import (
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/auroramesh/auroramesh/internal/testkit/browsertest"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// typist is a person who fills in forms at a site with authentication.
type typist struct {
	*browsertest.Page
	site, key string
}

func (p typist) open(path string) {
	p.Do(chromedp.Navigate(p.site + path))
	p.Await("the page is loaded", `true`)
}

func (p typist) write(field, text string) {
	browsertest.Eval[bool](p.Page, `(f => { f.focus(); return f.select() ?? true })(document.querySelector('`+field+`'))`)
	p.Keys(text)
}

func (p typist) sees(field, text string) {
	p.Await(field+" has the text "+text, `document.querySelector('`+field+`')?.value === '`+text+`'`)
}

// loseSession ends the session, runs a script, and signs in again.
func (p typist) loseSession(script string) {
	browsertest.Eval[bool](p.Page, `fetch('/sign-out', {method: 'POST'}).then(() => { `+script+` }) && true`)
	p.Await("the page says that the session has ended",
		`location.pathname === '/sign-in' && document.body.textContent.includes('Your session has ended')`)
	p.Click(".with-key summary")
	p.write("#key", p.key+"\r")
}

func TestTypedTextIsKeptUntilItIsSaved(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	browser := browsertest.Start(t)
	site, _ := guarded(t, nil)
	secret := key(t, site, access.Admin)
	client, err := apiclient.New(site.API, apiclient.APIKey(secret))
	if err != nil {
		t.Fatal(err)
	}
	id := raise(t, client, "Beacon", federation.High).ID
	p := typist{browser.Open(t, site.API+"/cases/new?id="+id, laptop), site.API, secret}
	p.Expect("401") // the browser logs rejected requests
	p.Expect("409")
	p.Await("a first visit had no session", `document.querySelector('#key') && !document.querySelector('.door p[role]')`)
	p.Click(".with-key summary")
	p.write("#key", secret+"\r")
	p.sees("#title", "Beacon")
	p.write("#title", "Trojan")
	p.open("/cases/new")
	p.sees("#title", "")
	p.open("/cases/new?id=" + id)
	p.sees("#title", "Trojan")
	p.Click("#open .primary")
	p.sees("#note", "")
	path := browsertest.Eval[string](p.Page, `location.pathname`)

	// Each form of a case has its own draft, which outlasts other pages and the session.
	p.write("#note", "half a note")
	p.write("#tasks [name=text]", "call")
	p.open("/alerts/" + id)
	p.Keys("\x1bcscanner")
	p.loseSession(`document.querySelector('[value=resolved]').click()`)
	p.sees(".closing input", "scanner")
	p.open(path)
	p.loseSession("")
	p.sees("#note", "half a note")
	p.Click(".noting button")
	p.sees("#note", "")
	p.open(path)
	p.sees("#tasks [name=text]", "call")
	p.sees("#note", "")
	p.open(path + "/close")
	p.write("#summary", "one host")
	p.loseSession(`document.querySelector('#change').requestSubmit()`)
	p.sees("#summary", "one host")
	p.Click("#change .actions a")
	p.sees("#note", "")
	p.open(path + "/close")
	p.sees("#summary", "")

	// A draft does not replace the change of a colleague unnoticed.
	p.open("/alerts/" + id + "/edit")
	p.write("#title", "Mine ")
	if _, err := client.Update(t.Context(), id, federation.AlertPatch{Title: new("Theirs")}); err != nil {
		t.Fatal(err)
	}
	p.loseSession(`document.querySelector('#edit').requestSubmit()`)
	p.sees("#title", "Mine ")
	p.Click("#edit .primary")
	p.Await("the form shows the conflict", `document.querySelector('#title-hint')?.textContent.includes('Theirs')`)
	p.Click("#edit .primary")
	p.Await("the title is saved", `document.querySelector('h1').textContent === 'Mine' && !location.hash`)

	const storage = `JSON.stringify([sessionStorage, localStorage])`
	kept := browsertest.Eval[string](p.Page, storage)
	for text, want := range map[string]bool{secret: false, "Mine": false, "Trojan": false, "call": true} {
		if strings.Contains(kept, text) != want {
			t.Errorf("the browser keeps %q: got %t in %s", text, !want, kept)
		}
	}
	p.Click(".who form button")
	p.Await("signing out deletes the drafts", `location.pathname === '/sign-in' && !`+storage+`.includes('call')`)
	p.Expect("403")
	p.Click(".with-key summary")
	p.write("#key", key(t, site, access.AlertsWrite)+"\r")
	p.Await("the page names the missing scope", `document.querySelector('.problem')?.textContent.includes('alerts:read')`)
}
