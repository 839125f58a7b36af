// Package access defines the access control of a site's API: scopes, principals, API keys and audit records. It does no
// I/O. The function access stores the data. The gateway sends requests to that function.
package access

import (
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/internal/kit/textutil"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// Scope is a permission of a principal.
type Scope string

// The scopes. [AlertsWrite] includes [AlertsRaise]. [Admin] includes all others, because it can create keys with any
// scope.
const (
	AlertsRead Scope = "alerts:read"
	// AlertsRaise is for the API keys of sensors. It permits only to send records, and to read nothing that is stored.
	AlertsRaise  Scope = "alerts:raise"
	AlertsWrite  Scope = "alerts:write"
	SitesRead    Scope = "sites:read"
	SharingWrite Scope = "sharing:write"
	// IndicatorsRead is for the API keys of other products that read the TAXII collection.
	IndicatorsRead Scope = "indicators:read"
	Admin          Scope = "admin"
)

// Scopes returns every scope.
func Scopes() []Scope {
	return []Scope{AlertsRead, AlertsRaise, AlertsWrite, SitesRead, SharingWrite, IndicatorsRead, Admin}
}

// ScopeNames lists the scopes for error messages.
func ScopeNames() string {
	return textutil.Enumerate(Scopes(), "or")
}

// includes reports whether s permits everything that other permits.
func (s Scope) includes(other Scope) bool {
	return s == other || s == Admin || s == AlertsWrite && other == AlertsRaise
}

// Valid reports whether s is one of the scopes.
func (s Scope) Valid() bool { return slices.Contains(Scopes(), s) }

// checkScopes adds an invalid field for each unknown scope, or for an empty list of scopes.
func checkScopes(wrong *fault.Fields, scopes []Scope) {
	if len(scopes) == 0 {
		wrong.Add("scopes", "", "at least one of "+ScopeNames())
	}
	for _, s := range scopes {
		if !s.Valid() {
			wrong.Add("scopes", string(s), ScopeNames())
		}
	}
}

// Sorted returns the valid scopes in the order of [Scopes], without duplicates.
func Sorted(scopes []Scope) []Scope {
	sorted := []Scope{}
	for _, s := range Scopes() {
		if slices.Contains(scopes, s) {
			sorted = append(sorted, s)
		}
	}
	return sorted
}

// Join returns the scopes as text, separated by spaces.
func Join(scopes []Scope) string {
	return strings.Join(textutil.Strings(scopes), " ")
}
