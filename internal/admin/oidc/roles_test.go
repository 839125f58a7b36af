package oidc_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/go-jose/go-jose/v4"

	"github.com/auroramesh/auroramesh/internal/admin/oidc/oidctest"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/fault"
)

func TestSignInTakesRoleFromClaimOfEachProvider(t *testing.T) {
	all := oidctest.Providers()
	okta, entra, keycloak := all[0], all[1], all[2]
	// https://learn.microsoft.com/entra/identity-platform/id-token-claims-reference#groups-overage-claim
	overage := map[string]any{
		"_claim_names":   map[string]string{"groups": "src1"},
		"_claim_sources": map[string]any{"src1": map[string]string{"endpoint": "https://graph.example/getMemberObjects"}},
	}
	for name, c := range map[string]struct {
		provider oidctest.Provider
		roles    string
		id       map[string]any
		failure  string
	}{
		"groups at the userinfo endpoint": {okta, "groups: Everyone=viewer, SOC Analysts=analyst, Leads=admin", nil, ""},
		"userinfo of another person":      {okta, "groups: SOC Analysts=analyst", map[string]any{"sub": "x"}, "another person"},
		"no listed group":                 {okta, "groups: Leads=admin", nil, "(Everyone, SOC Analysts)"},
		"app roles":                       {entra, "roles: SOC.Analyst=analyst", nil, ""},
		"app roles and too many groups":   {entra, "roles: SOC.Analyst=analyst", overage, ""},
		"groups in the ID token":          {entra, "groups: 93e8f556=analyst", map[string]any{"groups": []string{"93e8f556"}}, ""},
		"too many groups":                 {entra, "groups: 93e8f556=analyst", overage, "too many groups"},
		"no claim":                        {entra, "groups: 93e8f556=analyst", nil, "no value in the claim groups"},
		"roles in the access token":       {keycloak, "realm_access.roles: soc-analyst=analyst", nil, ""},
		"no listed role":                  {keycloak, "realm_access.roles: soc-admin=admin", nil, "r.haas has no role"},
	} {
		t.Run(c.provider.Name+" with "+name, func(t *testing.T) {
			i := oidctest.StartProvider(t, atNoon, c.provider)
			i.Change(func(claims map[string]any) { maps.Copy(claims, c.id) })
			if c.provider.Name == entra.Name { // without the scope of an API, the token is for Microsoft Graph
				i.SwapAccessToken("opaque")
			}
			client := newClient(i, c.provider)
			client.Roles, client.Scopes = c.roles, nil
			who, _, err := signIn(t, i, client)
			if c.failure != "" {
				if !fault.Is(err, fault.Unauthorized) || !strings.Contains(fmt.Sprint(err), c.failure) || len(who.Scopes) > 0 {
					t.Errorf("got %v, %v; want %q", who, err, c.failure)
				}
			} else if err != nil || who.Name != c.provider.User || !slices.Equal(who.Scopes, access.RoleAnalyst.Scopes()) {
				t.Errorf("got %v, %v", who, err)
			}
		})
	}
}

func TestWithRolesAccessTokenGetsOnlyMappedScopes(t *testing.T) {
	i := newIssuer(t)
	key, v, c := i.key("one"), i.verifier(), i.claims()
	v.Roles = "roles: Sensor=alerts:raise"
	expect := func(what, scopes string, valid bool) {
		t.Helper()
		p, _, err := v.Verify(t.Context(), sign(t, key, jose.ES256, "one", c))
		if access.Join(p.Scopes) != scopes || (err == nil) != valid {
			t.Errorf("%s: %v, %v", what, p, err)
		}
	}
	expect("scopes without a role", "", true)
	c["roles"] = []string{"Sensor", "admin"}
	delete(c, "scope")
	expect("a program", "alerts:raise", true)
	c["nonce"] = "n"
	expect("an ID token", "", false)
	c["nonce"], c["aud"], v.Audience = "", "", ""
	expect("no audience", "", false)
}
