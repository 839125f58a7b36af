package gateway

import (
	"context"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/functions/gateway/console"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/identity"
)

// apiKeyHeader can contain an API key. Authorization: Bearer is also accepted.
const apiKeyHeader = "X-API-Key" //nolint:gosec // the name of a header, no key

// authenticate returns the principal of a request. The error is [fault.Unauthorized] if the credential is missing or
// not valid, and [fault.Unavailable] if it cannot be checked.
func (g *gateway) authenticate(r *http.Request) (access.Principal, error) {
	c, err := g.credentialOf(r)
	if err != nil {
		return g.keyless(r, err)
	}
	if c.kind != access.KindKey && !g.Auth.HasSignIn() {
		return g.keyless(r, nil)
	}
	var p access.Principal
	if c.kind == access.KindLocal {
		p, err = g.checkOwnerToken(r, c.token)
	} else {
		check := func(ctx context.Context) (ask.AuthenticatedPrincipal, error) { return g.checkCredential(ctx, c) }
		p, err = g.credentials.getOrCheck(r.Context(), c.hash, check)
	}
	if err == nil {
		g.keylessClients.accept(r)
		return p, nil
	}
	f := fault.Of(err)
	isOwnKey := c.kind == access.KindKey && f.Message != access.UnknownKey // a revoked key stays rejected in each mode
	if f.Code != fault.Unauthorized || isOwnKey {
		return p, err
	}
	return g.keyless(r, err)
}

// personHeader contains the name of the person, for requests without a key. Browsers send it in the cookie
// [console.PersonCookie] instead. The value is URL-encoded.
const personHeader = "Aurora-Person"

// personName returns the name that the client sent, or an empty text.
func personName(r *http.Request) string {
	value := r.Header.Get(personHeader)
	if c, err := r.Cookie(console.PersonCookie); value == "" && err == nil {
		value = c.Value
	}
	name, err := url.PathUnescape(value)
	if err != nil {
		return value
	}
	return name
}

// credential is an API key, an access token, an owner token or a session. For keys and sessions it holds only the
// hash, so that the secret never leaves the gateway.
type credential struct {
	kind  access.Kind
	keyID string // only of an API key
	token string // only of an access token or an owner token
	hash  string
}

func (g *gateway) credentialOf(r *http.Request) (credential, error) {
	if keys := webhookKeys(r); len(keys) > 0 {
		return webhookCredential(r, keys)
	}
	bearer, key := "", r.Header.Get(apiKeyHeader)
	if h := r.Header.Get("Authorization"); h != "" {
		scheme, rest, _ := strings.Cut(h, " ")
		if _, password, ok := r.BasicAuth(); ok && acceptsPassword(r) {
			scheme, rest = "Bearer", password
		}
		if !strings.EqualFold(scheme, "Bearer") {
			if acceptsWebhookKey(r) {
				return credential{}, errSenderScheme
			}
			return credential{}, fault.New(fault.Unauthorized, "unsupported Authorization scheme: use Bearer")
		}
		bearer = strings.TrimSpace(rest)
	}
	switch {
	case bearer != "" && key != "":
		return credential{}, fault.New(fault.Unauthorized, "send either Authorization or %s, not both", apiKeyHeader)
	case bearer != "":
		key = bearer
	}
	if strings.HasPrefix(bearer, identity.OwnerPrefix) {
		return credential{kind: access.KindLocal, token: bearer}, nil
	}
	if bearer != "" && !strings.HasPrefix(bearer, access.KeyPrefix) && strings.Count(bearer, ".") == 2 {
		return credential{kind: access.KindToken, token: bearer, hash: access.Hash(bearer)}, nil
	}
	if key != "" {
		return keyCredential(key)
	}
	for _, name := range []string{g.cookie.Name(true), g.cookie.Name(false)} {
		if c, err := r.Cookie(name); err == nil && c.Value != "" {
			return credential{kind: access.KindSession, hash: access.Hash(c.Value)}, nil
		}
	}
	if acceptsWebhookKey(r) {
		return credential{}, errNoSenderKey
	}
	return credential{}, fault.New(fault.Unauthorized,
		"no credential: send an API key as Authorization: Bearer or as %s", apiKeyHeader)
}

func keyCredential(key string) (credential, error) {
	id, ok := access.IDOf(key)
	if !ok {
		return credential{}, fault.New(fault.Unauthorized, "invalid API key format")
	}
	return credential{kind: access.KindKey, keyID: id, hash: access.Hash(key)}, nil
}

// checkCredential returns the principal of a credential and the time when it expires. The gateway verifies access
// tokens itself. It sends the hashes of keys and sessions to the access function, which checks them.
func (g *gateway) checkCredential(ctx context.Context, c credential) (ask.AuthenticatedPrincipal, error) {
	switch c.kind {
	case access.KindSession:
		return call(ctx, g, ask.CheckSession, ask.SessionProof{Hash: c.hash})
	case access.KindToken:
		if g.Tokens == nil {
			return ask.AuthenticatedPrincipal{},
				fault.New(fault.Unauthorized, "this site accepts API keys only, no access tokens")
		}
		p, until, err := g.Tokens.Verify(ctx, c.token)
		if err != nil && !fault.Is(err, fault.Unauthorized) {
			g.log.WarnContext(ctx, "failed to verify an access token", "error", err)
		}
		return ask.AuthenticatedPrincipal{Principal: p, Until: &until}, err
	}
	return call(ctx, g, ask.CheckKey, ask.KeyProof{ID: c.keyID, Hash: c.hash})
}

// challenge returns the WWW-Authenticate header for a 401 response.
func challenge(r *http.Request) string {
	if acceptsPassword(r) {
		return `Basic realm="auroramesh"`
	}
	if r.Header.Get("Authorization") == "" && r.Header.Get(apiKeyHeader) == "" {
		return `Bearer realm="auroramesh"`
	}
	return `Bearer realm="auroramesh", error="invalid_token"`
}

// retryAfter returns a duration as the value of Retry-After: whole seconds, at least 1.
func retryAfter(d time.Duration) int { return max(1, int((d+time.Second-1)/time.Second)) }
