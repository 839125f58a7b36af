package gateway

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/auroramesh/auroramesh/internal/admin"
	"github.com/auroramesh/auroramesh/shared/access"
)

const (
	peoplePath  = "/api/v1/access/people"
	accountPath = peoplePath + "/{name}"
)

func personInput(c *admin.PersonChange) []binding {
	return []binding{bind(&c.Name, inPath("name", "Name of the person, in any case", textOf(access.MaxName)))}
}

func (g *gateway) registerPeople(api huma.API) {
	op := operation(http.MethodGet, peoplePath, "list-people", tagAccess, "List people",
		"Returns the people who sign in at this site with a password.")
	forwardEmpty(g, api, op, admin.ListPeople)

	op = operation(http.MethodPost, peoplePath, "add-person", tagAccess, "Add a person",
		"Returns a link with which the person sets a password. It works once, within 24 hours.", http.StatusConflict)
	op.DefaultStatus = http.StatusCreated
	registerBody(api, op, func(ctx context.Context, in *body[access.NewAccount]) (*answer[access.AccountLink], error) {
		c := admin.PersonChange{Name: in.Value.Name, Role: in.Value.Role, Session: admin.SessionOf(ctx)}
		return reply(call(ctx, g, admin.AddPerson, c))
	}, map[string]*huma.Example{
		"analyst": {Summary: "An analyst", Value: access.NewAccount{Name: "ana", Role: access.RoleAnalyst}},
	})

	input := bindings[admin.PersonChange](personInput)
	op = operation(http.MethodPatch, accountPath, "set-role", tagAccess,
		"Change the role of a person", "A lower role ends the sessions of the person within "+
			CredentialCacheTime.String()+". A viewer loses their open work. The last administrator keeps their role.",
		http.StatusNotFound, http.StatusConflict)
	op.Parameters = input.params()
	registerBody(api, op, func(ctx context.Context, in *body[access.RoleChange]) (*answer[access.Account], error) {
		c := input.read(in.params)
		c.Role, c.Session = in.Value.Role, admin.SessionOf(ctx)
		account, err := call(ctx, g, admin.SetRole, c)
		g.credentials.forgetPrincipal(account.ID)
		return reply(account, err)
	}, map[string]*huma.Example{
		"viewer": {Summary: "Only read", Value: access.RoleChange{Role: access.RoleViewer}},
	})

	op = operation(http.MethodPost, accountPath+"/reset", "reset-person", tagAccess, "Reset a person",
		"Deletes the password, the second factor and the sessions of a person, and returns a new link.", http.StatusNotFound)
	registerTyped(api, op, input, func(ctx context.Context, c admin.PersonChange) (*answer[access.AccountLink], error) {
		c.Session = admin.SessionOf(ctx)
		link, err := call(ctx, g, admin.ResetPerson, c)
		g.credentials.forgetPrincipal(link.ID)
		return reply(link, err)
	})

	op = operation(http.MethodDelete, accountPath, "remove-person", tagAccess, "Remove a person",
		"Ends the sessions of a person within "+CredentialCacheTime.String()+", and frees their open alerts, cases and "+
			"tasks. The response names the API keys that they have created, which stay valid. The last administrator "+
			"cannot be removed.", http.StatusNotFound, http.StatusConflict)
	registerTyped(api, op, input, func(ctx context.Context, c admin.PersonChange) (*answer[access.Account], error) {
		account, err := call(ctx, g, admin.RemovePerson, c)
		g.credentials.forgetPrincipal(account.ID)
		return reply(account, err)
	})
}
