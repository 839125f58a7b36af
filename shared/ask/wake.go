package ask

// Names of the functions that other functions wake with [function.Bus.Wake] when there is new work. Each of these
// functions has a [function.OnDue] trigger.
const (
	AlertRelay = "alertrelay" // publishes the outbox
	Heartbeat  = "heartbeat"  // publishes the state of the site
	Indicators = "indicators" // searches alerts for new indicators
	LinkProbe  = "linkprobe"  // measures the links to all peers
	PeerAdmit  = "peeradmit"  // creates the consumers of the peers
	Policy     = "policy"     // applies new policies
	Reconcile  = "reconcile"  // gives the peers the token of the newest restriction
	Sharing    = "sharing"    // copies new restrictions to JetStream
	SiteLog    = "sitelog"    // reads the site logs of the peers
	Erasures   = "timeline"   // applies new erasures
)

// ReleaseTrigger is the trigger of the function [Policy] that follows the releases of own functions.
const ReleaseTrigger = "releases"
