// Package demo implements "auroramesh demo": run several sites in one process.
package demo

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"strconv"
	"time"

	"github.com/alecthomas/kong"

	"github.com/auroramesh/auroramesh/app/demo"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/demofile"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/internal/demo/tour"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Command contains the flags of "auroramesh demo".
type Command struct {
	Tour     bool   `help:"Start five sites, and show an attack and a failed line in about a minute."`
	Sites    int    `default:"2" help:"Number of sites, 1 to 16."`
	Standby  bool   `help:"Make site-b a standby, which accepts leafnodes at the port after --leaf-port. Starts at least 3 sites."`
	DataDir  string `type:"path" placeholder:"DIR" help:"Directory for the data of the sites. Default: a temporary one, deleted at the end."`
	APIPort  int    `name:"api-port" default:"8000" help:"Port for the API of the first site; that of each further site is 2 higher."`
	NATSPort int    `name:"nats-port" default:"4222" help:"Port for the NATS server of the first site; that of each further site is 1 higher."`
	LeafPort int    `name:"leaf-port" default:"7422" help:"Port for leafnodes at the primary site."`
	Control  int    `name:"control-port" default:"0" help:"Port of the line control, on loopback only; 0 chooses a free one."`
	Verbose  bool   `short:"v" help:"Log at the level debug."`
}

// Help returns the details for --help.
func (Command) Help() string {
	return `Starts two complete sites that exchange alerts. The NATS servers are embedded and the
databases are SQLite files, so there is nothing to install. Ctrl-C stops the demo.

The connection between each site and the primary can be interrupted: see "auroramesh
line --help" and "auroramesh drill --demo".

With --standby, the further sites connect to site-b while they cannot reach site-a. They
return when site-a has answered for a minute.

With --tour, the sites are frankfurt (the primary), london (the standby), new-york,
singapore and osaka. The demo raises the alerts of an attack, cuts and heals the lines
of singapore, and prints which page shows each step. Then the sites keep running. The
tour expects the default sharing gates, and cannot use --sites or --data-dir. Without -v,
the sites log only errors.

The primary publishes the policy. The FEDERATION_* variables change the behaviour of the
mesh, for example:
  FEDERATION_FEDERATE_MIN_SEVERITY=critical auroramesh demo`
}

// startTimeout is the maximum time per site for starting the demo. The sites share the processors of one machine.
const startTimeout = 15 * time.Second

// stopTimeout is the maximum time for stopping the demo, which usually takes less than a second.
const stopTimeout = 15 * time.Second

// Run runs the demo until ctx ends.
func (c Command) Run(ctx context.Context, env *program.Env, parsed *kong.Context) error {
	level := slog.LevelWarn
	if c.Tour { // the warnings about its cut lines would hide its steps
		level = slog.LevelError
	}
	if c.Verbose {
		level = slog.LevelDebug
	}
	log := slog.New(slog.NewTextHandler(env.Err, &slog.HandlerOptions{Level: level}))
	ports := map[string]int{"--api-port": c.APIPort, "--nats-port": c.NATSPort, "--leaf-port": c.LeafPort}
	if c.Control != 0 {
		ports["--control-port"] = c.Control
	}
	for name, port := range ports {
		if err := checkPort(name, port); err != nil {
			return err
		}
	}
	o := demo.Options{
		Sites: c.Sites, DataDir: c.DataDir, APIPort: c.APIPort, NATSPort: c.NATSPort, LeafPort: c.LeafPort,
		Version: env.Version, Log: log, Lines: true, Standby: c.Standby,
	}
	if c.Standby && c.Sites >= 0 {
		o.Sites = max(c.Sites, 3)
	}
	if c.Tour {
		if err := c.checkTourFlags(parsed); err != nil {
			return err
		}
		o.Names, o.Standby = tour.Names(), true
	}
	const publisher = "FEDERATION_POLICY_PUBLISHER" // the demo reads it from the environment
	if _, set := os.LookupEnv(publisher); !set {
		if err := os.Setenv(publisher, string(o.SiteID(0))); err != nil {
			return err
		}
	}
	started := time.Now()
	start, cancel := context.WithTimeout(ctx, startTimeout*time.Duration(max(o.Sites, len(o.Names), 2)))
	defer cancel()
	d, err := demo.Start(start, o)
	if err != nil {
		return err
	}
	control, err := d.Lines.Serve(net.JoinHostPort("127.0.0.1", strconv.Itoa(c.Control)))
	if err != nil {
		return errors.Join(fault.New(fault.Invalid, "the demo cannot start: --control-port: %v", err),
			d.Stop(context.Background()))
	}
	file := demofile.New(d, control.URL)
	if err := file.Write(); err != nil { // the demo works without the file
		log.Warn("failed to save the addresses for other commands", "error", err, "control", control.URL)
	}
	if err := c.printWelcome(env, d, control.URL, time.Since(started)); err != nil {
		return errors.Join(err, file.Remove(), control.Close(), d.Stop(context.Background()))
	}
	if c.Tour {
		playTour(ctx, env, d)
	}
	<-ctx.Done()
	fmt.Fprintln(env.Out, "\nStopping ...")
	if err := errors.Join(file.Remove(), control.Close()); err != nil {
		log.Warn("stopping the line control failed", "error", err)
	}
	stop, cancel := context.WithTimeout(context.Background(), stopTimeout)
	defer cancel()
	if err := d.Stop(stop); err != nil {
		return errors.Join(errors.New("stopping the demo failed"), err)
	}
	fmt.Fprintln(env.Out, "Stopped.")
	return nil
}

// printWelcome prints the addresses of the sites and, without a tour, some commands to try.
func (c Command) printWelcome(env *program.Env, d *demo.Demo, control string, took time.Duration) error {
	fmt.Fprintf(env.Out, "%d sites are up after %.1f s.\n\n", len(d.Sites), took.Seconds())
	t := output.NewTable(env.Out, "SITE", "TIER", "API", "NATS", "LEAFNODES")
	for _, s := range d.Sites {
		leaf := s.Leaf
		if leaf == "" {
			leaf = "joined to " + string(d.Sites[0].ID().ID)
		} else if s != d.Sites[0] {
			leaf += " (standby)"
		}
		t.Row(string(s.ID().ID), string(s.ID().Tier), s.API, s.NATS, leaf)
	}
	if err := t.Print(env.Out); err != nil || c.Tour {
		return err
	}
	last := d.Sites[len(d.Sites)-1]
	first := d.Sites[0]
	_, err := fmt.Fprintf(env.Out, `
Open the alert queue of %s in a browser: %s

Try this in another terminal:
  auroramesh simulate --api-base %s --scenario c2-beacon   raise alerts at %s
  auroramesh alerts --api-base %s                          list the alerts that %s received
  auroramesh topology --api-base %s                        show the sites and the link
`, first.ID().ID, first.API, last.API, last.ID().ID, first.API, first.ID().ID, first.API)
	if err == nil && len(d.Sites) > 1 {
		_, err = fmt.Fprintf(env.Out, `
To interrupt a link (the line control is at %s):
  auroramesh line cut %s --for 30s
  auroramesh drill --demo
`, control, federation.LinkID(first.ID().ID, last.ID().ID))
	}
	if err == nil && c.Standby {
		_, err = fmt.Fprintf(env.Out, "While this line is cut, %s stays in the mesh through the standby.\n", last.ID().ID)
	}
	if err == nil {
		_, err = fmt.Fprintf(env.Out, "\nTo check the health of a site:\n  auroramesh doctor --demo --site %s\n",
			last.ID().ID)
	}
	if err == nil {
		_, err = fmt.Fprintf(env.Out, "\nThe API is described at %s/docs. Ctrl-C stops the demo.\n", first.API)
	}
	return err
}

// checkPort returns an error if port cannot be the first port of a demo.
func checkPort(option string, port int) error {
	var wrong fault.Fields
	if port < 1 || port > 65_535-2*16 {
		wrong.Add(option, strconv.Itoa(port), "a whole number from 1 to 65503")
	}
	return wrong.Err("the demo cannot start")
}
