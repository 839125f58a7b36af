package federation

import (
	"slices"
	"time"
)

// HoldReason says why a site holds its alerts. Such a site accepts, receives and shows alerts, but sends none, answers
// no searches and reports no sightings, because it may not know its sharing rules.
type HoldReason string

// The reasons. Only HoldLost and HoldRebuilt need a person.
const (
	HoldLost        HoldReason = "rules_lost"   // a peer has proved that the site has lost changes of its rules
	HoldUnchecked   HoldReason = "no_jetstream" // the site cannot read the copy of its rules
	HoldRebuilt     HoldReason = "rebuilt"      // the site replaces a former one, and has none of its rules
	HoldUnconfirmed HoldReason = "no_copy"      // the copy of its rules is missing, and no peer has confirmed them yet
	HoldPolicy      HoldReason = "no_policy"    // the site waits for the policy of its publisher
)

// HoldRestored suspends the people and API keys of a restored backup until a person confirms them. It holds no alerts.
const HoldRestored HoldReason = "restored"

// HoldOlderPeer is set only in the outbound gate of a peer that runs version 0.5.0 or older, in place of any other
// reason. That peer gets only retractions and erasures. See docs/adr/0051-an-older-peer-waits-for-its-upgrade.md.
const HoldOlderPeer HoldReason = "older_peer"

// HoldReasons returns every reason that holds alerts, the most serious first.
func HoldReasons() []HoldReason {
	return []HoldReason{HoldLost, HoldUnchecked, HoldRebuilt, HoldUnconfirmed, HoldPolicy}
}

// Worse returns the more serious of two reasons. Both may be empty.
func (r HoldReason) Worse(o HoldReason) HoldReason {
	if r == "" || o != "" && slices.Index(HoldReasons(), o) < slices.Index(HoldReasons(), r) {
		return o
	}
	return r
}

// Cause returns the reason as a clause about the site.
func (r HoldReason) Cause() string {
	switch r {
	case HoldLost:
		return "it has lost changes of its people, sessions, gates, keys, labels, mute rules or indicators in a restore"
	case HoldRebuilt:
		return "it was rebuilt without the sharing rules of the former site"
	case HoldRestored:
		return "it was restored from a backup, and cannot tell whose access has ended since then"
	case HoldUnchecked:
		return "it cannot read the copy of its sharing rules in JetStream"
	case HoldUnconfirmed:
		return "JetStream has no copy of its sharing rules, and no peer has confirmed them yet"
	case HoldPolicy:
		return "it has not received the current policy of its publisher yet"
	}
	return "of the reason " + string(r) // of a newer version
}

// Effect says that alerts wait, and why.
func (r HoldReason) Effect() string {
	if r == HoldOlderPeer {
		return "the peer runs version 0.5.0 or older, so alerts wait for its upgrade"
	}
	return "this site holds its alerts, because " + r.Cause()
}

// Solution returns what ends the hold, for the operator of the site.
func (r HoldReason) Solution() string {
	switch r {
	case HoldLost:
		return "Repeat the changes that were made after the backup, then run auroramesh sharing resume."
	case HoldRebuilt:
		return "Set its gates, its policy publisher and its other settings again, then run auroramesh sharing resume."
	case HoldRestored:
		return "Repeat the later changes of people and API keys, then run auroramesh sharing resume."
	case HoldUnchecked:
		return "It resumes when JetStream works and the function sharing runs."
	case HoldUnconfirmed:
		return "It resumes when a link works. If no peer will return, run auroramesh sharing resume."
	default:
		return "It resumes when the link to the site in FEDERATION_POLICY_PUBLISHER works. If that site has lost the " +
			"policy in a restore, publish it again there. To share without it, run auroramesh sharing resume."
	}
}

// Hold is one reason for which a site holds its alerts.
type Hold struct {
	Reason HoldReason `json:"reason"`
	Since  time.Time  `json:"since"`
}

// In reports whether one of the holds has this reason.
func (r HoldReason) In(holds []Hold) bool {
	return slices.ContainsFunc(holds, func(h Hold) bool { return h.Reason == r })
}

// SharingState is what a site reports about its sharing. A site that reports it also keeps tokens and obeys erasures.
type SharingState struct {
	Hold HoldReason `json:"hold,omitempty"`
	// PeersMayClose and CoveredBy are the settings that say whose closures count at the site. Version 0.6.0 sends none.
	PeersMayClose string `json:"peers_may_close,omitempty"`
	CoveredBy     string `json:"covered_by,omitempty"`
}

// IsForOlderPeer reports whether the gate has the hold [HoldOlderPeer].
func (g Gate) IsForOlderPeer() bool { return g.Hold == HoldOlderPeer }

// WithoutHold returns the gate as it is when the site does not hold its alerts.
func (g Gate) WithoutHold() Gate {
	g.Hold = ""
	return g
}

// Postpone returns a local alert whose next version is shared when the site resumes, by the gates of that moment.
func (a Alert) Postpone(at time.Time) Alert {
	if a.SharedSeverity.Valid() && !a.Withheld() {
		a.ScheduleShare(at.UTC().Truncate(time.Microsecond))
	}
	return a
}
