// Package peerchange informs other functions of a change of the peers, such as a new one.
package peerchange

import (
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// HubTrigger is the trigger of linkprobe for [ReportHub].
const HubTrigger = "reach"

// ReportHub informs linkprobe that the site has another hub, or a new report of a hub.
func ReportHub(bus *function.Bus) error { return bus.SendWork(ask.LinkProbe, HubTrigger, ask.None{}) }

const sink, routes = "alertsink", "routes"

// ReportRoutes informs all replicas of alertsink that the peers from which they must pull may have changed.
func ReportRoutes(bus *function.Bus) error { return bus.SendWork(sink, routes, ask.None{}) }

// RoutesSubject returns the subject of [ReportRoutes].
func RoutesSubject(site federation.SiteID) string { return subject.HandOver(site, sink, routes) }
