// Package oidc verifies access tokens of an OpenID Connect issuer and lets people sign in there, see [Client].
//
// A token is a JWT that the issuer has signed. The package finds the issuer's keys with its discovery document and
// caches them. It requests them again if a token names an unknown key, but at most once per [FetchAfter], regardless of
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

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// Leeway is the accepted difference between the clocks of the issuer and the site.
const Leeway = 30 * time.Second

// algorithms lists the accepted signature algorithms.
var algorithms = []jose.SignatureAlgorithm{
	jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512, jose.ES256, jose.ES384, jose.ES512, jose.EdDSA,
}

// Config determines which tokens a [Verifier] accepts.
type Config struct {
	Issuer string
	// Audience is the value that the aud claim of an access token must contain. It identifies this site.
	Audience string
	// ScopePrefix precedes the names of the site's scopes at the issuer, e.g. "soc/". An access token may contain them
	// without the prefix, as those of Microsoft Entra ID do.
	ScopePrefix string
	Client      *http.Client
	Now         func() time.Time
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
	jwt.Claims
	Scope    words  `json:"scope"`
	SCP      words  `json:"scp"`
	Username string `json:"preferred_username"`
	ClientID string `json:"client_id"`
	Party    string `json:"azp"`
	Nonce    string `json:"nonce"`
	// AccessHash is the hash of the access token that was issued with an ID token, or empty.
	AccessHash string `json:"at_hash"`

	algorithm string // of the signature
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
	c, err := v.claims(ctx, token, v.Audience)
	if err != nil {
		return p, expires, err
	}
	return v.principal(c), c.Expiry.Time().Add(Leeway), nil
}

func (v *Verifier) principal(c claims) access.Principal {
	return access.Principal{Kind: access.KindToken, ID: c.Subject, Name: c.name(), Scopes: v.scopes(c)}
}

// claims verifies a token and returns its claims.
func (v *Verifier) claims(ctx context.Context, token, audience string) (c claims, err error) {
	parsed, err := jwt.ParseSigned(token, algorithms)
	if err != nil || len(parsed.Headers) != 1 {
		return c, invalidToken("it is not a JWT with a supported signature")
	}
	key, err := v.key(ctx, parsed.Headers[0])
	if err != nil {
		return c, err
	}
	if err := parsed.Claims(key, &c); err != nil {
		return c, invalidToken("the signature or the format of the claims is invalid")
	}
	if c.Expiry == nil || c.Subject == "" {
		return c, invalidToken("the claim exp or sub is missing")
	}
	expected := jwt.Expected{Issuer: v.Issuer, AnyAudience: jwt.Audience{audience}, Time: v.Now()}
	if err := c.ValidateWithLeeway(expected, Leeway); err != nil {
		return c, invalidToken(reason(err))
	}
	c.algorithm = parsed.Headers[0].Algorithm
	return c, nil
}

func invalidToken(reason string) error {
	return fault.New(fault.Unauthorized, "invalid token: %s", reason)
}

// reason describes a validation error of the JWT library.
func reason(err error) string {
	switch {
	case errors.Is(err, jwt.ErrExpired):
		return "it has expired"
	case errors.Is(err, jwt.ErrNotValidYet), errors.Is(err, jwt.ErrIssuedInTheFuture):
		return "it is not valid yet"
	case errors.Is(err, jwt.ErrInvalidAudience):
		return "it is for another audience"
	case errors.Is(err, jwt.ErrInvalidIssuer):
		return "it is from another issuer"
	}
	return "its claims are invalid"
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
