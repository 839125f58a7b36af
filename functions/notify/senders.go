package notify

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/auroramesh/auroramesh/shared/function"
)

// stopGrace is the time for which running attempts can continue when the function stops. A cancelled attempt can cause
// a duplicate.
const stopGrace = 3 * time.Second

// maxErrors limits the errors that wait for a tick.
const maxErrors = 20

// senders runs at most one goroutine per target, so that no target waits for another one.
type senders struct {
	log     *slog.Logger
	running sync.WaitGroup

	mu     sync.Mutex
	ctx    context.Context // of the goroutines; nil unless run accepts new ones
	busy   map[string]bool // by the name of the target
	failed []error
}

// run accepts goroutines until ctx ends, and then waits for them.
func (s *senders) run(ctx context.Context) error {
	work, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	s.mu.Lock()
	s.ctx = work
	s.mu.Unlock()

	<-ctx.Done()
	s.mu.Lock()
	s.ctx = nil
	s.mu.Unlock()
	timer := time.AfterFunc(stopGrace, cancel)
	defer timer.Stop()
	s.running.Wait()
	if err := s.takeErrors(); err != nil {
		s.log.Warn("attempts to send notifications failed at shutdown", "error", err)
	}
	return nil
}

// start calls send in a goroutine, unless one is running for the target. It repeats the call while send reports
// more work and the function runs.
func (s *senders) start(target string, send func(context.Context) (more bool, err error)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	ctx := s.ctx
	if ctx == nil || s.busy[target] {
		return
	}
	s.busy[target] = true
	s.running.Go(func() {
		err := function.CatchPanic(func() error {
			for {
				if more, err := send(ctx); err != nil || !more || s.isStopping() {
					return err
				}
			}
		})
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.busy, target)
		if err != nil && len(s.failed) < maxErrors {
			s.failed = append(s.failed, err)
		}
	})
}

func (s *senders) isStopping() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ctx == nil
}

// takeErrors returns the errors of the goroutines that have ended since the last call.
func (s *senders) takeErrors() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	err := errors.Join(s.failed...)
	s.failed = nil
	return err
}
