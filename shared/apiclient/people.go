package apiclient

import (
	"context"
	"net/http"
	"net/url"

	"github.com/auroramesh/auroramesh/internal/admin"
	"github.com/auroramesh/auroramesh/internal/rules/people"
	"github.com/auroramesh/auroramesh/internal/rules/role"
)

const peoplePath = "/api/v1/access/people"

type (
	// Role is "viewer", "analyst" or "admin".
	Role = role.Role
	// Account is a person who signs in with a password.
	Account = people.Account
	// AccountList contains all people of a site.
	AccountList = people.AccountList
	// AccountLink is an account with the path of its new link.
	AccountLink = people.AccountLink
)

// once returns a client that does not retry, for requests that must not take effect twice.
func (c *Client) once() *Client {
	once := *c
	once.attempts = 1
	return &once
}

func accountPath(name string) string { return peoplePath + "/" + url.PathEscape(name) }

// People returns the people of the site.
func (c *Client) People(ctx context.Context) (all AccountList, err error) {
	_, err = c.call(ctx, "listing the people", http.MethodGet, peoplePath, nil, nil, &all)
	return all, err
}

// AddPerson adds a person and returns the link with which they set a password.
func (c *Client) AddPerson(ctx context.Context, name string, r Role) (link AccountLink, err error) {
	n := people.NewAccount{Name: name, Role: r}
	_, err = c.once().call(ctx, "adding the person", http.MethodPost, peoplePath, nil, n, &link)
	return link, err
}

// SetRole changes the role of a person.
func (c *Client) SetRole(ctx context.Context, name string, r Role) (a Account, err error) {
	_, err = c.call(ctx, "changing the role", http.MethodPatch, accountPath(name), nil, admin.RoleChange{Role: r}, &a)
	return a, err
}

// ResetPerson replaces the password, the second factor and the sessions of a person by a new link.
func (c *Client) ResetPerson(ctx context.Context, name string) (link AccountLink, err error) {
	_, err = c.once().call(ctx, "resetting the person", http.MethodPost, accountPath(name)+"/reset", nil, nil, &link)
	return link, err
}

// RemovePerson removes a person and ends their sessions.
func (c *Client) RemovePerson(ctx context.Context, name string) (a Account, err error) {
	_, err = c.once().call(ctx, "removing the person", http.MethodDelete, accountPath(name), nil, nil, &a)
	return a, err
}
