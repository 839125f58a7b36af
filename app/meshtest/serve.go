package meshtest

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/app/serve"
	"github.com/auroramesh/auroramesh/app/site"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
	"github.com/auroramesh/auroramesh/internal/testkit/testlog"
)

// Version is the version of a site in the process of a test.
const Version = "0.0.0-dev"

// serving is one start of a site.
type serving struct {
	log      testlog.Log
	logStart int // length of the log before this start

	process *sitetest.Process // nil in the process of the test, for which the following fields are
	cancel  context.CancelFunc
	reload  chan os.Signal
	running atomic.Pointer[site.Site]
	ended   chan struct{}
	err     error // set before ended is closed
}

// isRunning matches the last lines that serve prints at its start.
var isRunning = regexp.MustCompile(`is running.*\n(.*\n)*To `)

// Serve starts the site with flags of serve, and waits until it runs. It returns [Site.Log]. In the process of the
// test, the only flag is --without.
func (s *Site) Serve(flags ...string) (printed string) {
	s.t.Helper()
	t, name := s.t, "serve-"+string(s.ID)
	run := &serving{log: testlog.Open(t, filepath.Join(s.Home, name))}
	run.logStart = len(run.log.Text(t))
	s.serving = run
	if s.OwnProcess || s.Program != "" {
		run.process = sitetest.Start(t, s.Home, name, s.Env, s.program(), append([]string{"serve"}, flags...)...)
	} else {
		s.serveHere(run, flags)
		t.Cleanup(func() { run.stop(t) })
	}
	natstest.Eventually(t, string(s.ID)+" runs", func() bool {
		if hasEnded, err := run.hasEnded(); hasEnded {
			t.Fatalf("%s has ended: %v", s.ID, err)
		}
		printed = s.Log()
		return isRunning.MatchString(printed) && (run.process != nil || run.running.Load() != nil)
	})
	return printed
}

// serveHere starts the site in the process of the test.
func (s *Site) serveHere(run *serving, flags []string) {
	s.t.Helper()
	var without []string
	if len(flags) == 2 && flags[0] == "--without" {
		without = strings.Split(flags[1], ",")
	} else if len(flags) > 0 {
		s.t.Fatalf("the flags %q need OwnProcess", flags)
	}
	ctx, cancel := context.WithCancel(context.Background())
	run.cancel = cancel
	run.reload = make(chan os.Signal, 1)
	run.ended = make(chan struct{})
	config := serve.Config{
		Dir: enrol.Dir(s.Dir), Variables: s.variables(), Without: without, Version: Version,
		Out: run.log, Log: run.log, Now: s.Now, Reload: run.reload, OnRunning: run.running.Store,
	}
	go func() {
		defer close(run.ended)
		run.err = serve.Run(ctx, config)
	}()
}

func (r *serving) hasEnded() (bool, error) {
	if r.process != nil {
		return r.process.Ended()
	}
	select {
	case <-r.ended:
		return true, r.err
	default:
		return false, nil
	}
}

func (r *serving) stop(t testing.TB) {
	t.Helper()
	if r.process != nil {
		sitetest.Stop(t, r.process)
		return
	}
	// serve gives the functions ten seconds, which a machine that runs other tests can exceed.
	if functions := r.running.Swap(nil); functions != nil {
		StopFunctions(t, functions)
	}
	r.cancel()
	select {
	case <-r.ended:
		if r.err != nil {
			t.Errorf("serve has ended with: %v", r.err)
		}
	case <-time.After(natstest.Limit):
		t.Error("serve does not end")
	}
}

// Stop stops the site as a service manager does. The test fails if the site ends with an error.
func (s *Site) Stop() {
	s.t.Helper()
	s.serving.stop(s.t)
}

// IsRunning reports whether the site was started, and has not ended.
func (s *Site) IsRunning() bool {
	if s.serving == nil {
		return false
	}
	hasEnded, _ := s.serving.hasEnded()
	return !hasEnded
}

// Process returns the process of a site with [Site.OwnProcess].
func (s *Site) Process() *sitetest.Process {
	s.t.Helper()
	if s.serving.process == nil {
		s.t.Fatalf("%s runs in the process of the test: set OwnProcess", s.ID)
	}
	return s.serving.process
}

// Kill ends [Site.Process] at once.
func (s *Site) Kill() {
	s.t.Helper()
	s.Process().Kill(s.t)
}

// Reload makes the NATS server read its files again, as the signal SIGHUP does.
func (s *Site) Reload() {
	s.t.Helper()
	if s.serving.process != nil {
		s.serving.process.Signal(s.t, syscall.SIGHUP)
		return
	}
	s.serving.reload <- syscall.SIGHUP
}

// Log returns the output of the site since its last start.
func (s *Site) Log() string {
	s.t.Helper()
	return s.serving.log.Text(s.t)[s.serving.logStart:]
}

// Functions returns the functions of a site in the process of the test. If the test stops them, the NATS server of the
// site keeps running.
func (s *Site) Functions() *site.Site { return s.serving.running.Load() }

// StartFunctions runs further replicas until the test ends, as `auroramesh run` does in another process. Without names,
// it runs all functions. A gateway listens at a new port.
func (s *Site) StartFunctions(names ...string) *site.Site {
	s.t.Helper()
	t := s.t
	config := site.Config{
		Settings: s.Settings(), Version: Version, Functions: names, Now: s.Now,
		Log: testlog.Logger(t, filepath.Join(s.Home, "run-"+string(s.ID))),
	}
	config.Settings.HTTPListen = "127.0.0.1:0"
	ctx, cancel := context.WithTimeout(t.Context(), natstest.Limit)
	defer cancel()
	running, err := site.Start(ctx, config)
	s.check(err)
	t.Cleanup(func() { StopFunctions(t, running) })
	s.check(running.Ready(ctx))
	return running
}

// StopFunctions stops the result of [Site.Functions] or [Site.StartFunctions].
func StopFunctions(t testing.TB, functions *site.Site) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), natstest.Limit) // without a deadline, Stop has only 10 s
	defer cancel()
	if err := functions.Stop(ctx); err != nil {
		t.Errorf("stopping the functions: %v", err)
	}
}
