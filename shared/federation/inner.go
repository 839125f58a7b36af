package federation

import (
	"slices"
	"strings"
)

// InnerRecord describes the record of another product inside a record, such as one of Suricata inside one of Wazuh. A
// SIEM gives many of them the same title.
type InnerRecord struct {
	// Title names the product and its finding, as the description shows them. It is part of the match key.
	Title string `json:"title,omitempty"`
	// Incident is the ID of the inner record if that is an incident; see [NewAlert.Incident].
	Incident string `json:"incident,omitempty"`
	// Closed means that the product needs no action on the inner record.
	Closed bool `json:"closed,omitempty"`
}

// MaxInnerTitle is the limit of [InnerRecord.Title] in characters. It fits the titles of several nested records.
const MaxInnerTitle = 2048

// innerKey separates the hash of an inner title from the rest of a match key.
const innerKey = "+"

// key returns the end of the match key, or an empty string.
func (i InnerRecord) key() string {
	if i.Title == "" {
		return ""
	}
	return innerKey + shortHash(hash("inner", i.Title))
}

// OuterKey returns the match key without the inner title. The alerts that version 0.6.0 has stored have this key, and
// so do those that a peer has returned.
func (r Record) OuterKey() string {
	key, _, _ := strings.Cut(r.MatchKey, innerKey)
	return key
}

// ShowsInner reports whether an alert with the [Record.OuterKey] of a record was raised for the same inner title.
func (a Alert) ShowsInner(r Record) bool {
	before, ok := strings.CutSuffix(firstDescription(a.Description), r.Inner.Title)
	return ok && (before == "" || strings.HasSuffix(before, ", ") || strings.HasSuffix(before, "\n"))
}

// maxInnerIncidents is the highest number of hashes in [Tracking.InnerIncidents].
const maxInnerIncidents = 50

// NoteInnerIncident remembers the incident inside a record of the alert.
func (t *Tracking) NoteInnerIncident(i InnerRecord) {
	if i.Incident != "" && !t.HasInnerIncident(i) {
		older := t.InnerIncidents[max(0, len(t.InnerIncidents)-maxInnerIncidents+1):]
		t.InnerIncidents = append(slices.Clip(older), shortHash(hash("incident", i.Incident)))
	}
}

// HasInnerIncident reports whether an earlier record of the alert had the same incident inside.
func (t *Tracking) HasInnerIncident(i InnerRecord) bool {
	return slices.Contains(t.InnerIncidents, shortHash(hash("incident", i.Incident)))
}
