// Package serve implements "auroramesh serve": run a whole site in one process.
package serve

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/auroramesh/auroramesh/app/site"
	"github.com/auroramesh/auroramesh/app/sitedb"
	"github.com/auroramesh/auroramesh/app/sitedir"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/siteflags"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/siteprocess"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/sitestore"
	"github.com/auroramesh/auroramesh/functions"
	"github.com/auroramesh/auroramesh/internal/kit/owner"
	"github.com/auroramesh/auroramesh/internal/kit/starved"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/internal/mesh/hubdial"
	"github.com/auroramesh/auroramesh/internal/rules/role"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/settings"
	"github.com/auroramesh/auroramesh/shared/store"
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

If other machines can reach the API, it requires keys and TLS, and prints the first
key once. "auroramesh people add" lets people sign in with a password.`
}

// Run runs the site until ctx ends.
func (c Command) Run(ctx context.Context, env *program.Env) error {
	program.LimitGarbage(program.SiteGarbage)
	starved.Watch()
	dir, _, err := c.directory(env)
	if err != nil {
		return err
	}
	for own := sitedir.OwnVariables(); ; {
		if err := c.serve(ctx, env, dir); errors.Is(err, errStopped) {
			return nil
		} else if !errors.Is(err, errMachines) {
			return err
		}
		for name := range sitedir.OwnVariables() { // the settings from site.env would hide its changes
			if _, isOwn := own[name]; !isOwn {
				err = errors.Join(err, os.Unsetenv(name))
			}
		}
		if err != nil || ctx.Err() != nil {
			return err
		}
	}
}

// serve runs the site with its present settings.
func (c Command) serve(ctx context.Context, env *program.Env, dir enrol.Dir) error {
	m, err := openMachine(dir)
	if err != nil {
		return err
	}
	variables, secured, err := sitedir.Read(dir)
	if err != nil {
		return err
	}
	config, err := siteprocess.Configure(env, variables)
	if err != nil {
		return err
	}
	if config.Functions, err = c.functions(config.Settings); err != nil {
		return err
	}
	if config.Settings.Primary == "" { // version 0.1.0 did not write it
		config.Log.Warn("certificate is not renewed; set FEDERATION_PRIMARY in site.env")
	}
	if err := checkDataMoved(ctx, dir, config.Settings.DatabaseURL); err != nil {
		return err
	}
	for disk := (&diskWatch{log: config.Log}); ; {
		if err := changeOver(dir, &config, errors.Is(err, errNewPrimary)); err != nil {
			return err
		}
		if err = run(ctx, env, m, config, secured, disk); !needsRestart(err) {
			return err
		}
		if ctx.Err() != nil {
			return nil
		}
	}
}

func needsRestart(err error) bool {
	return errors.Is(err, errStuck) || errors.Is(err, errWrites) || errors.Is(err, errNewPrimary)
}

// run runs the NATS server and the functions until ctx ends, or until they need a restart.
func run(ctx context.Context, env *program.Env, m *machine, config site.Config, secured bool, disk *diskWatch) error {
	dir, s := m.dir, m.site
	if err := m.awaitOthers(ctx, env, config); err != nil {
		return err
	}
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	link := &uplink{dir: dir, settings: config.Settings, log: config.Log, waits: m.isForming(),
		replaced: make(chan struct{}, 1), older: make(chan struct{}, 1)}
	if s.IsLeafnode() {
		if err := link.askBeforeStart(ctx, s, m.cluster); err != nil {
			return err
		}
	}
	server, stop, err := startNATS(s, config.Log, fail, link)
	if err != nil {
		return m.giveUp(ctx, config.Log, err)
	}
	stop = sync.OnceFunc(stop)
	defer stop()
	if err = checkRoom(server, config.Settings); err == nil {
		err = m.joinCluster(ctx, config.Log, server)
	}
	if err != nil {
		stop()
		return m.giveUp(ctx, config.Log, err)
	}
	config.Server = server
	config.HubLags = link.hubLags.Load
	storeDir := filepath.Dir(server.StoreDir())
	if err := migrate(ctx, config); err != nil {
		return err
	}
	var watching sync.WaitGroup
	defer func() {
		fail(nil)
		watching.Wait()
	}()
	if secured {
		if err := printFirstKey(ctx, env); err != nil {
			return err
		}
	}
	if access.Mode(config.Settings.HTTPAuth) == access.Required {
		if err := printFirstAdmin(ctx, env); err != nil {
			return err
		}
	}
	watching.Go(func() { fail(disk.watch(ctx, server, storeDir)) })
	watching.Go(func() { fail(m.watch(ctx, config.Log)) })
	watching.Go(func() {
		isDelayed := func() bool { return starved.Process() || link.lag.ExplainsPings(time.Now()) }
		if err := hubdial.ExtendPings(ctx, server, isDelayed); err != nil {
			fail(fmt.Errorf("%w: %w", errNATS, err))
		}
	})
	if s.IsLeafnode() {
		watching.Go(func() { fail(link.watch(ctx, server)) })
	}
	err = siteprocess.Run(ctx, config, func(running *site.Site) { printStart(env, config.Settings, s, running.Addr()) })
	switch cause := context.Cause(ctx); {
	case errors.Is(cause, errNATS), errors.Is(cause, errMachines):
		return cause
	case needsRestart(cause):
		config.Log.Warn("restarting the site", "error", errors.Join(cause, err))
		return cause
	}
	return err
}

// directory returns the directory of the site, ready to run. It creates a single site if there is none.
func (c Command) directory(env *program.Env) (dir enrol.Dir, s enrol.Site, err error) {
	if dir, err = sitedir.Find(); err != nil {
		return dir, s, err
	}
	if s, err = dir.Read(); err != nil {
		return dir, s, err
	}
	id := federation.SiteID(cmp.Or(c.Site, os.Getenv("FEDERATION_SITE_ID")))
	switch {
	case s.ID == "":
		id = cmp.Or(id, machineName())
		if err := dir.CreateSingle(id, c.Layout(dir, s), time.Now()); err != nil {
			return dir, s, err
		}
		fmt.Fprintf(env.Out, "Created the single site %s in %s. Its ID cannot be changed.\n", id, dir)
	case id != "" && id != s.ID:
		return dir, s, fault.New(fault.Conflict, "%s contains the site %s, not %s: use another directory with --dir",
			dir, s.ID, id)
	case c.AddressFlags != siteflags.AddressFlags{}:
		fmt.Fprintf(env.Err, "warning: the site exists, so its addresses and its database are those in site.env and "+
			"site.conf in %s\n", dir)
	}
	if err := owner.Become(string(dir)); err != nil {
		return dir, s, err
	}
	from, err := dir.Prepare()
	if err != nil {
		return dir, s, err
	}
	if from != "" {
		fmt.Fprintf(env.Out, "Changed the paths in site.env and site.conf from %s to %s.\n", from, dir)
	}
	s, err = dir.Read()
	return dir, s, err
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

// functions returns the names of the functions to run, or nil for all.
func (c Command) functions(s settings.Settings) ([]string, error) {
	all, err := functions.Choose(s)
	if err != nil || len(c.Without) == 0 {
		return nil, err
	}
	var names []string
	for _, e := range all {
		names = append(names, e.Name)
	}
	var wrong fault.Fields
	for _, name := range c.Without {
		if !slices.Contains(names, name) {
			wrong.Add("--without", name, strings.Join(names, ", "))
		}
	}
	names = slices.DeleteFunc(names, func(name string) bool { return slices.Contains(c.Without, name) })
	if len(names) == 0 {
		wrong.Add("--without", strings.Join(c.Without, ","), "fewer than all functions")
	}
	return names, wrong.Err("the flags are not valid")
}

// printFirstKey creates and prints a key with the scope admin, unless the site has ever had a key.
func printFirstKey(ctx context.Context, env *program.Env) error {
	return sitestore.With(ctx, func(st *store.Store) error {
		keys, err := st.Keys(ctx, federation.Page{Limit: 1})
		if err != nil || keys.Total > 0 {
			return err
		}
		key, err := sitedb.CreateKey(ctx, st, access.NewKey{Name: "first key", Scopes: []access.Scope{access.Admin}},
			time.Now())
		if err == nil {
			fmt.Fprintf(env.Out, "API key: %s\nSave the key now: the site stores only its hash and cannot show it again.\n",
				key.Secret)
		}
		return err
	})
}

// printFirstAdmin says how to get the link for an administrator, unless one can sign in.
func printFirstAdmin(ctx context.Context, env *program.Env) error {
	return sitestore.With(ctx, func(st *store.Store) error {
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
		fmt.Fprintf(env.Out, "No administrator has a password yet. To get the link for one: %s\n", sitedir.Command(command))
		return nil
	})
}

// printStart prints the address of the console and the next step. listen is empty if another process is the gateway.
func printStart(env *program.Env, set settings.Settings, s enrol.Site, listen string) {
	fmt.Fprintf(env.Out, "%s is running.", s.ID)
	if listen != "" {
		fmt.Fprintf(env.Out, " Console: %s", sitedir.URL(set, listen))
	}
	fmt.Fprintln(env.Out)
	switch {
	case s.Single:
		fmt.Fprintf(env.Out, "To start a mesh here: auroramesh init %s --host NAME\n"+
			"To join a mesh: auroramesh invite %s (at its primary)\n", s.ID, s.ID)
	case enrol.Dir(set.Dir).Authority() != "":
		fmt.Fprintln(env.Out, "To add a site: auroramesh invite SITE_ID")
	default:
		fmt.Fprintln(env.Out, "To see the mesh: auroramesh topology")
	}
}
