package console_test

import (
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/pquerna/otp/totp"

	"github.com/auroramesh/auroramesh/internal/testkit/browsertest"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/access"
)

func TestPersonChangesAccountAndWallStaysSignedInInBrowser(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	site, _ := guarded(t, nil)
	p := browsertest.Start(t).Open(t, site.API+"/settings/people", laptop)
	check := func(name, text string) {
		t.Helper()
		p.Await(name+" shows "+text, `document.readyState === 'complete' && `+textOf("body")+`.includes('`+text+`')`)
		fits(t, p)
		picture(t, p, "account-"+name)
	}
	browsertest.Eval[bool](p, fill(".with-key form", `{key: '`+key(t, site, access.Admin)+`'}`))
	p.Await("the form appears", `document.querySelector('#role')`)
	browsertest.Eval[bool](p, fill("form.form", `{name: 'shift lead', role: 'admin'}`))
	p.Await("the link appears", textOf("#result code"))
	p.Do(chromedp.Navigate(browsertest.Eval[string](p, textOf("#result code"))))
	browsertest.Eval[bool](p, fill("form", `{password: 'four quiet herons', repeated: 'four quiet herons'}`))
	p.Await("the person has signed in", textOf(".who")+`.includes('shift lead')`)
	p.Do(chromedp.Navigate(site.API + "/settings/keys"))
	browsertest.Eval[bool](p, fill("form.form", `{name: 'wall', scopes: 'viewer'}`))
	check("keys", "Save the key")
	wallKey := browsertest.Eval[string](p, textOf("#result code"))

	p.Click(`.who a[href="/account"]`)
	p.Do(chromedp.EmulateViewport(browsertest.Phone.Width, browsertest.Phone.Height))
	check("overview", "Add a second factor")
	p.Click(`a[href$="=password"]`)
	check("password", "New password again")
	browsertest.Eval[bool](p, fill("form", `{current: 'four quiet herons', password: 'five loud sparrows', repeated: 'five loud sparrows'}`))
	check("changed", "Your password is changed")
	p.Click(`a[href$="=factor"]`)
	check("factor", "Code from the new app")
	code, err := totp.GenerateCode(browsertest.Eval[string](p, textOf("#factor")), time.Now())
	if err != nil {
		t.Fatal(err)
	}
	browsertest.Eval[bool](p, fill("form", `{current: 'five loud sparrows', code: '`+code+`'}`))
	check("with-factor", "Remove the second factor")

	p.Expect("405")
	p.Do(chromedp.Navigate(site.API + "/account/password"))
	check("no-page", "Back to the start page")

	p.Do(chromedp.Navigate(site.API + "/sign-in?again=1&next=/wall"))
	p.Click("[name=stay]")
	check("wall", "Stay signed in")
	browsertest.Eval[bool](p, fill(".with-key form", `{key: '`+wallKey+`'}`))
	p.Await("the wall opens", `location.pathname === '/wall'`)
}
