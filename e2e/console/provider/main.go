// Command provider runs the example server of zitadel/oidc on loopback, for the tests of single sign-on. It prints its
// URL. Its access tokens are opaque. Each name is a user, who is a member of the group soc-NAME.
//
// Usage: provider REDIRECT_URL SECRET
//
// SECRET is both the secret of the client auroramesh and the password of all users.
package main

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"

	"github.com/zitadel/oidc/v3/example/server/exampleop"
	"github.com/zitadel/oidc/v3/example/server/storage"
	"github.com/zitadel/oidc/v3/pkg/oidc"
	"github.com/zitadel/oidc/v3/pkg/op"
)

func main() {
	fmt.Fprintln(os.Stderr, serve(os.Args[1], os.Args[2]))
	os.Exit(1)
}

func serve(redirect, secret string) error {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	issuer := "http://" + l.Addr().String()
	storage.RegisterClients(storage.WebClient("auroramesh", secret, redirect))
	handler := exampleop.SetupServer(issuer, withGroups{storage.NewStorage(users{secret})}, nil, false)
	fmt.Println(issuer)
	return http.Serve(l, handler)
}

type users struct{ password string }

func (u users) GetUserByID(id string) *storage.User { return u.GetUserByUsername(id[len("id-"):]) }

func (u users) GetUserByUsername(name string) *storage.User {
	return &storage.User{ID: "id-" + name, Username: name, Password: u.password}
}

func (users) ExampleClientID() string { return storage.ServiceUserID }

// withGroups adds the claim groups to ID tokens.
type withGroups struct{ *storage.Storage }

func (s withGroups) SetUserinfoFromRequest(
	ctx context.Context, info *oidc.UserInfo, r op.IDTokenRequest, scopes []string,
) error {
	info.AppendClaims("groups", []string{"staff", "soc-" + users{}.GetUserByID(r.GetSubject()).Username})
	return s.Storage.SetUserinfoFromRequest(ctx, info, r, scopes)
}
