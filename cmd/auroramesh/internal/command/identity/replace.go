package identity

import (
	"context"
	"path/filepath"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/prompt"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/sitestore"
	"github.com/auroramesh/auroramesh/internal/admin/activity"
	"github.com/auroramesh/auroramesh/shared/identity"
)

type replaceCmd struct {
	output.JSONFlag
	prompt.YesFlag
}

func (*replaceCmd) Help() string {
	return `Use this command if somebody else has a copy of the key, for example the primary after
"auroramesh authority enrol". The peers reject the site until they have pinned the new
key. Older entries and exports of cases stay verifiable.

Example:
  auroramesh identity replace`
}

// Run replaces the key of a site, and prints the new public key and the next steps.
func (f *replaceCmd) Run(ctx context.Context, env *program.Env, c *Command) error {
	dir, err := c.directory()
	if err != nil {
		return err
	}
	if err := f.Confirm(ctx, env, "Replace the key in "+dir+"? Every site must then pin the new one."); err != nil {
		return err
	}
	i, err := identity.Replace(dir)
	if err != nil {
		return err
	}
	sitestore.Record(ctx, env, "identity replace", activity.ReplaceSigningKey.With("public_key", i.Key()))
	if f.JSON {
		return printIdentity(env, i, true)
	}
	return env.Printf(`The new key is %[1]s. Next steps:
1. Restart all processes of this site.
2. At every site, including this one, pin the key, with the ID of this site as SITE:
     auroramesh peer-key pin SITE %[1]s
3. Back up this site. Then delete %[2]s and restart again.
   Until then, this site accepts returned alerts and entries that have the old key.
`, i.Key(), filepath.Join(dir, identity.FormerFile))
}
