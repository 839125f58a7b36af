package console

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/alert/alertrule"
	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/mesh/meshmap"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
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
	Base   string     // URL of a site of the demo, for the command that raises sample alerts; empty at other sites
	Me     string     // name of the reader

	Case *federation.Case // to which the reader adds alerts, or nil

	Query                                      string
	IsOpenOnly                                 bool     // whether the page has added a status to the query
	HidesSettled                               bool     // whether that status omits settled alerts
	Invalid                                    string   // why the query is not valid
	Hints                                      []string // how the query was probably meant
	Fields                                     string   // JSON of the fields and values that the search field completes
	Statuses, Owners, Origins, Periods, Orders []choice
	Groupings                                  []choice
	HasFilters                                 bool // whether the reader has chosen one, or an order
	IsGrouped                                  bool
	// Columns are the fields of own functions that the list shows, and ColumnChoices all that it can show.
	Columns       []string
	ColumnChoices []choice
	IsByReceipt   bool // whether the rows show the time of receipt instead of that of the last record
	// Searched is the only word or value in the query, for which other sites can be searched too.
	Searched string

	Total                 string // number of matches from the start of the page on
	WaitHref              string // if the rows come with the live part: path of the page that waits for them
	IsCounting            bool   // whether the total comes with the live part
	Partial               string // why further alerts may match, unless SearchedTo says it
	WatchedFailed         string
	CasesFailed           string
	FirstHref, NextHref   string
	ChangeHref            string // path of the form that changes all matching alerts
	ExportCSV, ExportJSON string // paths of files with all matching alerts
	// SearchedTo is the time back to which the queue was searched, and OlderHref the path of the search that continues
	// there. They are unset if the search is complete.
	SearchedTo *time.Time
	OlderHref  string
	// MuteHref is the path of the form that mutes the rule, if the query selects one.
	MuteHref string

	counted map[federation.Severity]int // all alerts that need work, if the page has counted them
}

// Rows returns the number of alerts on the page.
func (p queuePage) Rows() (n int) {
	for _, g := range p.Groups {
		n += len(g.Rows)
	}
	return n
}

// Width returns the number of columns of the list.
func (p queuePage) Width() int { return fixedColumns + len(p.Columns) }

// figure is a number above the queue that is also a filter.
type figure struct {
	Value, Name, Class, Href string
	Selected                 bool
}

func (k *Console) showQueue(w http.ResponseWriter, r *http.Request) {
	const title = "Alerts"
	at, v := k.Now(), k.view(r, "queue", title, nil)
	request, invalid := readQueueRequest(r.URL.Query(), readerName(r), at)
	hasFilters := request.hasFilters()
	if request.isPaged && invalid == nil {
		request = k.ofPage(r, request)
	}
	watched := make(chan string, 1)
	go func() { watched <- k.countMatches(r, defaultStatus+" "+query.Is(query.State, query.Watched)) }()
	counts, err := call(r.Context(), k, ask.CountWork, ask.None{})
	if err != nil {
		k.showError(w, r, "queue", title, cmp.Or(invalid, err))
		return
	}
	p := queuePage{
		At: at.Add(-newAlertMargin).UnixMicro(),
		Me: request.me, Query: request.terms.String(), Statuses: stateChoices(request),
		Owners: ownerChoices(request), Periods: timeChoices(request), Orders: orderChoices(request),
		ExportCSV: request.exportHref("csv"), ExportJSON: request.exportHref("json"), Columns: request.columns,
		IsByReceipt: request.sort == sortNewest, Hints: request.terms.Hints(), HidesSettled: request.hidesSettled,
		IsGrouped: request.group != "", Groupings: groupChoices(request), HasFilters: hasFilters,
	}
	if k.StyleGuide { // the demo sets it; a real site would share the sample alerts
		p.Base = k.Base
	}
	if r.FormValue("part") == "" { // the live part has no filters
		k.addOriginsAndFields(r, request, &p)
	}
	status := http.StatusOK
	if invalid != nil { // the page keeps the text, so that the reader can correct it
		status, v.Live = fault.Of(invalid).Code.HTTPStatus(), false
		p.Query, p.Invalid = r.URL.Query().Get("query"), invalidText(invalid)
	} else if err := k.addMatches(r, request, &p, v.MayWrite); err != nil {
		k.showError(w, r, "queue", title, err)
		return
	}
	for i, c := range counts.Items {
		if p.counted != nil { // one screen must not show two numbers for the same alerts
			counts.Items[i].Open, counts.Items[i].More = p.counted[c.Severity], false
		}
	}
	if critical := counts.Items[0]; critical.Open > 0 {
		v.Title = countText(critical) + " critical"
	}
	p.Work = workFigures(counts, <-watched, request, at)
	v.Data = p
	k.show(w, r, status, "queue", v)
}

// ofPage returns the request for the alerts for which a page stands, whatever their status is at this site. If there
// are none, the request stays as it is, so that the list shows who has taken them.
func (k *Console) ofPage(r *http.Request, request queueRequest) queueRequest {
	paged := request
	more, err := query.Parse(query.Is(query.Status, query.AnyStatus)+" "+query.Is(query.State, query.Unattended),
		k.Now(), request.me)
	if paged.terms = append(request.terms.Without(query.Status), more...); err != nil {
		return request
	}
	if k.countMatches(r, paged.text()) == "0" {
		return request
	}
	return paged
}

// countMatches returns the number of alerts that match a query, or "?" if it is not available.
func (k *Console) countMatches(r *http.Request, text string) string {
	page, err := call(r.Context(), k, ask.QueryAlerts,
		ask.QueryRequest{Query: text, Me: readerName(r), Limit: 1, Brief: true})
	if err != nil {
		return "?"
	}
	return atLeast(page.Total, page.More)
}

// invalidText returns the value and what is allowed for the first invalid field of an error.
func invalidText(err error) string {
	f := fault.Of(err)
	if len(f.Fields) == 0 {
		return f.Message
	}
	return "Instead of “" + f.Fields[0].Value + "”, " + f.Fields[0].Name + " needs " + f.Fields[0].Allowed + "."
}

// addMatches adds the matching alerts, their numbers and the links to further ones.
func (k *Console) addMatches(r *http.Request, request queueRequest, p *queuePage, mayWrite bool) error {
	ctx := r.Context()
	if request.Case != "" {
		c, err := call(ctx, k, ask.GetCase, ask.CaseID{ID: request.Case})
		if err != nil {
			return err
		}
		p.Case = &c
	}
	rows, page, err := k.readRows(ctx, request, mayWrite)
	if err != nil {
		return err
	}
	if request.isFirst && page.SearchedTo != nil {
		p.WaitHref = request.href(p.Query, "after", request.after.String(), "wait", "1")
		return nil
	}
	if len(request.terms) == 0 && request.after.IsZero() && !page.More {
		p.counted = page.Severities
	}
	var singles []federation.Alert
	for _, row := range rows {
		if row.Fold == nil {
			singles = append(singles, row.Alert)
		}
	}
	if p.Shown, err = k.stillShown(r, singles, mayWrite); err != nil {
		return err
	}
	for _, list := range [][]alertRow{rows, p.Shown} {
		if err := cmp.Or(k.markSettled(ctx, list), k.markWork(ctx, list)); err != nil {
			return err
		}
		for i := range list {
			if list[i].Columns = request.columns; p.IsByReceipt {
				list[i].Time = list[i].CreatedAt
			}
		}
	}
	k.markClosing(r, rows, p.Shown)
	if err := cmp.Or(k.markWatched(ctx, rows), k.markWatched(ctx, p.Shown)); err != nil {
		p.WatchedFailed = k.errorText(r, err)
	}
	if err := cmp.Or(k.markCases(ctx, rows), k.markCases(ctx, p.Shown)); err != nil {
		p.CasesFailed = k.errorText(r, err)
	}
	switch {
	case p.IsGrouped && len(rows) > 0:
		p.Groups = []queueGroup{{Rows: rows}}
	case request.sort != sortSeverity:
		p.Groups = groupByDay(rows, page.Next.IsZero() && request.after.IsZero())
	default:
		p.Groups = groupBySeverity(rows, page, request)
	}
	p.describe(page, request, mayWrite)
	if rule, ok := alertrule.Selected(request.terms, k.Site.ID); ok && p.ChangeHref != "" && !p.IsGrouped &&
		len(rows) > 0 {
		highest := slices.MaxFunc(rows, func(a, b alertRow) int { return a.Severity.Rank() - b.Severity.Rank() }).Severity
		p.MuteHref = muteHref(rule.Origin, rule.Sensor, alertrule.Shared{Field: query.Rule, Value: rule.Title}, highest)
	}
	return nil
}

// markSettled marks the rows of settled alerts. It asks the site, because an alert does not say whether it has notes.
func (k *Console) markSettled(ctx context.Context, rows []alertRow) error {
	candidates := map[string]*alertRow{}
	for i, row := range rows {
		if federation.WorkSettled.Matches(row.Alert) {
			candidates[row.ID] = &rows[i]
		}
	}
	for ids := range slices.Chunk(slices.Collect(maps.Keys(candidates)), pageSize) {
		settled, err := call(ctx, k, ask.QueryAlerts, ask.QueryRequest{
			Query: settledStatus + " id:" + strings.Join(ids, ","), Limit: pageSize, Brief: true, Uncounted: true,
		})
		if err != nil {
			return err
		}
		for _, a := range settled.Items {
			if row := candidates[a.ID]; row != nil {
				row.IsSettled = true
			}
		}
	}
	return nil
}

// markCases sets the case of each row whose alert is in one.
func (k *Console) markCases(ctx context.Context, rows []alertRow) error {
	for some := range slices.Chunk(rows, ask.MaxLimit) {
		found, err := call(ctx, k, ask.CaseOfAlerts, idsOfRows(some))
		if err != nil {
			return err
		}
		for i, row := range some {
			if c, ok := found.Cases[row.ID]; ok {
				some[i].Case = &c
			}
		}
	}
	return nil
}

// showPeople sends the names that a form suggests as owners.
func (k *Console) showPeople(w http.ResponseWriter, r *http.Request) {
	known, err := k.colleagues(r)
	var atPeers []string
	if ids := selectedIDs(r.URL.Query()); err == nil && len(ids) == 1 {
		atPeers, err = k.ownersAtPeers(r.Context(), ids[0])
	}
	if err != nil {
		k.showError(w, r, "queue", "People", err)
		return
	}
	k.write(w, r, http.StatusOK, "queue", "people", view{Data: append(known.Names, atPeers...)})
}

// describe sets the total and the links of a page.
func (p *queuePage) describe(page federation.QueryPage, r queueRequest, mayWrite bool) {
	p.IsOpenOnly, p.Hints = r.text() != p.Query, append(p.Hints, page.Hints...)
	p.IsCounting = page.Uncounted
	if p.Total = plural(page.Total, "alert"); page.More {
		p.Total = "At least " + p.Total
	}
	switch p.SearchedTo = page.SearchedTo; {
	case p.SearchedTo != nil:
		older := string(query.Received) + ":<=" + p.SearchedTo.UTC().Format(time.RFC3339Nano)
		p.OlderHref = r.href(p.Query + " " + older)
	case page.Indexing:
		p.Partial = "The site is indexing the alerts from before its upgrade. In these, it finds only equal values."
	case page.TooManyIndicators:
		p.Partial = "Too many indicators match, so only the newest were considered."
	}
	if !page.Next.IsZero() {
		p.NextHref = r.href(p.Query, "after", page.Next.String())
	}
	if !r.after.IsZero() {
		if p.FirstHref = r.href(p.Query); !p.IsGrouped {
			p.Total += " from here on"
		}
	} else if mayWrite && page.Total > 1 {
		p.ChangeHref = "/alerts/matching?" + url.Values{"query": {r.text()}}.Encode()
	}
	if terms := r.terms.Of(query.Word, query.Value, query.IOC, query.Asset, query.Technique); len(terms) == 1 &&
		len(terms[0].Questions) > 0 && !terms[0].Not {
		p.Searched = terms[0].Questions[0].Value
		if len(terms[0].Values) > 0 { // as it was typed, unless it has a wildcard
			p.Searched = terms[0].Values[0]
		}
	}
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
func countText(c federation.WorkCounts) string { return atLeast(c.Open, c.More) }

// workFigures returns the figures above the queue. The parameter watched is a number of alerts.
func workFigures(counts ask.WorkSummary, watched string, r queueRequest, now time.Time) []figure {
	var all federation.WorkCounts
	for _, c := range counts.Items {
		all.Open, all.More = all.Open+c.Open, all.More || c.More
	}
	columns := queueRequest{columns: r.columns, hidesSettled: true}
	of := func(severity federation.Severity, class string) figure {
		i := slices.IndexFunc(counts.Items, func(c federation.WorkCounts) bool { return c.Severity == severity })
		f := figure{Value: countText(counts.Items[i]), Name: string(severity), Class: class,
			Selected: r.selected(query.Severity) == string(severity)}
		f.Href = columns.href("", "severity", string(severity))
		if f.Selected { // a second click removes the filter
			f.Href = r.narrowed(query.Severity, "")
		}
		if counts.Items[i].Open == 0 {
			f.Class = ""
		}
		return f
	}
	figures := []figure{of(federation.Critical, "critical"), of(federation.High, "")}
	if oldest := counts.Items[0].Oldest; oldest != nil && counts.Items[0].Open > 0 {
		figures = append(figures, figure{
			Value: meshmap.Duration(max(now.Sub(*oldest), 0)) + plusIfLimited(counts.Items[0].Open), Name: "oldest critical",
			Href: "/alerts/" + url.PathEscape(counts.Items[0].OldestID),
		})
	}
	if r.selected(query.Status) == string(federation.WorkMuted) {
		figures = append(figures, figure{Name: "Mute rules", Href: "/policy"})
	}
	figures = append(figures, figure{Value: countText(all), Name: "to work on", Href: columns.href(""),
		Selected: len(r.terms) == 0})
	if watched != "0" {
		figures = append(figures, figure{Value: watched, Name: "with an indicator",
			Href: columns.href(query.Is(query.State, query.Watched)), Selected: r.selected(query.State) == query.Watched})
	}
	return figures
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
