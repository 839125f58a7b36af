//go:build linux

package released_test

import (
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// addPeopleAndValueOutputs adds the JSON output of the commands for people, and for the values of a case.
func (o observer) addPeopleAndValueOutputs() {
	id := o.change("cases open", "With values")
	o.change("cases add-value", id, "203.0.113.40", "wrong.example")
	o.change("cases remove-value", id, "wrong.example")
	o.change("cases watch", id)
	o.see("cases values", "cases", "values", id)
	o.do(nil, "cases close ORIGINS", "cases", "close", id, "--at-origins")
	o.do(nil, "gates set DRY", "gates", "set", "site-b", "--except-sources", "auto", "--dry-run")

	api := "--api-base=" + o.api[0]
	o.change("people add", "ben", "--role", "viewer", api)
	o.change("people role", "ben", "analyst", api)
	o.change("people reset", "ben", api)
	o.see("people list", "people", "list", api)
	o.change("people remove", "ben", "--yes", api)
}

// fillPeopleAndValues stores what version 0.4.0 has added at both sites: people, and a case with a value of its own.
func fillPeopleAndValues(t *testing.T, sites []*site) {
	t.Helper()
	ctx := t.Context()
	for _, s := range sites {
		must(s.api.AddPerson(ctx, "ana", "analyst"))(t)
		id := must(s.api.OpenCase(ctx, ask.NewCase{Title: "Values of " + s.id}))(t).ID
		must(s.api.AppendToCase(ctx, id, ask.CaseInput{
			Kind: federation.EntryNote, AddValues: []federation.CaseValue{{Value: "203.0.113.40"}},
		}))(t)
	}
}

func TestUpgradeKeepsPasswordsSessionsAndLinks(t *testing.T) {
	t.Parallel()
	forEachServingRelease(t, func(t *testing.T, r *release, released, current string) {
		if !r.atLeast("0.4.0") {
			return
		}
		const password = "seven green herons wait"
		s := serveSite(t, released, initSite(t, r, released))
		key := must(s.api.CreateKey(t.Context(), access.NewKey{Name: "test", Scopes: []access.Scope{access.Admin}}))(t)
		linkOf := func(name string) url.Values {
			link := must(url.Parse(must(s.api.AddPerson(t.Context(), name, "analyst"))(t).Path))(t)
			return url.Values{"token": link.Query()["token"], "password": {password}, "repeated": {password}}
		}
		used, unused := linkOf("ana"), linkOf("ben")
		s.env = append(s.env, "HTTP_AUTH=required")
		s.api = must(apiclient.New(s.api.Base(), apiclient.APIKey(key.Secret)))(t)
		s = s.restart(t, released)
		session := s.signIn(t, "/sign-in/link", used)

		s = s.restart(t, current)
		for name, browser := range map[string]*http.Client{
			"session":  session,
			"password": s.signIn(t, "/sign-in", url.Values{"name": {"ana"}, "password": {password}}),
			"link":     s.signIn(t, "/sign-in/link", unused),
		} {
			page, err := browser.Get(strings.TrimSuffix(s.api.Base(), "/") + "/alerts")
			if err != nil {
				t.Fatal(err)
			}
			if err := page.Body.Close(); err != nil || page.StatusCode != http.StatusOK {
				t.Errorf("with the %s, the queue answers %s, %v", name, page.Status, err)
			}
		}
	})
}

// signIn submits a form of the console. It returns a client that has the cookies and follows no redirects.
func (s *site) signIn(t *testing.T, path string, form url.Values) *http.Client {
	t.Helper()
	browser := &http.Client{
		Jar:           must(cookiejar.New(nil))(t),
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	answer, err := browser.PostForm(strings.TrimSuffix(s.api.Base(), "/")+path, form)
	if err != nil {
		t.Fatal(err)
	}
	if err := answer.Body.Close(); err != nil || answer.StatusCode != http.StatusSeeOther {
		t.Fatalf("POST %s: %s, %v", path, answer.Status, err)
	}
	return browser
}
