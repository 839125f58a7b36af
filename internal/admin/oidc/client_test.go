package oidc_test

import (
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/auroramesh/auroramesh/internal/admin/oidc"
	"github.com/auroramesh/auroramesh/internal/admin/oidc/oidctest"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/fault"
)

func atNoon() time.Time { return noon }

// newClient returns a client with the settings for a provider.
func newClient(i *oidctest.Issuer, p oidctest.Provider) *oidc.Client {
	return &oidc.Client{
		Verifier: oidc.New(oidc.Config{
			Issuer: i.ID, Audience: p.Audience, ScopePrefix: p.Prefix, Client: i.Client(), Now: atNoon,
		}),
		ID: oidctest.ClientID, Secret: oidctest.Secret, Scopes: p.Scopes, Redirect: "http://127.0.0.1:1/sign-in/callback",
	}
}

// signIn signs a person in. It also returns the scopes that the client requested.
func signIn(t *testing.T, i *oidctest.Issuer, c *oidc.Client) (who access.Principal, requested []string, err error) {
	t.Helper()
	to, pending, err := c.Begin(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	u, err := url.Parse(to)
	if err != nil {
		t.Fatal(err)
	}
	browser := *i.Client()
	browser.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	res, err := browser.Get(to)
	if err != nil {
		t.Fatal(err)
	}
	if err := res.Body.Close(); err != nil {
		t.Fatal(err)
	}
	back, err := res.Location()
	if err != nil {
		t.Fatal(err)
	}
	who, err = c.Finish(t.Context(), pending, back.Query())
	return who, strings.Fields(u.Query().Get("scope")), err
}

func TestSignInWorksWithTokensOfKnownProviders(t *testing.T) {
	for _, p := range oidctest.Providers() {
		t.Run(p.Name, func(t *testing.T) {
			i := oidctest.StartProvider(t, atNoon, p)
			got, _, err := signIn(t, i, newClient(i, p))
			want := access.Principal{
				Kind: access.KindToken, ID: p.UserID, Name: p.User, Scopes: []access.Scope{access.AlertsRead, access.SitesRead},
			}
			if diff := cmp.Diff(want, got); diff != "" || err != nil {
				t.Errorf("%v\n%s", err, diff)
			}
		})
	}
}

func TestSignInRequestsConfiguredOrDefaultScopes(t *testing.T) {
	i := oidctest.Start(t, atNoon)
	c := newClient(i, oidctest.Provider{Audience: oidctest.Audience, Prefix: oidctest.Prefix})
	for _, test := range []struct{ scopes, want []string }{
		{nil, []string{"openid", "soc/alerts:read", "soc/alerts:write", "soc/sites:read", "soc/sharing:write"}},
		{[]string{"profile", "alerts:read"}, []string{"openid", "profile", "soc/alerts:read"}},
		{[]string{"openid", "soc/.default"}, []string{"openid", "soc/.default"}},
	} {
		c.Scopes = test.scopes
		if _, got, err := signIn(t, i, c); err != nil || !slices.Equal(got, test.want) {
			t.Errorf("scopes %q: requested %q, want %q, %v", test.scopes, got, test.want, err)
		}
	}
}

func TestSignInChecksAccessTokenAgainstAtHashIfPresent(t *testing.T) {
	i := oidctest.Start(t, atNoon)
	c := newClient(i, oidctest.Provider{Audience: oidctest.Audience, Prefix: oidctest.Prefix})
	i.SwapAccessToken("e30.e30.e30")
	if _, _, err := signIn(t, i, c); !fault.Is(err, fault.Unauthorized) || !strings.Contains(err.Error(), "another sign-in") {
		t.Errorf("another access token: %v", err)
	}
	i.SwapAccessToken("")
	i.Change(func(c map[string]any) { delete(c, "at_hash") })
	if _, _, err := signIn(t, i, c); err != nil {
		t.Errorf("an ID token without at_hash: %v", err)
	}
}
