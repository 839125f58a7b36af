package deployed_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/auroramesh/auroramesh/internal/testkit/browsertest"
)

// submit fills in the first form with an action, sends it, and waits for a text on the next page.
func submit(p *browsertest.Page, action, fields, want string) {
	form := `document.querySelector('form[action="` + action + `"]')`
	p.Await("the page has the form "+action, `document.readyState === 'complete' && `+form)
	browsertest.Eval[bool](p, `(f => { for (const [name, value] of Object.entries(`+fields+`))
		f.querySelector('[name=' + name + ']').value = value; f.requestSubmit(); return window.isOld = true })(`+form+`)`)
	p.Await("the page says "+want, `!window.isOld && document.readyState === 'complete' &&
		document.body.innerText.includes('`+want+`')`)
}

// The steps are those of docs/setup/access.md.
func TestFirstAdministratorAddsPersonAndSiteInBrowser(t *testing.T) {
	t.Parallel()
	a, b := newProcess(t, "site-a"), newMachine(t, "site-b")
	browser, base := browsertest.Start(t), "http://"+a.HTTPAddress
	const passwords = `{password: 'four quiet herons', repeated: 'four quiet herons'}`
	a.Env = append(a.Env, "HTTP_AUTH=required")
	if out := a.Serve(append(a.AddressFlags(), "--site", a.id)...); !strings.Contains(out, "auroramesh console") {
		t.Errorf("serve does not say how to sign in:\n%s", out)
	}
	link := strings.TrimSpace(a.Run("people", "add", "ana", "--role", "admin"))
	p := browser.Open(t, strings.Replace(link, "localhost", "127.0.0.1", 1), browsertest.Desk)
	p.Expect("Failed to load resource") // restarts and rejected forms
	open := func(address, want string) {
		t.Helper()
		p.Do(chromedp.Navigate(address))
		p.Await("the page says "+want, `document.body.innerText.includes('`+want+`')`)
	}
	secret := func() string {
		return browsertest.Eval[string](p, `document.querySelector('#result code').textContent`)
	}
	submit(p, "/sign-in/link", passwords, "Sign out")
	open(base+"/settings", "auroramesh init site-a")

	a.Stop()
	a.Init()
	a.Serve()
	open(base+"/settings", "off in the console")
	const invite = `(r => { r.open('POST', '/api/v1/federation/invitations', false);
		r.setRequestHeader('Content-Type', 'application/json'); r.send('{"site_id":"site-c"}'); return r.status })(new XMLHttpRequest)`
	if status := browsertest.Eval[int](p, invite); status != 409 {
		t.Errorf("an invitation without the setting returns %d", status)
	}
	a.Stop()
	a.Env = append(a.Env, "CONSOLE_MAY_INVITE=true")
	a.Serve()

	key := regexp.MustCompile(`amk_\w+`).FindString(a.Run("api-key", "create", "--name", "ops", "--scope", "admin"))
	open(base+"/sign-in?again=1&next=/settings", "Sign in")
	browsertest.Eval[bool](p, `!document.querySelector('form').remove()`) // leaves the form for a key
	submit(p, "/sign-in", `{key: '`+key+`'}`, "Invite a site")
	submit(p, "/settings/sites", `{site_id: 'site-b'}`, "not with an API key")
	p.Click("#result a")
	submit(p, "/sign-in", `{name: 'Ana', password: 'four quiet herons'}`, "Invite a site")
	submit(p, "/settings/sites", `{site_id: 'site-b', hosts: 'b.example:80'}`, "A host name")
	submit(p, "/settings/sites", `{hosts: 'b.example'}`, "auroramesh join")
	p.Accessible()
	b.Run(append(strings.Fields(secret())[1:], b.AddressFlags()...)...)
	b.Serve()
	a.api[0] = client(t, a.HTTPAddress, key)
	b.raise("from the new site")
	a.has(1)
	p.Expect("request to another host: http://" + b.HTTPAddress)
	open("http://"+b.HTTPAddress+"/settings/sites", "Enrolled")

	open(base+"/settings/people", "Add a person")
	submit(p, "/settings/people", `{name: 'ben'}`, "only to ben")
	link = secret()
	backup := a.backUp()
	open(base+"/sign-in?again=1&next=/settings", "Sign in")
	submit(p, "/sign-in", `{name: 'Ana', password: 'four quiet herons'}`, "Enrolled")
	submit(p, "/settings/sites/site-b/revoke", `{}`, "site-b is revoked")
	submit(p, "/settings/sites", `{site_id: 'site-b'}`, "--again")
	a.prints(`200 POST /settings/sites /settings/sites/site-b `, "audit")
	open(link, "Choose a password")
	submit(p, "/sign-in/link", passwords, "from the new site")

	a.Stop()
	a.Run("restore", backup)
	a.Serve()
	// The open page goes to the sign-in by itself, which would abort a navigation of the test.
	p.Await("the restore has ended the session", `document.body.innerText.includes('Your session has ended')`)
	open(link, "was used")
	a.prints(`ana admin password .* ben analyst needs a new link`, "people")
}
