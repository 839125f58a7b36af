package federation

import (
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/shared/fault"
)

// MaxReportHours is the longest period of a [ShiftReport].
const MaxReportHours = 31 * 24

// ReportPeriod is the period of a report. The time To is excluded.
type ReportPeriod struct {
	From time.Time `json:"from"`
	To   time.Time `json:"to"`
}

// Validate returns an error for an empty or too long period.
func (p ReportPeriod) Validate() error {
	var wrong fault.Fields
	for _, t := range []struct {
		name string
		at   time.Time
	}{{"from", p.From}, {"to", p.To}} {
		if t.at.IsZero() || !validTime(t.at) {
			wrong.Add(t.name, t.at.Format(time.RFC3339), timeForm)
		}
	}
	if hours := p.To.Sub(p.From).Hours(); len(wrong) == 0 && (hours <= 0 || hours > MaxReportHours) {
		wrong.Add("to", p.To.Format(time.RFC3339), "a time after from, at most "+itoa(MaxReportHours/24)+" days later")
	}
	return wrong.Err("the period is not valid")
}

// ShiftReport summarises what happened at a site in a period.
type ShiftReport struct {
	ReportPeriod
	SiteID SiteID `json:"site_id"`
	// Received is the number of alerts that the site stored in the period. BySeverity, BySource and BySite divide it.
	Received   int           `json:"received"`
	BySeverity []ReportCount `json:"by_severity"` // all severities, highest first
	BySource   []ReportCount `json:"by_source"`   // most alerts first
	BySite     []ReportCount `json:"by_site"`     // the sites that raised the alerts, most alerts first
	// Muted counts the received alerts that a mute rule hides, by severity. They are not in Open and OpenAlerts.
	Muted []ReportCount `json:"muted"`
	// Open counts the alerts that were open at the end of the period, by severity.
	Open []ReportCount `json:"open"`
	// OpenAlerts contains the newest of the critical and high alerts among them, at most 2 × [MaxReportAlerts].
	OpenAlerts []ReportAlert `json:"open_alerts"`
	// ToOwner is the time until alerts of the period had an owner, and ToClose the time until the alerts that were closed
	// in the period were closed.
	ToOwner ReportMedian `json:"to_owner"`
	ToClose ReportMedian `json:"to_close"`
	// Closed counts the alerts that were closed in the period, by status. ClosedAlerts contains those with the highest
	// severity, at most [MaxReportAlerts].
	Closed       []ReportCount `json:"closed"`
	ClosedAlerts []ReportAlert `json:"closed_alerts"`
	LinkFailures []LinkFailure `json:"link_failures"`
	// Cases contains the cases that were open at some time in the period, highest severity first. MoreCases is set if
	// some are omitted, because the limit is [MaxReportCases].
	Cases     []ReportCase `json:"cases"`
	MoreCases bool         `json:"more_cases,omitempty"`
	// Problems are those at the time of the request, whatever the period is.
	Problems []SiteProblem `json:"problems,omitzero"`
	// Partial is set if the period has too many alerts or changes to count. The figures then contain only the newest.
	Partial bool `json:"partial,omitempty"`
	// Outcomes divides BySeverity by the state of the alerts at the end of the period.
	Outcomes []ReportOutcome `json:"outcomes,omitzero"`
	// OpenRows and ClosedRows are like OpenAlerts and ClosedAlerts, but many alerts of one rule take one row. SettledRows
	// has the same for the received alerts that were settled at their origin.
	OpenRows    []ReportRow `json:"open_rows,omitzero"`
	ClosedRows  []ReportRow `json:"closed_rows,omitzero"`
	SettledRows []ReportRow `json:"settled_rows,omitzero"`
	// Incidents contains the problems of the period, oldest first. UnlistedIncidents counts the omitted ones.
	Incidents         []ReportIncident `json:"incidents,omitzero"`
	UnlistedIncidents int              `json:"unlisted_incidents,omitempty"`
	// MuteRules contains the rules that were active in the period and are not deleted, newest first. UnlistedMuteRules
	// counts the omitted ones.
	MuteRules         []MuteRule `json:"mute_rules,omitzero"`
	UnlistedMuteRules int        `json:"unlisted_mute_rules,omitempty"`
}

// ReportOutcome counts the received alerts of one severity by their state. Each alert has one state.
type ReportOutcome struct {
	Severity Severity `json:"severity"`
	Open     int      `json:"open"`
	Closed   int      `json:"closed"`
	Settled  int      `json:"settled"` // see [WorkSettled]
	Muted    int      `json:"muted"`   // and not closed
}

// ReportRow stands for one alert, or for many of one rule.
type ReportRow struct {
	Alert   ReportAlert `json:"alert"` // the newest one
	Alerts  int         `json:"alerts"`
	FirstAt time.Time   `json:"first_at"` // when the site stored the oldest one
	// Rules and Term are set for the storm of an IOC or an asset: the number of its rules, and the term with that value.
	Rules int    `json:"rules,omitempty"`
	Term  string `json:"term,omitempty"`
}

// ReportIncident is a time in which a site had a [SiteProblem], or in which this site was down.
type ReportIncident struct {
	Site  SiteID      `json:"site_id"`
	Kind  ProblemKind `json:"kind"`
	Title string      `json:"title"`
	From  time.Time   `json:"from"`         // can be before the period
	To    *time.Time  `json:"to,omitempty"` // nil if it had not ended in the period
}

// UnlistedOpen returns the number of open critical and high alerts that are not in OpenAlerts.
func (r ShiftReport) UnlistedOpen() int {
	n := 0
	for _, c := range r.Open {
		if c.Name == string(Critical) || c.Name == string(High) {
			n += c.Alerts
		}
	}
	return max(n-len(r.OpenAlerts), 0)
}

// MaxReportAlerts is the highest number of alerts in each list of a [ShiftReport].
const MaxReportAlerts = 100

// ReportCount is the number of alerts with the same property.
type ReportCount struct {
	Name   string `json:"name"`
	Alerts int    `json:"alerts"`
}

// ReportMedian is the median of a number of durations.
type ReportMedian struct {
	Alerts int `json:"alerts"`
	// Seconds is nil without alerts.
	Seconds *float64 `json:"seconds,omitempty"`
}

// MedianOf returns the median of durations. It sorts them.
func MedianOf(all []time.Duration) ReportMedian {
	m := ReportMedian{Alerts: len(all)}
	if m.Alerts == 0 {
		return m
	}
	slices.Sort(all)
	half := m.Alerts / 2
	median := all[half]
	if m.Alerts%2 == 0 {
		median = (all[half-1] + all[half]) / 2
	}
	seconds := median.Seconds()
	m.Seconds = &seconds
	return m
}

// ReportAlert is the part of an alert that a report contains.
type ReportAlert struct {
	ID        string      `json:"id"`
	Title     string      `json:"title"`
	Severity  Severity    `json:"severity"`
	Status    AlertStatus `json:"status"`
	TLP       TLP         `json:"tlp"`
	Source    string      `json:"source"`
	SiteID    SiteID      `json:"site_id"`
	CreatedAt time.Time   `json:"created_at"`
	Owners    []string    `json:"owners,omitempty"`
	// ClosedAt, Reason and Person are set for closed alerts, if they are known.
	ClosedAt *time.Time `json:"closed_at,omitempty"`
	Reason   string     `json:"reason,omitempty"`
	Person   string     `json:"person,omitempty"`
}

// MarkedTitle returns the title, after the label if the alert must not leave its site.
func (a ReportAlert) MarkedTitle() string {
	if a.TLP.OrDefault().Shareable() {
		return a.Title
	}
	return "[" + a.TLP.Mark() + "] " + a.Title
}

// ReportAlertOf returns an alert of the site own for a report.
func ReportAlertOf(own SiteID, a Alert) ReportAlert {
	r := ReportAlert{
		ID: a.ID, Title: a.Title, Severity: a.Severity, Status: a.Status, Source: a.Sensor(), SiteID: own,
		CreatedAt: a.CreatedAt, TLP: a.TLP.OrDefault(),
	}
	if a.Origin != nil {
		r.SiteID = a.Origin.SiteID
	}
	return r
}

// LinkFailure is a time in which a link was not healthy.
type LinkFailure struct {
	LinkID string     `json:"link_id"`
	Status LinkStatus `json:"status"` // the worst status in that time
	Cause  Cause      `json:"cause,omitempty"`
	// From is nil if the failure began before the period, and To if it lasted beyond its end.
	From *time.Time `json:"from,omitempty"`
	To   *time.Time `json:"to,omitempty"`
}

// LinkFailures returns the failures of links in a period. The parameter changes contains the status changes since its
// start, oldest first. The parameter now contains the present status of each link.
func LinkFailures(p ReportPeriod, changes []Transition, now map[string]LinkStatus) []LinkFailure {
	open := map[string]*LinkFailure{}
	changed := map[string]bool{}
	var all []*LinkFailure
	begin := func(id string, status LinkStatus, cause Cause, at *time.Time) {
		open[id] = &LinkFailure{LinkID: id, Status: status, Cause: cause, From: at}
		all = append(all, open[id])
	}
	for _, c := range changes {
		if from := LinkStatus(c.From); !changed[c.ID] && from != Healthy && from != "" {
			begin(c.ID, from, "", nil)
		}
		changed[c.ID] = true
		if !c.At.Before(p.To) {
			continue
		}
		to, at, failure := LinkStatus(c.To), c.At, open[c.ID]
		switch {
		case to == Healthy && failure != nil:
			failure.To = &at
			delete(open, c.ID)
		case to == Healthy:
		case failure == nil:
			begin(c.ID, to, c.Cause, &at)
		case to == Down && failure.Status != Down, failure.Cause == "":
			failure.Status, failure.Cause = to, c.Cause
		}
	}
	for id, status := range now {
		if !changed[id] && status != Healthy {
			begin(id, status, "", nil)
		}
	}
	failures := make([]LinkFailure, len(all))
	for i, f := range all {
		failures[i] = *f
	}
	slices.SortStableFunc(failures, func(a, b LinkFailure) int {
		if a.From == nil || b.From == nil {
			return boolToInt(b.From == nil) - boolToInt(a.From == nil)
		}
		return a.From.Compare(*b.From)
	})
	return failures
}

func boolToInt(b bool) int {
	if b {
		return 1
	}
	return 0
}
