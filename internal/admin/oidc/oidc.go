// Package oidc verifies access tokens of an OpenID Connect issuer and lets people sign in there, see [Client].
//
// A token is a JWT that the issuer has signed. The package finds the issuer's keys with its discovery document and
// caches them. It requests them again if no key fits a token, but at most once per [FetchAfter], regardless of
// the number of tokens. It accepts only asymmetric signatures.
package oidc

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"sync"
	"time"

	gooidc "github.com/coreos/go-oidc/v3/oidc"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/auroramesh/auroramesh/internal/admin/claimrole"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// Leeway is the accepted difference between the clocks of the issuer and the site.
const Leeway = 30 * time.Second

// algorithms lists the accepted signature algorithms.
var algorithms = []string{
	gooidc.RS256, gooidc.RS384, gooidc.RS512, gooidc.PS256, gooidc.PS384, gooidc.PS512,
	gooidc.ES256, gooidc.ES384, gooidc.ES512, gooidc.EdDSA,
}

// Config determines which tokens a [Verifier] accepts.
type Config struct {
	Issuer string
	// Audience is the value that the aud claim of an access token must contain. It identifies this site. If it
	// is empty, [Verifier.Verify] accepts no token.
	Audience string
	// ScopePrefix precedes the names of the site's scopes at the issuer, e.g. "soc/". An access token may contain them
	// without the prefix, as those of Microsoft Entra ID do.
	ScopePrefix string
	Client      *http.Client
	Now         func() time.Time
	// Roles maps the values of a claim to roles, as in "groups: soc-admins=admin, soc=analyst". If it is set, the scopes
	// in a token grant nothing.
	Roles string
}

// Verifier verifies tokens. It is safe for concurrent use.
type Verifier struct {
	Config
	fetching sync.Mutex // held during a request for the metadata
	tried    time.Time  // time of the last request; guarded by fetching

	mu      sync.Mutex // guards the fields below
	known   metadata
	fetched time.Time // time of the last successful request
	failed  error     // error of the last request
}

// New returns a verifier. It sends the first request to the issuer when it verifies the first token.
func New(c Config) *Verifier { return &Verifier{Config: c} }

// claims contains the claims of a token that this package uses. Issuers put the scopes into scope as one string
// (RFC 9068), or into scp as a string or a list.
type claims struct {
	*gooidc.IDToken `json:"-"`
	NotBefore       jwt.NumericDate `json:"nbf"`
	Scope           words           `json:"scope"`
	SCP             words           `json:"scp"`
	Username        string          `json:"preferred_username"`
	ClientID        string          `json:"client_id"`
	Party           string          `json:"azp"`

	all claimrole.Claims
}

type words []string

// UnmarshalJSON accepts a list of strings, or one string with spaces between the words.
func (w *words) UnmarshalJSON(data []byte) error {
	var list []string
	if json.Unmarshal(data, &list) == nil {
		*w = list
		return nil
	}
	var text string
	if err := json.Unmarshal(data, &text); err != nil {
		return errors.New("scopes must be a string or a list of strings")
	}
	*w = strings.Fields(text)
	return nil
}

// Verify returns the principal of an access token and the time at which the token expires. The error is
// [fault.Unauthorized] if the token is invalid, and [fault.Unavailable] if the issuer's keys are not available.
func (v *Verifier) Verify(ctx context.Context, token string) (p access.Principal, expires time.Time, err error) {
	if v.Audience == "" {
		return p, expires, fault.New(fault.Unauthorized, "this site accepts no access tokens: OIDC_AUDIENCE is not set")
	}
	c, err := v.claims(ctx, token, v.Audience)
	if err != nil {
		return p, expires, err
	}
	if p = v.principal(c); v.Roles != "" {
		if p.Scopes, err = v.scopesByRole(c); err != nil {
			return access.Principal{}, expires, err
		}
	}
	return p, c.Expiry.Add(Leeway), nil
}

func (v *Verifier) principal(c claims) access.Principal {
	return access.Principal{Kind: access.KindToken, ID: c.Subject, Name: c.name(), Scopes: v.scopes(c)}
}

// claims verifies a token and returns its claims.
func (v *Verifier) claims(ctx context.Context, token, audience string) (c claims, err error) {
	keys, now := &keySet{Verifier: v}, v.Now()
	c.IDToken, err = gooidc.NewVerifier(v.Issuer, keys, &gooidc.Config{
		ClientID: audience, SupportedSigningAlgs: algorithms, Now: func() time.Time { return now.Add(-Leeway) },
	}).Verify(ctx, token)
	switch {
	case keys.unavailable != nil:
		return c, keys.unavailable
	case err != nil:
		return c, invalidToken(shorten(strings.TrimPrefix(err.Error(), "oidc: ")))
	case c.Claims(&c) != nil || c.Claims(&c.all) != nil:
		return c, invalidToken("the format of the claims is invalid")
	case c.Subject == "":
		return c, invalidToken("the claim sub is missing")
	case c.NotBefore.Time().Sub(now) > Leeway || c.IssuedAt.Sub(now) > Leeway: // the library allows five minutes
		return c, invalidToken("it is not valid yet")
	}
	return c, nil
}

func invalidToken(reason string) error {
	return fault.New(fault.Unauthorized, "invalid token: %s", reason)
}

// shorten puts a text of the issuer or of a token on one line of at most 300 characters.
func shorten(text string) string {
	text = strings.Join(strings.Fields(text), " ")
	if r := []rune(text); len(r) > 300 {
		return string(r[:300]) + "…"
	}
	return text
}

// name returns the name that is shown for the subject of the token.
func (c claims) name() string {
	return cmp.Or(c.Username, c.ClientID, c.Party, c.Subject)
}

// scopes returns the scopes of this site in the token. Names without the prefix count if the token is for this site
// only and contains no name with the prefix. Otherwise they can be scopes of another program.
func (v *Verifier) scopes(c claims) []access.Scope {
	var prefixed, plain []access.Scope
	for _, w := range append(c.Scope, c.SCP...) {
		plain = append(plain, access.Scope(w))
		if name, ok := strings.CutPrefix(w, v.ScopePrefix); ok {
			prefixed = append(prefixed, access.Scope(name))
		}
	}
	if len(prefixed) == 0 && len(c.Audience) == 1 {
		return access.Sorted(plain)
	}
	return access.Sorted(prefixed)
}
