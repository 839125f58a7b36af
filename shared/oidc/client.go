package oidc

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/subtle"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/go-jose/go-jose/v4"

	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// Client signs people in at the issuer with the authorization code flow and PKCE. Only the browser that started a
// sign-in can use its code.
type Client struct {
	*Verifier
	// ID identifies the site at the issuer. Secret is empty for a public client.
	ID, Secret string
	// Scopes are the scopes that the site requests in addition to openid. The names of the site's own scopes get the
	// prefix [Config.ScopePrefix]. If Scopes is empty, the site requests the scopes that the console needs,
	// except admin.
	Scopes []string
	// Redirect is the URL of the site to which the issuer redirects people after the sign-in.
	Redirect string
}

// Pending is a started sign-in. Only the browser that started it stores it.
type Pending struct {
	State    string `json:"s"`
	Nonce    string `json:"n"`
	Verifier string `json:"v"`
}

// Begin starts a sign-in. It returns the URL of the issuer's sign-in page and the state that the browser must keep for
// [Client.Finish]. The error is [fault.Unavailable] if the issuer does not respond.
func (c *Client) Begin(ctx context.Context) (address string, p Pending, err error) {
	known, err := c.endpoints(ctx)
	if err != nil {
		return "", p, err
	}
	to, err := url.Parse(known.authorize)
	if err != nil {
		return "", p, fmt.Errorf("parsing the URL of the issuer's sign-in page: %w", err)
	}
	p = Pending{State: random(), Nonce: random(), Verifier: random()}
	challenge := sha256.Sum256([]byte(p.Verifier))
	q := to.Query() // the issuer's URL may contain parameters
	for name, value := range map[string]string{
		"response_type": "code", "client_id": c.ID, "redirect_uri": c.Redirect,
		"scope": strings.Join(c.requestedScopes(), " "),
		"state": p.State, "nonce": p.Nonce,
		"code_challenge": base64.RawURLEncoding.EncodeToString(challenge[:]), "code_challenge_method": "S256",
	} {
		q.Set(name, value)
	}
	to.RawQuery = q.Encode()
	return to.String(), p, nil
}

// requestedScopes returns the scopes of a sign-in request.
func (c *Client) requestedScopes() []string {
	names := c.Scopes
	if len(names) == 0 {
		// Issuers reject scopes that they do not know, so new versions must not request more. Some grant
		// each scope to everybody unless they are told otherwise, so admin is requested only if it is listed.
		names = strings.Fields(access.Join([]access.Scope{
			access.AlertsRead, access.AlertsWrite, access.SitesRead, access.SharingWrite,
		}))
	}
	requested := []string{"openid"}
	for _, name := range names {
		if access.Scope(name).Valid() {
			name = c.ScopePrefix + name
		}
		if !slices.Contains(requested, name) {
			requested = append(requested, name)
		}
	}
	return requested
}

// Finish completes a sign-in and returns the principal. query contains the parameters with which the issuer redirected
// the browser to the site. The error is [fault.Unauthorized] if these parameters or the tokens are invalid, and
// [fault.Unavailable] if the issuer does not respond.
func (c *Client) Finish(ctx context.Context, p Pending, query url.Values) (who access.Principal, err error) {
	if p.State == "" || subtle.ConstantTimeCompare([]byte(p.State), []byte(query.Get("state"))) != 1 {
		return who, fault.New(fault.Unauthorized, "this sign-in was not started in this browser, or was started too long ago")
	}
	if code := query.Get("error"); code != "" {
		return who, rejectedByIssuer(code, query.Get("error_description"))
	}
	known, err := c.endpoints(ctx)
	if err != nil {
		return who, err
	}
	tokens, err := c.exchange(ctx, known.token, query.Get("code"), p.Verifier)
	if err != nil {
		return who, err
	}
	id, err := c.claims(ctx, tokens.ID, c.ID)
	if err != nil {
		return who, err
	}
	if subtle.ConstantTimeCompare([]byte(id.Nonce), []byte(p.Nonce)) != 1 {
		return who, invalidToken("it is for another sign-in")
	}
	if id.AccessHash != "" && id.AccessHash != accessHash(id.algorithm, tokens.Access) {
		return who, invalidToken("the access token is for another sign-in")
	}
	// The subjects of the two tokens may differ: Okta puts the login name into the access token, and Microsoft Entra ID
	// has a subject for each application. The nonce and the code bind both tokens to this sign-in.
	granted, err := c.claims(ctx, tokens.Access, c.Audience)
	if err != nil {
		return who, err
	}
	who = c.principal(granted)
	who.Name = cmp.Or(granted.Username, id.Username, who.ID)
	return who, nil
}

// accessHash returns the at_hash claim for an access token: the first half of its hash. The signature algorithm of the
// ID token determines the hash function, see section 3.1.3.6 of OpenID Connect Core.
func accessHash(algorithm, token string) string {
	h := sha256.New()
	switch {
	case strings.HasSuffix(algorithm, "384"):
		h = sha512.New384()
	case strings.HasSuffix(algorithm, "512"), algorithm == string(jose.EdDSA):
		h = sha512.New()
	}
	h.Write([]byte(token))
	return base64.RawURLEncoding.EncodeToString(h.Sum(nil)[:h.Size()/2])
}

// endpoints returns the issuer's metadata with valid URLs for the sign-in.
func (c *Client) endpoints(ctx context.Context) (metadata, error) {
	known, age, failed := c.cached()
	if known.authorize == "" || age >= KeysFor {
		c.refresh(ctx, nil)
		known, _, failed = c.cached()
	}
	if !ValidURL(known.authorize) || !ValidURL(known.token) {
		if failed == nil {
			failed = fmt.Errorf("invalid authorization_endpoint %q or token_endpoint %q: use https, or http on loopback",
				known.authorize, known.token)
		}
		return known, fmt.Errorf("%w: %w",
			fault.New(fault.Unavailable, "the address of the issuer's sign-in page is not available"), failed)
	}
	return known, nil
}

// tokens is the issuer's response to a code.
type tokens struct {
	Access string `json:"access_token"`
	ID     string `json:"id_token"`
	Error  string `json:"error"`
	Reason string `json:"error_description"`
}

// exchange exchanges a code for tokens at the given URL.
func (c *Client) exchange(ctx context.Context, address, code, verifier string) (t tokens, err error) {
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	form := url.Values{
		"grant_type": {"authorization_code"}, "code": {code}, "code_verifier": {verifier},
		"redirect_uri": {c.Redirect}, "client_id": {c.ID},
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, address, strings.NewReader(form.Encode()))
	if err != nil {
		return t, fmt.Errorf("requesting tokens from the issuer: %w", err)
	}
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	req.Header.Set("Accept", "application/json")
	if c.Secret != "" {
		req.SetBasicAuth(url.QueryEscape(c.ID), url.QueryEscape(c.Secret)) // RFC 6749, 2.3.1
	}
	unavailable := fault.New(fault.Unavailable, "the issuer does not respond")
	res, err := c.Client.Do(req)
	if err != nil {
		return t, fmt.Errorf("%w: %w", unavailable, err)
	}
	defer res.Body.Close()
	if err := json.NewDecoder(io.LimitReader(res.Body, maxDocument)).Decode(&t); err != nil {
		return t, fmt.Errorf("%w: %s: %w", unavailable, res.Status, err)
	}
	switch {
	case res.StatusCode == http.StatusOK && t.Access != "" && t.ID != "":
		return t, nil
	case res.StatusCode >= http.StatusInternalServerError:
		return t, fmt.Errorf("%w: %w", unavailable, errors.New(res.Status))
	case t.Error != "":
		return t, rejectedByIssuer(t.Error, t.Reason)
	}
	return t, fault.New(fault.Unauthorized, "the issuer returned no tokens: %s", res.Status)
}

// rejectedByIssuer returns the error for a sign-in that the issuer rejected. It puts the issuer's text on one line and
// shortens it to 200 characters.
func rejectedByIssuer(code, description string) error {
	text := strings.Join(strings.Fields(code+" "+description), " ")
	if r := []rune(text); len(r) > 200 {
		text = string(r[:200]) + "…"
	}
	return fault.New(fault.Unauthorized, "the issuer rejected the sign-in: %s", text)
}

// random returns 256 random bits, encoded for a URL.
func random() string {
	b := make([]byte, 32)
	_, _ = rand.Read(b) // it never returns an error
	return base64.RawURLEncoding.EncodeToString(b)
}
