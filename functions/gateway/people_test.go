package gateway_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pquerna/otp/totp"

	app "github.com/auroramesh/auroramesh/app/site"
	"github.com/auroramesh/auroramesh/internal/admin/people"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/store/accessdb"
	"github.com/auroramesh/auroramesh/shared/access"
)

const password = "four quiet herons"

// peopleSite is a real site whose clock a test can advance. It trusts the address that a request names.
type peopleSite struct {
	realSite
	ahead, requests atomic.Int64
}

func startPeopleSite(t *testing.T, change ...func(*settings.Settings)) *peopleSite {
	t.Helper()
	s := new(peopleSite)
	s.realSite = startRealSite(t, func(c *app.Config) {
		c.Now, c.Settings.HTTPProxies = s.now, "127.0.0.1"
		for _, f := range change {
			f(&c.Settings)
		}
	})
	return s
}

func (s *peopleSite) now() time.Time          { return time.Now().Add(time.Duration(s.ahead.Load())) }
func (s *peopleSite) advance(d time.Duration) { s.ahead.Add(int64(d)) }

// post sends a form from a new address. fields are names and values.
func (s *peopleSite) post(t *testing.T, session, path string, fields ...string) response {
	t.Helper()
	form, n := url.Values{}, s.requests.Add(1)
	for pair := range slices.Chunk(fields, 2) {
		form.Add(pair[0], pair[1])
	}
	return s.do(t, "POST", path, form.Encode(), "Content-Type", "application/x-www-form-urlencoded", "Cookie", session,
		"X-Forwarded-For", fmt.Sprintf("10.0.%d.%d", n/256, n%256))
}

func (s *peopleSite) get(t *testing.T, session, path string) response {
	t.Helper()
	return s.do(t, "GET", path, "", "Cookie", session)
}

func (s *peopleSite) link(t *testing.T, name string, r access.Role) string {
	t.Helper()
	link, err := s.store.AddPerson(t.Context(), access.NewAccount{Name: name, Role: r}, s.now())
	if err != nil {
		t.Fatal(err)
	}
	return link.Path
}

func (s *peopleSite) use(t *testing.T, link string, fields ...string) response {
	t.Helper()
	path, token, _ := strings.Cut(link, "?token=")
	return s.post(t, "", path, append(fields, "token", token, "password", password, "repeated", password)...)
}

// person adds a person and returns the cookie of their session.
func (s *peopleSite) person(t *testing.T, name string, r access.Role) string {
	t.Helper()
	return s.use(t, s.link(t, name, r)).session(t)
}

func (s *peopleSite) signIn(t *testing.T, name, password, code string) response {
	t.Helper()
	return s.post(t, "", "/sign-in", "name", name, "password", password, "code", code)
}

func (r response) session(t *testing.T) string {
	t.Helper()
	c := cookieOf(t, r.is(t, 303))
	return c.Name + "=" + c.Value
}

// is fails the test unless the response has the status and contains the texts.
func (r response) is(t *testing.T, status int, texts ...string) response {
	t.Helper()
	if r.status != status || slices.ContainsFunc(texts, func(s string) bool { return !strings.Contains(string(r.body), s) }) {
		t.Fatalf("got %d, want %d with %q: %s", r.status, status, texts, r.body)
	}
	return r
}

func TestLinkWorksOnceAndExpires(t *testing.T) {
	s := startPeopleSite(t)
	link, late := s.link(t, "Zoë", access.RoleAnalyst), s.link(t, "ben", access.RoleViewer)
	s.get(t, "", link).is(t, 200, "Zoë")
	s.signIn(t, "Zoë", "", "").is(t, 401)
	s.use(t, link, "password", "short", "repeated", "short").is(t, 422, "12 to 256")
	s.use(t, link, "repeated", "another password").is(t, 422, "same password")
	session := s.use(t, link).session(t)
	s.get(t, session, "/api/v1/access/me").is(t, 200, "Zoë", "alerts:write")
	s.use(t, link).is(t, 404, "was used")
	s.post(t, session, "/sign-out").is(t, 303)
	s.get(t, session, "/api/v1/access/me").is(t, 401)
	replaced := s.signIn(t, "ZOË", password, "").session(t)
	session = s.post(t, replaced, "/sign-in", "name", "zoë", "password", password).session(t)
	s.get(t, replaced, "/api/v1/access/me").is(t, 401)

	s.advance(people.LinkLifetime)
	s.use(t, late).is(t, 404, "has expired")
	s.get(t, session, "/api/v1/access/me").is(t, 401)
}

func TestDemandedSecondFactorAcceptsEachCodeOnce(t *testing.T) {
	s := startPeopleSite(t, func(c *settings.Settings) { c.SecondFactor = true })
	link, factor := s.link(t, "ana", access.RoleAdmin), people.NewFactor()
	nextCode := func() string {
		s.advance(30 * time.Second)
		code, err := totp.GenerateCode(factor, s.now())
		if err != nil {
			t.Fatal(err)
		}
		return code
	}
	s.use(t, link, "factor", factor).is(t, 422, "demands a second factor")
	code := nextCode()
	s.use(t, link, "factor", factor, "code", code).session(t)
	s.signIn(t, "ana", password, code).is(t, 401)
	code = nextCode()
	s.signIn(t, "ana", password, "").is(t, 401)
	s.signIn(t, "ana", "wrong", code).is(t, 401)
	s.signIn(t, "ana", password, code).session(t)
	s.signIn(t, "ana", password, code).is(t, 401)

	// Ben has chosen his password before the site demanded a second factor.
	_, token, _ := strings.Cut(s.link(t, "ben", access.RoleViewer), "=")
	if err := s.store.UseLink(t.Context(), access.Hash(token), people.Credentials{PasswordHash: people.HashPassword(password)},
		accessdb.NewSession{Hash: access.Hash("old"), At: s.now(), Until: s.now().Add(time.Hour)}); err != nil {
		t.Fatal(err)
	}
	s.get(t, "auroramesh_session=old", "/api/v1/access/me").is(t, 401)
	s.signIn(t, "ben", password, "").is(t, 401, "requires a second factor")
}

func TestRemovalResetAndLowerRoleEndSessions(t *testing.T) {
	s := startPeopleSite(t)
	root := s.person(t, "root", access.RoleAdmin)
	for name, c := range map[string]struct {
		method, path, body string
		session, signIn    int
	}{
		"removed": {"DELETE", "", "", 401, 401}, "reset": {"POST", "/reset", "", 401, 401},
		"lowered": {"PATCH", "", `{"role":"viewer"}`, 401, 303}, "unchanged": {"PATCH", "", `{"role":"analyst"}`, 200, 303},
	} {
		session := s.person(t, name, access.RoleAnalyst)
		s.get(t, session, "/api/v1/alerts").is(t, 200)
		s.do(t, c.method, "/api/v1/access/people/"+name+c.path, c.body, "Cookie", root).is(t, 200)
		s.get(t, session, "/api/v1/alerts").is(t, c.session)
		s.signIn(t, name, password, "").is(t, c.signIn)
	}
	s.do(t, "DELETE", "/api/v1/access/people/root", "", "Cookie", root).is(t, 409, "last administrator")
	s.do(t, "PATCH", "/api/v1/access/people/root", `{"role":"analyst"}`, "Cookie", root).is(t, 409)
	s.do(t, "POST", "/api/v1/access/people", `{"name":"ROOT","role":"viewer"}`, "Cookie", root).is(t, 409)
}

func TestThousandWrongPasswordsGetTenChecksAndLockNobodyOut(t *testing.T) {
	s := startPeopleSite(t)
	root := s.person(t, "root", access.RoleAdmin)
	s.person(t, "ben", access.RoleViewer)
	var checked atomic.Int64
	var clients sync.WaitGroup
	for range 8 {
		clients.Go(func() {
			for i := range 125 {
				if r := s.signIn(t, "root", "wrong "+strconv.Itoa(i), ""); r.status == 401 {
					checked.Add(1)
				} else if r.status != 429 {
					t.Errorf("a wrong password returns %d", r.status)
				}
				if i%25 == 0 && s.get(t, root, "/api/v1/access/people").status != 200 {
					t.Error("the function access does not answer during the attempts")
				}
			}
		})
	}
	clients.Wait()
	audited := strings.Count(string(s.get(t, root, "/api/v1/access/audit").body), `"result":401`)
	if checked.Load() != 10 || audited != 10 {
		t.Errorf("%d passwords were checked and %d audited, want 10", checked.Load(), audited)
	}
	s.signIn(t, "root", password, "").is(t, 429)
	s.signIn(t, "ben", password, "").session(t)
	known, unknown := s.signIn(t, "ben", "wrong", ""), s.signIn(t, "bea", "wrong", "").is(t, 401)
	if strings.Replace(string(known.body), `"ben"`, `"bea"`, 1) != string(unknown.body) {
		t.Errorf("the responses reveal which name exists:\n%s\n%s", known.body, unknown.body)
	}
	link, err := s.store.ResetPerson(t.Context(), "root", s.now()) // as the command does
	if err != nil {
		t.Fatal(err)
	}
	s.use(t, link.Path).session(t)
	s.signIn(t, "root", password, "").session(t)
}

func TestPeopleSignInWhileIdentityProviderIsUnreachable(t *testing.T) {
	provider := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	defer provider.Close()
	s := startPeopleSite(t, func(c *settings.Settings) {
		c.OIDCIssuer, c.OIDCAudience, c.OIDCClient, c.OIDCRedirect = provider.URL, "site", "site", provider.URL+"/sign-in/callback"
	})
	s.person(t, "ana", access.RoleAnalyst)
	s.get(t, "", "/sign-in/begin").is(t, 503, `name="password"`)
	s.get(t, s.signIn(t, "ana", password, "").session(t), "/alerts").is(t, 200)
}

func TestOnlyRecentSignInMakesAdministratorWhoMayInvite(t *testing.T) {
	s := startPeopleSite(t, func(c *settings.Settings) { c.MayInvite = true })
	const path = "/api/v1/access/people"
	old := s.person(t, "root", access.RoleAdmin)
	s.advance(people.RecentSignIn)
	s.do(t, "POST", path, `{"name":"ben","role":"analyst"}`, "Cookie", old).is(t, 201)
	for _, session := range []string{old, s.post(t, "", "/sign-in", "key", s.key(t, access.Admin)).session(t)} {
		s.do(t, "POST", path, `{"name":"eve","role":"admin"}`, "Cookie", session).is(t, 403, "sign in again")
		s.do(t, "PATCH", path+"/ben", `{"role":"admin"}`, "Cookie", session).is(t, 403)
		s.do(t, "POST", path+"/root/reset", "", "Cookie", session).is(t, 403)
	}
	s.do(t, "PATCH", path+"/ben", `{"role":"admin"}`, "Cookie", s.signIn(t, "root", password, "").session(t)).is(t, 200)
}

func TestConsoleAssignsOnlyToPeopleOfSite(t *testing.T) {
	s := startPeopleSite(t)
	ben, key := s.person(t, "ben", access.RoleAnalyst), s.key(t, access.Admin)
	link := s.link(t, "Zoë", access.RoleAnalyst)
	create := func(path, body string) string {
		return decode[struct{ ID string }](t, s.do(t, "POST", path, body, "X-API-Key", key).is(t, 201)).ID
	}
	alert := create("/api/v1/alerts", `{"title":"Beacon","severity":"high","source":"edr"}`)
	c := create("/api/v1/cases", `{"title":"Intrusion"}`)
	create("/api/v1/cases/"+c+"/timeline", `{"kind":"task","task":{"text":"Block it","person":"ZOË"}}`)
	s.get(t, ben, "/alerts/people").is(t, 200, `"Zoë"`)
	s.post(t, ben, "/alerts/timeline", "id", alert, "assign", "1", "colleague", "anna").is(t, 422, "ben, Zoë")
	s.post(t, ben, "/cases/"+c+"/edit", "assignee", "anna", "was_assignee", "").is(t, 422, "ben, Zoë")
	s.post(t, ben, "/alerts/timeline", "id", alert, "assign", "1", "colleague", "zoë")
	s.get(t, ben, "/api/v1/alerts/"+alert+"/timeline").is(t, 200, `"person":"Zoë"`)
	s.get(t, s.use(t, link).session(t), "/work").is(t, 200, "Beacon", "Block it")
	s.get(t, ben, "/api/v1/cases/"+c).is(t, 200, `"own_person":true`)
	s.post(t, ben, "/cases/"+c+"/edit", "assignee", "ben@nowhere", "was_assignee", "").is(t, 422, "NAME@SITE")
	s.post(t, ben, "/cases/"+c+"/edit", "assignee", "ben@site-a", "was_assignee", "").is(t, 303)
	s.get(t, ben, "/work").is(t, 200, "Intrusion")
}
