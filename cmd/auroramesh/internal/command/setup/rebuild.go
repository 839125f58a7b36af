package setup

import (
	"cmp"
	"context"
	"fmt"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/sitedir"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/sitestore"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/identity"
	"github.com/auroramesh/auroramesh/shared/settings"
	"github.com/auroramesh/auroramesh/shared/store"
)

// hasNoHistory reports whether the database of a site that joins knows no peer. url is the one for a new site.
func hasNoHistory(ctx context.Context, dir enrol.Dir, was enrol.Site, id federation.SiteID, url string) (bool, error) {
	variables := program.Environ()
	if was.ID != "" {
		var err error
		if variables, _, err = sitedir.Read(dir); err != nil {
			return false, err
		}
	} else if variables["DATABASE_URL"+settings.FileSuffix] == "" {
		variables["DATABASE_URL"] = cmp.Or(variables["DATABASE_URL"], url, "sqlite:"+dir.File("auroramesh.db"))
	}
	variables["FEDERATION_SITE_ID"] = string(id)
	var peers []federation.SiteID
	s, err := settings.Load(variables)
	if err == nil {
		err = sitestore.WithSettings(ctx, s, func(st *store.Store) (err error) {
			peers, err = st.Peers(ctx, id)
			return err
		})
	}
	if err != nil { // the database of a new site has no tables yet; the migration reports any other cause
		return was.ID == "" || was.Single, nil
	}
	return len(peers) == 0, nil
}

// printRebuild prints the step for the other sites, if this join has rebuilt a site.
func printRebuild(env *program.Env, dir enrol.Dir, t enrol.Token) error {
	r, err := dir.Roster("")
	if _, isRebuilt := r.Rebuilt[t.Site]; !isRebuilt {
		return err
	}
	s, err := settingsOf(dir)
	if err != nil {
		return err
	}
	own, err := identity.Load(s.IdentityDir) // not the key in the roster, which the primary could have replaced
	if err == nil {
		fmt.Fprintf(env.Out, "It replaces an earlier site with this ID, and has none of its data, gates and people.\n"+
			"Each other site except %s rejects it until an administrator runs this there:\n"+
			"  auroramesh peer-key pin %s %s\n", t.Primary, t.Site, own.Key())
	}
	return err
}
