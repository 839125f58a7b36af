package oidc_test

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/google/go-cmp/cmp"

	"github.com/auroramesh/auroramesh/internal/admin/oidc"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/fault"
)

var noon = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// issuer is an OpenID Connect issuer on loopback whose keys, clock and availability a test can change.
type issuer struct {
	*httptest.Server
	t       *testing.T
	mu      sync.Mutex
	now     time.Time
	keys    map[string]crypto.Signer
	fetched int // number of requests for the keys
	down    bool
	name    string // issuer in the discovery document; empty: the URL of the server
}

func newIssuer(t *testing.T) *issuer {
	t.Helper()
	i := &issuer{t: t, now: noon, keys: map[string]crypto.Signer{}}
	i.Server = httptest.NewServer(http.HandlerFunc(i.serve))
	t.Cleanup(i.Close)
	return i
}

func (i *issuer) serve(w http.ResponseWriter, r *http.Request) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.down {
		http.Error(w, "down", http.StatusBadGateway)
		return
	}
	var body any
	switch r.URL.Path {
	case "/.well-known/openid-configuration":
		name := i.name
		if name == "" {
			name = i.URL
		}
		body = map[string]string{"issuer": name, "jwks_uri": i.URL + "/keys"}
	case "/keys":
		i.fetched++
		set := map[string]any{}
		list := []any{map[string]string{"kty": "unknown"}}
		for id, k := range i.keys {
			list = append(list, jose.JSONWebKey{Key: k.Public(), KeyID: id, Use: "sig"})
		}
		set["keys"] = list
		body = set
	}
	if err := json.NewEncoder(w).Encode(body); err != nil {
		i.t.Error(err)
	}
}

// key adds a key to the issuer and returns it.
func (i *issuer) key(id string) crypto.Signer {
	i.t.Helper()
	k, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		i.t.Fatal(err)
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	i.keys[id] = k
	return k
}

// change calls f while the issuer handles no request.
func (i *issuer) change(f func()) {
	i.mu.Lock()
	defer i.mu.Unlock()
	f()
}

// requests returns how often the keys were requested.
func (i *issuer) requests() int {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.fetched
}

func (i *issuer) verifier() *oidc.Verifier {
	now := func() time.Time {
		i.mu.Lock()
		defer i.mu.Unlock()
		return i.now
	}
	return oidc.New(oidc.Config{
		Issuer: i.URL, Audience: "https://soc-a.example", ScopePrefix: "soc/", Client: i.Client(), Now: now,
	})
}

// claims returns the claims of a valid token.
func (i *issuer) claims() map[string]any {
	return map[string]any{
		"iss": i.URL, "aud": "https://soc-a.example", "sub": "u-17", "preferred_username": "r.haas",
		"exp": noon.Add(time.Hour).Unix(), "iat": noon.Unix(),
		"scope": "openid soc/alerts:read soc/sites:read alerts:write soc/root",
	}
}

// sign returns a signed token. With an empty ID, its header names no key.
func sign(t *testing.T, key any, alg jose.SignatureAlgorithm, id string, claims map[string]any) string {
	t.Helper()
	o := (&jose.SignerOptions{}).WithType("at+jwt")
	if id != "" {
		o = o.WithHeader("kid", id)
	}
	s, err := jose.NewSigner(jose.SigningKey{Algorithm: alg, Key: key}, o)
	if err != nil {
		t.Fatal(err)
	}
	token, err := jwt.Signed(s).Claims(claims).Serialize()
	if err != nil {
		t.Fatal(err)
	}
	return token
}

func TestVerifyReturnsPrincipalWithScopesAndExpiry(t *testing.T) {
	i := newIssuer(t)
	token := sign(t, i.key("one"), jose.ES256, "one", i.claims())
	v := i.verifier()
	p, expires, err := v.Verify(t.Context(), token)
	want := access.Principal{
		Kind: access.KindToken, ID: "u-17", Name: "r.haas", Scopes: []access.Scope{access.AlertsRead, access.SitesRead},
	}
	if diff := cmp.Diff(want, p); diff != "" || err != nil || !expires.Equal(noon.Add(time.Hour+oidc.Leeway)) {
		t.Errorf("it expires at %v, %v\n%s", expires, err, diff)
	}
	if _, _, err := v.Verify(t.Context(), token); err != nil || i.requests() != 1 {
		t.Errorf("the second time: %v, the keys were requested %d times", err, i.requests())
	}
	for name, scp := range map[string]any{"a list": []string{"soc/admin"}, "a string": "soc/admin other"} {
		c := i.claims()
		delete(c, "scope")
		c["scp"] = scp
		p, _, err := v.Verify(t.Context(), sign(t, i.keys["one"], jose.ES256, "one", c))
		if err != nil || !p.May(access.Admin) {
			t.Errorf("scp as %s: %v, %v", name, p, err)
		}
	}
}

func TestVerifyIgnoresScopesThatMayBelongToAnotherProgram(t *testing.T) {
	i := newIssuer(t)
	key, v := i.key("one"), i.verifier()
	for name, test := range map[string]struct {
		audience any
		scope    string
		want     []access.Scope
	}{
		"no name with the prefix":  {"https://soc-a.example", "openid alerts:read", []access.Scope{access.AlertsRead}},
		"a name with the prefix":   {"https://soc-a.example", "soc/alerts:read admin", []access.Scope{access.AlertsRead}},
		"a token for two programs": {[]string{"https://soc-a.example", "https://wiki.example"}, "admin", []access.Scope{}},
	} {
		c := i.claims()
		c["aud"], c["scope"] = test.audience, test.scope
		p, _, err := v.Verify(t.Context(), sign(t, key, jose.ES256, "one", c))
		if diff := cmp.Diff(test.want, p.Scopes); diff != "" || err != nil {
			t.Errorf("%s: %v\n%s", name, err, diff)
		}
	}
}

func TestVerifyRejectsOnlyInvalidTokens(t *testing.T) {
	i := newIssuer(t)
	key := i.key("one")
	with := func(name string, value any) map[string]any {
		c := i.claims()
		if c[name] = value; value == nil {
			delete(c, name)
		}
		return c
	}
	signed := func(c map[string]any) string { return sign(t, key, jose.ES256, "one", c) }
	otherKey, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	encode := base64.RawURLEncoding.EncodeToString
	unsigned := func(header string) string {
		body, err := json.Marshal(i.claims())
		if err != nil {
			t.Fatal(err)
		}
		return encode([]byte(header)) + "." + encode(body) + "."
	}
	good := signed(i.claims())
	parts := strings.Split(good, ".")
	admin, err := json.Marshal(with("scope", "soc/admin"))
	if err != nil {
		t.Fatal(err)
	}
	public, err := key.Public().(*ecdsa.PublicKey).Bytes()
	if err != nil {
		t.Fatal(err)
	}
	v := i.verifier()
	for name, c := range map[string]struct{ token, want string }{
		"empty":                       {"", "malformed jwt"},
		"not a token":                 {"hunter2", "malformed jwt"},
		"no signature":                {unsigned(`{"alg":"none","kid":"one"}`), "malformed jwt"},
		"no signature, in upper case": {unsigned(`{"alg":"NONE","kid":"one"}`), "malformed jwt"},
		"a shared secret":             {sign(t, public, jose.HS256, "one", i.claims()), "malformed jwt"},
		"another key with a known ID": {sign(t, otherKey, jose.RS256, "one", i.claims()), "signature"},
		"an unknown key":              {sign(t, otherKey, jose.RS256, "two", i.claims()), "no public keys"},
		"other claims":                {parts[0] + "." + encode(admin) + "." + parts[2], "signature"},
		"another audience":            {signed(with("aud", "https://other.example")), "expected audience"},
		"no audience":                 {signed(with("aud", nil)), "expected audience"},
		"another issuer":              {signed(with("iss", "https://evil.example")), "different provider"},
		"expired":                     {signed(with("exp", noon.Add(-oidc.Leeway-time.Second).Unix())), "expired"},
		"no expiry":                   {signed(with("exp", nil)), "expired"},
		"not valid yet":               {signed(with("nbf", noon.Add(oidc.Leeway+time.Second).Unix())), "not valid yet"},
		"no subject":                  {signed(with("sub", nil)), "sub is missing"},
		"scopes that are a number":    {signed(with("scope", 7)), "format of the claims"},
	} {
		p, _, err := v.Verify(t.Context(), c.token)
		if !fault.Is(err, fault.Unauthorized) || !strings.Contains(fmt.Sprint(err), c.want) || len(p.Scopes) > 0 {
			t.Errorf("%s: %v, %v", name, p, err)
		}
		if c.token != "" && strings.Contains(fmt.Sprint(err), c.token) {
			t.Errorf("%s: the error contains the token", name)
		}
	}
	for name, c := range map[string]map[string]any{
		"expired within the leeway": with("exp", noon.Add(-oidc.Leeway+time.Second).Unix()),
		"several audiences":         with("aud", []string{"other", "https://soc-a.example"}),
		"no scopes":                 with("scope", nil),
	} {
		if _, _, err := v.Verify(t.Context(), signed(c)); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestUnknownKeyRefreshesIssuerKeysAtMostOncePerInterval(t *testing.T) {
	i := newIssuer(t)
	old := sign(t, i.key("old"), jose.ES256, "old", i.claims())
	v := i.verifier()
	check := func(token string) error {
		_, _, err := v.Verify(t.Context(), token)
		return err
	}
	if err := check(old); err != nil {
		t.Fatal(err)
	}
	fresh := sign(t, i.key("new"), jose.ES256, "new", i.claims())
	if err := check(fresh); !fault.Is(err, fault.Unauthorized) || i.requests() != 1 {
		t.Errorf("right after a request: %v, keys requested %d times", err, i.requests())
	}
	i.change(func() { i.now = noon.Add(oidc.FetchAfter); delete(i.keys, "old") })
	if err := check(fresh); err != nil {
		t.Errorf("a new key: %v", err)
	}
	if err := check(old); !fault.Is(err, fault.Unauthorized) {
		t.Errorf("a withdrawn key: %v", err)
	}
	forged := newIssuer(t).key("forged")
	for n := range 50 {
		if err := check(sign(t, forged, jose.ES256, fmt.Sprint(n), i.claims())); !fault.Is(err, fault.Unauthorized) {
			t.Errorf("an unknown key: %v", err)
		}
	}
	if i.requests() != 2 {
		t.Errorf("tokens with unknown keys caused %d requests, want 2", i.requests())
	}
}

func TestVerifierUsesCachedKeysUntilStaleWhileIssuerIsDown(t *testing.T) {
	i := newIssuer(t)
	claims := i.claims()
	claims["exp"] = noon.Add(24 * time.Hour).Unix()
	token := sign(t, i.key("one"), jose.ES256, "one", claims)
	v := i.verifier()
	i.change(func() { i.down = true })
	if _, _, err := v.Verify(t.Context(), token); !fault.Is(err, fault.Unavailable) {
		t.Errorf("before the first successful request: %v", err)
	}
	i.change(func() { i.down, i.now = false, noon.Add(oidc.FetchAfter) })
	if _, _, err := v.Verify(t.Context(), token); err != nil {
		t.Errorf("after the issuer started: %v", err)
	}
	fetched := noon.Add(oidc.FetchAfter)
	i.change(func() { i.down, i.now = true, fetched.Add(oidc.StaleFor-time.Second) })
	if _, _, err := v.Verify(t.Context(), token); err != nil {
		t.Errorf("while the issuer is down: %v", err)
	}
	i.change(func() { i.now = fetched.Add(oidc.StaleFor + oidc.FetchAfter) })
	if _, _, err := v.Verify(t.Context(), token); !fault.Is(err, fault.Unavailable) {
		t.Errorf("after the keys became stale: %v", err)
	}
}

func TestVerifierRejectsDiscoveryDocumentOfAnotherIssuer(t *testing.T) {
	i := newIssuer(t)
	i.name = "https://evil.example"
	token := sign(t, i.key("one"), jose.ES256, "one", i.claims())
	if _, _, err := i.verifier().Verify(t.Context(), token); !fault.Is(err, fault.Unavailable) {
		t.Errorf("%v", err)
	}
}

func TestValidURLRequiresTLSOrLoopbackAndNoUserOrFragment(t *testing.T) {
	for address, want := range map[string]bool{
		"https://id.example": true, "https://id.example/realms/soc": true,
		"http://127.0.0.1:8080": true, "http://localhost/x": true, "http://[::1]:1": true,
		"http://id.example": false, "https://u:p@id.example": false, "ftp://id.example": false, "id.example": false,
		"https://": false, "": false, "https://id.example/#x": false,
	} {
		if oidc.ValidURL(address) != want {
			t.Errorf("ValidURL(%q) = %t", address, !want)
		}
	}
}
