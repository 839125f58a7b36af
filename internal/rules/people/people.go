// Package people defines the accounts with which people sign in at their site: names, links, passwords and second
// factors. It does no I/O. docs/adr/0036-people-belong-to-their-site.md has the reasons for its rules.
package people

import (
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"github.com/auroramesh/auroramesh/internal/rules/role"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/fault"
)

const (
	// LinkPath is the page on which a person uses a link.
	LinkPath = "/sign-in/link"
	// OwnerLinkPath is the page on which somebody who can read the directory of the site signs in with a link.
	OwnerLinkPath = "/sign-in/owner"
	// LinkLifetime is the time after which an unused link expires.
	LinkLifetime = 24 * time.Hour
	// RecentSignIn is the time after signing in within which an administrator may invite and revoke sites.
	RecentSignIn = 5 * time.Minute
)

// Account is a person of a site, without secrets.
type Account struct {
	ID              string     `json:"id" doc:"ID in the audit log. A later person with the same name gets another one"`
	Name            string     `json:"name" doc:"Name, which is unique without regard to case"`
	Role            role.Role  `json:"role" enum:"viewer,analyst,admin" doc:"What the person may do"`
	HasPassword     bool       `json:"has_password" doc:"Whether the person can sign in"`
	HasSecondFactor bool       `json:"has_second_factor" doc:"Whether signing in needs a code"`
	LinkExpiresAt   *time.Time `json:"link_expires_at" doc:"When the unused link expires; null if there is none"`
	SignedInAt      *time.Time `json:"signed_in_at" doc:"Time of the last sign-in; null if there was none"`
	Suspended       bool       `json:"suspended,omitempty" doc:"Whether a hold after a restore blocks the password or link"`

	Released *Release `json:"released,omitempty" doc:"Only in the response to a removal or a lower role"`
}

// Principal returns the principal of the sessions of a person.
func (a Account) Principal() access.Principal {
	return access.Principal{Kind: access.KindSession, ID: a.ID, Name: a.Name, Scopes: a.Role.Scopes()}
}

// State says how a person can sign in at the given time.
func (a Account) State(at time.Time) string {
	switch {
	case a.Suspended:
		return "suspended"
	case a.HasSecondFactor:
		return "password and code"
	case a.HasPassword:
		return "password"
	case a.LinkExpiresAt != nil && at.Before(*a.LinkExpiresAt):
		return "link not used yet"
	}
	return "needs a new link"
}

// AccountList contains all people of a site.
type AccountList struct {
	Items []Account `json:"items" doc:"The people by name"`
}

// AccountLink is an account with its new link. The site stores only the hash of the secret in the link.
type AccountLink struct {
	Account
	Path string `json:"path" doc:"The link, without the address of the console. It is secret, and shown only once"`
}

// NewAccount describes a new person.
type NewAccount struct {
	Name string    `json:"name" doc:"Name with which the person signs in"`
	Role role.Role `json:"role" enum:"viewer,analyst,admin" doc:"What the person may do"`
}

var nameForm = regexp.MustCompile(`^[\pL\pN][\pL\pM\pN._@'+-]*( [\pL\pM\pN._@'+-]+)*$`)

// IsName reports whether a person can have this name. Queries give a meaning to owner:me and owner:none.
func IsName(name string) bool {
	return utf8.RuneCountInString(name) <= access.MaxName && nameForm.MatchString(name) &&
		Fold(name) != "me" && Fold(name) != "none"
}

// Validate returns an error for an invalid name or role.
func (n NewAccount) Validate() error {
	var wrong fault.Fields
	if !IsName(n.Name) {
		wrong.Add("name", n.Name, "1 to 64 letters, digits, single spaces and . _ @ ' + -, beginning with a letter or "+
			"digit, and neither me nor none")
	}
	if !slices.Contains(role.All, n.Role) {
		wrong.Add("role", string(n.Role), "viewer, analyst or admin")
	}
	return wrong.Err("the person is not valid")
}

// Fold returns the form in which names are compared.
func Fold(name string) string {
	return norm.NFC.String(strings.ToLower(strings.ToUpper(strings.TrimSpace(name))))
}

// AtSite returns the name by which any site can assign work to a person of the given site, such as ana@paris.
func AtSite(name, site string) string { return name + "@" + site }

// Colleagues are the names to which work can be assigned.
type Colleagues struct {
	Names []string `json:"names"`
	// Viewers are the other people of the site, who can only read.
	Viewers []string `json:"viewers,omitempty"`
	// Keys are the API keys that work on alerts. A team without accounts or single sign-on has them in Names instead.
	Keys []string `json:"keys,omitempty"`
	// HasAccounts is false for a site without people, at which any name is accepted.
	HasAccounts bool `json:"has_accounts"`
}

// OwnerLinkHash returns the stored form of the token in the link of an owner. It is never that of a session, so a
// session cannot be extended as if it were a link.
func OwnerLinkHash(token string) string { return access.Hash("link " + token) }
