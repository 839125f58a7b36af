package federation

import (
	"net/url"
	"time"

	"github.com/auroramesh/auroramesh/shared/fault"
)

// SearchTerm is a value that a search looks for: an IOC, a technique or an asset.
type SearchTerm struct {
	// Type is the type of the value as an IOC. It is empty for techniques, and for assets that are no IOCs.
	Type  IOCType `json:"type,omitempty"`
	Value string  `json:"value"` // in the form in which alerts contain it
}

// ParseSearchTerm returns the term for a text that a person typed or copied: see [ReadValue].
func ParseSearchTerm(text string) (SearchTerm, error) {
	kind, value, err := ReadValue("", text)
	if err != nil {
		return SearchTerm{}, fault.Fields(fault.Of(err).Fields).Err("the search is not valid")
	}
	return IndicatorTerm(kind, value), nil
}

// Host returns the term for the host of a URL. ok is false for other terms.
func (t SearchTerm) Host() (host SearchTerm, ok bool) {
	if t.Type != URL {
		return SearchTerm{}, false
	}
	u, err := url.Parse(t.Value)
	if err != nil || u.Hostname() == "" {
		return SearchTerm{}, false
	}
	host, err = ParseSearchTerm(u.Hostname())
	return host, err == nil
}

// SearchState says how complete the result of one site is.
type SearchState string

// The states of a search.
const (
	SearchComplete    SearchState = "complete"
	SearchPartial     SearchState = "partial"      // more than [MaxFound] alerts match, or see [Found.Indexing]
	SearchExactOnly   SearchState = "exact_only"   // never reported; the API of 0.6.0 has it
	SearchNotSearched SearchState = "not_searched" // the site does not share this type of IOC, or holds its alerts
	SearchTimeout     SearchState = "timeout"      // the site did not answer in time
	SearchUnreachable SearchState = "unreachable"  // there is no connection to the site
	SearchUnsupported SearchState = "unsupported"  // the site runs an older version, or its function search is stopped
)

// SearchStates returns every state, the most complete first.
func SearchStates() []SearchState {
	return []SearchState{
		SearchComplete, SearchPartial, SearchExactOnly, SearchNotSearched, SearchTimeout, SearchUnreachable,
		SearchUnsupported,
	}
}

// Searched reports whether the site has looked through its alerts.
func (s SearchState) Searched() bool {
	return s == SearchComplete || s == SearchPartial
}

// MatchMode says which values a search finds.
type MatchMode string

// The modes of a search.
const (
	MatchWide  MatchMode = "wide"  // also subdomains, URLs on a host, addresses of a network and so on; the default
	MatchExact MatchMode = "exact" // only equal values
)

// MaxFound is the highest number of alerts that a site counts in one search.
const MaxFound = 1000

// MaxNewestFound is the highest number of alerts that the result of a site lists.
const MaxNewestFound = 20

// Found is the result of one site. A site only searches the alerts that it raised itself, so no alert is counted twice.
type Found struct {
	Site  SiteID      `json:"site_id"`
	State SearchState `json:"state"`
	// Match is how the site has compared values. It is empty if the site has not searched.
	Match MatchMode `json:"match,omitempty"`
	// ExactOnly is never set. The API of version 0.6.0 has it.
	ExactOnly bool `json:"exact_only,omitempty"`
	// Indexing is set while the site indexes the alerts from before its upgrade. In these, it finds only equal values.
	Indexing bool `json:"indexing,omitempty"`
	// OnHold is set if the site has not searched because it holds its alerts.
	OnHold bool `json:"on_hold,omitempty"`
	// Alerts is the number of matching alerts that the site shares with the site that asks. If the site has not searched,
	// it is the number of alerts that the site had shared before.
	Alerts int `json:"alerts"`
	// NotShared is the number of matching alerts that are not severe enough for the gate of the site. It is nil if
	// unknown. It never counts alerts whose label forbids sharing, or whose sensor the gate excludes.
	NotShared *int `json:"not_shared"`
	// ExcludesSensors is set if the gate of the site excludes sensors, whether or not one of their alerts matches.
	ExcludesSensors bool `json:"excludes_sensors,omitempty"`
	// First and Last are the times of the first and the last record of the counted alerts.
	First *time.Time `json:"first_at"`
	Last  *time.Time `json:"last_at"`
	// Newest lists the newest alerts, at most [MaxNewestFound].
	Newest []FoundAlert `json:"newest"`
	// Since is when the last heartbeat of an unreachable site arrived.
	Since *time.Time `json:"since,omitempty"`
}

// FoundAlert is an alert in the result of a search.
type FoundAlert struct {
	ID string `json:"id"` // at the site that raised the alert
	// LocalID is the ID of the alert at the site that asked. It is empty if the alert has not arrived there yet.
	LocalID   string      `json:"local_id,omitempty"`
	Title     string      `json:"title"`
	Severity  Severity    `json:"severity"`
	Status    AlertStatus `json:"status"`
	CreatedAt time.Time   `json:"created_at"`
	// Matched is the value in the alert that matches.
	Matched string `json:"matched,omitempty"`
	// Muted is set if a mute rule hides the alert at the site that raised it.
	Muted bool `json:"muted,omitempty"`
}

// NewFound returns the result of a site from its matching alerts, newest first. The parameter more reports whether
// further alerts match.
func NewFound(site SiteID, alerts []Alert, more bool) Found {
	f := Found{Site: site, State: SearchComplete, Alerts: len(alerts), Newest: []FoundAlert{}}
	if more {
		f.State = SearchPartial
	}
	for _, a := range alerts {
		if a.FirstSeenAt != nil && (f.First == nil || a.FirstSeenAt.Before(*f.First)) {
			f.First = a.FirstSeenAt
		}
		if a.LastSeenAt != nil && (f.Last == nil || a.LastSeenAt.After(*f.Last)) {
			f.Last = a.LastSeenAt
		}
	}
	for _, a := range first(alerts, MaxNewestFound) {
		found := FoundAlert{ID: a.ID, Title: a.Title, Severity: a.Severity, Status: a.Status, CreatedAt: a.CreatedAt}
		if found.Muted = a.IsMuted(); a.Origin != nil {
			found.Muted = a.Origin.Muted
			found.ID, found.LocalID, found.Status, found.CreatedAt = a.Origin.AlertID, a.ID, a.Origin.Status, a.Origin.RaisedAt
		}
		f.Newest = append(f.Newest, found)
	}
	return f
}

// Answer returns the part of a search result that a peer may see. The parameter gate is the gate for the peer, alerts
// are the matching alerts of this site, newest first, and more reports whether further alerts match. The result
// counts an alert that is not shared only if the gate keeps it back as noise. Otherwise a peer could list the values
// of excluded alerts by searching for each.
func (g Gate) Answer(site SiteID, alerts []Alert, more, reportNotShared bool) Found {
	var admitted []Alert
	notShared := 0
	for _, a := range alerts {
		switch seen, d := PeerAudience(g).See(a); {
		case d.Admitted:
			admitted = append(admitted, seen)
		case g.CountsAsNotShared(a, d):
			notShared++
		}
	}
	f := NewFound(site, admitted, more)
	f.ExcludesSensors = len(g.Sources)+len(g.ExceptSources) > 0
	if reportNotShared {
		f.NotShared = &notShared
	}
	return f
}

// CountsAsNotShared reports whether the count of alerts that are not shared may include an alert, given the decision of
// [Audience.See]. It includes only those that are not severe enough for the gate, from a sensor that the gate admits.
func (g Gate) CountsAsNotShared(a Alert, d Decision) bool {
	if d.Admitted || d.Rule == RuleTLP || d.Rule == RuleRetracted {
		return false
	}
	isSensorAdmitted := g.decide(Critical, TLPClear, a.Source).Rule != RuleSource
	severity := a.Severity
	if a.SharedSeverity.Valid() {
		severity = a.SharedSeverity
	}
	return isSensorAdmitted && severity.Rank() < g.MinSeverity.Rank()
}
