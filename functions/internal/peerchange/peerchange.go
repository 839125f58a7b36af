// Package peerchange informs other functions of a change of the peers, such as a new one.
package peerchange

import (
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// Trigger is the trigger of heartbeat that receives the reports.
const Trigger = "peers"

// Report lets heartbeat decide about an extra heartbeat after a change that all sites may notice at once.
// For news of the site itself, use [function.Bus.Wake].
func Report(bus *function.Bus) error { return bus.SendWork(ask.Heartbeat, Trigger, ask.None{}) }

const sink, routes = "alertsink", "routes"

// ReportRoutes informs all replicas of alertsink that the peers from which they must pull may have changed.
func ReportRoutes(bus *function.Bus) error { return bus.SendWork(sink, routes, ask.None{}) }

// RoutesSubject returns the subject of [ReportRoutes].
func RoutesSubject(site federation.SiteID) string { return subject.HandOver(site, sink, routes) }
