package claimrole

import (
	"encoding/json"
	"testing"

	"github.com/auroramesh/auroramesh/shared/access"
)

func TestMappingGrantsOnlyListedValues(t *testing.T) {
	for _, c := range []struct{ mapping, claims, want string }{
		{"groups: SOC Leads=admin, soc=viewer", `{"groups":["x","SOC Leads"]}`, "admin"},
		{"groups: a=alerts:raise,b=sites:read", `{"groups":["b","a"]}`, "alerts:raise sites:read"},
		{"groups: CN=soc,DC=example=admin, b=viewer", `{"groups":"CN=soc,DC=example"}`, "admin"},
		{"https://example.com/roles: a=admin", `{"https://example.com/roles":["a"]}`, "admin"},
		{"resource_access.soc.example.roles: a=admin", `{"resource_access":{"soc.example":{"roles":["a"]}}}`, "admin"},
		{"groups: soc=admin", `{"groups":"not soc"}`, ""},
		{"groups: soc=admin", `{"groups":["SOC","admin",""],"roles":["soc"]}`, ""},
		{"groups: soc=admin", `{"groups":{"soc":false}}`, ""},
	} {
		m, err := Parse(c.mapping)
		if err != nil {
			t.Fatal(err)
		}
		var claims Claims
		if err := json.Unmarshal([]byte(c.claims), &claims); err != nil {
			t.Fatal(err)
		}
		if got := access.Join(m.Scopes(claims.Values(m.Claim))); got != c.want {
			t.Errorf("%s with %s: got %q, want %q", c.mapping, c.claims, got, c.want)
		}
	}
}

func TestParseRejectsIncompleteMappings(t *testing.T) {
	for _, text := range []string{
		"", "soc=admin", "groups: ", "groups: admin", "groups: =admin", "groups: a=admn, b=viewer", "groups: admin=soc",
	} {
		if _, err := Parse(text); err == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}
