package oidc

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	gooidc "github.com/coreos/go-oidc/v3/oidc"
	"github.com/go-jose/go-jose/v4/jwt"
	"golang.org/x/oauth2"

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
	// except admin. With [Config.Roles], it requests only the name and the groups of the person.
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
	return c.begin(ctx)
}

// BeginAgain is like [Client.Begin], but asks the issuer to check the person even if they have a session there. A
// browser can remove this request from the URL, so rely only on the time that [Client.FinishWithTime] returns.
func (c *Client) BeginAgain(ctx context.Context) (address string, p Pending, err error) {
	return c.begin(ctx, oauth2.SetAuthURLParam("prompt", "login"), oauth2.SetAuthURLParam("max_age", "0"))
}

func (c *Client) begin(ctx context.Context, options ...oauth2.AuthCodeOption) (address string, p Pending, err error) {
	known, err := c.endpoints(ctx)
	if err != nil {
		return "", p, err
	}
	p = Pending{State: rand.Text(), Nonce: rand.Text(), Verifier: oauth2.GenerateVerifier()}
	options = append(options, gooidc.Nonce(p.Nonce), oauth2.S256ChallengeOption(p.Verifier))
	return c.config(known).AuthCodeURL(p.State, options...), p, nil
}

// config returns the client for an issuer. It names itself in one place of a request, because Okta rejects two.
func (c *Client) config(known metadata) *oauth2.Config {
	endpoint := known.provider.Endpoint()
	endpoint.AuthStyle = oauth2.AuthStyleInHeader // to detect the style, the library would send a code twice
	if c.Secret == "" {
		endpoint.AuthStyle = oauth2.AuthStyleInParams
	}
	return &oauth2.Config{
		ClientID: c.ID, ClientSecret: c.Secret, Endpoint: endpoint, RedirectURL: c.Redirect, Scopes: c.requestedScopes(known),
	}
}

// requestedScopes returns the scopes of a sign-in request.
func (c *Client) requestedScopes(known metadata) []string {
	names := c.Scopes
	switch {
	case len(names) > 0:
	case c.Roles != "":
		names = []string{gooidc.ScopeProfile, gooidc.ScopeEmail}
		// Dex and Okta send groups only with this scope. Entra ID does not know it.
		if strings.HasPrefix(c.Roles, "groups:") && slices.Contains(known.Scopes, "groups") {
			names = append(names, "groups")
		}
	default:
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
	who, _, err = c.FinishWithTime(ctx, p, query)
	return who, err
}

// FinishWithTime is like [Client.Finish], and also returns when the issuer last checked the person. The time is zero
// if the ID token has no valid claim auth_time.
func (c *Client) FinishWithTime(
	ctx context.Context, p Pending, query url.Values,
) (who access.Principal, at time.Time, err error) {
	if p.State == "" || subtle.ConstantTimeCompare([]byte(p.State), []byte(query.Get("state"))) != 1 {
		return who, at, fault.New(fault.Unauthorized,
			"this sign-in was not started in this browser, or was started too long ago")
	}
	if code := query.Get("error"); code != "" {
		return who, at, rejectedByIssuer(code, query.Get("error_description"))
	}
	known, err := c.endpoints(ctx)
	if err != nil {
		return who, at, err
	}
	tokens, err := c.exchange(ctx, known, query.Get("code"), p.Verifier)
	if err != nil {
		return who, at, err
	}
	idToken, ok := tokens.Extra("id_token").(string)
	if !ok {
		return who, at, fault.New(fault.Unauthorized, "the issuer returned no ID token")
	}
	id, err := c.claims(ctx, idToken, c.ID)
	if err != nil {
		return who, at, err
	}
	if subtle.ConstantTimeCompare([]byte(id.Nonce), []byte(p.Nonce)) != 1 {
		return who, at, invalidToken("it is for another sign-in")
	}
	if id.AccessTokenHash != "" && id.VerifyAccessToken(tokens.AccessToken) != nil {
		return who, at, invalidToken("the access token is for another sign-in")
	}
	var checked struct {
		At *jwt.NumericDate `json:"auth_time"`
	}
	if id.Claims(&checked) == nil && checked.At.Time().Sub(c.Now()) <= Leeway {
		at = checked.At.Time()
	}
	who, err = c.person(ctx, known, id, tokens)
	return who, at, err
}

// person returns the principal for a verified ID token.
func (c *Client) person(
	ctx context.Context, known metadata, id claims, tokens *oauth2.Token,
) (who access.Principal, err error) {
	if c.Roles != "" {
		return c.personByRole(ctx, known, id, tokens)
	}
	// The subjects of the two tokens may differ: Okta puts the login name into the access token, and Microsoft Entra ID
	// has a subject for each application. The nonce and the code bind both tokens to this sign-in.
	granted, err := c.claims(ctx, tokens.AccessToken, c.Audience)
	if err != nil {
		return who, err
	}
	who = c.principal(granted)
	who.Name = cmp.Or(granted.Username, id.Username, who.ID)
	return who, nil
}

// endpoints returns the issuer's metadata with valid URLs for the sign-in.
func (c *Client) endpoints(ctx context.Context) (metadata, error) {
	known, age, failed := c.cached()
	if age >= KeysFor {
		c.refresh(ctx)
		known, _, failed = c.cached()
	}
	if known.provider != nil {
		e := known.provider.Endpoint()
		if ValidURL(e.AuthURL) && ValidURL(e.TokenURL) {
			return known, nil
		}
		failed = fmt.Errorf("invalid authorization_endpoint %q or token_endpoint %q: use https, or http on loopback",
			e.AuthURL, e.TokenURL)
	}
	return known, fmt.Errorf("%w: %w",
		fault.New(fault.Unavailable, "the address of the issuer's sign-in page is not available"), failed)
}

// exchange exchanges a code for tokens.
func (c *Client) exchange(ctx context.Context, known metadata, code, verifier string) (*oauth2.Token, error) {
	ctx, cancel := c.requestContext(ctx)
	defer cancel()
	tokens, err := c.config(known).Exchange(ctx, code, oauth2.VerifierOption(verifier))
	if r, ok := errors.AsType[*oauth2.RetrieveError](err); ok && r.Response.StatusCode < http.StatusInternalServerError {
		return nil, rejectedByIssuer(cmp.Or(r.ErrorCode, r.Response.Status), r.ErrorDescription)
	} else if err != nil {
		return nil, fmt.Errorf("%w: %s", fault.New(fault.Unavailable, "the issuer does not respond"), shorten(err.Error()))
	}
	return tokens, nil
}

func rejectedByIssuer(code, description string) error {
	return fault.New(fault.Unauthorized, "the issuer rejected the sign-in: %s", shorten(code+" "+description))
}
