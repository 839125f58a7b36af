// Package assignment decides whom the name of an owner means, and when the closure of an owner at a peer counts at
// the origin of an alert. docs/adr/0046-an-owner-can-act.md has the reasons.
package assignment

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/internal/admin/people"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Split returns the parts of a name of the form NAME@SITE. For another name, such as a mail address, site is empty.
func Split(name string) (person string, site federation.SiteID) {
	at := strings.LastIndex(name, "@")
	if site = federation.SiteID(strings.ToLower(strings.TrimSpace(name[at+1:]))); at < 1 || !site.Valid() {
		return name, ""
	}
	return strings.TrimSpace(name[:at]), site
}

// Person is a person of one site.
type Person struct {
	Name string
	Site federation.SiteID
}

// String returns NAME@SITE.
func (p Person) String() string { return people.AtSite(p.Name, string(p.Site)) }

// IsNamed reports whether an assignment that the site by has made to a name is for p.
func (p Person) IsNamed(name string, by federation.SiteID) bool {
	name = access.FoldName(name)
	return p.Name != "" && (name == access.FoldName(p.String()) || by == p.Site && name == access.FoldName(p.Name))
}

// Is reports whether p is the owner o.
func (p Person) Is(o federation.Owner) bool { return p.IsNamed(o.Person, o.Site) }

// IsChosenBy reports whether the origin of an alert has last assigned it to p, and p still owns it. No entry of another
// site can make this true.
func (p Person) IsChosenBy(origin federation.SiteID, timeline []federation.Entry) bool {
	for _, e := range slices.Backward(timeline) {
		var body federation.OwnerBody
		if e.Site == origin && e.Kind == federation.EntryOwner && json.Unmarshal(e.Body, &body) == nil {
			return e.TLP.Shareable() && p.IsNamed(body.Owner, origin) && slices.ContainsFunc(federation.Owners(timeline), p.Is)
		}
	}
	return false
}

// Keeps reports whether an assignment of an alert to p, or to nobody if p has no name, would change nothing. After a
// higher severity, the owner takes the alert again to end its page.
func (p Person) Keeps(a federation.Alert) bool {
	if len(a.Owners) != 1 {
		return len(a.Owners) == 0 && p.Name == ""
	}
	return p.Is(a.Owners[0]) && (a.Attention == nil || a.Owners[0].Since.After(a.Attention.At))
}
