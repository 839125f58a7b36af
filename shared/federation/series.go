package federation

import "strings"

// seriesHash returns [Record.Series], or an empty string.
func (n NewAlert) seriesHash() string {
	if n.Series == "" || n.ExternalID == "" {
		return ""
	}
	return hash("series", strings.ToLower(n.Source), n.Series)
}

// EndsSeries reports whether the record also closes earlier events; see [NewAlert.Series].
func (r Record) EndsSeries() bool { return r.Closed && r.Series != "" && r.EndedAt != nil }

// Ends reports whether a finding is another open event of the series that began before the record ended.
func (r Record) Ends(f Finding) bool {
	isOtherEvent := f.Series == r.Series && f.ID != r.ID
	return r.EndsSeries() && isOtherEvent && f.Open && f.ObservedAt != nil && f.ObservedAt.Before(*r.EndedAt)
}

// FirstEventOf returns the ID of the first finding of an alert, if its external ID shows the series of the record.
func (r Record) FirstEventOf(a Alert) (id string, ok bool) {
	series, _, hasParts := strings.Cut(a.ExternalID, "/")
	first := NewAlert{Source: a.Source, ExternalID: a.ExternalID, Series: series}
	return first.findingID(), hasParts && first.seriesHash() == r.Series
}

// IsLate reports whether a record begins an event of which the site has seen only the end. A second Alertmanager can
// send it.
func (r Record) IsLate(f Finding) bool {
	return r.Series != "" && !r.Closed && f.ID == r.ID && !f.Open && f.AlertID == ""
}
