package invoke

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/auroramesh/auroramesh/internal/store/functiondb"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

const (
	// listInterval is the longest time until a replica learns of a change whose announcement was lost.
	listInterval   = 10 * time.Second
	expireInterval = time.Minute
)

// supervisor runs one worker per own function, queues the calls of schedules, and expires old calls.
type supervisor struct {
	invoker
	workers   map[string]*worker
	running   sync.WaitGroup
	expiredAt time.Time
}

func (v invoker) supervise(ctx context.Context) error {
	messages := make(chan *nats.Msg, 1024)
	sub, err := v.bus.Conn().ChanSubscribe(subject.HandOver(v.site, ask.Invoke, "*"), messages)
	if err != nil {
		return fmt.Errorf("subscribing to new calls and definitions: %w", err)
	}
	defer func() { _ = sub.Unsubscribe() }() // fails only if the connection is closed
	s := &supervisor{invoker: v, workers: map[string]*worker{}}
	defer s.running.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	due := time.NewTimer(0)
	defer due.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case msg := <-messages:
			if s.wake(string(msg.Data)); msg.Subject == subject.InvokeDefinitions(v.site) {
				due.Reset(0)
			}
		case <-due.C:
			wait, err := s.update(ctx)
			if err != nil { // the check of the database reports an outage
				v.log.DebugContext(ctx, "failed to update the own functions", "error", err)
				wait = time.Second
			}
			due.Reset(wait)
		}
	}
}

func (s *supervisor) wake(name string) {
	if w := s.workers[name]; w != nil {
		select {
		case w.woken <- struct{}{}:
		default:
		}
	}
}

// update does what is due, and returns the time until its next call.
func (s *supervisor) update(ctx context.Context) (wait time.Duration, err error) {
	limited, cancel := context.WithTimeout(ctx, saveTimeout)
	defer cancel()
	all, err := s.store.OwnFunctions(limited)
	if err != nil {
		return 0, err
	}
	for name, w := range s.workers {
		if !slices.ContainsFunc(all, func(f functiondb.Function) bool { return f.Name == name }) {
			w.stop()
			delete(s.workers, name)
		}
	}
	for _, f := range all {
		if s.workers[f.Name] == nil {
			w, run := s.newWorker(ctx, f.Name)
			s.workers[f.Name] = w
			s.running.Go(run)
		}
	}
	if wait, err = s.schedule(limited, all); err != nil {
		return 0, err
	}
	return wait, s.expire(limited, all)
}

// schedule queues the calls of the schedules that are due, and returns the time until it must look again.
func (s *supervisor) schedule(ctx context.Context, all []functiondb.Function) (time.Duration, error) {
	wait := listInterval
	for _, f := range all {
		if f.NextAt.IsZero() {
			continue
		}
		if now := s.now(); !f.IsDue(now) {
			wait = min(wait, f.NextAt.Sub(now))
			continue
		}
		wait = 0 // to read its next time
		isAdded, err := s.store.AddScheduledCall(ctx, s.newCall(f.Name, federation.EventSchedule), s.now())
		if err != nil && !fault.Is(err, fault.NotFound) {
			return 0, err
		}
		if isAdded {
			s.announce(ctx, subject.InvokeCalls(s.site), f.Name)
		}
	}
	return wait, nil
}

func (s *supervisor) expire(ctx context.Context, all []functiondb.Function) error {
	now := s.now()
	if now.Sub(s.expiredAt) < expireInterval || len(all) == 0 {
		return nil
	}
	at, err := s.clock.Read(ctx)
	if err != nil {
		return err
	}
	for _, f := range all {
		n, err := s.store.ExpireCalls(ctx, f.Name, at.Cutoff(federation.FunctionCallExpiry), now)
		if err != nil && !fault.Is(err, fault.NotFound) {
			return err
		}
		if n > 0 {
			s.log.ErrorContext(ctx, "events expired before their function got them", "name", f.Name, "events", n)
		}
	}
	s.expiredAt = now
	return nil
}
