package console

import (
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/functions/gateway/internal/audittrail"
	"github.com/auroramesh/auroramesh/internal/admin"
	"github.com/auroramesh/auroramesh/internal/admin/people"
	"github.com/auroramesh/auroramesh/internal/alert/assignment"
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
	sites := k.siteNames(r)
	seen.Items = slices.DeleteFunc(seen.Items, func(name string) bool { // another site may not get the work
		_, site := assignment.Split(name)
		_, isSite := sites[federation.SiteID(name)]
		return site != "" || isSite || slices.Contains(c.Viewers, name) || slices.Contains(c.Keys, name)
	})
	c.Names = slices.Compact(slices.Sorted(slices.Values(append(c.Names, seen.Items...))))
	return c, err
}

// suggestionTimeout limits how long the suggestions wait for peers.
const suggestionTimeout = 2 * time.Second

// ownersAtPeers returns the people of other sites who have recently got work from this site, and can act on an alert.
func (k *Console) ownersAtPeers(ctx context.Context, alertID string) (names []string, err error) {
	seen, err := call(ctx, k, ask.People, ask.None{})
	ctx, cancel := context.WithTimeout(ctx, suggestionTimeout)
	defer cancel()
	sender, _ := access.PrincipalOf(ctx)
	for _, name := range seen.Items {
		if _, site := assignment.Split(name); site == "" || site == k.Site.ID {
			continue
		}
		a, failed := call(ctx, k, admin.CheckOwner,
			admin.OwnerQuestion{Name: name, AlertIDs: []string{alertID}, Sender: sender})
		if failed != nil { // the names so far are still useful
			break
		}
		if a.IsKnown && !a.IsKey && a.Problem == "" && a.Alerts[alertID] == "" && !slices.Contains(names, a.Name) {
			names = append(names, a.Name)
		}
	}
	return names, err
}

func (k *Console) signedInColleagues(r *http.Request) (people.Colleagues, error) {
	if p, _ := access.PrincipalOf(r.Context()); p.IsKeyless() {
		return people.Colleagues{}, nil
	}
	return call(r.Context(), k, admin.Colleagues, ask.None{})
}

// checkOwner asks whether the person with a name can act on the work in q, and corrects the spelling of the name. It
// returns an error if they can act on none of it.
func (k *Console) checkOwner(r *http.Request, name *string, q admin.OwnerQuestion) (admin.OwnerAnswer, error) {
	if name == nil {
		return admin.OwnerAnswer{}, nil
	}
	q.Name = *name
	q.Sender, _ = access.PrincipalOf(r.Context())
	answer, err := call(r.Context(), k, admin.CheckOwner, q)
	if err != nil {
		return answer, err
	}
	if answer.Problem != "" {
		return answer, fault.New(fault.Invalid, "%s", answer.Problem)
	}
	*name = answer.Name
	audittrail.ConfirmOwner(r.Context(), answer)
	return answer, nil
}

// checkInCase is [Console.checkOwner] for the case in the path of a request. It returns the key of a warning in
// [caseResults], or an empty text.
func (k *Console) checkInCase(r *http.Request, name *string) (warning string, err error) {
	answer, err := k.checkOwner(r, name, admin.OwnerQuestion{CaseID: r.PathValue("id")})
	if answer.IsKey {
		warning = "owner_is_key"
	} else if answer.Doubt != "" {
		warning = "owner_unconfirmed"
	}
	return warning, err
}

// ownerCheckTimeout limits how long the page of an alert waits for the site of its owner.
const ownerCheckTimeout = 500 * time.Millisecond

// lostOwnerText warns if an open alert is assigned to a NAME@SITE who cannot act, as can happen during an outage.
func (k *Console) lostOwnerText(ctx context.Context, a federation.Alert) string {
	if len(a.Owners) != 1 || assignment.Closes(a.Status) {
		return ""
	}
	q := admin.OwnerQuestion{Name: a.Owners[0].Person}
	if _, site := assignment.Split(q.Name); site == "" {
		return ""
	}
	q.Sender, _ = access.PrincipalOf(ctx)
	answer, err := callFor(ctx, k, ownerCheckTimeout, admin.CheckOwner, q)
	if err != nil || answer.Problem == "" { // the page must also work without an answer
		return ""
	}
	return "The owner cannot act, because " + answer.Problem + "."
}

// person returns the person of this site with a name.
func (k *Console) person(name string) assignment.Person {
	return assignment.Person{Name: name, Site: k.Site.ID}
}

// isPerson reports whether the name in an assignment fits a person of this site.
func (k *Console) isPerson(assigned, name string) bool {
	return k.person(name).IsNamed(assigned, k.Site.ID)
}

// isOnlyOwner reports whether the only owner of an alert is the person of this site with the name.
func (k *Console) isOnlyOwner(a federation.Alert, name string) bool {
	return len(a.Owners) == 1 && k.person(name).Is(a.Owners[0])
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
