package console

import (
	"cmp"
	"net/http"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/admin"
	"github.com/auroramesh/auroramesh/internal/admin/people"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
)

var roleChoices = []choice{
	{Value: string(access.RoleViewer), Name: "Viewer: reads"},
	{Value: string(access.RoleAnalyst), Name: "Analyst: also changes alerts, cases and indicators"},
	{Value: string(access.RoleAdmin), Name: "Admin: may do everything"},
}

// accountsPage lists the people of the site.
type accountsPage struct {
	access.AccountList
	Roles []access.Role
	Now   time.Time
	Hold  string // see [Console.holdNotice]
}

func (k *Console) showAccounts(w http.ResponseWriter, r *http.Request, done result) {
	all, err := call(r.Context(), k, admin.ListPeople, ask.None{})
	showSettings(k, w, r, settingsPage{"accounts", "People", done, []formField{
		{Name: "name", Label: "Name", Value: r.PostForm.Get("name"), Max: access.MaxName,
			Hint: "The person signs in with it. Other sites see it next to notes."},
		{
			Name: "role", Label: "Role",
			Options: optionsOf(entered(r.PostForm, "role", string(access.RoleAnalyst)), roleChoices...),
		},
	}}, accountsPage{all, access.Roles, k.Now(), k.holdNotice(r)}, err)
}

// holdNotice returns what a hold of the site means for its people and API keys, or an empty text.
func (k *Console) holdNotice(r *http.Request) string {
	holds, err := call(r.Context(), k, ask.SharingHolds, ask.None{})
	if err != nil { // /health reports the function, and people must be removable without it
		return ""
	}
	return people.HoldNotice(holds.Items)
}

func personChange(r *http.Request) admin.PersonChange {
	return admin.PersonChange{
		Name: cmp.Or(r.PathValue("name"), strings.TrimSpace(r.PostForm.Get("name"))),
		Role: access.Role(r.PostForm.Get("role")), Session: admin.SessionOf(r.Context()),
	}
}

// newLink returns the change that adds or resets a person.
func (k *Console) newLink(e ask.Endpoint[admin.PersonChange, access.AccountLink]) func(*http.Request) result {
	return func(r *http.Request) result {
		link, err := call(r.Context(), k, e, personChange(r))
		if k.Origin != nil {
			link.Path = k.Origin(r) + link.Path
		}
		return result{
			Text:   "Give this link only to " + link.Name + ". It works once, within 24 hours, and is not shown again.",
			Secret: link.Path, err: err,
		}
	}
}

func (k *Console) setRole(r *http.Request) result {
	a, err := call(r.Context(), k, admin.SetRole, personChange(r))
	return personResult(a, "has the role "+string(a.Role), err)
}

func (k *Console) removePerson(r *http.Request) result {
	a, err := call(r.Context(), k, admin.RemovePerson, personChange(r))
	return personResult(a, "was removed", err)
}

// personResult says what has happened to a person, and to their work and keys.
func personResult(a access.Account, done string, err error) result {
	return result{
		Text:    strings.TrimSpace(a.Name + " " + done + ". " + a.Released.Freed()),
		Warning: strings.Join(a.Released.Remaining(), " "), err: err,
	}
}
