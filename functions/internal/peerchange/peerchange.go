// Package peerchange informs heartbeat of a change that all sites may notice at once, such as a new peer.
package peerchange

import (
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/function"
)

// Trigger is the trigger of heartbeat that receives the reports.
const Trigger = "peers"

// Report lets heartbeat decide about an extra heartbeat. For news of the site itself, use [function.Bus.Wake].
func Report(bus *function.Bus) error { return bus.SendWork(ask.Heartbeat, Trigger, ask.None{}) }
