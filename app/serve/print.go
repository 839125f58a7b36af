package serve

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/auroramesh/auroramesh/app/sitedb"
	"github.com/auroramesh/auroramesh/app/sitedir"
	"github.com/auroramesh/auroramesh/internal/rules/role"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/store"
)

// command returns a command line for this site, for the operator to copy.
func (s *service) command(args string) string { return sitedir.CommandWith(s.variables, args) }

// printAccess prints how to get access to a site that requires it.
func (s *service) printAccess(ctx context.Context) error {
	if access.Mode(s.functions.Settings.HTTPAuth) != access.Required {
		return nil
	}
	return sitedb.With(ctx, s.functions.Settings, func(st *store.Store) error {
		if s.isSecured {
			if err := s.printFirstKey(ctx, st); err != nil {
				return err
			}
		}
		return s.printFirstAdmin(ctx, st)
	})
}

// printFirstKey creates and prints a key with the scope admin, unless the site has ever had a key.
func (s *service) printFirstKey(ctx context.Context, st *store.Store) error {
	keys, err := st.Keys(ctx, federation.Page{Limit: 1})
	if err != nil || keys.Total > 0 {
		return err
	}
	first := access.NewKey{Name: "first key", Scopes: []access.Scope{access.Admin}}
	key, err := sitedb.CreateKey(ctx, st, first, time.Now())
	if err != nil {
		return err
	}
	fmt.Fprintf(s.Out, "API key: %s\nSave the key now: the site stores only its hash and cannot show it again.\n",
		key.Secret)
	return nil
}

// printFirstAdmin says how to get the link for an administrator, unless one can sign in.
func (s *service) printFirstAdmin(ctx context.Context, st *store.Store) error {
	all, err := st.Accounts(ctx)
	if err != nil {
		return err
	}
	command := "people add NAME --role admin"
	for _, a := range all.Items {
		if a.Role == role.Admin && a.HasPassword {
			return nil
		} else if a.Role == role.Admin {
			command = "people reset " + strconv.Quote(a.Name)
		}
	}
	fmt.Fprintf(s.Out, "No administrator has a password yet. To get the link for one: %s\n", s.command(command))
	return nil
}

// printStart prints the address of the console and the next step. listen is empty if another process is the gateway.
func (s *service) printStart(listen string) {
	own := s.machine.site
	fmt.Fprintf(s.Out, "%s is running.", own.ID)
	if listen != "" {
		fmt.Fprintf(s.Out, " Console: %s", sitedir.URL(s.functions.Settings, listen))
	}
	fmt.Fprintln(s.Out)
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
