package oidc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"golang.org/x/oauth2"

	"github.com/auroramesh/auroramesh/internal/admin/claimrole"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// scopesByRole returns the scopes that [Config.Roles] grants to an access token.
func (v *Verifier) scopesByRole(c claims) ([]access.Scope, error) {
	m, err := claimrole.Parse(v.Roles)
	if err != nil {
		return nil, fmt.Errorf("reading the mapping of roles: %w", err)
	}
	// An ID token has roles too, and in Entra ID the same audience.
	if c.Nonce != "" && len(c.Scope)+len(c.SCP) == 0 {
		return nil, invalidToken("it is an ID token; send an access token")
	}
	return m.Scopes(c.all.Values(m.Claim)), checkOmitted(c, m.Claim, c.name())
}

// personByRole returns the person of an ID token, with the scopes that [Config.Roles] grants. It takes the claim from
// the first place that has it: the ID token, an access token for this site, or the userinfo endpoint.
func (c *Client) personByRole(
	ctx context.Context, known metadata, id claims, tokens *oauth2.Token,
) (access.Principal, error) {
	m, err := claimrole.Parse(c.Roles)
	if err != nil {
		return access.Principal{}, fmt.Errorf("reading the mapping of roles: %w", err)
	}
	name, values := personName(id.all), id.all.Values(m.Claim)
	if err := checkOmitted(id, m.Claim, cmp.Or(name, id.Subject)); err != nil {
		return access.Principal{}, err
	}
	if values == nil && c.Audience != "" {
		if granted, err := c.claims(ctx, tokens.AccessToken, c.Audience); err == nil { // it may be opaque
			values = granted.all.Values(m.Claim)
		}
	}
	var info claimrole.Claims
	var infoErr error // matters only if the claim is missing
	if values == nil || name == "" {
		if info, infoErr = c.userInfo(ctx, known, id.Subject, tokens); values == nil {
			values = info.Values(m.Claim)
		}
	}
	name = cmp.Or(name, personName(info), id.Subject)
	if scopes := m.Scopes(values); len(scopes) > 0 {
		return access.Principal{Kind: access.KindToken, ID: id.Subject, Name: name, Scopes: scopes}, nil
	}
	reason := "the issuer sent no value in the claim " + m.Claim
	if len(values) > 0 {
		reason = fmt.Sprintf("OIDC_ROLES lists no value of the claim %s (%s)", m.Claim, shorten(strings.Join(values, ", ")))
	} else if infoErr != nil {
		reason += ", and its userinfo endpoint failed: " + shorten(infoErr.Error())
	}
	return access.Principal{}, fault.New(fault.Unauthorized, "%s has no role at this site, because %s", name, reason)
}

// checkOmitted returns an error if the issuer has replaced a claim by a reference, as Entra ID does for a member of
// more than 200 groups. To follow the reference, each site would need access to the directory.
func checkOmitted(c claims, claim, name string) error {
	if c.all.Values(claim) != nil || c.all.Values("_claim_names."+claim) == nil {
		return nil
	}
	return fault.New(fault.Unauthorized, "%s has too many %s for a token: let the issuer send only those that are "+
		"assigned to this application, or use app roles in OIDC_ROLES", name, claim)
}

// userInfo returns the claims of the userinfo endpoint, or nil if the issuer has none.
func (c *Client) userInfo(
	ctx context.Context, known metadata, subject string, tokens *oauth2.Token,
) (all claimrole.Claims, err error) {
	if address := known.provider.UserInfoEndpoint(); address == "" {
		return nil, nil
	} else if !ValidURL(address) {
		return nil, fmt.Errorf("invalid URL %q: use https, or http on loopback", address)
	}
	ctx, cancel := c.requestContext(ctx)
	defer cancel()
	info, err := known.provider.UserInfo(ctx, oauth2.StaticTokenSource(tokens))
	if err != nil {
		return nil, err
	}
	if info.Subject != subject {
		return nil, errors.New("it describes another person than the ID token")
	}
	err = info.Claims(&all)
	return all, err
}

// personName returns the name under which a person appears, or "".
func personName(c claimrole.Claims) string {
	return cmp.Or(append(c.Values("preferred_username"), c.Values("email")...)...)
}
