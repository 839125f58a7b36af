// Package console implements "auroramesh console": print a link that signs in to the console.
package console

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/auroramesh/auroramesh/app/sitedb"
	"github.com/auroramesh/auroramesh/app/sitedir"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/sitestore"
	"github.com/auroramesh/auroramesh/internal/admin/people"
	"github.com/auroramesh/auroramesh/internal/store"
)

// Command contains the flags of "auroramesh console".
type Command struct {
	As string `name:"as" env:"AURORAMESH_AS" placeholder:"NAME" help:"Your name in timelines (${env}; default: your user name)."`
}

// Help returns the details for --help.
func (Command) Help() string {
	return `The link signs you in once, as an administrator. The command needs the database of the
site, so run it on that machine. To give colleagues their own passwords and roles, use
"auroramesh people add".`
}

// Run prints only the link to standard output, so that a script can open it.
func (c Command) Run(ctx context.Context, env *program.Env) error {
	s, err := sitestore.Settings()
	if err != nil {
		return err
	}
	now := time.Now()
	path, err := sitestore.WithResult(ctx, func(st *store.Store) (string, error) {
		return sitedb.OwnerLink(ctx, st, cmp.Or(c.As, sitedir.UserName(sitedir.OwnVariables())), now)
	})
	if err != nil {
		return err
	}
	fmt.Fprintf(env.Err, "This link signs in as an administrator. It works once, until %s.\n"+
		"If your browser reaches the console at another address, use that one in the link.\n",
		output.Stamp(new(now.Add(people.LinkLifetime))))
	return env.Println(sitedir.ConsoleURL(s) + path)
}
