// Package run implements "auroramesh run": run the functions of a site.
package run

import (
	"context"
	"os"
	"runtime/debug"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/app/site"
	"github.com/auroramesh/auroramesh/app/sitedb"
	"github.com/auroramesh/auroramesh/app/sitedir"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/functions"
	"github.com/auroramesh/auroramesh/functions/gateway"
	"github.com/auroramesh/auroramesh/internal/kit/systemd"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/shared/ask"
)

// gatewayMemory is the default of GOMEMLIMIT in bytes for a process that runs only the gateway. Without it, the garbage
// of large requests could double the memory that they have reserved, and exceed the 256 MiB of a container.
const gatewayMemory = 180 << 20

// Command contains the flags of "auroramesh run".
type Command struct {
	Functions []string `arg:"" optional:"" name:"function" help:"Functions to run in this process. Default: all."`
	Migrate   bool     `help:"Migrate the database first."`
}

// Help returns the details for --help.
func (Command) Help() string {
	names := map[bool][]string{}
	for _, f := range functions.BuiltIn() {
		names[f.NeedsDirectory] = append(names[f.NeedsDirectory], f.Name)
	}
	return `Each function may run in several processes, which then share its work. The
settings are environment variables: see ` + "`auroramesh config reference`" + `. The NATS
server must run already; ` + "`auroramesh serve`" + ` runs it with all functions.

Functions: ` + strings.Join(names[false], ", ") + `. With the directory of the site
also ` + strings.Join(names[true], ", ") + `. Only the primary has the authority.`
}

// Run runs the functions until ctx ends.
func (c Command) Run(ctx context.Context, env *program.Env) error {
	variables, err := sitedir.Environ()
	if err != nil {
		return err
	}
	config, err := site.Configure(variables, env.Version, env.Err)
	if err != nil {
		return err
	}
	own := sitedir.OwnVariables()
	if dir := enrol.Dir(variables[sitedir.Variable]); dir != "" {
		config.Reread = func() (map[string]string, error) { return sitedir.ReadWith(dir, own) }
	}
	if err := sitedir.Export(variables, own); err != nil {
		return err
	}
	config.Functions = c.Functions
	if slices.Equal(c.Functions, []string{gateway.Name}) && os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(gatewayMemory)
	}
	if slices.Equal(c.Functions, []string{ask.Sources}) {
		program.LimitGarbage(program.ListGarbage)
	}
	if c.Migrate {
		if _, err := sitedb.Migrate(ctx, config.Settings, sitedb.InLog(config.Log)); err != nil {
			return err
		}
	}
	return site.Run(ctx, config, func(*site.Site) {
		if err := systemd.Ready(); err != nil {
			config.Log.Warn("systemd not notified", "error", err)
		}
	})
}
