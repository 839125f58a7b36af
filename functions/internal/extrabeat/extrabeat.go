// Package extrabeat has the heartbeats that a site sends before they are due. Each function asks for one with [Ask],
// and the function heartbeat answers with a [Sender].
package extrabeat

import (
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// Pace says how soon an extra heartbeat is sent.
type Pace int

const (
	// Now is for news of this site. Heartbeats to all peers keep a pause, which grows with the number of peers.
	Now Pace = iota
	// Spread is for a change that all sites may notice at once. The more peers a site has, the longer it waits, up to
	// its next regular heartbeat.
	Spread
	// Reach is for the report in which a hub says which sites it reaches. It does not wait for the pause after other news.
	Reach
	// Tick is a further regular heartbeat within a second. It waits if no replica of heartbeat runs.
	Tick
)

// The names of the triggers of heartbeat for [Spread], for [Now] to some peers, and for [Reach].
const (
	SpreadTrigger = "peers"
	InformTrigger = "inform"
	ReachTrigger  = "reach"
)

// Receivers are the peers that need an extra heartbeat. The zero value stands for all peers.
type Receivers struct {
	Peers []federation.SiteID `json:"peers,omitempty"`
	Hubs  bool                `json:"hubs,omitempty"` // the primary and the standby
}

// The usual receivers.
var (
	ToAll  = Receivers{}
	ToHubs = Receivers{Hubs: true}
)

func (r Receivers) areAll() bool { return len(r.Peers) == 0 && !r.Hubs }

// Ask asks for an extra heartbeat. With [Reach] and [Tick], it goes to all peers. At the primary, [ToHubs] also
// means all peers.
func Ask(bus *function.Bus, pace Pace, to Receivers) error {
	switch pace {
	case Spread:
		return bus.SendWork(ask.Heartbeat, SpreadTrigger, to)
	case Reach:
		return bus.SendWork(ask.Heartbeat, ReachTrigger, ask.None{})
	case Tick:
		bus.WakeSoon(ask.Heartbeat, "beat")
		return nil
	case Now: // follows below
	}
	isFromPrimaryToHubs := bus.Site().Tier == federation.Primary && len(to.Peers) == 0
	if to.areAll() || isFromPrimaryToHubs {
		return bus.Wake(ask.Heartbeat)
	}
	return bus.SendWork(ask.Heartbeat, InformTrigger, to)
}
