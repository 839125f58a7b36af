package federation

import "time"

// FunctionEventType is the type of an event for an own function.
type FunctionEventType string

// The types of events for own functions.
const (
	EventAlertCreated FunctionEventType = "alert.created"
	EventAlertChanged FunctionEventType = "alert.changed"
	EventSighting     FunctionEventType = "sighting"
	EventCase         FunctionEventType = "case"
	EventLink         FunctionEventType = "link"
	EventDemand       FunctionEventType = "demand"
	EventSchedule     FunctionEventType = "schedule"
)

// FunctionEvent is the request that an own function gets.
type FunctionEvent struct {
	// ID is the same in each attempt.
	ID      string            `json:"id"`
	Type    FunctionEventType `json:"type"`
	Site    SiteID            `json:"site"`
	Time    time.Time         `json:"time"`
	Attempt int               `json:"attempt"` // from 1
	// TLP is the label of the event, which its result inherits. It is empty for links and schedules.
	TLP TLP `json:"tlp,omitempty"`
	// Replay is set if a person has run the function over stored alerts.
	Replay bool `json:"replay,omitempty"`
	// Recovered is set if the function may have got this event before the database of the site went back.
	Recovered bool `json:"recovered,omitempty"`
	// Alert and Case have their state at the time of the call.
	Alert *Alert `json:"alert,omitempty"`
	Case  *Case  `json:"case,omitempty"`
	// IOC is the value that a person has selected, and Person the name of this person.
	IOC      *IOC              `json:"ioc,omitempty"`
	Person   string            `json:"person,omitempty"`
	Sighting *SightedIndicator `json:"sighting,omitempty"`
	Link     *Transition       `json:"link,omitempty"`
	// Cursor is the cursor of the last result of a schedule that had one.
	Cursor string `json:"cursor,omitempty"`
}

// FunctionCallState says how far a call has got.
type FunctionCallState string

// The states of a call.
const (
	CallWaiting   FunctionCallState = "waiting" // or running
	CallSucceeded FunctionCallState = "succeeded"
	CallFailed    FunctionCallState = "failed"
	CallWithheld  FunctionCallState = "withheld" // the function may not see the event, or its alert or case is gone
	CallExpired   FunctionCallState = "expired"
)

// FunctionCall is the state of a call on demand.
type FunctionCall struct {
	ID       string            `json:"id"`
	Function string            `json:"function"`
	State    FunctionCallState `json:"state"`
	// Error is the reason for a state other than [CallWaiting] and [CallSucceeded].
	Error  string          `json:"error,omitempty"`
	Result *FunctionResult `json:"result,omitempty"`
	// Skipped has a sentence for each part of the result that was not applied.
	Skipped []string `json:"skipped,omitempty"`
}

// ResultsStored is the kind of a [StoredTogether] that names alerts with new results of own functions. It is internal
// to a site. Clients receive one [AlertUpdated] event per alert instead.
const ResultsStored EventKind = "results-stored"
