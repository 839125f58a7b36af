package console_test

import (
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/pquerna/otp/totp"

	"github.com/auroramesh/auroramesh/internal/testkit/browsertest"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestPersonUsesLinkAndSettingsInBrowser(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	s := start(t)
	site, _ := guarded(t, nil)
	p := s.browser.Open(t, site.API+"/settings/people", browsertest.Desk)
	check := func(name, text string) {
		t.Helper()
		p.Await(name+" shows "+text, `document.readyState === 'complete' && `+textOf("main")+`.includes('`+text+`')`)
		p.Do(chromedp.EmulateViewport(browsertest.Phone.Width, browsertest.Phone.Height))
		fits(t, p)
		picture(t, p, "settings-"+name+"-phone")
		p.Do(chromedp.EmulateViewport(browsertest.Desk.Width, browsertest.Desk.Height))
		p.Scheme("light")
		picture(t, p, "settings-"+name)
	}
	check("sign-in", "Password")
	browsertest.Eval[bool](p, fill(".with-key form", `{key: '`+key(t, site, access.Admin)+`'}`))
	p.Await("the form appears", `document.querySelector('#role')`)
	browsertest.Eval[bool](p, fill("form.form", `{name: 'Ana Ruiz', role: 'admin'}`))
	check("people", "only to Ana Ruiz")
	p.Click("#result button")
	p.Do(chromedp.Navigate(browsertest.Eval[string](p, `getSelection().toString()`)))
	check("link", "Choose a password")
	code, err := totp.GenerateCode(browsertest.Eval[string](p, textOf("#factor")), time.Now())
	if err != nil {
		t.Fatal(err)
	}
	browsertest.Eval[bool](p, fill("form", `{password: 'four quiet herons', repeated: 'four quiet herons', code: '`+code+`'}`))
	p.Await("the person sees the menu", textOf(".who")+`.includes('Ana Ruiz') && `+
		textOf(".nav")+`.split(/\s+/).join(' ').trim() === 'Alerts My work Cases Search Indicators Mesh Settings'`)
	for name, text := range map[string]string{"keys": "Revoke", "audit": "/sign-in/link", "notifications": "NOTIFY_FILE"} {
		p.Do(chromedp.Navigate(site.API + "/settings/" + name))
		check(name, text)
	}
	p.Close()

	raise(t, s.a, "Beacon to a rare address", federation.High)
	p = s.browser.Open(t, s.Sites[0].API+"/settings/sharing", browsertest.Desk)
	p.Click(`a[href$="/site-b/outbound"]`)
	p.Await("the form appears", `document.querySelector('[name=preview]') && (document.querySelector('#min_severity').value = 'critical')`)
	p.Click("[name=preview]")
	check("gate", "admits 1, and the new one 0")
	p.Click("#preview button")
	p.Await("the list opens", `location.pathname === '/settings/sharing'`)
	check("sharing", "Critical")
}
