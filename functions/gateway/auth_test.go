package gateway_test

import (
	"bufio"
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/functions/gateway"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// guarded is a site that requires authentication. Its fake access function knows the keys that the test creates.
type guarded struct {
	*site
	mu    sync.Mutex
	at    time.Time
	keys  map[string]access.Key // by the hash of the secret
	open  map[string]access.Key // the sessions, by the hash of the secret
	asked int                   // number of key checks
}

func (g *guarded) now() time.Time {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.at
}

func (g *guarded) advance(d time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.at = g.at.Add(d)
}

// key creates a key with these scopes and returns its secret.
func (g *guarded) key(t *testing.T, scopes ...access.Scope) string {
	t.Helper()
	made, err := access.Make(access.NewKey{Name: "test", Scopes: scopes}, "test", noon)
	if err != nil {
		t.Fatal(err)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.keys[access.Hash(made.Secret)] = made.Key
	return made.Secret
}

func (g *guarded) revokeAll() {
	g.mu.Lock()
	defer g.mu.Unlock()
	clear(g.keys)
}

func (g *guarded) timesAsked() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.asked
}

// newGuardedSite starts a site with all functions and a gateway that requires authentication.
func newGuardedSite(t *testing.T, change ...func(*gateway.Config)) *guarded {
	t.Helper()
	g := &guarded{site: newWholeSite(t), at: noon, keys: map[string]access.Key{}, open: map[string]access.Key{}}
	answers(t, g.site, ask.CheckKey, func(p ask.KeyProof) (ask.AuthenticatedPrincipal, error) {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.asked++
		k, ok := g.keys[p.Hash]
		if !ok || k.ID != p.ID {
			return ask.AuthenticatedPrincipal{}, fault.New(fault.Unauthorized, "unknown key")
		}
		return ask.AuthenticatedPrincipal{Principal: k.Principal(), Until: k.ExpiresAt}, nil
	})
	answers(t, g.site, ask.OpenSession, func(p ask.KeyProof) (ask.Session, error) {
		g.mu.Lock()
		defer g.mu.Unlock()
		k, ok := g.keys[p.Hash]
		if !ok {
			return ask.Session{}, fault.New(fault.Unauthorized, "unknown key")
		}
		s := ask.Session{Secret: access.NewSession(), Until: g.at.Add(time.Hour), Principal: k.Principal()}
		g.open[access.Hash(s.Secret)] = k
		return s, nil
	})
	answers(t, g.site, ask.CheckSession, func(p ask.SessionProof) (ask.AuthenticatedPrincipal, error) {
		g.mu.Lock()
		defer g.mu.Unlock()
		k, ok := g.open[p.Hash]
		if !ok {
			return ask.AuthenticatedPrincipal{}, fault.New(fault.Unauthorized, "the session has ended")
		}
		until, who := noon.Add(time.Hour), k.Principal()
		who.Kind = access.KindSession
		return ask.AuthenticatedPrincipal{Principal: who, Until: &until}, nil
	})
	answers(t, g.site, ask.CloseSession, func(p ask.SessionProof) (ask.None, error) {
		g.mu.Lock()
		defer g.mu.Unlock()
		delete(g.open, p.Hash)
		return ask.None{}, nil
	})
	c := g.config("0.0.0.0:8000")
	c.Auth, c.Now = access.Required, g.now
	for _, f := range change {
		f(&c)
	}
	web := httptest.NewServer(gateway.Handler(c))
	t.Cleanup(func() { web.CloseClientConnections(); web.Close(); http.DefaultClient.CloseIdleConnections() })
	g.url = web.URL
	return g
}

func TestUnauthenticatedRequestsReachOnlyPublicRoutes(t *testing.T) {
	g := newGuardedSite(t)
	for path, want := range map[string]int{
		"/": 303, "/alerts": 303, "/sign-in": 200, "/docs": 200, "/openapi.json": 200, "/assets/style.css": 200,
		"/health/live": 200, "/health/ready": 200,
		"/api/v1/alerts": 401, "/api/v1/events": 401, "/api/v1/sites": 401, "/api/v1/access/me": 401,
		"/api/v1/access/keys": 401, "/metrics": 401, "/nowhere": 404,
	} {
		r := g.do(t, "GET", path, "")
		if r.status != want {
			t.Errorf("%s: %d, want %d: %s", path, r.status, want, r.body)
		}
		if (r.status == 401) != (r.header.Get("WWW-Authenticate") == `Bearer realm="auroramesh"`) {
			t.Errorf("%s: WWW-Authenticate %q", path, r.header.Get("WWW-Authenticate"))
		}
	}
	r := g.promptHealth(t)
	if r.status != 200 || r.header.Get("WWW-Authenticate") != "" {
		t.Errorf("/health: %d with WWW-Authenticate %q: %s", r.status, r.header.Get("WWW-Authenticate"), r.body)
	}
	if strings.Contains(string(r.body), "jetstream") {
		t.Errorf("unauthenticated requests get the components: %s", r.body)
	}
	if r := g.do(t, "GET", "/health", "", "X-API-Key", g.key(t, access.SitesRead)); !strings.Contains(string(r.body), "jetstream") {
		t.Errorf("requests with sites:read do not get the components: %s", r.body)
	}
}

func TestKeyAllowsOnlyRoutesOfItsScopes(t *testing.T) {
	g := newGuardedSite(t)
	const alert = `{"title":"t","severity":"high","source":"test"}`
	calls := []struct {
		method, path, body string
		scope              access.Scope
	}{
		{"GET", "/api/v1/alerts", "", access.AlertsRead},
		{"POST", "/api/v1/alerts", alert, access.AlertsRaise},
		{"PATCH", "/api/v1/alerts/alert-1", `{"tlp":"green"}`, access.AlertsWrite},
		{"GET", "/api/v1/sites", "", access.SitesRead},
		{"PATCH", "/api/v1/sharing/gates/site-b/outbound", `{"sources":["edr"]}`, access.SharingWrite},
		{"DELETE", "/api/v1/sharing/gates/site-b/outbound", "", access.SharingWrite},
		{"GET", "/api/v1/access/keys", "", access.Admin},
	}
	for _, has := range access.Scopes() {
		secret := g.key(t, has)
		for _, c := range calls {
			r := g.do(t, c.method, c.path, c.body, "Authorization", "Bearer "+secret)
			allowed := has == c.scope || has == access.Admin || has == access.AlertsWrite && c.scope == access.AlertsRaise
			if allowed == (r.status == 403) || allowed && r.status >= 300 {
				t.Errorf("%s: %s %s returns %d: %s", has, c.method, c.path, r.status, r.body)
			}
			if r.status != 403 {
				continue
			}
			if h := r.header.Get("WWW-Authenticate"); !strings.Contains(h, `scope="`+string(c.scope)+`"`) {
				t.Errorf("WWW-Authenticate %q", h)
			}
			if p := decode[gateway.Problem](t, r); p.Code != fault.Forbidden || !strings.Contains(p.Detail, string(c.scope)) ||
				p.Errors[0].Value != string(has) {
				t.Errorf("problem %s", r.body)
			}
		}
	}
	if g.raised != 3 { // alerts:raise, alerts:write and admin
		t.Errorf("%d alerts reached the function", g.raised)
	}
}

func TestInvalidCredentialsAreRejected(t *testing.T) {
	g := newGuardedSite(t)
	good := g.key(t, access.Admin)
	changed := good[:len(good)-1] + "a"
	if changed == good {
		changed = good[:len(good)-1] + "b"
	}
	for name, headers := range map[string][]string{
		"not a key":                    {"Authorization", "Bearer hunter2"},
		"basic authentication":         {"Authorization", "Basic YTpi"},
		"empty bearer token":           {"Authorization", "Bearer "},
		"key with a changed character": {"X-API-Key", changed},
		"ID of another key":            {"X-API-Key", "amk_aaaaaaaaaaaaa" + good[17:]},
		"key in upper case":            {"X-API-Key", strings.ToUpper(good)},
		"two credentials":              {"X-API-Key", good, "Authorization", "Bearer " + good},
		"invented session":             {"Cookie", "auroramesh_session=abc"},
		"key in another header":        {"X-Key", good},
	} {
		r := g.do(t, "GET", "/api/v1/sites", "", headers...)
		if r.status != 401 || decode[gateway.Problem](t, r).Code != fault.Unauthorized ||
			r.header.Get("WWW-Authenticate") == "" {
			t.Errorf("%s: %d %s", name, r.status, r.body)
		}
		if strings.Contains(string(r.body), good) || strings.Contains(g.log.String(), good) {
			t.Errorf("%s: the key is in the response or the log", name)
		}
	}
}

func TestRevokedKeyIsRejectedAfterCacheTime(t *testing.T) {
	g := newGuardedSite(t)
	secret := g.key(t, access.SitesRead)
	get := func() int { return g.do(t, "GET", "/api/v1/sites", "", "X-API-Key", secret).status }
	for range 3 {
		if got := get(); got != 200 {
			t.Fatalf("a valid key returns %d", got)
		}
	}
	if n := g.timesAsked(); n != 1 {
		t.Errorf("%d key checks for three requests", n)
	}
	g.revokeAll()
	g.advance(gateway.CredentialCacheTime - time.Millisecond)
	if got := get(); got != 200 {
		t.Errorf("within %v: %d", gateway.CredentialCacheTime, got)
	}
	g.advance(time.Millisecond)
	if got := get(); got != 401 {
		t.Errorf("after %v: %d", gateway.CredentialCacheTime, got)
	}
	if get(); g.timesAsked() != 2 {
		t.Errorf("a rejection is not cached: %d key checks", g.timesAsked())
	}
}

func TestExpiredKeyIsRejectedImmediately(t *testing.T) {
	g := newGuardedSite(t)
	secret := g.key(t, access.SitesRead)
	expires := noon.Add(time.Second)
	g.mu.Lock()
	k := g.keys[access.Hash(secret)]
	k.ExpiresAt = &expires
	g.keys[access.Hash(secret)] = k
	g.mu.Unlock()
	for i, want := range []int{200, 401} {
		if got := g.do(t, "GET", "/api/v1/sites", "", "X-API-Key", secret).status; got != want {
			t.Errorf("%d s: %d, want %d", i, got, want)
		}
		g.advance(time.Second)
	}
}

func TestRequestIsRejectedIfKeyCannotBeChecked(t *testing.T) {
	s := newSite(t, ":8000")
	c := s.config(":8000")
	c.Auth = access.Required
	web := httptest.NewServer(gateway.Handler(c))
	t.Cleanup(func() { web.CloseClientConnections(); web.Close() })
	s.url = web.URL
	made, err := access.Make(access.NewKey{Name: "k", Scopes: []access.Scope{access.Admin}}, "test", noon)
	if err != nil {
		t.Fatal(err)
	}
	if r := s.do(t, "GET", "/api/v1/access/me", "", "X-API-Key", made.Secret); r.status != 503 {
		t.Errorf("status %d: %s", r.status, r.body)
	}
}

func TestRateLimitAppliesPerKey(t *testing.T) {
	g := newGuardedSite(t, func(c *gateway.Config) { c.RatePerSecond = 2 })
	busy, other := g.key(t, access.SitesRead), g.key(t, access.SitesRead)
	get := func(secret string) response { return g.do(t, "GET", "/api/v1/sites", "", "X-API-Key", secret) }
	for i := range 4 { // a burst of twice the rate is allowed
		if r := get(busy); r.status != 200 {
			t.Fatalf("request %d: %d %s", i, r.status, r.body)
		}
	}
	r := get(busy)
	if r.status != 429 || r.header.Get("Retry-After") != "1" || decode[gateway.Problem](t, r).Code != fault.TooMany {
		t.Errorf("status %d, Retry-After %q: %s", r.status, r.header.Get("Retry-After"), r.body)
	}
	if r := get(other); r.status != 200 {
		t.Errorf("another key: %d", r.status)
	}
	g.advance(500 * time.Millisecond)
	if r := get(busy); r.status != 200 {
		t.Errorf("after half a second: %d", r.status)
	}
}

func TestEventStreamEndsWhenItsKeyIsRevoked(t *testing.T) {
	g := newGuardedSite(t, func(c *gateway.Config) { c.Recheck = 5 * time.Millisecond })
	secret := g.key(t, access.AlertsRead)
	ctx, cancel := context.WithTimeout(t.Context(), natstest.Limit)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, g.url+"/api/v1/events", nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("X-API-Key", secret)
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	lines := bufio.NewScanner(res.Body)
	if res.StatusCode != 200 || !lines.Scan() {
		t.Fatalf("status %d, %v", res.StatusCode, lines.Err())
	}
	g.revokeAll()
	g.advance(gateway.CredentialCacheTime)
	for lines.Scan() { // until the gateway closes the stream
	}
	if ctx.Err() != nil {
		t.Error("the stream is still open")
	}
}

func TestCreateKeyRecordsCreatorAndRejectsInvalidFields(t *testing.T) {
	g := newGuardedSite(t)
	secret := g.key(t, access.Admin)
	me := decode[access.Principal](t, g.do(t, "GET", "/api/v1/access/me", "", "X-API-Key", secret))
	r := g.do(t, "POST", "/api/v1/access/keys", `{"name":"sensor","scopes":["alerts:write"]}`, "X-API-Key", secret)
	made := decode[access.MadeKey](t, r)
	if id, ok := access.IDOf(made.Secret); r.status != 201 || !ok || id != made.ID || made.CreatedBy != "key "+me.ID {
		t.Errorf("%d %s", r.status, r.body)
	}
	for body, field := range map[string]string{
		`{"name":"","scopes":["admin"]}`: "name", `{"name":"x","scopes":[]}`: "scopes",
		`{"name":"x","scopes":["root"]}`:                                      "scopes",
		`{"name":"x\ny","scopes":["admin"]}`:                                  "name",
		`{"name":"x","scopes":["admin"],"expires_at":"2020-01-01T00:00:00Z"}`: "expires_at",
	} {
		r := g.do(t, "POST", "/api/v1/access/keys", body, "X-API-Key", secret)
		if p := decode[gateway.Problem](t, r); r.status != 422 || len(p.Errors) == 0 || p.Errors[0].Name != field {
			t.Errorf("%s: %d %s", body, r.status, r.body)
		}
	}
}

func TestEventStreamsOfOneKeyAreLimited(t *testing.T) {
	g := newGuardedSite(t, func(c *gateway.Config) { c.RatePerSecond = 0 })
	one, other := g.key(t, access.AlertsRead), g.key(t, access.AlertsRead)
	for range gateway.MaxEventStreamsPerKey {
		g.follow(t, "/api/v1/events", "X-API-Key", one)
	}
	r := g.do(t, "GET", "/api/v1/events", "", "X-API-Key", one)
	if p := decode[gateway.Problem](t, r); r.status != 429 || !strings.Contains(p.Detail, "limit of 256 event streams") {
		t.Errorf("one more stream: %d %s", r.status, r.body)
	}
	g.follow(t, "/api/v1/events", "X-API-Key", other)
}
