// Package oidctest provides an OpenID Connect issuer on loopback for tests. It signs in every browser without asking,
// and checks that the client uses the authorization code flow with PKCE correctly.
package oidctest

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"sync"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
)

// The configuration of the only client of the issuer.
const (
	ClientID = "auroramesh-site-a"
	Secret   = "made up: for & the test" //nolint:gosec // not a real secret
	Audience = "https://soc-a.example"
	Prefix   = "soc/"
)

// Issuer is a running issuer.
type Issuer struct {
	*httptest.Server
	// ID is the URL that identifies the issuer, for OIDC_ISSUER.
	ID       string
	t        testing.TB
	now      func() time.Time
	key      *ecdsa.PrivateKey
	provider *Provider // nil: an issuer that grants the same scopes to every request

	mu sync.Mutex
	// scopes are the scopes of the access tokens, with the prefix.
	scopes string
	// change, if set, changes the claims of the ID tokens.
	change func(map[string]any)
	// swapped, if set, is the access token of another sign-in. The issuer returns it instead of new access tokens.
	swapped string
	codes   map[string]url.Values // parameters of the sign-in requests, by code
}

// Start starts an issuer that uses the given clock. It runs until the test ends.
func Start(t testing.TB, now func() time.Time) *Issuer {
	t.Helper()
	return start(t, now, nil)
}

// StartProvider starts an issuer that imitates an identity provider. It uses the given clock and runs until the test
// ends.
func StartProvider(t testing.TB, now func() time.Time, p Provider) *Issuer {
	t.Helper()
	return start(t, now, &p)
}

func start(t testing.TB, now func() time.Time, p *Provider) *Issuer {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	i := &Issuer{
		t: t, now: now, key: key, provider: p, scopes: "openid soc/alerts:read soc/sites:read",
		codes: map[string]url.Values{},
	}
	path := ""
	if p != nil {
		path = p.Path
	}
	mux := http.NewServeMux()
	mux.HandleFunc("GET "+path+"/.well-known/openid-configuration", func(w http.ResponseWriter, _ *http.Request) {
		i.respond(w, http.StatusOK, map[string]string{
			"issuer": i.ID, "jwks_uri": i.URL + "/keys", "userinfo_endpoint": i.URL + "/userinfo",
			"authorization_endpoint": i.URL + "/authorize?of=test", "token_endpoint": i.URL + "/token",
		})
	})
	mux.HandleFunc("GET /keys", func(w http.ResponseWriter, _ *http.Request) {
		public := jose.JSONWebKey{Key: key.Public(), KeyID: "one", Use: "sig"}
		i.respond(w, http.StatusOK, jose.JSONWebKeySet{Keys: []jose.JSONWebKey{public}})
	})
	mux.HandleFunc("GET /userinfo", func(w http.ResponseWriter, _ *http.Request) {
		claims := map[string]any{"sub": "u-17"}
		if p != nil {
			claims["sub"] = p.id(nil)["sub"]
			maps.Copy(claims, p.userInfo)
		}
		i.respond(w, http.StatusOK, claims)
	})
	mux.HandleFunc("GET /authorize", i.authorize)
	mux.HandleFunc("POST /token", i.token)
	i.Server = httptest.NewServer(mux)
	i.ID = i.URL + path
	t.Cleanup(func() { i.CloseClientConnections(); i.Close() })
	return i
}

// Give sets the scopes of the next access tokens, separated by spaces.
func (i *Issuer) Give(scopes string) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.scopes = scopes
}

// Change sets a function that changes the claims of the next ID tokens. If the function is nil, the claims stay
// unchanged.
func (i *Issuer) Change(f func(map[string]any)) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.change = f
}

// SwapAccessToken makes the issuer return the given access token with the next ID tokens, as an attacker between the
// issuer and the site would. An empty token restores the normal behaviour.
func (i *Issuer) SwapAccessToken(token string) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.swapped = token
}

func (i *Issuer) respond(w http.ResponseWriter, status int, body any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	if err := json.NewEncoder(w).Encode(body); err != nil {
		i.t.Error(err)
	}
}

// authorize redirects the browser to the client with a code.
func (i *Issuer) authorize(w http.ResponseWriter, r *http.Request) {
	q := r.URL.Query()
	to, err := url.Parse(q.Get("redirect_uri"))
	if err != nil || q.Get("client_id") != ClientID || q.Get("response_type") != "code" ||
		q.Get("code_challenge_method") != "S256" || q.Get("of") != "test" {
		i.t.Errorf("the client started a sign-in with the parameters %v", q)
		http.Error(w, "invalid request", http.StatusBadRequest)
		return
	}
	back := to.Query()
	back.Set("state", q.Get("state"))
	if rejection, description := i.reject(q); rejection != "" {
		back.Set("error", rejection)
		back.Set("error_description", description)
	} else {
		code := rand.Text()
		i.mu.Lock()
		i.codes[code] = q
		i.mu.Unlock()
		back.Set("code", code)
	}
	to.RawQuery = back.Encode()
	http.Redirect(w, r, to.String(), http.StatusSeeOther) //nolint:gosec // the client under test chooses the URL
}

// reject returns the error with which the provider rejects a sign-in request, or an empty code.
func (i *Issuer) reject(q url.Values) (code, description string) {
	if i.provider == nil {
		return "", ""
	}
	return i.provider.reject(requestedScopes(q))
}

// token exchanges a code for tokens. A code is valid once, for the client that requested it.
func (i *Issuer) token(w http.ResponseWriter, r *http.Request) {
	i.mu.Lock()
	defer i.mu.Unlock()
	requested, ok := i.codes[r.PostFormValue("code")]
	delete(i.codes, r.PostFormValue("code"))
	sum := sha256.Sum256([]byte(r.PostFormValue("code_verifier")))
	user, password, hasHeader := r.BasicAuth()
	if i.provider != nil && i.provider.oneCredential && hasHeader && r.PostForm.Has("client_id") {
		i.respond(w, http.StatusUnauthorized,
			map[string]string{"error": "invalid_request", "error_description": "Cannot supply multiple client credentials."})
		return
	}
	if !ok || base64.RawURLEncoding.EncodeToString(sum[:]) != requested.Get("code_challenge") ||
		r.PostFormValue("redirect_uri") != requested.Get("redirect_uri") ||
		user != url.QueryEscape(ClientID) || password != url.QueryEscape(Secret) {
		i.respond(w, http.StatusBadRequest, map[string]string{"error": "invalid_grant", "error_description": "invalid code"})
		return
	}
	common := map[string]any{
		"iss": i.ID, "sub": "u-17", "preferred_username": "r.haas",
		"iat": i.now().Unix(), "exp": i.now().Add(5 * time.Minute).Unix(),
	}
	id, access := maps.Clone(common), maps.Clone(common)
	id["aud"], id["nonce"] = ClientID, requested.Get("nonce")
	if p := i.provider; p == nil {
		access["aud"], access["scope"] = Audience, i.scopes
	} else {
		delete(id, "preferred_username")
		delete(access, "preferred_username")
		access["aud"] = p.Audience
		maps.Copy(id, p.id(requestedScopes(requested)))
		maps.Copy(access, p.access(requestedScopes(requested)))
	}
	accessToken := i.sign(access)
	if i.provider == nil || i.provider.hashes {
		id["at_hash"] = hashOf(accessToken)
	}
	if i.change != nil {
		i.change(id)
	}
	i.respond(w, http.StatusOK, map[string]string{
		"token_type": "Bearer", "id_token": i.sign(id), "access_token": cmp.Or(i.swapped, accessToken),
	})
}

// hashOf returns the value of at_hash for an access token: half of its SHA-256 hash, because the ID token has a
// signature with SHA-256.
func hashOf(accessToken string) string {
	sum := sha256.Sum256([]byte(accessToken))
	return base64.RawURLEncoding.EncodeToString(sum[:len(sum)/2])
}

// sign returns a signed token with the given claims.
func (i *Issuer) sign(claims map[string]any) string {
	options := (&jose.SignerOptions{}).WithHeader("kid", "one")
	s, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: i.key}, options)
	if err != nil {
		i.t.Error(err)
		return ""
	}
	token, err := jwt.Signed(s).Claims(claims).Serialize()
	if err != nil {
		i.t.Error(err)
	}
	return token
}
