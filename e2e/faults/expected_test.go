//go:build linux

package faults_test

import (
	"fmt"
	"maps"
	"sync"
)

// expected contains the lists that a run gives to the check, besides those of the load.
type expected struct {
	mu sync.Mutex
	// lists has the lines of each list by the name of its flag.
	lists map[string][]byte
}

// add adds the line "SITE VALUE" to a list.
func (e *expected) add(flag, site, value string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.lists[flag] = fmt.Appendln(e.lists[flag], site, value)
}

func (e *expected) all() map[string][]byte {
	e.mu.Lock()
	defer e.mu.Unlock()
	return maps.Clone(e.lists)
}

func newExpected() *expected { return &expected{lists: map[string][]byte{}} }
