package console

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/meshmap"
)

// pageSize is the number of alerts on one page of the queue.
const pageSize = 50

// newAlertMargin is the maximum delay between the timestamp of an alert and its storage. An alert that is older than
// the page by less than this may be new.
const newAlertMargin = 2 * time.Second

type queuePage struct {
	Work   []figure
	Groups []queueGroup
	Shown  []alertRow // rows that the browser still shows although they are not on the page any more
	At     int64      // microseconds since 1970; later alerts are new to the reader
	Base   string

	Case *federation.Case // to which the reader adds alerts, or nil

	Text, Severity                             string
	Statuses, Owners, Origins, Periods, Orders []choice
	Filtered                                   int // number of active filters

	FirstHref, NextHref   string
	ExportCSV, ExportJSON string // paths of files with all alerts that match the filters
	// SearchedTo is the time back to which the queue was searched. It is nil if the search is complete.
	SearchedTo *time.Time
}

// Rows returns the number of alerts on the page.
func (p queuePage) Rows() (n int) {
	for _, g := range p.Groups {
		n += len(g.Rows)
	}
	return n
}

// figure is a number above the queue that is also a filter.
type figure struct {
	Value, Name, Class, Href string
	Selected                 bool
}

// queueGroup is a part of the queue with a heading: the alerts of one severity, of one rule, or of one day.
type queueGroup struct {
	Severity federation.Severity // empty if the group has alerts of several severities
	Name     string              // empty: no heading
	Count    string
	Href     string // path of all alerts of the group, if the page does not show all
	Rows     []alertRow
}

// timeFilters are the options of the filter by time.
var timeFilters = []struct {
	value, name string
	period      time.Duration
}{
	{"1h", "Last hour", time.Hour}, {"24h", "Last 24 hours", 24 * time.Hour},
	{"7d", "Last 7 days", 7 * 24 * time.Hour}, {"30d", "Last 30 days", 30 * 24 * time.Hour},
}

// Values of the parameter sort. The default is by severity, or by time if the page shows the result of a search.
const (
	sortSeverity = "severity"
	sortNewest   = "newest"
	sortRule     = "rule"
)

// Values of the parameters status and owner that are not a status or a name.
const (
	statusOpen   = "open"
	statusClosed = "closed"
	statusAway   = "closed_at_origin"
	statusMuted  = "muted"
	statusAll    = "all"
	ownerMe      = "me"
	ownerNobody  = "nobody"
)

// queueParams are the parameters of the queue page that saved views and links keep.
var queueParams = []string{"q", "severity", "status", "owner", "origin", "within", "sort", "case"}

// queueRequest converts the parameters of the queue page to a request. A search includes closed alerts unless the
// reader excludes them, so that its result is no false all-clear.
func (k *Console) queueRequest(values url.Values, me string) (ask.WorkRequest, error) {
	r := ask.WorkRequest{Text: strings.TrimSpace(values.Get("q")), WorkQuery: ask.WorkQuery{
		Severity: federation.Severity(values.Get("severity")), Origin: values.Get("origin"), Limit: pageSize,
		BySeverity: cmp.Or(values.Get("sort"), sortSeverity) == sortSeverity,
	}}
	status := values.Get("status")
	if status == "" && !r.Searches() {
		status = statusOpen
	}
	switch status {
	case statusOpen:
		r.State = federation.WorkOpen
	case statusClosed:
		r.State = federation.WorkClosed
	case statusAway:
		r.State = federation.WorkClosedAtOrigin
	case statusMuted:
		r.State = federation.WorkMuted
	case statusAll, "":
	default:
		r.Status = federation.AlertStatus(status)
	}
	switch owner := values.Get("owner"); owner {
	case ownerMe:
		r.Owner = cmp.Or(me, ask.OwnerNone)
	case ownerNobody:
		r.Owner = ask.OwnerNone
	default:
		r.Owner = owner
	}
	if values.Get("sort") == sortRule {
		r.Limit = ask.MaxLimit
	}
	var wrong fault.Fields
	if w := values.Get("within"); w != "" {
		for _, f := range timeFilters {
			if f.value == w {
				r.Since = k.Now().Add(-f.period)
			}
		}
		if r.Since.IsZero() {
			wrong.Add("within", w, "1h, 24h, 7d or 30d")
		}
	}
	if s := values.Get("sort"); s != "" && !slices.Contains([]string{sortSeverity, sortNewest, sortRule}, s) {
		wrong.Add("sort", s, "severity, newest or rule")
	}
	if err := wrong.Err("invalid filter"); err != nil {
		return r, err
	}
	severity, after, ranked := strings.Cut(values.Get("after"), "~")
	if ranked {
		r.AfterSeverity = federation.Severity(severity)
	} else {
		after = severity
	}
	var err error
	if r.After, err = federation.ParseCursor("after", after); err != nil {
		return r, err
	}
	return r, r.Validate()
}

// queueHref returns the path of the queue with the given parameters, and with the changes, which are pairs of a name
// and a value.
func queueHref(values url.Values, changes ...string) string {
	next := url.Values{}
	for _, name := range queueParams {
		if v := values.Get(name); v != "" {
			next.Set(name, v)
		}
	}
	for change := range slices.Chunk(changes, 2) {
		next.Del(change[0])
		if value := change[len(change)-1]; value != "" {
			next.Set(change[0], value)
		}
	}
	if len(next) == 0 {
		return "/alerts"
	}
	return "/alerts?" + next.Encode()
}

func (k *Console) showQueue(w http.ResponseWriter, r *http.Request) {
	const title = "Alerts"
	values := r.URL.Query()
	principal, _ := access.PrincipalOf(r.Context())
	request, err := k.queueRequest(values, principal.Person().Name)
	if err != nil {
		k.showError(w, r, "queue", title, err)
		return
	}
	at := k.Now()
	page, err := call(r.Context(), k, ask.PageWork, request)
	if err != nil {
		k.showError(w, r, "queue", title, err)
		return
	}
	counts, err := call(r.Context(), k, ask.CountWork, ask.None{})
	if err != nil {
		k.showError(w, r, "queue", title, err)
		return
	}
	v := k.view(r, "queue", title, nil)
	p := queuePage{
		Work: workFigures(counts, values, at), At: at.Add(-newAlertMargin).UnixMicro(), Base: k.Base, Text: request.Text,
		Severity: string(request.Severity), Statuses: stateChoices(request), Owners: ownerChoices(values.Get("owner")),
		Periods: timeChoices(values.Get("within")), Orders: orderChoices(values.Get("sort"), request.Searches()),
		ExportCSV: exportHref(request, "csv"), ExportJSON: exportHref(request, "json"),
	}
	if r.FormValue("part") == "" { // the live part has no filters
		p.Origins = k.origins(r, request.Origin)
	}
	for _, name := range queueParams {
		if values.Get(name) != "" && name != "sort" && name != "case" {
			p.Filtered++
		}
	}
	if id := (ask.CaseID{ID: values.Get("case")}); id.ID != "" {
		c, err := call(r.Context(), k, ask.GetCase, id)
		if err != nil {
			k.showError(w, r, "queue", title, err)
			return
		}
		p.Case = &c
	}
	p.Groups = groupAlerts(page.Items, values, counts, v.MayWrite)
	if !page.More && request.After.IsZero() { // the page shows all matching alerts
		for i, g := range p.Groups {
			p.Groups[i].Count = cmp.Or(g.Count, count(len(g.Rows)))
		}
	}
	if page.More {
		next, severity := page.SearchedTo, page.SearchedSeverity
		if next.IsZero() {
			last := page.Items[len(page.Items)-1]
			next, severity = federation.CursorOf(last), last.Severity
		} else {
			p.SearchedTo = &next.At
		}
		position := next.String()
		if request.BySeverity && !request.Searches() {
			position = string(severity) + "~" + position
		}
		p.NextHref = queueHref(values, "after", position)
	}
	if !request.After.IsZero() {
		p.FirstHref = queueHref(values)
	}
	if p.Shown, err = k.stillShown(r, page.Items, v.MayWrite); err != nil {
		k.showError(w, r, "queue", title, err)
		return
	}
	if critical := counts.Items[0]; critical.Open > 0 {
		v.Title = countText(critical) + " critical"
	}
	v.Data = p
	k.show(w, r, http.StatusOK, "queue", v)
}

// stillShown returns the rows that the browser shows according to the parameter shown, except those on the page.
func (k *Console) stillShown(r *http.Request, page []federation.Alert, mayWrite bool) ([]alertRow, error) {
	var ids []string
	for id := range strings.SplitSeq(r.URL.Query().Get("shown"), ",") {
		if id != "" && !slices.ContainsFunc(page, func(a federation.Alert) bool { return a.ID == id }) {
			ids = append(ids, id)
		}
	}
	var rows []alertRow
	for some := range slices.Chunk(ids, ask.MaxLimit) {
		shown, err := call(r.Context(), k, ask.PageWork, ask.WorkRequest{IDs: some})
		if err != nil {
			return nil, err
		}
		for _, a := range shown.Items {
			rows = append(rows, newAlertRow(a, mayWrite))
		}
	}
	return rows, nil
}

// countText returns a number of open alerts, with a plus sign if there are more than could be counted.
func countText(c federation.WorkCounts) string {
	if c.More {
		return count(c.Open) + "+"
	}
	return count(c.Open)
}

// workFigures returns the figures above the queue.
func workFigures(counts ask.WorkSummary, values url.Values, now time.Time) []figure {
	var all federation.WorkCounts
	for _, c := range counts.Items {
		all.Open, all.More = all.Open+c.Open, all.More || c.More
	}
	of := func(severity federation.Severity, class string) figure {
		i := slices.IndexFunc(counts.Items, func(c federation.WorkCounts) bool { return c.Severity == severity })
		f := figure{Value: countText(counts.Items[i]), Name: string(severity), Class: class,
			Selected: values.Get("severity") == string(severity)}
		f.Href = "/alerts?severity=" + string(severity)
		if f.Selected { // a second click removes the filter
			f.Href = queueHref(values, "severity", "")
		}
		if counts.Items[i].Open == 0 {
			f.Class = ""
		}
		return f
	}
	figures := []figure{of(federation.Critical, "critical"), of(federation.High, "")}
	if oldest := counts.Items[0].Oldest; oldest != nil {
		figures = append(figures, figure{
			Value: meshmap.Duration(max(now.Sub(*oldest), 0)), Name: "oldest critical",
			Href: "/alerts/" + url.PathEscape(counts.Items[0].OldestID),
		})
	}
	if values.Get("status") == statusMuted {
		figures = append(figures, figure{Name: "Mute rules", Href: "/policy"})
	}
	return append(figures, figure{Value: countText(all), Name: "open", Href: "/alerts",
		Selected: values.Get("severity") == "" && values.Get("status") == "" && values.Get("q") == ""})
}

// groupAlerts divides the alerts of a page into groups.
func groupAlerts(alerts []federation.Alert, values url.Values, counts ask.WorkSummary, mayWrite bool) []queueGroup {
	rows := make([]alertRow, len(alerts))
	for i, a := range alerts {
		rows[i] = newAlertRow(a, mayWrite)
	}
	order := cmp.Or(values.Get("sort"), sortSeverity)
	if values.Get("q") != "" && order == sortSeverity {
		order = sortNewest
	}
	switch order {
	case sortRule:
		return groupByRule(rows)
	case sortNewest:
		return groupByDay(rows)
	}
	// The counts are those of all open alerts.
	counted := true
	for _, name := range []string{"status", "owner", "origin", "within", "after"} {
		counted = counted && (values.Get(name) == "" || name == "status" && values.Get(name) == statusOpen)
	}
	var groups []queueGroup
	for _, c := range counts.Items {
		g := queueGroup{Severity: c.Severity, Name: capitalise(string(c.Severity))}
		for _, row := range rows {
			if row.Severity == c.Severity {
				g.Rows = append(g.Rows, row)
			}
		}
		wanted := cmp.Or(values.Get("severity"), string(c.Severity)) == string(c.Severity)
		if counted && wanted {
			g.Count = countText(c)
			if c.Open > len(g.Rows) && values.Get("severity") == "" {
				g.Href = queueHref(values, "severity", string(c.Severity))
			}
		}
		if len(g.Rows) > 0 || g.Href != "" {
			groups = append(groups, g)
		}
	}
	if !slices.ContainsFunc(groups, func(g queueGroup) bool { return len(g.Rows) > 0 }) {
		return nil
	}
	return groups
}

// groupByRule returns one group per title and sensor, the highest severity and the most alerts first.
func groupByRule(rows []alertRow) []queueGroup {
	var groups []queueGroup
	for _, row := range rows {
		same := func(g queueGroup) bool { return g.Rows[0].Title == row.Title && g.Rows[0].Sensor() == row.Sensor() }
		i := slices.IndexFunc(groups, same)
		if i < 0 {
			groups = append(groups, queueGroup{Name: row.Title})
			i = len(groups) - 1
		}
		groups[i].Rows = append(groups[i].Rows, row)
	}
	for i, g := range groups {
		highest := slices.MaxFunc(g.Rows, func(a, b alertRow) int { return a.Severity.Rank() - b.Severity.Rank() })
		groups[i].Severity, groups[i].Count = highest.Severity, count(len(g.Rows))
	}
	slices.SortStableFunc(groups, func(a, b queueGroup) int {
		return cmp.Or(b.Severity.Rank()-a.Severity.Rank(), len(b.Rows)-len(a.Rows))
	})
	return groups
}

func groupByDay(rows []alertRow) []queueGroup {
	var groups []queueGroup
	for _, row := range rows {
		day := row.CreatedAt.UTC().Format("Monday, 2 January")
		if n := len(groups); n == 0 || groups[n-1].Name != day {
			groups = append(groups, queueGroup{Name: day})
		}
		groups[len(groups)-1].Rows = append(groups[len(groups)-1].Rows, row)
	}
	return groups
}

func (k *Console) showCampaigns(w http.ResponseWriter, r *http.Request) {
	const title = "Campaigns"
	found, err := call(r.Context(), k, ask.Campaigns, ask.CampaignQuery{Hours: 24, Limit: maxCampaigns})
	if err != nil {
		k.showError(w, r, "campaigns", title, err)
		return
	}
	k.show(w, r, http.StatusOK, "campaigns", k.view(r, "campaigns", title, campaignsPage{found, k.siteNames(r)}))
}

// siteNames returns the names of all known sites. If they are not available, pages show the IDs.
func (k *Console) siteNames(r *http.Request) map[federation.SiteID]string {
	names := map[federation.SiteID]string{k.Site.ID: k.Site.Name}
	sites, err := call(r.Context(), k, ask.Sites, ask.Page{Limit: ask.MaxLimit})
	if err != nil {
		k.OnInternalError(r.Context(), err)
	}
	for _, s := range sites.Items {
		names[s.ID] = s.Name
	}
	return names
}
