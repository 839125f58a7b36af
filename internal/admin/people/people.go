// Package people defines the accounts with which people sign in at their site: names, links, passwords and second
// factors. It does no I/O. docs/adr/0036-people-belong-to-their-site.md has the reasons for its rules.
package people

import (
	"time"

	"github.com/auroramesh/auroramesh/shared/access"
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
