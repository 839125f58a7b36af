package function

import (
	"context"
	"sync"
)

// barrier interrupts work while it is closed. The zero value is open.
type barrier struct {
	mu      sync.Mutex
	cancels map[*context.CancelFunc]bool // of the contexts that end when it closes
	opened  chan struct{}                // nil while it is open
}

func (b *barrier) isClosed() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.opened != nil
}

// close closes an open barrier.
func (b *barrier) close() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.opened = make(chan struct{})
	for cancel := range b.cancels {
		(*cancel)()
	}
	clear(b.cancels)
}

// open opens a closed barrier.
func (b *barrier) open() {
	b.mu.Lock()
	defer b.mu.Unlock()
	close(b.opened)
	b.opened = nil
}

// during returns a context that ends when the barrier closes. The caller must call stop when it no longer needs the
// context.
func (b *barrier) during(ctx context.Context) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.opened != nil {
		cancel()
		return ctx, func() {}
	}
	if b.cancels == nil {
		b.cancels = map[*context.CancelFunc]bool{}
	}
	b.cancels[&cancel] = true
	return ctx, func() {
		cancel()
		b.mu.Lock()
		defer b.mu.Unlock()
		delete(b.cancels, &cancel)
	}
}

// wait waits until the barrier is open. It returns false if ctx ends first.
func (b *barrier) wait(ctx context.Context) bool {
	b.mu.Lock()
	opened := b.opened
	b.mu.Unlock()
	if opened != nil {
		select {
		case <-opened:
		case <-ctx.Done():
		}
	}
	return ctx.Err() == nil
}
