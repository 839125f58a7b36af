package site

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/auroramesh/auroramesh/functions"
	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/mesh/machines"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/function"
)

// databaseTimeout limits the check of the database, so that the next status is not late.
const databaseTimeout = machines.StatusInterval * 3 / 4

// statusWatch checks one of several machines, and tells the others. It lets a function stand aside while another
// machine can do its work better.
type statusWatch struct {
	Config
	bus      *function.Bus
	store    *store.Store
	log      *slog.Logger
	statuses *machines.Statuses
	chosen   []functions.Entry
	running  []*function.Running // in the order of chosen

	own      atomic.Pointer[machines.Status] // the last one
	previous machines.Status                 // the result of the last check
}

// run works until ctx ends.
func (w *statusWatch) run(ctx context.Context) {
	for {
		own := w.confirmed(w.check(ctx))
		if ctx.Err() != nil {
			return
		}
		own.Functions = w.assign(own)
		w.own.Store(&own)
		// This fails only without a connection, which the bus logs.
		_ = w.bus.Publish(ctx, machines.StatusSubject(w.bus.Site().ID), own)
		if backoff.Sleep(ctx, backoff.Aligned(machines.StatusInterval)) != nil {
			return
		}
	}
}

func (w *statusWatch) check(ctx context.Context) machines.Status {
	s := machines.Status{Machine: w.statuses.Own, Version: w.Version, Targets: machines.HashOf(w.Settings.NotifyFile)}
	ctx, cancel := context.WithTimeout(ctx, databaseTimeout)
	defer cancel()
	switch err := w.store.Ready(ctx); {
	case err == nil:
		s.Database = machines.Works
	case ctx.Err() != nil:
		s.Database = "the database does not answer"
	default:
		s.Database = machines.Check(fault.Of(err).Message)
	}
	if w.CheckServer != nil {
		s.Streams, s.Hub = w.CheckServer()
	}
	return s
}

// confirmed returns s without the failures that the previous check has not found too.
func (w *statusWatch) confirmed(s machines.Status) machines.Status {
	twice := func(before, now machines.Check) machines.Check {
		if now.Fails() && !before.Fails() {
			return before
		}
		return now
	}
	before := w.previous
	w.previous = s
	s.Database, s.Streams = twice(before.Database, s.Database), twice(before.Streams, s.Streams)
	s.Hub = twice(before.Hub, s.Hub)
	return s
}

// assign lets each function work or stand aside, and returns the names of those that work.
func (w *statusWatch) assign(own machines.Status) (working []string) {
	var failed error
	var changed []string
	for i, r := range w.running {
		wasAside := r.IsAside()
		if !w.chosen[i].Stateless && w.statuses.HasBetter(own, r.Name(), time.Now()) {
			failed = errors.Join(failed, r.StandAside())
		} else {
			failed = errors.Join(failed, r.Resume())
		}
		if !r.IsAside() {
			working = append(working, r.Name())
		}
		if r.IsAside() != wasAside {
			changed = append(changed, r.Name())
		}
	}
	if own.Hub.Fails() && len(working) < len(w.running) { // each time, because it can win the next election
		failed = errors.Join(failed, w.StepDown())
	}
	switch {
	case failed != nil:
		w.log.Warn("failed to change the work of this machine", "error", failed)
	case changed == nil:
	case slices.Contains(working, changed[0]):
		w.log.Info("this machine takes work again", "functions", len(changed))
	default:
		w.log.Warn("leaving the work to other machines", "functions", len(changed), "database", own.Database, "hub", own.Hub)
	}
	return working
}
