package federation

import (
	"slices"
	"strings"
	"time"
)

// SourceKind is the way in which the records of a source reach the site.
type SourceKind string

// The kinds of sources.
const (
	SourceFile       SourceKind = "file"
	SourceSyslog     SourceKind = "syslog"
	SourcePoll       SourceKind = "poll"
	SourceIndicators SourceKind = "indicators"
	SourceHTTP       SourceKind = "http" // a sender of requests, such as a webhook
	// SourceSettings is the file that lists the sources. It appears only while it is not valid.
	SourceSettings SourceKind = "settings"
)

// Prefixes of the names of the sources with the kind [SourceHTTP].
const (
	// SourceKeyPrefix precedes the name of an API key.
	SourceKeyPrefix = "key:"
	// SourceHTTPPrefix precedes the kind of principal for requests without a key: local, token or session.
	SourceHTTPPrefix = "http:"
)

// SourceState says whether a source needs a person.
type SourceState string

// The states of a source. If several apply, the first one counts.
const (
	SourceFailing    SourceState = "failing"    // it cannot read or store records
	SourceStopped    SourceState = "stopped"    // no process runs it
	SourceIncomplete SourceState = "incomplete" // it has lost records in the last day
	SourceSilent     SourceState = "silent"     // it has had no record for longer than its limit
	SourceRejecting  SourceState = "rejecting"  // the site has rejected a record or request in the last hour
	SourceOK         SourceState = "ok"
)

// SourceActivity contains the counts and the times of a source. A time is zero if the event has not happened.
type SourceActivity struct {
	New         int64 `json:"new"`
	Occurrences int64 `json:"occurrences"`
	Known       int64 `json:"known"`
	Skipped     int64 `json:"skipped"`
	Rejected    int64 `json:"rejected"`
	Warnings    int64 `json:"warnings"` // accepted records with an unreadable field or an unknown marking
	Dropped     int64 `json:"dropped"`  // messages of syslog that were lost
	Gaps        int64 `json:"gaps"`     // missing parts of a log

	LastRecordAt   time.Time `json:"last_record_at,omitzero"`
	LastPollAt     time.Time `json:"last_poll_at,omitzero"` // of the last complete poll or download
	LastRejectedAt time.Time `json:"last_rejected_at,omitzero"`
	LastLossAt     time.Time `json:"last_loss_at,omitzero"`
	LastErrorAt    time.Time `json:"last_error_at,omitzero"`
	LastError      string    `json:"last_error,omitempty"`
	// LastSensor is the field source of the last alert. Gates and rules use this name, not that of the source.
	LastSensor string `json:"last_sensor,omitempty"`
}

// Count counts a record that has arrived at the given time.
func (a *SourceActivity) Count(outcome Outcome, at time.Time) {
	a.LastRecordAt = at
	switch outcome {
	case Created:
		a.New++
	case Occurred:
		a.Occurrences++
	case KnownAgain:
		a.Known++
	case Skipped:
		a.Skipped++
	default:
		a.Rejected++
		a.LastRejectedAt = at
	}
}

// SetError sets the last error.
func (a *SourceActivity) SetError(text string, at time.Time) {
	a.LastError, a.LastErrorAt = cutText(text, maxSourceError), at
}

// Add adds the counts of b, and keeps the later of each two times.
func (a *SourceActivity) Add(b SourceActivity) {
	a.New, a.Occurrences, a.Known = a.New+b.New, a.Occurrences+b.Occurrences, a.Known+b.Known
	a.Skipped, a.Rejected, a.Warnings = a.Skipped+b.Skipped, a.Rejected+b.Rejected, a.Warnings+b.Warnings
	a.Dropped, a.Gaps = a.Dropped+b.Dropped, a.Gaps+b.Gaps
	if b.LastError != "" && !b.LastErrorAt.Before(a.LastErrorAt) {
		a.LastError = b.LastError
	}
	if b.LastSensor != "" {
		a.LastSensor = b.LastSensor
	}
	keepLater := func(to *time.Time, other time.Time) {
		if other.After(*to) {
			*to = other.UTC()
		}
	}
	keepLater(&a.LastRecordAt, b.LastRecordAt)
	keepLater(&a.LastPollAt, b.LastPollAt)
	keepLater(&a.LastRejectedAt, b.LastRejectedAt)
	keepLater(&a.LastLossAt, b.LastLossAt)
	keepLater(&a.LastErrorAt, b.LastErrorAt)
}

// SourceStatus is the state of a source of records.
type SourceStatus struct {
	Name     string      `json:"name"`
	Kind     SourceKind  `json:"kind"`
	Location string      `json:"location,omitempty"` // path, address or URL, without secrets
	State    SourceState `json:"state"`
	Problem  string      `json:"problem,omitempty"`  // the cause of a state other than ok
	Solution string      `json:"solution,omitempty"` // the next step for a person
	// Note says which values the last import of a list has left out or kept out of block lists.
	Note string `json:"note,omitempty"`
	SourceActivity
}

// Limits of the rejected records that a site keeps.
const (
	// MaxRejectedRecords is their number per source.
	MaxRejectedRecords = 20
	// MaxRejectedText is the size of the text of one record in bytes.
	MaxRejectedText = 2000
	// RejectedRecordAge is the time for which they are kept.
	RejectedRecordAge = 24 * time.Hour

	maxSourceError = 1000 // bytes
)

// RejectedRecord is a record or a request that the site has rejected. It can have restricted content.
type RejectedRecord struct {
	Source string    `json:"source"`
	At     time.Time `json:"at"`
	Where  string    `json:"where,omitempty"` // such as a line or the address of the sender
	Reason string    `json:"reason"`
	Text   string    `json:"text,omitempty"` // the start of the record
}

// SourceReport contains what has happened at a source since its previous report.
type SourceReport struct {
	Name       string           `json:"name"`
	Activity   SourceActivity   `json:"activity"`
	Rejections []RejectedRecord `json:"rejections,omitempty"` // the last ones, oldest first
}

// Keep adds a rejected record, and removes the oldest one if there are too many. It does not count the record.
func (r *SourceReport) Keep(rejected RejectedRecord) {
	rejected.Source, rejected.Text = r.Name, cutText(rejected.Text, MaxRejectedText)
	rejected.Where, rejected.Reason = cutText(rejected.Where, maxSourceError), cutText(rejected.Reason, maxSourceError)
	if len(r.Rejections) >= MaxRejectedRecords {
		r.Rejections = slices.Delete(r.Rejections, 0, 1)
	}
	r.Rejections = append(r.Rejections, rejected)
}

// Add adds a later report of the same source.
func (r *SourceReport) Add(later SourceReport) {
	r.Activity.Add(later.Activity)
	r.Rejections = append(r.Rejections, later.Rejections...)
	r.Rejections = r.Rejections[max(0, len(r.Rejections)-MaxRejectedRecords):]
}

// cutText returns about the first limit bytes of a text, as valid UTF-8 without NUL.
func cutText(text string, limit int) string {
	if len(text) > limit {
		text = text[:limit] + "…"
	}
	return strings.ReplaceAll(strings.ToValidUTF8(text, "\uFFFD"), "\x00", "\uFFFD")
}
