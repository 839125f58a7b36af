package serve

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/app/sitedb"
	"github.com/auroramesh/auroramesh/app/sitedir"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/shared/access"
)

// command returns a command line for this site, for the operator to copy.
func (s *service) command(args string) string { return sitedir.CommandWith(s.variables, args) }

// signIn says how the operator gets into the console. At most one field is set.
type signIn struct {
	linkPath string
	command  string // prints a link
}

// signIn returns how to get into the console. It is the zero value if an administrator has a password, or needs none.
func (s *service) signIn(ctx context.Context) (way signIn, err error) {
	if !access.Mode(s.functions.Settings.HTTPAuth).HasSignIn() {
		return way, nil
	}
	err = sitedb.With(ctx, s.functions.Settings, func(st *store.Store) error {
		all, err := st.Accounts(ctx)
		if err != nil {
			return err
		}
		canSignIn := func(a access.Account) bool { return a.Role == access.RoleAdmin && a.HasPassword }
		hasPeople := len(all.Items) > 0 || s.functions.Settings.OIDCIssuer != ""
		switch {
		case s.IsTerminal && !hasPeople:
			way.linkPath, err = sitedb.OwnerLink(ctx, st, sitedir.UserName(s.variables), time.Now())
		case !slices.ContainsFunc(all.Items, canSignIn):
			way.command = s.command("console")
		}
		return err
	})
	return way, err
}

// printStart prints the address of the console and the next step. listen is empty if another process is the gateway.
func (s *service) printStart(listen string, way signIn) {
	own := s.machine.site
	fmt.Fprintf(s.Out, "%s is running.", own.ID)
	if listen != "" {
		fmt.Fprintf(s.Out, " Console: %s", sitedir.URL(s.functions.Settings, listen))
	}
	fmt.Fprintln(s.Out)
	switch {
	case way.linkPath != "":
		base := sitedir.URL(s.functions.Settings, cmp.Or(listen, s.functions.Settings.HTTPListen))
		fmt.Fprintf(s.Out, "Sign in once with this link: %s%s\n", base, way.linkPath)
	case way.command != "":
		fmt.Fprintf(s.Out, "This command prints a link that signs you in: %s\n", way.command)
	}
	switch {
	case own.Single:
		fmt.Fprintf(s.Out, "To start a mesh here: auroramesh init %s --host NAME\n"+
			"To join a mesh: auroramesh invite %s (at its primary)\n", own.ID, own.ID)
	case s.Dir.Authority() != "":
		fmt.Fprintln(s.Out, "To add a site: auroramesh invite SITE_ID")
	default:
		fmt.Fprintln(s.Out, "To see the mesh: auroramesh topology")
	}
}
