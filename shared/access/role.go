package access

import (
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/internal/kit/badfield"
)

// Role determines what a person may do.
type Role string

// The roles.
const (
	// RoleViewer reads.
	RoleViewer Role = "viewer"
	// RoleAnalyst also changes alerts, cases and indicators.
	RoleAnalyst Role = "analyst"
	// RoleAdmin may do everything.
	RoleAdmin Role = "admin"
)

// Roles lists the roles. Each includes those before it.
var Roles = []Role{RoleViewer, RoleAnalyst, RoleAdmin}

// ParseRole returns the role with the given name, without regard to case.
func ParseRole(name string) (Role, error) {
	if r := Role(strings.ToLower(name)); slices.Contains(Roles, r) {
		return r, nil
	}
	return "", badfield.Error("the role is not valid", "role", name, "viewer, analyst or admin")
}

// Scopes returns the scopes of r. An unknown role has none.
func (r Role) Scopes() []Scope {
	switch r {
	case RoleViewer:
		return []Scope{AlertsRead, SitesRead, IndicatorsRead}
	case RoleAnalyst:
		return []Scope{AlertsRead, AlertsWrite, SitesRead, IndicatorsRead}
	case RoleAdmin:
		return []Scope{Admin}
	}
	return nil
}

// OnlyReads reports whether scopes permit no more than those of a [RoleViewer].
func OnlyReads(scopes []Scope) bool {
	return !slices.ContainsFunc(scopes, func(s Scope) bool { return !slices.Contains(RoleViewer.Scopes(), s) })
}

// RoleChange is the body of the HTTP request that changes the role of a person.
type RoleChange struct {
	Role Role `json:"role" enum:"viewer,analyst,admin" doc:"The new role"`
}

// Validate returns an error for an unknown role.
func (c RoleChange) Validate() error {
	_, err := ParseRole(string(c.Role))
	return err
}
