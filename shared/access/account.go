package access

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"github.com/auroramesh/auroramesh/shared/fault"
)

// Account is a person of a site, without secrets.
type Account struct {
	ID              string     `json:"id" doc:"ID in the audit log. A later person with the same name gets another one"`
	Name            string     `json:"name" doc:"Name, which is unique without regard to case"`
	Role            Role       `json:"role" enum:"viewer,analyst,admin" doc:"What the person may do"`
	HasPassword     bool       `json:"has_password" doc:"Whether the person can sign in"`
	HasSecondFactor bool       `json:"has_second_factor" doc:"Whether signing in needs a code"`
	LinkExpiresAt   *time.Time `json:"link_expires_at" doc:"When the unused link expires; null if there is none"`
	SignedInAt      *time.Time `json:"signed_in_at" doc:"Time of the last sign-in; null if there was none"`
	Suspended       bool       `json:"suspended,omitempty" doc:"Whether a hold after a restore blocks the password or link"`

	Released *Release `json:"released,omitempty" doc:"Only in the response to a removal or a lower role"`
}

// Principal returns the principal of the sessions of a person.
func (a Account) Principal() Principal {
	return Principal{Kind: KindSession, ID: a.ID, Name: a.Name, Scopes: a.Role.Scopes()}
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
	Name string `json:"name" doc:"Name with which the person signs in"`
	Role Role   `json:"role" enum:"viewer,analyst,admin" doc:"What the person may do"`
}

var nameForm = regexp.MustCompile(`^[\pL\pN][\pL\pM\pN._@'+-]*( [\pL\pM\pN._@'+-]+)*$`)

// IsPersonName reports whether a person can have this name. Queries give a meaning to owner:me and owner:none.
func IsPersonName(name string) bool {
	return utf8.RuneCountInString(name) <= MaxName && nameForm.MatchString(name) &&
		FoldName(name) != "me" && FoldName(name) != "none"
}

// Validate returns an error for an invalid name or role.
func (n NewAccount) Validate() error {
	var wrong fault.Fields
	if !IsPersonName(n.Name) {
		wrong.Add("name", n.Name, "1 to 64 letters, digits, single spaces and . _ @ ' + -, beginning with a letter or "+
			"digit, and neither me nor none")
	}
	if !slices.Contains(Roles, n.Role) {
		wrong.Add("role", string(n.Role), "viewer, analyst or admin")
	}
	return wrong.Err("the person is not valid")
}

// FoldName returns the form in which names are compared.
func FoldName(name string) string {
	return norm.NFC.String(strings.ToLower(strings.ToUpper(strings.TrimSpace(name))))
}

// Release says what a person has left behind at their removal, or when they got a lower role.
type Release struct {
	Alerts   int      `json:"alerts" doc:"Number of open alerts that were taken from the person"`
	Cases    int      `json:"cases" doc:"Number of open cases that were taken from the person"`
	Tasks    int      `json:"tasks" doc:"Number of open tasks that were taken from the person"`
	Keys     []Key    `json:"keys,omitempty" doc:"The valid API keys that the person has created. They stay valid"`
	Warnings []string `json:"warnings,omitempty" doc:"The work that stays assigned to the person, and why"`
}

// Freed returns a sentence about the work that was freed. It is empty if there was none, or if r is nil.
func (r *Release) Freed() string {
	if r == nil || r.Alerts+r.Cases+r.Tasks == 0 {
		return ""
	}
	var parts []string
	add := func(n int, noun string) {
		if n > 1 {
			noun += "s"
		}
		if n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", n, noun))
		}
	}
	add(r.Alerts, "alert")
	add(r.Cases, "case")
	add(r.Tasks, "task")
	return "Their open work is unassigned: " + strings.Join(parts, ", ") + "."
}

// Remaining returns sentences about what an administrator still has to do. There are none if r is nil.
func (r *Release) Remaining() []string {
	if r == nil {
		return nil
	}
	if len(r.Keys) == 0 {
		return r.Warnings
	}
	keys := make([]string, len(r.Keys))
	for i, k := range r.Keys {
		keys[i] = k.Name + " (" + k.ID + ")"
	}
	return append(slices.Clone(r.Warnings),
		"They have created API keys that stay valid until you revoke them: "+strings.Join(keys, ", ")+".")
}
