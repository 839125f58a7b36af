package federation

import "time"

// EventKind is the kind of an event. It is the last token of the event's subject.
type EventKind string

// The kinds of events.
const (
	AlertStored    EventKind = "alert-stored"    // an alert, local or from a peer, was stored
	AlertUpdated   EventKind = "alert-updated"   // an analyst changed an alert
	CaseUpdated    EventKind = "case-updated"    // a case was opened, or has new entries
	LinkTransition EventKind = "link-transition" // the status of a link, or its cause, changed
	SiteTransition EventKind = "site-transition" // the status of a site changed
	SiteSeen       EventKind = "site-seen"       // a peer's gossip arrived for the first time

	BacklogDropped   EventKind = "backlog-dropped"   // the backlog exceeded its limit and alerts were dropped
	DeliveryRepaired EventKind = "delivery-repaired" // a stalled delivery was restarted
	IndicatorSighted EventKind = "indicator-sighted" // further alerts or records of a site match an indicator
)

// EventKinds returns every kind that clients receive.
func EventKinds() []EventKind {
	return []EventKind{AlertStored, AlertUpdated, CaseUpdated, LinkTransition, SiteTransition, SiteSeen, BacklogDropped,
		DeliveryRepaired, IndicatorSighted}
}

// Event is something that happened at a site. The console and the event stream of the API show it to users.
type Event struct {
	Kind EventKind `json:"kind"`
	At   time.Time `json:"at"`
	// Alert is set for alert events.
	Alert *Alert `json:"alert,omitempty"`
	// CaseID is set for CaseUpdated.
	CaseID string `json:"case_id,omitempty"`
	// Transition is set for link and site transitions.
	Transition *Transition `json:"transition,omitempty"`
	// SiteID is set for SiteSeen.
	SiteID SiteID `json:"site_id,omitempty"`
	// Dropped is set for BacklogDropped.
	Dropped *BacklogDrop `json:"dropped,omitempty"`
	// Delivery is set for DeliveryRepaired. It describes the restarted consumer.
	Delivery *DeliveryWatch `json:"delivery,omitempty"`
	// Sighting is set for IndicatorSighted.
	Sighting *SightedIndicator `json:"sighting,omitempty"`
	// Function is the own function that has made the change, or empty.
	Function string `json:"function,omitempty"`
	// Change identifies a change of a case, or a version from the origin of an alert. It is the same if the change
	// returns after a restore.
	Change string `json:"change,omitempty"`
}

// SightedIndicator is an indicator with a new sighting: by this site, or by a peer if this site added the indicator.
type SightedIndicator struct {
	Type    string `json:"type"`
	Value   string `json:"value"`
	Reason  string `json:"reason"`
	List    string `json:"list,omitempty"`
	AddedBy SiteID `json:"added_by"`
	// TLP is the strictest label of the indicator and of the alerts that the sighting counts.
	TLP TLP `json:"tlp"`
	Sighting
}

// AlertsStored is the kind of the event [StoredTogether], which is internal to a site. Clients receive one
// [AlertStored] event per alert instead.
const AlertsStored EventKind = "alerts-stored"

// AlertsUpdated is like [AlertsStored], for many alerts that have a new status other than [New] at any site, and no
// other change. Clients receive one [AlertUpdated] event per alert instead.
const AlertsUpdated EventKind = "alerts-updated"

// StoredTogether is the event that reports several alerts that were stored in one transaction.
type StoredTogether struct {
	Kind EventKind `json:"kind"`
	At   time.Time `json:"at"`
	IDs  []string  `json:"ids"`
	// Changes is for [AlertsUpdated]. It identifies the change of each alert, by its ID. It omits muted alerts, and those
	// of which only the timeline has changed.
	Changes map[string]string `json:"changes,omitempty"`
}

// Transition is a status change of a link or site. If From equals To, only the cause changed.
type Transition struct {
	ID   string    `json:"id"` // ID of the link or site
	From string    `json:"from"`
	To   string    `json:"to"`
	At   time.Time `json:"at"`
	// HeartbeatAgeSeconds is the age of the newest heartbeat at the time of the change.
	HeartbeatAgeSeconds float64 `json:"heartbeat_age_seconds"`
	// Cause explains why a link is not healthy, or that a site is offline because it announced its shutdown.
	Cause Cause `json:"cause,omitempty"`
}
