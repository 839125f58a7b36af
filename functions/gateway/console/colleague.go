package console

import (
	"net/http"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/internal/admin"
	"github.com/auroramesh/auroramesh/internal/rules/people"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// colleagues returns the names to which work can be assigned. A site without accounts also suggests the names in its
// newest entries.
func (k *Console) colleagues(r *http.Request) (c people.Colleagues, err error) {
	if c, err = k.signedInColleagues(r); err != nil || c.HasAccounts {
		return c, err
	}
	seen, err := call(r.Context(), k, ask.People, ask.None{})
	c.Names = slices.Compact(slices.Sorted(slices.Values(append(c.Names, seen.Items...))))
	return c, err
}

func (k *Console) signedInColleagues(r *http.Request) (people.Colleagues, error) {
	if p, _ := access.PrincipalOf(r.Context()); p.Kind == access.KindLocal {
		return people.Colleagues{}, nil
	}
	return call(r.Context(), k, admin.Colleagues, ask.None{})
}

// checkColleague replaces the name in a field by its spelling in the list. At a site with accounts, another name is an
// error, because nobody would see the work. Only its own site could check a name of the form NAME@SITE.
func (k *Console) checkColleague(r *http.Request, field string, name *string) error {
	if name == nil || strings.TrimSpace(*name) == "" || *name == readerName(r) {
		return nil
	}
	c, err := k.signedInColleagues(r)
	if i := slices.IndexFunc(c.Names, func(n string) bool { return people.Fold(n) == people.Fold(*name) }); i >= 0 {
		*name = c.Names[i]
	} else if c.HasAccounts && !k.endsWithSite(r, *name) {
		var wrong fault.Fields
		wrong.Add(field, *name, "NAME@SITE with the ID of a site, or a person of this site: "+
			shorten(200, strings.Join(c.Names, ", ")))
		return wrong.Err("the name is unknown")
	}
	return err
}

// endsWithSite reports whether a name has the form NAME@SITE, with a site of the mesh.
func (k *Console) endsWithSite(r *http.Request, name string) bool {
	at := strings.LastIndex(name, "@")
	_, isKnown := k.siteNames(r)[federation.SiteID(strings.ToLower(strings.TrimSpace(name[at+1:])))]
	return at > 0 && isKnown
}

// isPerson reports whether the name in an assignment fits a person of this site.
func (k *Console) isPerson(assigned, name string) bool {
	return strings.EqualFold(assigned, name) || strings.EqualFold(assigned, people.AtSite(name, string(k.Site.ID)))
}

// isOnlyOwner reports whether the only owner of an alert is the person of this site with the name.
func (k *Console) isOnlyOwner(a federation.Alert, name string) bool {
	return len(a.Owners) == 1 && a.Owners[0].Site == k.Site.ID && strings.EqualFold(a.Owners[0].Person, name)
}

// assignAccepted assigns a case to the person who has just accepted it, so that it is in somebody's work.
func (k *Console) assignAccepted(r *http.Request) error {
	err := k.appendCase(r.Context(), r.PathValue("id"), ask.CaseInput{
		Kind: federation.EntryChanged, Change: &federation.ChangedBody{Assignee: new(readerName(r))},
		Previous: &federation.ChangedBody{Assignee: new("")},
	})
	if f := fault.Of(err); f != nil {
		return fault.New(f.Code, "the case is accepted, but not assigned to you: %s", f.Message)
	}
	return nil
}
