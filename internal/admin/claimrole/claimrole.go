// Package claimrole maps the groups or roles of an identity provider to the roles of a site, as OIDC_ROLES says.
package claimrole

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/auroramesh/auroramesh/shared/access"
)

// Mapping is a parsed value of OIDC_ROLES.
type Mapping struct {
	// Claim is the name of a claim, or a path such as realm_access.roles.
	Claim  string
	scopes map[string][]access.Scope // by value of the claim
}

// Parse reads a text such as "groups: soc-admins=admin, soc=analyst". A scope may replace a role. A value may contain
// equals signs, and commas without a space after them, as the names of LDAP groups do.
func Parse(text string) (Mapping, error) {
	claim, pairs, _ := strings.Cut(strings.TrimSpace(text), ": ") // the name of a claim can be a URL
	m := Mapping{Claim: claim, scopes: map[string][]access.Scope{}}
	if claim == "" || pairs == "" || strings.ContainsAny(claim, " =") {
		return m, fmt.Errorf("%q does not begin with a claim, a colon and a space", text)
	}
	for list := range strings.SplitSeq(pairs, ", ") {
		var pending []string
		for part := range strings.SplitSeq(list, ",") {
			if pending = append(pending, part); m.add(strings.Join(pending, ",")) {
				pending = nil
			}
		}
		if pending != nil {
			return m, fmt.Errorf("%q is not VALUE=ROLE", strings.Join(pending, ","))
		}
	}
	return m, nil
}

// add adds a pair VALUE=ROLE, and reports whether it is valid.
func (m Mapping) add(pair string) bool {
	i := strings.LastIndexByte(pair, '=')
	value, name := strings.TrimSpace(pair[:max(i, 0)]), strings.TrimSpace(pair[i+1:])
	scopes := access.Role(name).Scopes()
	if scope := access.Scope(name); scopes == nil && scope.Valid() {
		scopes = []access.Scope{scope}
	}
	if value == "" || scopes == nil {
		return false
	}
	m.scopes[value] = append(m.scopes[value], scopes...)
	return true
}

// Claims are the claims of a token, by name.
type Claims map[string]json.RawMessage

// Values returns the text or the list of texts at a path, or nil. The names in the path may contain dots themselves.
func (c Claims) Values(path string) []string {
	var one string
	var list []string
	if json.Unmarshal(c[path], &list) == nil {
		return list
	}
	if json.Unmarshal(c[path], &one) == nil {
		return []string{one}
	}
	for i, r := range path {
		var inner Claims
		if r == '.' && json.Unmarshal(c[path[:i]], &inner) == nil {
			if values := inner.Values(path[i+1:]); values != nil {
				return values
			}
		}
	}
	return nil
}

// Scopes returns the scopes of all values that the mapping lists.
func (m Mapping) Scopes(values []string) []access.Scope {
	var all []access.Scope
	for _, v := range values {
		all = append(all, m.scopes[v]...)
	}
	return access.Sorted(all)
}
