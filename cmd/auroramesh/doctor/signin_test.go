package doctor

import (
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/internal/settings"
)

func TestSingleSignOnWithDefaultScopesIsReported(t *testing.T) {
	t.Parallel()
	examine := func(s settings.Settings) []Finding { return signIn(t.Context(), &probe{Config: config(s)}) }
	if got := examine(settings.Settings{OIDCClient: "soc"}); len(got) != 1 || !strings.Contains(got[0].Solution, "OIDC_SCOPES=") {
		t.Errorf("with the default scopes: %+v", got)
	}
	for _, s := range []settings.Settings{
		{}, {OIDCClient: "soc", OIDCScopes: "alerts:read"}, {OIDCClient: "soc", OIDCRoles: "groups: soc=admin"},
	} {
		if got := examine(s); len(got) != 0 {
			t.Errorf("with the client %q and the scopes %q: %+v", s.OIDCClient, s.OIDCScopes, got)
		}
	}
}
