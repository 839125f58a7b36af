// Package follower runs the release of an own function that its site has accepted, and switches to the next one.
package follower

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/runner"
	"github.com/auroramesh/auroramesh/fn"
	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// askEvery is the interval at which the site is asked for its release.
const askEvery = 2 * time.Second

// Run runs one replica of the accepted release until ctx ends or the site rejects the credentials. While the site does
// not answer, or a new release cannot be installed, the present one keeps running. c needs a name and a log.
func Run(ctx context.Context, c fn.Config, secrets runner.Secrets) error {
	running, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	site, err := connect(running, c, fail)
	if err != nil {
		return unlessEnded(ctx, err)
	}
	defer site.conn.Close()
	f := &follower{config: c, secrets: secrets, site: site, log: c.Log.With("function", c.Name), fail: fail}
	for {
		if err := f.follow(running); err != nil && running.Err() == nil {
			f.report(slog.LevelWarn, "failed to follow the release, retrying", err.Error())
		}
		if backoff.Sleep(running, askEvery) != nil {
			f.replicas.Wait()
			return unlessEnded(ctx, context.Cause(running))
		}
	}
}

func unlessEnded(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return nil
	}
	return err
}

type follower struct {
	config  fn.Config
	secrets runner.Secrets
	site    site
	log     *slog.Logger
	fail    context.CancelCauseFunc

	current  *replica       // or nil
	replicas sync.WaitGroup // also those that finish their calls
	reported string
}

// replica runs one release.
type replica struct {
	release federation.Release
	files   installation
	stop    context.CancelFunc
}

// report logs a reason, unless it was the last one.
func (f *follower) report(level slog.Level, message, reason string) {
	if reason != f.reported {
		f.log.Log(context.Background(), level, message, "reason", reason) //nolint:sloglint // the callers pass constants
	}
	f.reported = reason
}

// follow asks the site for its release, and starts it unless it runs.
func (f *follower) follow(ctx context.Context) error {
	answer, err := f.site.ask(ctx, ask.RunnerQuery{})
	if err != nil {
		return err
	}
	wanted := answer.Release
	if !wanted.HasFiles() {
		f.replace(nil)
		f.report(slog.LevelInfo, "no release to run", answer.Reason)
		return nil
	}
	if c := f.current; c != nil && c.release.Digest() == wanted.Digest() && c.release.Keep == wanted.Keep {
		altered := c.files.check()
		if altered == nil {
			f.reported = ""
			return nil
		}
		f.log.WarnContext(ctx, "installing the release again", "error", altered)
		f.replace(nil)
	}
	if f.current != nil && f.current.release.Number < wanted.Floor { // it must stop even if the next one cannot start
		defer f.stopIfCurrent(f.current)
	}
	next, err := f.start(ctx, wanted)
	if err == nil {
		f.replace(next)
	}
	return err
}

// replace lets the current replica finish its calls and stop. next may be nil.
func (f *follower) replace(next *replica) {
	if f.current != nil {
		f.current.stop()
	}
	f.current = next
}

func (f *follower) stopIfCurrent(r *replica) {
	if f.current == r {
		f.replace(nil)
	}
}

// start installs a release, and returns its replica when it accepts events.
func (f *follower) start(ctx context.Context, r federation.Release) (*replica, error) {
	files, err := install(ctx, f.site, r.Files)
	if err != nil {
		return nil, err
	}
	p, err := runner.New([]string{files.program()}, f.log.With("version", r.Version()))
	if err != nil {
		return nil, errors.Join(err, files.remove())
	}
	p.Dir, p.Secrets, p.BeforeStart = files.dir, f.secrets, files.check
	handle, endProcesses := p.Handle, func() {}
	if r.Keep {
		pool := runner.NewPool(p)
		handle, endProcesses = pool.Handle, pool.Close
	}
	serving, stop := context.WithCancel(ctx)
	ready := make(chan struct{})
	config := f.config
	config.Version, config.Ready = r.Version(), ready
	f.replicas.Go(func() {
		if err := fn.ServeJSON(serving, config, handle); err != nil {
			f.fail(err)
		}
		endProcesses()
		if err := files.remove(); err != nil {
			f.log.Warn("failed to delete the files of a release", "error", err)
		}
	})
	select {
	case <-ready:
		return &replica{release: r, files: files, stop: stop}, nil
	case <-ctx.Done():
		stop()
		return nil, ctx.Err()
	}
}
