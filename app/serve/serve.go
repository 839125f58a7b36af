// Package serve runs a whole site from its directory: the NATS server, the migration of the database, all functions and
// the link to the hub. It restarts them if that repairs the site.
//
// It changes nothing that belongs to the process, such as variables, signals or the garbage collector, so one process
// can run several sites. The command `auroramesh serve` and the tests use it.
package serve

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/auroramesh/auroramesh/app/site"
	"github.com/auroramesh/auroramesh/app/sitedir"
	"github.com/auroramesh/auroramesh/functions"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/internal/mesh/hubdial"
	"github.com/auroramesh/auroramesh/internal/mesh/machines"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/function/starved"
)

// Config describes a site to run. Its functions and Reload may be nil.
type Config struct {
	Dir enrol.Dir
	// Variables replace the settings in site.env.
	Variables map[string]string
	// Without names the functions that the site does not run.
	Without []string
	Version string
	// Out gets the texts for the operator, such as the address of the console. Log gets the log.
	Out, Log io.Writer
	// IsTerminal says that only the operator reads Out, so that it may get a link that signs in.
	IsTerminal bool
	// Now is the clock of the functions. Default: [time.Now].
	Now func() time.Time
	// Reload makes the NATS server read its files again.
	Reload <-chan os.Signal

	// Export gets all variables whenever the site has read site.env, and before it uses them.
	Export func(variables map[string]string) error
	// Started is called when a service manager can stop waiting: the site runs, or waits for its other machines.
	Started func() error
	// OnRunning gets the functions after each start and restart.
	OnRunning func(*site.Site)
}

// Run runs the site until ctx ends.
func Run(ctx context.Context, c Config) error {
	from, err := c.Dir.Prepare()
	if err != nil {
		return err
	}
	if from != "" {
		fmt.Fprintf(c.Out, "Changed the paths in site.env and site.conf from %s to %s.\n", from, c.Dir)
	}
	for {
		s, err := load(c)
		if err != nil {
			return err
		}
		err = s.serve(ctx)
		if errors.Is(err, errStopped) {
			return nil
		}
		if !errors.Is(err, errMachines) {
			return err
		}
		if ctx.Err() != nil {
			return nil
		}
	}
}

// service is a site with the files that it has read. It lasts until the machines of the site change.
type service struct {
	Config
	machine   *machine
	variables map[string]string
	functions site.Config
	log       *slog.Logger // names the site, as the functions do themselves
	disk      diskWatch
}

// load reads the files of the site.
func load(c Config) (s *service, err error) {
	s = &service{Config: c}
	if s.machine, err = openMachine(c.Dir, c.Started); err != nil {
		return nil, err
	}
	if s.variables, err = sitedir.ReadWith(c.Dir, c.Variables); err != nil {
		return nil, err
	}
	if s.functions, err = site.Configure(s.variables, c.Version, c.Log); err != nil {
		return nil, err
	}
	if c.Export != nil {
		if err := c.Export(s.variables); err != nil {
			return nil, err
		}
	}
	s.functions.Now = c.Now
	s.functions.Reread = func() (map[string]string, error) { return sitedir.ReadWith(c.Dir, c.Variables) }
	s.log = s.functions.Log.With("site", s.functions.Settings.SiteID)
	s.disk.log = s.log
	s.functions.Functions, err = functionsWithout(s.functions.Settings, c.Without)
	return s, err
}

// serve runs the site, and restarts it whenever that is needed.
func (s *service) serve(ctx context.Context) error {
	if s.functions.Settings.Primary == "" { // version 0.1.0 did not write it
		s.log.Warn("certificate is not renewed; set FEDERATION_PRIMARY in site.env")
	}
	if err := s.checkDataMoved(ctx); err != nil {
		return err
	}
	for hasNewPrimary := false; ; {
		if err := s.changeOver(hasNewPrimary); err != nil {
			return err
		}
		err := s.run(ctx)
		if !needsRestart(err) {
			return err
		}
		if ctx.Err() != nil {
			return nil
		}
		hasNewPrimary = errors.Is(err, errNewPrimary)
	}
}

func needsRestart(err error) bool {
	return errors.Is(err, errWrites) || errors.Is(err, errNewPrimary)
}

// run runs the NATS server and the functions until ctx ends, or until they need a restart.
func (s *service) run(ctx context.Context) error {
	m, config := s.machine, s.functions
	if err := checkRoom(m.site, config.Settings); err != nil { // before the others restart for this machine
		return m.giveUp(ctx, s.log, err)
	}
	if err := m.awaitOthers(ctx, s.Out, s.log); err != nil {
		return err
	}
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	link := &uplink{dir: s.Dir, settings: config.Settings, log: s.log, waits: m.isForming(),
		replaced: make(chan struct{}, 1), older: make(chan struct{}, 1)}
	if m.site.IsLeafnode() {
		if err := link.askBeforeStart(ctx, m.site, m.cluster); err != nil {
			return err
		}
	}
	server, stop, err := startNATS(m.site, s.log, fail, link, s.Reload)
	if err != nil {
		return m.giveUp(ctx, s.log, err)
	}
	stop = sync.OnceFunc(stop)
	defer stop()
	if server.JetStreamConfig() == nil {
		err = fmt.Errorf("%w: JetStream is not enabled", errNATS)
	} else {
		err = m.joinCluster(ctx, s.log, server)
	}
	if err != nil {
		stop()
		return m.giveUp(ctx, s.log, err)
	}
	config.Server = server
	config.HubLags = link.hubLags.Load
	config.CheckServer = func() (streams, hub machines.Check) {
		if m.site.IsLeafnode() {
			hub = link.status()
		}
		return s.disk.status(), hub
	}
	config.StepDown = func() error { return stepDown(server) }
	storeDir := filepath.Dir(server.StoreDir())
	if err := s.migrate(ctx); err != nil {
		return err
	}
	signIn, err := s.signIn(ctx)
	if err != nil {
		return err
	}
	var watching sync.WaitGroup
	defer func() {
		fail(nil)
		watching.Wait()
	}()
	watching.Go(func() { fail(s.disk.watch(ctx, server, storeDir)) })
	watching.Go(func() { fail(m.watch(ctx, s.log)) })
	watching.Go(func() {
		isDelayed := func() bool { return starved.Process() || link.lag.ExplainsPings(time.Now()) }
		if err := hubdial.ExtendPings(ctx, server, isDelayed); err != nil {
			fail(fmt.Errorf("%w: %w", errNATS, err))
		}
	})
	if m.site.IsLeafnode() {
		watching.Go(func() { fail(link.watch(ctx, server)) })
	}
	err = site.Run(ctx, config, func(running *site.Site) {
		s.printStart(running.Addr(), signIn)
		m.reportStarted(s.log)
		if s.OnRunning != nil {
			s.OnRunning(running)
		}
	})
	switch cause := context.Cause(ctx); {
	case errors.Is(cause, errNATS), errors.Is(cause, errMachines):
		return cause
	case needsRestart(cause):
		s.log.Warn("restarting the site", "error", errors.Join(cause, err))
		return cause
	}
	return err
}

// functionsWithout returns the names of the functions to run, or nil for all.
func functionsWithout(s settings.Settings, without []string) ([]string, error) {
	all, err := functions.Choose(s)
	if err != nil || len(without) == 0 {
		return nil, err
	}
	var names []string
	for _, e := range all {
		names = append(names, e.Name)
	}
	var wrong fault.Fields
	for _, name := range without {
		if !slices.Contains(names, name) {
			wrong.Add("--without", name, strings.Join(names, ", "))
		}
	}
	names = slices.DeleteFunc(names, func(name string) bool { return slices.Contains(without, name) })
	if len(names) == 0 {
		wrong.Add("--without", strings.Join(without, ","), "fewer than all functions")
	}
	return names, wrong.Err("the flags are not valid")
}
