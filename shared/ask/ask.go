// Package ask declares the request/reply endpoints of all functions, with their request and response types. Callers and
// functions import this package instead of each other.
package ask

import (
	"time"

	"github.com/auroramesh/auroramesh/shared/drillreport"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// Endpoints for the topology, alerts, deliveries and dead letters.
var (
	Topology = Endpoint[None, federation.Topology]{
		Function: "topologyquery", Name: "topology", Doc: "return the sites and links as seen by this site",
	}
	Sites = Endpoint[Page, List[federation.Site]]{
		Function: "topologyquery", Name: "sites", Doc: "list a page of the known sites",
	}
	ForgetSite = Endpoint[SiteQuery, federation.Site]{
		Function: "topologyquery", Name: "forget", Doc: "delete a peer and the link to it, but not its alerts",
	}
	SetAgents = Endpoint[federation.Agents, federation.Site]{
		Function: "heartbeat", Name: "agents", Doc: "set the agent counts sent with the heartbeat",
	}
	Echo = Endpoint[None, federation.EchoReply]{
		Function: "linkprobe", Name: "echo", Doc: "return the time of this site, to measure the latency",
		Subject: subject.Echo,
	}

	RaiseAlert = Endpoint[federation.NewAlert, SingleRaiseResult]{
		Function: "alertintake", Name: "raise", Doc: "store a new alert, or return the existing duplicate",
	}
	UpdateAlert = Endpoint[AlertUpdate, federation.Alert]{
		Function: "alertintake", Name: "update", Doc: "change the status or content of an alert, or retract it",
	}
	ListAlerts = Endpoint[AlertFilter, List[federation.Alert]]{
		Function: "alertquery", Name: "list", Doc: "list a page of alerts, newest first",
	}
	GetAlert = Endpoint[AlertID, federation.Alert]{
		Function: "alertquery", Name: "get", Doc: "return one alert",
	}
	GetAlerts = Endpoint[AlertsByID, AlertsFound]{
		Function: "alertquery", Name: "several", Doc: "return several alerts by ID",
	}

	Occurrences = Endpoint[AlertID, List[federation.Occurrence]]{
		Function: "alertquery", Name: "occurrences", Doc: "list the last 100 records of an alert, newest first",
	}
	AlertAssets = Endpoint[AssetsQuery, List[federation.AffectedAsset]]{
		Function: "alertquery", Name: "assets", Doc: "list a page of the affected assets of an alert",
	}

	Deliveries = Endpoint[None, federation.Deliveries]{
		Function: "ledger", Name: "deliveries", Doc: "return the stored and pending alerts of each peer",
	}
	OutboundDeliveries = Endpoint[None, federation.Deliveries]{
		Function: "ledger", Name: "outbound", Doc: "return the deliveries to each peer, without a request to a peer",
	}
	AlertDeliveries = Endpoint[AlertID, federation.AlertDeliveries]{
		Function: "ledger", Name: "alertdeliveries", Doc: "return the delivery state of one alert for each peer",
	}
	KeepDrill = Endpoint[drillreport.Report, None]{
		Function: "ledger", Name: "keepdrill", Doc: "store a drill report",
	}
	Drills = Endpoint[None, DrillList]{
		Function: "ledger", Name: "drills", Doc: "list the last drill reports, newest first",
	}

	ListDeadLetters = Endpoint[Page, List[DeadLetter]]{
		Function: "deadletters", Name: "list", Doc: "list a page of dead letters, newest first",
	}
	GetDeadLetter = Endpoint[DeadLetterID, DeadLetterText]{
		Function: "deadletters", Name: "get", Doc: "return one dead letter with its payload",
	}
	RetryDeadLetter = Endpoint[DeadLetterID, DeadLetter]{
		Function: "deadletters", Name: "retry", Doc: "process a dead letter again and delete it on success",
	}
	DropDeadLetter = Endpoint[DeadLetterID, DeadLetter]{
		Function: "deadletters", Name: "drop", Doc: "delete a dead letter",
	}
)

// None is the type of requests and responses without data.
type None struct{}

// SingleRaiseResult is the result of [RaiseAlert].
type SingleRaiseResult struct {
	Alert federation.Alert `json:"alert"`
	// Created reports whether Alert is new. If it is false, Alert is the existing alert to which the sensor record
	// belongs, or empty if the record belongs to no alert.
	Created bool `json:"created"`
	// Outcome is the result of processing the sensor record.
	Outcome federation.Outcome `json:"outcome,omitempty"`
	// Unreadable lists the IOCs that could not be parsed. The alert does not contain them.
	Unreadable []string `json:"unreadable,omitempty"`
}

// AlertID identifies an alert.
type AlertID struct {
	ID string `json:"id"`
}

// Validate returns a NotFound error for an ID that no alert can have.
func (a AlertID) Validate() error {
	if a.ID == "" || !validText(a.ID, federation.MaxAlertID) {
		return &fault.Error{Code: fault.NotFound, Message: "there is no alert with this id"}
	}
	return nil
}

// AssetsQuery selects a page of the assets of an alert.
type AssetsQuery struct {
	AlertID
	Page
}

// Validate returns the errors of [AlertID] and [Page].
func (q AssetsQuery) Validate() error {
	if err := q.AlertID.Validate(); err != nil {
		return err
	}
	return q.Page.Validate()
}

// AlertUpdate is a request to change an alert.
type AlertUpdate struct {
	ID    string                `json:"id"`
	Patch federation.AlertPatch `json:"patch"`
	// ReadAt is the updated_at value that the alert had when the caller read it. If the alert has changed since then,
	// the update fails with Conflict. If ReadAt is nil, the update always applies.
	ReadAt *time.Time `json:"read_at,omitempty"`
}

// Validate returns the errors of [AlertID] and [federation.AlertPatch].
func (u AlertUpdate) Validate() error {
	if err := (AlertID{u.ID}).Validate(); err != nil {
		return err
	}
	return u.Patch.Validate()
}

// DrillList contains the reports of the most recent drills, newest first.
type DrillList struct {
	Items []drillreport.Report `json:"items"`
}
