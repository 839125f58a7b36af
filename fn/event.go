package fn

import (
	"encoding/json"
	"time"
)

// Event is the request that a function gets.
type Event struct {
	// ID is the same in each attempt.
	ID string `json:"id"`
	// Type is alert.created, alert.changed, sighting, case, link, demand or schedule.
	Type    string    `json:"type"`
	Site    string    `json:"site"`
	Time    time.Time `json:"time"`
	Attempt int       `json:"attempt"` // from 1
	// TLP is the label of the event, which its result inherits. It is empty for links and schedules.
	TLP string `json:"tlp,omitempty"`
	// Replay is set if a person has run the function over stored alerts.
	Replay bool `json:"replay,omitempty"`
	// Alert is nil if the event is not about an alert.
	Alert *Alert `json:"alert,omitempty"`
	// IOC is the value that a person has selected, and Person the name of this person.
	IOC    *IOC   `json:"ioc,omitempty"`
	Person string `json:"person,omitempty"`
	// Cursor is the cursor of the last result of a schedule that had one.
	Cursor string `json:"cursor,omitempty"`
	// JSON is the whole event. It also contains the case, sighting or link, and all fields of the alert.
	JSON json.RawMessage `json:"-"`
}

// Alert contains the main fields of an alert, with their state at the time of the call.
type Alert struct {
	ID              string    `json:"id"`
	Title           string    `json:"title"`
	Description     string    `json:"description"`
	Severity        string    `json:"severity"`
	TLP             string    `json:"tlp"`
	Status          string    `json:"status"`
	Source          string    `json:"source"`
	AssetType       string    `json:"asset_type"`
	AffectedAssets  []string  `json:"affected_assets"`
	IOCs            []IOC     `json:"iocs"`
	MitreTechniques []string  `json:"mitre_techniques"`
	RawLog          string    `json:"raw_log"`
	Occurrences     int       `json:"occurrences"`
	CreatedAt       time.Time `json:"created_at"`
	// Origin is nil for an alert of this site. For that of a peer, Source is federation:SITE.
	Origin *Origin `json:"origin,omitempty"`
}

// Origin says where the alert of a peer was raised.
type Origin struct {
	SiteID   string `json:"site_id"`
	SiteName string `json:"site_name"`
	AlertID  string `json:"alert_id"` // at the origin
	Source   string `json:"source"`   // the sensor
}

// IOC is a value in an alert. Its type is, for example, ip, domain, url or hash_sha256.
type IOC struct {
	Type  string `json:"type"`
	Value string `json:"value"`
}

// Result is the answer of a function. All fields are optional.
type Result struct {
	// Fields have names that consist of small letters, digits and _.
	Fields   map[string]string `json:"fields,omitempty"`
	Verdicts []Verdict         `json:"verdicts,omitempty"`
	Links    []Link            `json:"links,omitempty"`
	Report   string            `json:"report,omitempty"`
	// Note is added to the timeline of the alert. It stays at the site unless the function has --allow share.
	Note string `json:"note,omitempty"`
	// Severity, Status and Owner need --allow triage.
	Severity string `json:"severity,omitempty"`
	Status   string `json:"status,omitempty"`
	Owner    string `json:"owner,omitempty"`
	// Alerts need --allow raise. If their event has a label, they stay at the site unless the function has --allow share.
	Alerts []NewAlert `json:"alerts,omitempty"`
	// Cursor is stored together with the result of a schedule, and is part of its next event.
	Cursor string `json:"cursor,omitempty"`
}

// Verdict is what a function says about a value, such as an IOC.
type Verdict struct {
	Value string `json:"value"`
	Level string `json:"level"` // info, safe, suspicious or malicious
	Text  string `json:"text,omitempty"`
}

// Link is a link to a page about an alert, such as a ticket.
type Link struct {
	Title string `json:"title,omitempty"`
	URL   string `json:"url"` // http or https
}

// NewAlert is an alert that a function raises. Title and Severity are required.
type NewAlert struct {
	Title       string `json:"title"`
	Description string `json:"description,omitempty"`
	Severity    string `json:"severity"`
	TLP         string `json:"tlp,omitempty"`
	// Source applies only on a schedule. Its default is the name of the function.
	Source          string    `json:"source,omitempty"`
	AssetType       string    `json:"asset_type,omitempty"`
	AffectedAssets  []string  `json:"affected_assets,omitempty"`
	IOCs            []IOC     `json:"iocs,omitempty"`
	MitreTechniques []string  `json:"mitre_techniques,omitempty"`
	RawLog          string    `json:"raw_log,omitempty"`
	ObservedAt      time.Time `json:"observed_at,omitzero"`
	// ExternalID identifies the finding. A later alert with the same source and external ID updates the first one.
	ExternalID string `json:"external_id,omitempty"`
}
