package federation

import (
	"regexp"
	"time"

	"github.com/auroramesh/auroramesh/shared/fault"
)

// SiteID identifies a site. It is part of subjects, stream names and link IDs, so few characters are allowed; see
// [SiteID.Valid].
type SiteID string

// SiteIDForm describes a site ID for error messages.
const SiteIDForm = "1 to 63 of a-z, 0-9 and '-', the first not '-'"

var siteIDPattern = regexp.MustCompile(`^[a-z0-9][a-z0-9-]{0,62}$`)

// Valid reports whether id has the form [a-z0-9][a-z0-9-]{0,62}.
func (id SiteID) Valid() bool { return siteIDPattern.MatchString(string(id)) }

// Tier is the role of a site in the mesh.
type Tier string

// The tiers. A mesh has one primary.
const (
	Primary   Tier = "primary"
	Secondary Tier = "secondary"
)

// TierForm lists the tiers for error messages.
const TierForm = "primary or secondary"

// Valid reports whether t is one of the tiers.
func (t Tier) Valid() bool { return t == Primary || t == Secondary }

// Identity describes the local site, as configured by its settings.
type Identity struct {
	ID      SiteID
	Name    string
	Tier    Tier
	Version string // version of the software, e.g. "0.3.0"
	// Exchange is the exchange mode; empty means direct.
	Exchange Exchange
}

// SiteStatus is the status of a site, derived from the age of its last heartbeat.
type SiteStatus string

// The site statuses.
const (
	Online       SiteStatus = "online"
	SiteDegraded SiteStatus = "degraded"
	Offline      SiteStatus = "offline"
)

// SiteStatuses returns every status, best first.
func SiteStatuses() []SiteStatus { return []SiteStatus{Online, SiteDegraded, Offline} }

// SiteReason is the reason why a site is offline.
type SiteReason string

// Leaving means that the site announced its shutdown.
const Leaving SiteReason = "leaving"

// Worse returns the worse of two statuses.
func (s SiteStatus) Worse(t SiteStatus) SiteStatus {
	for _, status := range []SiteStatus{Offline, SiteDegraded} {
		if s == status || t == status {
			return status
		}
	}
	return Online
}

// Agents counts the endpoint agents that report to a site.
type Agents struct {
	Total  int `json:"total"`
	Online int `json:"online"`
}

// MaxAgents is the highest agent count. It fits in a 32-bit column.
const MaxAgents = 100_000_000

// Validate returns an error for negative counts and for more agents online than in total.
func (a Agents) Validate() error {
	var wrong fault.Fields
	if a.Total < 0 || a.Total > MaxAgents {
		wrong.Add("total", itoa(a.Total), "a whole number from 0 to 100000000")
	}
	if a.Online < 0 || a.Online > a.Total {
		wrong.Add("online", itoa(a.Online), "a whole number from 0 to total ("+itoa(a.Total)+")")
	}
	return wrong.Err("the agent counts are not valid")
}

// Site describes a site of the mesh as the local site sees it. It can also describe the local site itself.
type Site struct {
	ID     SiteID     `json:"id"`
	Name   string     `json:"name"`
	Tier   Tier       `json:"tier"`
	Status SiteStatus `json:"status"`
	// Reason is set if the site is offline because it announced its shutdown.
	Reason       SiteReason `json:"reason,omitempty"`
	Local        bool       `json:"local"` // this is the local site
	AgentsTotal  int        `json:"agents_total"`
	AgentsOnline int        `json:"agents_online"`
	Version      string     `json:"version"`
	// Exchange is the site's exchange mode.
	Exchange Exchange `json:"exchange"`
	// PassesFor lists the sites between which this site, as the primary, forwards alerts.
	PassesFor []SiteID `json:"-"`
	// SharedAt is when the newest alert that the site has shared was raised, by that site's clock. It is zero if
	// unknown.
	SharedAt time.Time `json:"-"`
	// LastHeartbeatAt is when the newest heartbeat arrived, by the local clock, or nil.
	LastHeartbeatAt *time.Time `json:"last_heartbeat_at"`
	FirstSeenAt     time.Time  `json:"first_seen_at"`
	// HeartbeatSentAt is when the newest heartbeat was sent, by the sender's clock. Use it only to order heartbeats. Do
	// not compare it with the local clock.
	HeartbeatSentAt time.Time `json:"-"`
	// Policy is the policy that the site applies. It is nil for this site, and if the site does not know policies.
	Policy *PolicyState `json:"-"`
	// Sharing says whether a peer holds its alerts. It is nil for this site, and for peers of version 0.2.0 or older.
	Sharing *SharingState `json:"sharing,omitempty"`
	// Problems lists the kinds of problems in the last heartbeat of a peer.
	Problems []ProblemKind `json:"-"`
	// Heartbeats is the highest heartbeat number that was received from the site.
	Heartbeats int64 `json:"-"`
	// Standby is set for the site that accepts the others while the primary is away.
	Standby bool `json:"-"`
	// Role follows from Tier and Standby. Hub is the ID of the site, or the name of the relay, to which the site was last
	// connected. It is empty for a primary without relays, and for a site behind a relay that it does not name.
	Role Role   `json:"role,omitempty"`
	Hub  SiteID `json:"hub,omitempty"`
	// Revoked is set if the authority has revoked the site.
	Revoked bool `json:"revoked,omitempty"`
	// Roster describes the roster of a peer. It is nil for this site, and for peers of version 0.3.0 or older.
	Roster *RosterState `json:"-"`
}

// Hold returns why a peer holds its alerts, or an empty reason.
func (s Site) Hold() HoldReason {
	if s.Sharing == nil {
		return ""
	}
	return s.Sharing.Hold
}
