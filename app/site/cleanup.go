package site

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
)

// cleanups is a stack of functions that release resources.
type cleanups struct {
	mu  sync.Mutex
	all []cleanup
}

type cleanup struct {
	name string
	do   func(context.Context) error
}

// add registers a function that releases a resource. If the function fails, its error starts with the given name.
func (c *cleanups) add(name string, do func(context.Context) error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.all = append(c.all, cleanup{name, do})
}

// run calls the functions in the reverse order and removes them from the stack.
func (c *cleanups) run(ctx context.Context) error {
	c.mu.Lock()
	all := c.all
	c.all = nil
	c.mu.Unlock()
	var failed []error
	for _, a := range slices.Backward(all) {
		if err := a.do(ctx); err != nil {
			failed = append(failed, fmt.Errorf("%s: %w", a.name, err))
		}
	}
	return errors.Join(failed...)
}
