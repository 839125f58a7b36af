package oidctest

import (
	"maps"
	"net/url"
	"slices"
	"strings"
)

// Provider is an identity provider whose tokens and errors an [Issuer] imitates. The claims are those that the provider
// documents, with made-up values.
type Provider struct {
	Name string
	// Path is the path of the issuer's URL.
	Path string
	// Audience is the aud claim of the access tokens, for OIDC_AUDIENCE.
	Audience string
	// Prefix precedes the names of the site's scopes in a request, for OIDC_SCOPE_PREFIX.
	Prefix string
	// Scopes are the scopes that the site should request, for OIDC_SCOPES.
	Scopes []string
	// User and UserID are the name and the ID that the site should show for the person who signs in.
	User, UserID string

	// reject returns the error code and its description if the provider rejects the requested scopes.
	reject func(requested []string) (code, description string)
	// id and access return claims for the ID token and the access token. These claims are added to the claims of every
	// issuer, or replace them if they have the same name.
	id, access func(requested []string) map[string]any
	// hashes reports whether the ID tokens contain at_hash.
	hashes bool
	// oneCredential reports whether the provider rejects a client that names itself in both header and body.
	oneCredential bool
	// userInfo contains claims that only the userinfo endpoint returns.
	userInfo map[string]any
}

// standard are the scopes of OpenID Connect that each provider knows.
var standard = []string{"openid", "profile", "email"}

// permitted are the scopes of the site that the person may have, without the prefix.
var permitted = []string{"alerts:read", "sites:read"}

// Providers returns the providers that the site supports.
//
//   - Okta: https://developer.okta.com/docs/reference/api/oidc/#tokens-and-claims
//   - Entra: https://learn.microsoft.com/entra/identity-platform/access-token-claims-reference
//   - Keycloak: https://www.keycloak.org/docs/latest/server_admin/#_client_scopes
func Providers() []Provider { return []Provider{okta(), entra(), keycloak()} }

// okta returns a custom authorization server. The subject of its access tokens is the login name. The subject of its ID
// tokens is the ID of the user. It rejects a request if the access policy denies one of the scopes.
func okta() Provider {
	const user, login = "00uid4BxXw6I6TV4m0g3", "r.haas@example.com"
	return Provider{
		Name: "Okta", Path: "/oauth2/aus9o8wzkhckw9TLa0h7", Audience: "https://soc-a.example",
		Scopes: permitted, User: login, UserID: login, hashes: true, oneCredential: true,
		userInfo: map[string]any{"preferred_username": login, "groups": []string{"Everyone", "SOC Analysts"}},
		reject: func(requested []string) (code, description string) {
			for _, s := range requested {
				if !slices.Contains(standard, s) && !slices.Contains(permitted, s) {
					return "access_denied", "Policy evaluation failed for this request, please check the policy configurations."
				}
			}
			return "", ""
		},
		id: func([]string) map[string]any {
			return map[string]any{
				"ver": 1, "sub": user, "jti": "ID.eRJ2ZOeZtT4", "amr": []string{"pwd"}, "idp": "00ok1u7AsAkrwdZL3z0g3",
			}
		},
		access: func(requested []string) map[string]any {
			return map[string]any{
				"ver": 1, "sub": login, "jti": "AT.0mP4JKAZX1iACIT4vbEDF7LpvDVjxypPMf0D7uX39RE", "cid": ClientID, "uid": user,
				"scp": requested,
			}
		},
	}
}

// entra returns a tenant of Microsoft Entra ID with tokens of version 2.0. The subject differs for each application. In
// a request, the names of the scopes start with the URI of the API. In the access token, they do not. The tokens
// contain the name of the user only if the request has the scope profile.
func entra() Provider {
	const (
		tenant  = "6babcaad-604b-40ac-a9d7-9fd97c0b779f"
		api     = "ef1da9d4-ff77-4c3e-a005-840c3f830745"
		prefix  = "api://" + api + "/"
		pairing = "HKZpfaHyWadeOouYlitjrI-KffTm222X5rrV3xDqfKQ"
	)
	user := func(requested []string) map[string]any {
		c := map[string]any{"ver": "2.0", "rh": "0.ARwA6Wgx", "uti": "fqiBqXLPj0eQa82S", "roles": []string{"SOC.Analyst"}}
		if slices.Contains(requested, "profile") {
			maps.Copy(c, map[string]any{
				"name": "Robin Haas", "preferred_username": "r.haas@example.com", "tid": tenant,
				"oid": "690222be-ff1a-4d56-abd1-7e4f7d38e474",
			})
		}
		return c
	}
	return Provider{
		Name: "Microsoft Entra ID", Path: "/" + tenant + "/v2.0", Audience: api, Prefix: prefix,
		Scopes: append([]string{"profile"}, permitted...), User: "r.haas@example.com", UserID: pairing,
		reject: func(requested []string) (code, description string) {
			for _, s := range requested {
				if !slices.Contains(standard, s) && !strings.HasPrefix(s, prefix) {
					return "invalid_scope", "AADSTS650053: The application asked for scope '" + s +
						"' that doesn't exist on the resource."
				}
			}
			return "", ""
		},
		id: func(requested []string) map[string]any {
			c := user(requested)
			c["sub"] = "AAAAAAAAAAAAAAAAAAAAAIkzqFVrSaSaFHy782bbtaQ"
			return c
		},
		access: func(requested []string) map[string]any {
			c := user(requested)
			var scopes []string
			for _, s := range requested {
				if name, ok := strings.CutPrefix(s, prefix); ok {
					scopes = append(scopes, name)
				}
			}
			c["sub"], c["azp"], c["azpacr"], c["scp"] = pairing, ClientID, "1", strings.Join(scopes, " ")
			return c
		},
	}
}

// keycloak returns a realm in which the scopes of the site are optional client scopes. Both tokens have the same
// subject. A request with a scope that the client does not have is rejected.
func keycloak() Provider {
	const user = "f1c4f64e-2c0c-4cda-8c9f-9f3f8f3a2b0e"
	return Provider{
		Name: "Keycloak", Path: "/realms/soc", Audience: "https://soc-a.example",
		Scopes: permitted, User: "r.haas", UserID: user, hashes: true,
		reject: func(requested []string) (code, description string) {
			for _, s := range requested {
				if !slices.Contains(standard, s) && !slices.Contains(permitted, s) {
					return "invalid_scope", "Invalid scopes: " + strings.Join(requested, " ")
				}
			}
			return "", ""
		},
		id: func([]string) map[string]any {
			return map[string]any{"sub": user, "typ": "ID", "azp": ClientID, "preferred_username": "r.haas", "acr": "1"}
		},
		access: func(requested []string) map[string]any {
			return map[string]any{
				"sub": user, "typ": "Bearer", "azp": ClientID, "preferred_username": "r.haas", "acr": "1",
				"aud": []string{"https://soc-a.example", "account"}, "scope": strings.Join(requested, " ") + " profile email",
				"realm_access": map[string]any{"roles": []string{"default-roles-soc", "offline_access", "soc-analyst"}},
			}
		},
	}
}

// requestedScopes returns the scopes of a sign-in request.
func requestedScopes(q url.Values) []string { return strings.Fields(q.Get("scope")) }
