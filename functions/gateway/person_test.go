package gateway_test

import (
	"html"
	"net/http"
	"net/url"
	"strings"
	"testing"
)

func TestNameIsAskedOnceWithoutSignIn(t *testing.T) {
	s := newWholeSite(t)
	opened := []string{"Sec-Fetch-Dest", "document", "Sec-Fetch-Site", "none"}
	r := s.do(t, "GET", "/alerts?severity=high", "", opened...)
	if r.status != 303 || r.header.Get("Location") != "/person?next=%2Falerts%3Fseverity%3Dhigh" {
		t.Fatalf("first visit: %d, to %q", r.status, r.header.Get("Location"))
	}
	if r := s.do(t, "GET", "/", "", "Sec-Fetch-Dest", "document", "Sec-Fetch-Site", "same-origin"); r.status != 200 {
		t.Errorf("a link within the console: %d, want the page even without cookies", r.status)
	}
	if r := s.do(t, "GET", "/", ""); r.status != 200 {
		t.Errorf("a client that is no browser: %d", r.status)
	}
	if r := s.do(t, "GET", "/mesh", "", opened...); r.status != 200 {
		t.Errorf("the map: %d, want the page", r.status)
	}
	enter := func(name, next string) response {
		t.Helper()
		return s.do(t, "POST", "/person", url.Values{"name": {name}, "next": {next}}.Encode(), "Content-Type", form)
	}
	const name = "Zoë + Ana; 50 %"
	r = enter("  "+name+" ", "/alerts")
	c := cookieOf(t, r)
	if r.status != 303 || r.header.Get("Location") != "/alerts" || c.Name != "aurora-person" ||
		c.Value != "Zo%C3%AB%20%2B%20Ana%3B%2050%20%25" || !c.HttpOnly || c.SameSite != http.SameSiteLaxMode || c.MaxAge < 1e7 {
		t.Errorf("a name: %d, to %q, cookie %v", r.status, r.header.Get("Location"), c)
	}
	r = s.do(t, "GET", "/", "", append(opened, "Cookie", c.Name+"="+c.Value)...)
	if r.status != 200 || !strings.Contains(html.UnescapeString(string(r.body)), name+"</bdi>") ||
		!strings.Contains(string(r.body), "not verified") {
		t.Errorf("the next visit: %d %s", r.status, r.body)
	}
	c = cookieOf(t, enter("", "//evil.example"))
	if r := s.do(t, "GET", "/", "", append(opened, "Cookie", c.Name+"="+c.Value)...); r.status != 200 || c.Value != "" {
		t.Errorf("without a name: %d, cookie %v", r.status, c)
	}
	for _, bad := range []string{strings.Repeat("ä", 101), "a\u202eb", "a\nb", "\xff"} {
		if r := enter(bad, "/"); r.status != 422 || r.header.Get("Set-Cookie") != "" {
			t.Errorf("%q: %d, cookie %q", bad, r.status, r.header.Get("Set-Cookie"))
		}
		r := s.do(t, "GET", "/", "", append(opened, "Cookie", "aurora-person="+url.PathEscape(bad))...)
		if r.status != 200 || strings.Contains(string(r.body), "not verified") {
			t.Errorf("a cookie with %q is shown: %d", bad, r.status)
		}
	}
	if r := enter(strings.Repeat("ä", 100), "/"); r.status != 303 {
		t.Errorf("a name of 100 characters: %d", r.status)
	}
}

func TestNameIsNotAskedWithSignIn(t *testing.T) {
	g := newGuardedSite(t)
	if r := g.do(t, "GET", "/person", ""); r.status != 303 || r.header.Get("Location") != "/" {
		t.Errorf("the page: %d, to %q", r.status, r.header.Get("Location"))
	}
	if r := g.do(t, "POST", "/person", "name=x", "Content-Type", form); r.status != 303 || r.header.Get("Set-Cookie") != "" {
		t.Errorf("a name: %d, cookie %q", r.status, r.header.Get("Set-Cookie"))
	}
}
