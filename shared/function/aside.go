package function

import (
	"context"
	"errors"
	"time"
)

// asideGrace is the time that running handlers get when their replica stands aside. One that waits for a lost database
// would otherwise keep its tick or its messages from the other replicas until its timeout.
const asideGrace = time.Second

// handlers is the context of the handlers that start now.
type handlers struct {
	ctx    context.Context
	cancel context.CancelFunc
}

func (r *Running) renewHandlers() {
	var h handlers
	h.ctx, h.cancel = context.WithCancel(r.base) //nolint:gosec // StandAside or the end of base cancels it
	r.handlers.Store(&h)
}

// join calls subscribe, which makes the replica a member of a queue group, now and after each time aside.
func (r *Running) join(subscribe func() error) error {
	r.memberships = append(r.memberships, subscribe)
	return subscribe()
}

// StandAside lets the other replicas do the work: this one leaves its queue groups, and stops its pulls. Its triggers
// [Background] and [HTTP] continue. It has no effect if the replica stands aside already.
func (r *Running) StandAside() error {
	r.changing.Lock()
	defer r.changing.Unlock()
	if r.isDraining() || r.bus.aside.isClosed() {
		return nil
	}
	r.bus.aside.close()
	time.AfterFunc(asideGrace, r.handlers.Load().cancel)
	return r.leaveService()
}

// Resume undoes [Running.StandAside]. After an error, the replica still stands aside.
func (r *Running) Resume() error {
	r.changing.Lock()
	defer r.changing.Unlock()
	if r.isDraining() || !r.bus.aside.isClosed() {
		return nil
	}
	r.renewHandlers()
	r.bus.aside.open()
	for _, subscribe := range r.memberships {
		if err := subscribe(); err != nil {
			r.bus.aside.close()
			return errors.Join(err, r.leaveService())
		}
	}
	return nil
}

// IsAside reports whether the replica stands aside; see [Running.StandAside].
func (b *Bus) IsAside() bool { return b.aside.isClosed() }

// IsAside is [Bus.IsAside].
func (r *Running) IsAside() bool { return r.bus.IsAside() }

func (r *Running) isDraining() bool {
	select {
	case <-r.draining:
		return true
	default:
		return false
	}
}

// pull is [Running.pullUntil] with a pause for each time aside.
func (r *Running) pull(ctx context.Context, m *meter, p pulling) error {
	for m.setTrouble(nil); r.bus.aside.wait(ctx); {
		turn, stop := r.bus.aside.during(ctx)
		err := r.pullUntil(turn, p)
		isAside := turn.Err() != nil && ctx.Err() == nil
		if stop(); !isAside {
			return err
		}
	}
	return nil
}
