// Package fallback lets tests suspend the timers that find work after a lost wake-up. A test that waits for this work
// then fails if the product does not send the wake-up. Only tests change the state of this package.
package fallback

import (
	"sync"
	"sync/atomic"
)

var (
	isSuspended atomic.Bool
	kept        sync.Map // IDs of NATS servers
)

// Suspend suspends the timers of all functions in this process.
func Suspend() { isSuspended.Store(true) }

// Keep keeps the timers running for the functions that are connected to the NATS server with this ID. It is for tests
// of the timers, and of changes that wake no function by design.
func Keep(serverID string) { kept.Store(serverID, true) }

// IsSuspended reports whether this process has called [Suspend].
func IsSuspended() bool { return isSuspended.Load() }

// IsKept reports whether [Keep] was called for this ID of a NATS server.
func IsKept(serverID string) bool {
	_, ok := kept.Load(serverID)
	return ok
}
