package gateway_test

import (
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/functions/gateway"
	"github.com/auroramesh/auroramesh/internal/admin/oidc"
	"github.com/auroramesh/auroramesh/internal/admin/oidc/oidctest"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
)

const callback = "http://127.0.0.1:1/sign-in/callback" // nothing listens there; the tests send the request themselves

// newSiteWithIssuer starts a site where people sign in at an OIDC issuer.
func newSiteWithIssuer(t *testing.T) (*guarded, *oidctest.Issuer) {
	t.Helper()
	at := func() time.Time { return noon }
	issuer := oidctest.Start(t, at)
	v := oidc.New(oidc.Config{Issuer: issuer.URL, Audience: oidctest.Audience, ScopePrefix: oidctest.Prefix,
		Client: issuer.Client(), Now: at})
	g := newGuardedSite(t, func(c *gateway.Config) {
		c.Tokens, c.SignIn = v, &oidc.Client{Verifier: v, ID: oidctest.ClientID, Secret: oidctest.Secret, Redirect: callback}
	})
	answers(t, g.site, ask.OpenIssuerSession, func(r ask.IssuerSession) (ask.Session, error) {
		g.mu.Lock()
		defer g.mu.Unlock()
		s := ask.Session{Secret: access.NewSession(), Until: g.at.Add(time.Hour), Principal: r.Principal}
		s.Principal.Kind = access.KindSession
		g.open[access.Hash(s.Secret)] = access.Key{ID: r.Principal.ID, Name: r.Principal.Name, Scopes: r.Principal.Scopes}
		return s, nil
	})
	return g, issuer
}

// begin starts a sign-in at the issuer. It returns the cookie of the sign-in and the URL to which the issuer redirects.
func (g *guarded) begin(t *testing.T, issuer *oidctest.Issuer, next string) (cookie string, back *url.URL) {
	t.Helper()
	return visitIssuer(t, issuer, g.do(t, "GET", "/sign-in/begin?next="+url.QueryEscape(next), ""))
}

// visitIssuer follows the response that starts a sign-in.
func visitIssuer(t *testing.T, issuer *oidctest.Issuer, r response) (cookie string, back *url.URL) {
	t.Helper()
	c := cookieOf(t, r)
	if r.status != 303 || !strings.HasPrefix(r.header.Get("Location"), issuer.URL+"/authorize?") || !c.HttpOnly ||
		c.SameSite != http.SameSiteLaxMode || c.MaxAge != 600 {
		t.Fatalf("starting: %d to %q with %v", r.status, r.header.Get("Location"), c)
	}
	client := *issuer.Client()
	client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	res, err := client.Get(r.header.Get("Location"))
	if err != nil {
		t.Fatal(err)
	}
	if err := res.Body.Close(); err != nil {
		t.Fatal(err)
	}
	if back, err = res.Location(); err != nil {
		t.Fatal(err)
	}
	return c.Name + "=" + c.Value, back
}

func TestSignInAtIssuerOpensSessionWithGrantedScopes(t *testing.T) {
	g, issuer := newSiteWithIssuer(t)
	if r := g.do(t, "GET", "/sign-in?next=%2Falerts", ""); !strings.Contains(string(r.body), `href="/sign-in/begin?next=%2Falerts"`) {
		t.Errorf("the page does not link to the issuer: %s", r.body)
	}
	cookie, back := g.begin(t, issuer, "/alerts?q=a&b=c")
	r := g.do(t, "GET", back.RequestURI(), "", "Cookie", cookie)
	if r.status != 200 || !strings.Contains(string(r.body), `content="0; url=/alerts?q=a&amp;b=c"`) {
		t.Fatalf("back from the issuer: %d %s", r.status, r.body)
	}
	var session, expired *http.Cookie
	for _, c := range (&http.Response{Header: r.header}).Cookies() {
		if c.MaxAge < 0 {
			expired = c
		} else {
			session = c
		}
	}
	if session == nil || expired == nil || !session.HttpOnly || session.SameSite != http.SameSiteStrictMode ||
		!strings.HasPrefix(cookie, expired.Name+"=") {
		t.Fatalf("cookies: %v", r.header["Set-Cookie"])
	}
	in := []string{"Cookie", session.Name + "=" + session.Value}
	me := decode[access.Principal](t, g.do(t, "GET", "/api/v1/access/me", "", in...))
	if me.Kind != access.KindSession || me.ID != "u-17" || me.Name != "r.haas" {
		t.Errorf("principal: %+v", me)
	}
	for path, want := range map[string]int{"/api/v1/alerts": 200, "/api/v1/sites": 200, "/api/v1/access/keys": 403} {
		if r := g.do(t, "GET", path, "", in...); r.status != want {
			t.Errorf("%s: %d, want %d", path, r.status, want)
		}
	}
	if got := g.audited(); len(got) != 1 || !strings.HasPrefix(got[0], "session GET /sign-in/callback 200") {
		t.Errorf("audit log: %v", got)
	}
	g.do(t, "POST", "/sign-out", "", in...)
	if r := g.do(t, "GET", "/api/v1/alerts", "", in...); r.status != 401 {
		t.Errorf("after signing out: %d", r.status)
	}
}

func TestInvalidSignInAtIssuerIsRejected(t *testing.T) {
	g, issuer := newSiteWithIssuer(t)
	rejected := func(name, uri, want string, headers ...string) {
		t.Helper()
		g.advance(time.Second) // because of the rate limit
		r := g.do(t, "GET", uri, "", headers...)
		if r.status != 401 || strings.Contains(strings.Join(r.header["Set-Cookie"], " "), "auroramesh_session") ||
			!strings.Contains(string(r.body), want) {
			t.Errorf("%s: %d %v %s", name, r.status, r.header["Set-Cookie"], r.body)
		}
	}
	cookie, back := g.begin(t, issuer, "/")
	rejected("in another browser", back.RequestURI(), "not started in this browser")
	rejected("with an invalid cookie", back.RequestURI(), "not started in this browser", "Cookie", "auroramesh_sign_in=e30")
	_, otherBack := g.begin(t, issuer, "/")
	rejected("with the state of another sign-in", otherBack.RequestURI(), "not started in this browser", "Cookie", cookie)
	q := back.Query()
	q.Set("code", otherBack.Query().Get("code"))
	rejected("with the code of another sign-in", "/sign-in/callback?"+q.Encode(), "invalid code", "Cookie", cookie)
	q.Set("error", "access_denied")
	rejected("that the issuer rejects", "/sign-in/callback?"+q.Encode(), "access_denied", "Cookie", cookie)

	for name, change := range map[string]func(map[string]any){
		"with an ID token for another sign-in": func(c map[string]any) { c["nonce"] = "another" },
		"with an ID token for another client":  func(c map[string]any) { c["aud"] = "another" },
		"with the access token of another one": func(c map[string]any) { c["at_hash"] = "77QmUPtjPfzWtF2AnpK9RQ" },
		"with an ID token that has expired":    func(c map[string]any) { c["exp"] = noon.Add(-time.Hour).Unix() },
	} {
		issuer.Change(change)
		cookie, back := g.begin(t, issuer, "/")
		rejected(name, back.RequestURI(), "Signing in failed", "Cookie", cookie)
	}
	issuer.Change(nil)
	issuer.Give("openid profile")
	cookie, back = g.begin(t, issuer, "/")
	rejected("without any scope", back.RequestURI(), "none of the scopes", "Cookie", cookie)

	issuer.Give("soc/alerts:read")
	cookie, back = g.begin(t, issuer, "/")
	if r := g.do(t, "GET", back.RequestURI(), "", "Cookie", cookie); r.status != 200 {
		t.Fatalf("valid sign-in: %d", r.status)
	}
	rejected("a second time", back.RequestURI(), "invalid code", "Cookie", cookie)
}

func TestSignInFailsWithoutReachableIssuer(t *testing.T) {
	g := newGuardedSite(t)
	if r := g.do(t, "GET", "/sign-in/begin", ""); r.status != 303 || r.header.Get("Location") != "/sign-in" {
		t.Errorf("without an issuer: %d to %q", r.status, r.header.Get("Location"))
	}
	if r := g.do(t, "GET", "/sign-in/callback?code=a&state=", ""); r.status != 303 || r.header.Get("Set-Cookie") != "" {
		t.Errorf("callback without an issuer: %d", r.status)
	}
	g, issuer := newSiteWithIssuer(t)
	issuer.Close()
	if r := g.do(t, "GET", "/sign-in/begin?next=/alerts", ""); r.status != 503 ||
		!strings.Contains(string(r.body), "Signing in at your organisation is not possible") ||
		!strings.Contains(string(r.body), `value="/alerts"`) {
		t.Errorf("with an unreachable issuer: %d %s", r.status, r.body)
	}
}

func TestSignInAtIssuerIsRecentOnlyIfIssuerSaysSo(t *testing.T) {
	issuer := oidctest.Start(t, time.Now)
	s := startPeopleSite(t, func(c *settings.Settings) {
		c.OIDCIssuer, c.OIDCClient, c.OIDCSecret, c.OIDCRedirect = issuer.ID, oidctest.ClientID, oidctest.Secret, callback
		c.MayInvite, c.OIDCRoles = true, "sub: u-17=admin"
	})
	s.get(t, "", "/sign-in?again=1").is(t, 200, "/sign-in/begin?next=%2F&amp;again=1")
	now := time.Now().Unix()
	for _, c := range []struct {
		query    string
		authTime any
		want     int
	}{
		{"", nil, 403}, {"", "today", 403}, {"", now - 600, 403}, {"", now + 3600, 403},
		{"?again=1", nil, 401}, {"?again=1", now - 600, 401}, {"?again=1", now, 201},
	} {
		s.advance(time.Second) // because of the rate limit
		issuer.Change(func(claims map[string]any) { claims["auth_time"] = c.authTime })
		r := s.get(t, "", "/sign-in/begin"+c.query)
		to := r.header.Get("Location")
		if asks := strings.Contains(to, "prompt=login") && strings.Contains(to, "max_age=0"); asks != (c.query != "") {
			t.Errorf("%+v redirects to %s", c, to)
		}
		cookie, back := visitIssuer(t, issuer, r)
		if r = s.get(t, cookie, back.RequestURI()); c.want == 401 {
			r.is(t, 401, "auth_time")
			continue
		}
		session, _, _ := strings.Cut(r.is(t, 200).header["Set-Cookie"][1], ";")
		s.do(t, "POST", "/api/v1/access/people", `{"name":"eve","role":"admin"}`, "Cookie", session).is(t, c.want)
	}
}
