package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"

	"github.com/auroramesh/auroramesh/app/site"
	"github.com/auroramesh/auroramesh/app/sitedir"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/identity"
)

// settingsBeforeJoin returns the database and the policy publisher of a site that joins. url is the database for a new
// site.
func settingsBeforeJoin(dir enrol.Dir, was enrol.Site, id federation.SiteID, url string) (settings.Settings, error) {
	variables := sitedir.OwnVariables()
	if was.ID != "" {
		var err error
		if variables, err = sitedir.Read(dir); err != nil {
			return settings.Settings{}, err
		}
	} else if variables["DATABASE_URL"+settings.FileSuffix] == "" {
		variables["DATABASE_URL"] = cmp.Or(variables["DATABASE_URL"], url, "sqlite:"+dir.File("auroramesh.db"))
	}
	// The other settings are incomplete until the site has joined.
	maps.DeleteFunc(variables, func(name, _ string) bool {
		return !strings.HasPrefix(name, "DATABASE_") && !strings.HasPrefix(name, enrol.PublisherSetting)
	})
	variables["FEDERATION_SITE_ID"] = string(id)
	return settings.Load(variables)
}

// hasNoHistory reports whether the database of a site that joins knows no peer.
func hasNoHistory(ctx context.Context, s settings.Settings) (bool, error) {
	peers, err := knownPeers(ctx, s)
	if err != nil {
		return false, fmt.Errorf("reading the database: %w. Correct this, and run the same command again", err)
	}
	return len(peers) == 0, nil
}

// knownPeers returns the peers in a database, which may not exist yet, or may be of an older version.
func knownPeers(ctx context.Context, s settings.Settings) (_ []federation.SiteID, err error) {
	if fault.Is(store.CheckExists(s.DatabaseURL), fault.NotFound) {
		return nil, nil
	}
	st, err := site.OpenStore(ctx, s)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, st.Close()) }()
	migrations, err := st.Migrations(ctx)
	if err != nil || migrations[0].AppliedAt == nil {
		return nil, err
	}
	return st.Peers(ctx, federation.SiteID(s.SiteID))
}

// printRebuild prints the next steps, if this join has rebuilt a site.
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
		fmt.Fprintf(env.Out, "It replaces a former site, and has none of its data, settings, gates and people.\n"+
			"It holds its alerts until you have set its sharing rules again, and have run this here:\n  %s\n"+
			"Each other site except %s rejects it until an administrator runs this there:\n"+
			"  auroramesh peer-key pin %s %s\n", sitedir.Command("sharing resume"), t.Primary, t.Site, own.Key())
	}
	return err
}
