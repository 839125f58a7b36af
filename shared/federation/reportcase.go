package federation

import (
	"slices"
	"time"
)

// MaxReportCases is the highest number of cases in a [ShiftReport].
const MaxReportCases = 200

// ReportCase is a case as it was at the end of the period of a report.
type ReportCase struct {
	ID       string   `json:"id"`
	Title    string   `json:"title"`
	Severity Severity `json:"severity"`
	TLP      TLP      `json:"tlp"`
	Owner    SiteID   `json:"owner_site_id"`
	// OfferedTo is the site that had not answered an offer, or empty.
	OfferedTo SiteID    `json:"offered_to,omitempty"`
	OpenedAt  time.Time `json:"opened_at"`
	// ClosedAt is nil if the case was still open.
	ClosedAt  *time.Time       `json:"closed_at,omitempty"`
	HandOvers []ReportHandOver `json:"hand_overs"` // in the period, oldest first
}

// ReportHandOver is a change of the site that owns a case.
type ReportHandOver struct {
	From SiteID    `json:"from"`
	To   SiteID    `json:"to"`
	At   time.Time `json:"at"`
}

// MarkedTitle returns the title, after the label if the case must not leave its site.
func (c ReportCase) MarkedTitle() string {
	return ReportAlert{Title: c.Title, TLP: c.TLP}.MarkedTitle()
}

// ReportCaseOf returns a case for a report, from all entries about it. ok is false if the case was not open at any time
// in the period.
func ReportCaseOf(p ReportPeriod, entries []Entry) (r ReportCase, ok bool) {
	void := VoidEntries(entries)
	entries = slices.DeleteFunc(slices.SortedFunc(slices.Values(entries), CompareEntries),
		func(e Entry) bool { return !e.At.Before(p.To) })
	c, ok := MergeCase(entries)
	if !ok {
		return r, false
	}
	r = ReportCase{
		ID: c.ID, Title: c.Title, Severity: c.Severity, TLP: c.TLP, Owner: c.Owner, OpenedAt: c.OpenedAt,
		HandOvers: []ReportHandOver{},
	}
	if o := c.Offer; o != nil && o.State == OfferOpen && !o.Withdrawn {
		r.OfferedTo = o.To
	}
	var owner SiteID
	for _, e := range entries {
		var changed ChangedBody
		switch {
		case void[e.ID]:
		case e.Kind == EntryOpened && e.ID == c.ID:
			owner = e.Site
		case (e.Kind == EntryAccepted || e.Kind == EntryTakenOver) && e.Site != owner:
			if !e.At.Before(p.From) {
				r.HandOvers = append(r.HandOvers, ReportHandOver{owner, e.Site, e.At})
			}
			owner = e.Site
		case c.Closed && e.Kind == EntryChanged && e.read(&changed) && changed.Closed != nil && *changed.Closed:
			r.ClosedAt = &e.At
		}
	}
	return r, !c.Closed || r.ClosedAt != nil && !r.ClosedAt.Before(p.From)
}

// CaseFigures counts the cases of a report.
type CaseFigures struct {
	Opened, HandedOver, Closed int // in the period
	Open                       int // at its end
}

// CaseFigures counts the cases that the report contains.
func (r ShiftReport) CaseFigures() (n CaseFigures) {
	for _, c := range r.Cases {
		if !c.OpenedAt.Before(r.From) {
			n.Opened++
		}
		if len(c.HandOvers) > 0 {
			n.HandedOver++
		}
		if c.ClosedAt != nil {
			n.Closed++
		} else {
			n.Open++
		}
	}
	return n
}
