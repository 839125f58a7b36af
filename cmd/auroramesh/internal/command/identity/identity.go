// Package identity implements "auroramesh identity": show, create or replace the signing key of a site.
package identity

import (
	"github.com/auroramesh/auroramesh/app/sitedir"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/shared/identity"
)

// Command has the flag for all its subcommands, because in version 0.1.0 `identity` had it and no subcommands.
type Command struct {
	Dir     string     `type:"path" placeholder:"DIR" help:"Directory of the key. Default: FEDERATION_IDENTITY_DIR."`
	Show    showCmd    `cmd:"" help:"Print the public key of a site."`
	Create  createCmd  `cmd:"" help:"Create the key of a site if it does not exist, and print its public part."`
	Replace replaceCmd `cmd:"" help:"Replace the key of a site with a new one."`
	Print   createCmd  `cmd:"" default:"1" hidden:""`
}

// Help returns the details for --help.
func (*Command) Help() string {
	return `A site signs its messages with this key, and its peers pin the public key: see
"auroramesh peer-key --help". The functions create the key if it does not exist. Create
it with this command if they may not write to the directory, or to pin the public
key at the peers before the first connection.

Examples:
  auroramesh identity show
  auroramesh identity create --dir sites/site-a`
}

// directory returns the directory of the key.
func (c *Command) directory() (string, error) {
	if c.Dir != "" {
		return c.Dir, nil
	}
	s, err := sitedir.Settings()
	return s.IdentityDir, err
}

type showCmd struct{ output.JSONFlag }

// Run prints the public key of a site.
func (f *showCmd) Run(env *program.Env, c *Command) error {
	return c.printKey(env, identity.Load, f.JSON)
}

type createCmd struct{ output.JSONFlag }

// Run prints the public key of a site. If the site has no key yet, Run creates a key pair.
func (f *createCmd) Run(env *program.Env, c *Command) error {
	return c.printKey(env, identity.Open, f.JSON)
}

func (c *Command) printKey(env *program.Env, read func(dir string) (*identity.Identity, error), asJSON bool) error {
	dir, err := c.directory()
	if err != nil {
		return err
	}
	i, err := read(dir)
	if err != nil {
		return err
	}
	return printIdentity(env, i, asJSON)
}

func printIdentity(env *program.Env, i *identity.Identity, asJSON bool) error {
	if asJSON {
		return output.WriteJSON(env.Out, map[string]string{"key": i.Key()})
	}
	return env.Println(i.Key())
}
