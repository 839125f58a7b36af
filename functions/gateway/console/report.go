package console

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/auroramesh/auroramesh/internal/alert/alertrule"
	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/alert/shiftreport"
	"github.com/auroramesh/auroramesh/internal/mesh/meshmap"
	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// reportTimeout limits the time for which the page waits for the report. It is longer than that of other pages, because
// the report counts many alerts.
const reportTimeout = 10 * time.Second

// shiftHours are the lengths of a shift that the report page offers. The first one is the default.
var shiftHours = []int{8, 12, 24}

// Layouts of the times in the parameters. Browsers send the first one.
var reportLayouts = []string{"2006-01-02T15:04", time.RFC3339}

type reportPage struct {
	federation.ShiftReport
	Names              map[federation.SiteID]string
	FromValue, ToValue string
	Trouble            []trouble
	Shifts             []choice
	ToOwner, ToClose   string
	OpenTotal          int
	Summary            shiftreport.Summary
}

// showReport shows the report about a shift. Without parameters, it is about the last 8 hours.
func (k *Console) showReport(w http.ResponseWriter, r *http.Request) {
	const title = "Shift report"
	p, err := reportPeriod(r.URL.Query(), k.Now())
	if err != nil {
		k.showError(w, r, "report", title, err)
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), reportTimeout)
	defer cancel()
	report, err := function.Ask(ctx, k.Bus, k.Site.ID, ask.ShiftReport, p)
	if err != nil {
		k.showError(w, r, "report", title, err)
		return
	}
	page := reportPage{
		ShiftReport: report, Names: k.siteNames(r), FromValue: p.From.Format(reportLayouts[0]),
		ToValue: p.To.Format(reportLayouts[0]), ToOwner: medianText(report.ToOwner), ToClose: medianText(report.ToClose),
		Summary: shiftreport.Summarise(report), OpenTotal: shiftreport.Sum(report.Open),
	}
	present := mesh{Problems: k.problems(r.Context()), now: k.Now()}
	if present.Topology, err = call(r.Context(), k, ask.Topology, ask.None{}); err != nil {
		present.Problems = append(present.Problems, problems.OfFailedCheck("links", err))
	}
	if principal, _ := access.PrincipalOf(r.Context()); !principal.May(access.SitesRead) {
		for i := range present.Findings { // as in the header, everybody sees the titles
			present.Findings[i].Detail, present.Findings[i].NextStep = "", problems.AskAdministrator
		}
	}
	page.Trouble, _ = present.troubles(len(present.Problems) + len(present.Findings))
	now := endOfMinute(k.Now())
	for _, hours := range shiftHours {
		q := url.Values{
			"from": {now.Add(-time.Duration(hours) * time.Hour).Format(reportLayouts[0])}, "to": {now.Format(reportLayouts[0])},
		}
		page.Shifts = append(page.Shifts, choice{
			Value: "/report?" + q.Encode(), Name: "Last " + strconv.Itoa(hours) + " hours",
		})
	}
	// The report is about the past.
	k.showStatic(w, r, http.StatusOK, "report", title, page)
}

func reportPeriod(values url.Values, now time.Time) (p ask.ReportPeriod, err error) {
	var wrong fault.Fields
	parse := func(name string, missing time.Time) time.Time {
		text := values.Get(name)
		if text == "" {
			return missing
		}
		for _, layout := range reportLayouts {
			if at, err := time.Parse(layout, text); err == nil {
				return at.UTC()
			}
		}
		wrong.Add(name, text, "a time in UTC such as 2026-01-31T06:00")
		return missing
	}
	p.To = parse("to", endOfMinute(now))
	p.From = parse("from", p.To.Add(-time.Duration(shiftHours[0])*time.Hour))
	if err := wrong.Err("invalid period"); err != nil {
		return p, err
	}
	return p, p.Validate()
}

// endOfMinute returns the end of the present minute, because the form has no seconds and the report must contain the
// alerts of this minute.
func endOfMinute(now time.Time) time.Time { return now.UTC().Truncate(time.Minute).Add(time.Minute) }

func medianText(m federation.ReportMedian) string {
	if m.Seconds == nil {
		return "–"
	}
	return meshmap.Duration(time.Duration(*m.Seconds * float64(time.Second)))
}

// Href returns the path of the alert of a row, or of all alerts of its rule in its time.
func (p reportPage) Href(row federation.ReportRow) string {
	a := row.Alert
	if row.Alerts == 1 {
		return "/alerts/" + url.PathEscape(a.ID)
	}
	rule := alertrule.Rule{Sensor: a.Source, Title: a.Title}
	if a.SiteID != p.SiteID {
		rule.Origin = a.SiteID
	}
	terms := rule.Terms()
	if row.Term != "" {
		terms = row.Term + " " + rule.SensorTerms()
	}
	return "/alerts?query=" + url.QueryEscape(fmt.Sprintf("%s %s %s received:>%s received:<%s", terms,
		query.Is(query.Severity, string(a.Severity)), query.Is(query.Status, query.AnyStatus),
		row.FirstAt.Add(-time.Second).Format(time.RFC3339), a.CreatedAt.Add(time.Second).Format(time.RFC3339)))
}

// firstOpenRows is the number of rows with open alerts that the page shows without a click.
const firstOpenRows = 12

// OpenParts returns the first rows with open alerts, and the others if there are any.
func (p reportPage) OpenParts() [][]federation.ReportRow {
	rows := p.Summary.Open.Rows
	if len(rows) <= firstOpenRows {
		return [][]federation.ReportRow{rows}
	}
	return [][]federation.ReportRow{rows[:firstOpenRows], rows[firstOpenRows:]}
}

// FollowsDowntime is [shiftreport.FollowsDowntime] for the template.
func (p reportPage) FollowsDowntime(f federation.LinkFailure) bool {
	return shiftreport.FollowsDowntime(p.ShiftReport, f)
}

// Name returns the name of a site, or its ID if the site is unknown here.
func (p reportPage) Name(id federation.SiteID) string { return nameOf(p.Names, id) }

// SiteName is [reportPage.Name] for a [federation.ReportCount].
func (p reportPage) SiteName(id string) string { return p.Name(federation.SiteID(id)) }

// reportSources is the number of sources that the page shows.
const reportSources = 12

// TopSources returns the sources with the most alerts, and the sum of all others.
func (p reportPage) TopSources() []federation.ReportCount {
	if len(p.BySource) <= reportSources {
		return p.BySource
	}
	rest := p.BySource[reportSources-1:]
	return append(slices.Clone(p.BySource[:reportSources-1]), federation.ReportCount{
		Name: strconv.Itoa(len(rest)) + " others", Alerts: shiftreport.Sum(rest),
	})
}
