// Package serve implements "auroramesh serve": run a whole site in one process.
package serve

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/signal"
	"regexp"
	"strings"
	"syscall"
	"time"

	"github.com/auroramesh/auroramesh/app/serve"
	"github.com/auroramesh/auroramesh/app/sitedir"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/siteflags"
	"github.com/auroramesh/auroramesh/internal/kit/owner"
	"github.com/auroramesh/auroramesh/internal/kit/systemd"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function/starved"
)

// Command contains the flags of "auroramesh serve".
type Command struct {
	Site    string   `placeholder:"SITE_ID" help:"ID of a new site. Default: the name of this machine."`
	Without []string `placeholder:"FUNCTION" help:"Function that this process does not run. Repeat the flag for several."`
	siteflags.AddressFlags
}

// Help returns the details for --help.
func (Command) Help() string {
	return `One process runs the NATS server, migrates the database and runs all functions. The
settings are in the file site.env in the directory of the site. Environment variables
replace them: see "auroramesh config reference".

In an empty directory, it creates a single site. "auroramesh init" makes this site
the primary of a mesh, and "auroramesh join" a secondary. The flags for addresses and
for the database apply only to a new site.

On a terminal, it prints a link that signs you in, until the site has people.
"auroramesh console" prints another. If other machines can reach the API, it uses TLS.`
}

// Run prepares the process, and runs the site until ctx ends.
func (c Command) Run(ctx context.Context, env *program.Env) error {
	program.LimitGarbage(program.SiteGarbage)
	starved.Watch()
	dir, err := c.directory(env)
	if err != nil {
		return err
	}
	if err := owner.Become(string(dir)); err != nil {
		return err
	}
	hangUp := make(chan os.Signal, 1)
	signal.Notify(hangUp, syscall.SIGHUP)
	defer signal.Stop(hangUp)
	own := sitedir.OwnVariables()
	return serve.Run(ctx, serve.Config{
		Dir: dir, Variables: own, Without: c.Without, Version: env.Version,
		Out: env.Out, Log: env.Err, Reload: hangUp, Started: systemd.Ready, IsTerminal: output.IsTerminal(env.Out),
		Export: func(all map[string]string) error { return sitedir.Export(all, own) },
	})
}

// directory returns the directory of the site. It creates a single site if there is none.
func (c Command) directory(env *program.Env) (enrol.Dir, error) {
	dir, err := sitedir.Find()
	if err != nil {
		return "", err
	}
	s, err := dir.Read()
	if err != nil {
		return "", err
	}
	id := federation.SiteID(cmp.Or(c.Site, os.Getenv("FEDERATION_SITE_ID")))
	switch {
	case s.ID == "":
		id = cmp.Or(id, machineName())
		if err := dir.CreateSingle(id, c.Layout(dir, s), time.Now()); err != nil {
			return "", err
		}
		fmt.Fprintf(env.Out, "Created the single site %s in %s. Its ID cannot be changed.\n", id, dir)
	case id != "" && id != s.ID:
		return "", fault.New(fault.Conflict, "%s contains the site %s, not %s: use another directory with --dir",
			dir, s.ID, id)
	case c.AddressFlags != siteflags.AddressFlags{}:
		fmt.Fprintf(env.Err, "warning: the site exists, so its addresses and its database are those in site.env and "+
			"site.conf in %s\n", dir)
	}
	return dir, nil
}

var notInID = regexp.MustCompile(`[^a-z0-9]+`)

// machineName returns the host name of this machine as a site ID.
func machineName() federation.SiteID {
	host, err := os.Hostname()
	label, _, _ := strings.Cut(strings.ToLower(host), ".")
	if id := federation.SiteID(strings.Trim(notInID.ReplaceAllString(label, "-"), "-")); err == nil && id.Valid() {
		return id
	}
	return "site-a"
}
