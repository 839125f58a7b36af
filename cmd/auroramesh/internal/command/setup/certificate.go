package setup

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/app/fncreds"
	"github.com/auroramesh/auroramesh/app/sitedb"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/internal/store"
)

// storedRoster returns the roster in the database of the site.
func storedRoster(ctx context.Context, dir enrol.Dir) (stored string, err error) {
	s, err := settingsOf(dir)
	if err != nil {
		return "", err
	}
	err = sitedb.With(ctx, s, func(st *store.Store) (err error) {
		stored, _, err = st.SignedRoster(ctx)
		return err
	})
	return stored, err
}

// updateFunctions gives the own functions the authority of the site, and lists the copies that the operator must
// replace. was is the site before the command.
func updateFunctions(env *program.Env, dir enrol.Dir, was enrol.Site) error {
	site, err := dir.Read()
	if err != nil {
		return err
	}
	notices, err := fncreds.Update(dir, site.Mesh != was.Mesh)
	for _, notice := range notices {
		fmt.Fprintln(env.Out, notice)
	}
	return err
}

// warnOfLostHosts warns if the new certificate of a site that has joined lacks host names that the former one had.
func warnOfLostHosts(env *program.Env, dir enrol.Dir, had []string) error {
	site, err := dir.Read()
	if err != nil {
		return err
	}
	has, err := site.Hosts()
	lost := enrol.HostsWithout(had, has)
	if err != nil || len(lost) == 0 {
		return err
	}
	listen, err := dir.StandbyListen()
	if err != nil {
		return err
	}
	flags := "--host " + strings.Join(slices.Concat(has, lost), " --host ")
	if listen != "" {
		flags += " --standby"
	}
	fmt.Fprintf(env.Err, "warning: the new certificate is not valid for %s. If browsers or own functions use such a "+
		"name, and no hub has it, run this at the primary and join again:\n  auroramesh invite %s --again %s\n",
		strings.Join(lost, ", "), site.ID, flags)
	return nil
}
