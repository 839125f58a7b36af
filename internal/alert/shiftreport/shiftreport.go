// Package shiftreport derives the lists and sums that both the console and the command show of a shift report.
package shiftreport

import (
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// List is a list of alerts in a report.
type List struct {
	Rows []federation.ReportRow
	// Total counts its alerts, and Unlisted those without a row.
	Total, Unlisted int
}

// newList returns a list of the rows of total alerts.
func newList(rows []federation.ReportRow, total int) List {
	listed := 0
	for _, row := range rows {
		listed += row.Alerts
	}
	return List{Rows: rows, Total: max(total, listed), Unlisted: max(total-listed, 0)}
}

// Summary has the lists and sums of a report.
type Summary struct {
	Open, Closed, Settled List
	// Outcome counts the received alerts of all severities.
	Outcome federation.ReportOutcome
	// EarlierOpen and EarlierClosed count the open and closed alerts from before the period. They are 0 if unknown.
	EarlierOpen, EarlierClosed int
}

// Summarise returns the summary of a report.
func Summarise(r federation.ShiftReport) (s Summary) {
	for _, o := range r.Outcomes {
		s.Outcome.Open += o.Open
		s.Outcome.Closed += o.Closed
		s.Outcome.Settled += o.Settled
		s.Outcome.Muted += o.Muted
	}
	s.Open = newList(r.OpenRows, len(r.OpenAlerts)+r.UnlistedOpen())
	s.Closed = newList(r.ClosedRows, Sum(r.Closed))
	s.Settled = newList(r.SettledRows, s.Outcome.Settled)
	if r.Outcomes != nil && !r.Partial {
		s.EarlierOpen, s.EarlierClosed = Sum(r.Open)-s.Outcome.Open, Sum(r.Closed)-s.Outcome.Closed
	}
	return s
}

// Sum returns the number of all counted alerts.
func Sum(counts []federation.ReportCount) (n int) {
	for _, c := range counts {
		n += c.Alerts
	}
	return n
}

// noticeTime is the time after its return in which a site notices that it has missed the heartbeats of its peers.
const noticeTime = 15 * time.Second

// FollowsDowntime reports whether a link failure was noticed as this site returned, so the peer may have been well.
func FollowsDowntime(r federation.ShiftReport, f federation.LinkFailure) bool {
	return f.From != nil && slices.ContainsFunc(r.Incidents, func(i federation.ReportIncident) bool {
		return i.Kind == problems.Downtime && i.To != nil && f.From.Sub(*i.To).Abs() < noticeTime
	})
}
