package apiclient

import (
	"context"
	"net/http"
	"net/url"

	"github.com/auroramesh/auroramesh/shared/access"
)

const peoplePath = "/api/v1/access/people"

type (
	// Role is "viewer", "analyst" or "admin".
	Role = access.Role
	// Account is a person who signs in with a password.
	Account = access.Account
	// AccountList contains all people of a site.
	AccountList = access.AccountList
	// AccountLink is an account with the path of its new link.
	AccountLink = access.AccountLink
)

// once returns a client that does not retry, for requests that must not take effect twice.
func (c *Client) once() *Client {
	once := *c
	once.attempts = 1
	return &once
}

func accountPath(name string) string { return peoplePath + "/" + url.PathEscape(name) }

// People returns the people of the site.
func (c *Client) People(ctx context.Context) (AccountList, error) {
	return get[AccountList](ctx, c, "listing the people", peoplePath, nil)
}

// AddPerson adds a person and returns the link with which they set a password.
func (c *Client) AddPerson(ctx context.Context, name string, r Role) (AccountLink, error) {
	n := access.NewAccount{Name: name, Role: r}
	return send[AccountLink](ctx, c.once(), "adding the person", http.MethodPost, peoplePath, n)
}

// SetRole changes the role of a person.
func (c *Client) SetRole(ctx context.Context, name string, r Role) (Account, error) {
	return send[Account](ctx, c, "changing the role", http.MethodPatch, accountPath(name), access.RoleChange{Role: r})
}

// ResetPerson replaces the password, the second factor and the sessions of a person by a new link.
func (c *Client) ResetPerson(ctx context.Context, name string) (AccountLink, error) {
	return send[AccountLink](ctx, c.once(), "resetting the person", http.MethodPost, accountPath(name)+"/reset", nil)
}

// RemovePerson removes a person and ends their sessions.
func (c *Client) RemovePerson(ctx context.Context, name string) (Account, error) {
	return send[Account](ctx, c.once(), "removing the person", http.MethodDelete, accountPath(name), nil)
}
