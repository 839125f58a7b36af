package console_test

import (
	"context"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/auroramesh/auroramesh/app/demo"
	"github.com/auroramesh/auroramesh/internal/admin/oidc/oidctest"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/testkit/browsertest"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/testlog"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// key creates an API key with the command.
func key(t *testing.T, s *demo.Site, scopes ...access.Scope) string {
	t.Helper()
	st, err := store.Open(t.Context(), s.Settings.DatabaseURL)
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := st.Close(); err != nil {
			t.Error(err)
		}
	}()
	made, err := access.Make(access.NewKey{Name: "analyst", Scopes: scopes}, "test", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	if err := st.CreateKey(t.Context(), made.Key, access.Hash(made.Secret)); err != nil {
		t.Fatal(err)
	}
	return made.Secret
}

// guarded starts a site with authentication.
func guarded(t *testing.T, change func(*settings.Settings)) (site *demo.Site, stop func()) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), natstest.Limit)
	defer cancel()
	d, err := demo.Start(ctx, demo.Options{Sites: 1, DataDir: t.TempDir(), Version: "0.0.1",
		Log: testlog.Logger(t, "sites"),
		Configure: func(_ int, s *settings.Settings) {
			s.HTTPAuth = string(access.Required)
			if change != nil {
				change(s)
			}
		}})
	if err != nil {
		t.Fatal(err)
	}
	stop = sync.OnceFunc(func() {
		ctx, cancel := context.WithTimeout(context.Background(), natstest.Limit)
		defer cancel()
		if err := d.Stop(ctx); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(stop)
	return d.Sites[0], stop
}

func TestOIDCSignInOpensRequestedPage(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	browser := browsertest.Start(t)
	issuer := oidctest.Start(t, time.Now)
	listener, err := net.Listen("tcp", "127.0.0.1:0") // the issuer needs the redirect URL before the site starts
	if err != nil {
		t.Fatal(err)
	}
	at := listener.Addr().String()
	if err := listener.Close(); err != nil {
		t.Fatal(err)
	}
	site, _ := guarded(t, func(s *settings.Settings) {
		s.HTTPListen, s.OIDCIssuer, s.OIDCAudience, s.OIDCPrefix = at, issuer.URL, oidctest.Audience, oidctest.Prefix
		s.OIDCClient, s.OIDCSecret, s.OIDCRedirect = oidctest.ClientID, oidctest.Secret, "http://"+at+"/sign-in/callback"
	})
	p := browser.Open(t, site.API+"/deliveries", browsertest.Desk)
	p.Expect("request to another host: " + issuer.URL)
	p.Await("the page links to the issuer", `location.pathname === '/sign-in' &&
		document.querySelector('a[href^="/sign-in/begin"]')`)
	p.Accessible()
	p.Click(`a[href^="/sign-in/begin"]`)
	p.Await("the requested page shows the name of the user",
		`location.pathname === '/deliveries' && document.querySelector('.who .name')?.textContent.trim() === 'r.haas' &&
			document.body.classList.contains('live')`)
	if cookies := browsertest.Eval[string](p, `document.cookie`); strings.Contains(cookies, "session") {
		t.Errorf("scripts can read the cookie of the session: %s", cookies)
	}
	p.Click(".who form button")
	p.Await("the user is signed out", `location.pathname === '/sign-in' && !document.querySelector('.who .name')`)
	p.Do(chromedp.Navigate(site.API + "/alerts"))
	p.Await("the sign-in page stays open", `location.pathname === '/sign-in'`)
}

func TestReadOnlyKeyOpensConsoleWithoutActions(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	browser := browsertest.Start(t)
	site, stop := guarded(t, func(s *settings.Settings) { // its peers exist only in the database
		s.Enabled, s.DegradedSeconds, s.DownSeconds = false, 3600, 7200
	})
	writer, err := apiclient.New(site.API, apiclient.APIKey(key(t, site, access.AlertsWrite)))
	if err != nil {
		t.Fatal(err)
	}
	id := raise(t, writer, "For reading only", federation.High).ID
	crowd(t, site, 2)

	p := browser.Open(t, site.API+"/", browsertest.Desk)
	p.Await("the sign-in page opens", `location.pathname === '/sign-in' &&
		document.querySelector('input[type=password]')`)
	p.Accessible()
	p.Click(".with-key summary")
	p.Do(chromedp.SendKeys(chromedp.CSS("#key"), key(t, site, access.AlertsRead)+"\r"))
	p.Await("the queue opens",
		`location.pathname === '/alerts' && `+rows+`[0]?.textContent.includes('For reading only')`)
	p.Await("the page names the outage, without a link or the next step",
		`document.querySelector('#away a:not([href])')?.textContent.includes('B is stopped') &&
			!document.querySelector('#away').innerHTML.includes('auroramesh')`)
	if browsertest.Eval[bool](p, `!!document.querySelector('#live input[type=checkbox], #bulk, nav a[href="/mesh"], nav a[href="/deliveries"]')`) {
		t.Errorf("the page shows actions that the key does not permit:\n%s", p.Text())
	}
	p.Accessible()
	p.Do(chromedp.Navigate(site.API + "/alerts/" + id))
	p.Await("the alert is shown without actions",
		`document.querySelector('h1')?.textContent === 'For reading only' && !document.querySelector('button[name=status]')`)

	p.Expect("403") // the browser logs rejected requests
	p.Do(chromedp.Navigate(site.API + "/matrix"))
	p.Await("the page names the missing scope",
		`document.querySelector('.problem')?.textContent.includes('sites:read')`)

	p.Do(chromedp.Navigate(site.API + "/alerts"))
	p.Await("the page is live", `document.body.classList.contains('live')`)
	p.Expect("ERR_")
	stop()
	p.Await("the page is marked as outdated", `document.body.classList.contains('stale') &&
		!document.querySelector('#banner').hidden &&
		document.querySelector('#banner').textContent.includes('shows the state at')`)
}
