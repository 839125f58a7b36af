package console

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/functions/gateway/internal/audittrail"
	"github.com/auroramesh/auroramesh/internal/alert/listsearch"
	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/alert/valuelist"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// listValueTimeout limits the search for one value of a list. It includes the wait behind the searches of other people.
const listValueTimeout = 30 * time.Second

// listResult is the result of a search for several values.
type listResult struct {
	valuelist.List
	Rows                  []listRow
	Seen, Unknown, Absent int // numbers of values
	HostOnly              int // number of URLs of which only the host was seen
	Gaps                  []listGap
	At                    time.Time
}

// listRow is the result for one value.
type listRow struct {
	listsearch.Result
	Kind, Href string
	Sites      []listSite // that have seen the value
	UnknownAt  []string   // names of sites
	Last       time.Time
	HostRow    *listRow
}

// listSite is a site that has seen a value.
type listSite struct {
	answerRow
	Unshared  int
	QueueHref string
}

// listGap says why the answer of a site is incomplete for some values.
type listGap struct {
	Name, Text string
	Values     int
}

// streamSearch searches all sites for a list, which may be too long for an address. The response has a line such as
// "3/40" for each finished value, and then the result as HTML. If the text is no list, the response is empty.
func (k *Console) streamSearch(w http.ResponseWriter, r *http.Request) {
	p, err := readSearch(r.PostForm)
	if err != nil {
		k.showError(w, r, "search", "Search", err)
		return
	}
	list := valuelist.Read(r.PostForm.Get("value"))
	if list.IsSingle() {
		w.WriteHeader(http.StatusNoContent)
		return
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Header().Set("X-Accel-Buffering", "no")
	response := http.NewResponseController(w)
	progress := func(done int) {
		// If the client is gone, the context of the request ends the search.
		_ = response.SetWriteDeadline(time.Now().Add(2 * listValueTimeout))
		fmt.Fprintf(w, "%d/%d\n", done, len(list.Values)) //nolint:gosec // two numbers in plain text
		_ = response.Flush()
	}
	progress(0)
	k.searchList(r, &p, list, progress)
	if err := k.pages["search"]().ExecuteTemplate(w, "list", p); err != nil && r.Context().Err() == nil {
		k.OnInternalError(r.Context(), err)
	}
}

// searchList adds the result for a list to the page.
func (k *Console) searchList(r *http.Request, p *searchPage, list valuelist.List, progress func(done int)) {
	q := k.searchQuery(r, *p)
	if p.All {
		q.Site = ask.AllSites
	}
	find := func(ctx context.Context, q ask.SearchQuery) (ask.SearchResult, error) {
		q.From = audittrail.AddressOf(ctx)
		return callFor(ctx, k, listValueTimeout, ask.FindValue, q)
	}
	p.List = &listResult{List: list, At: k.Now()}
	results, err := listsearch.Run(r.Context(), list, q, find, progress)
	if err != nil {
		if r.Context().Err() == nil {
			p.Failed = k.errorText(r, err)
		}
		return
	}
	names := k.siteNames(r)
	for _, result := range results {
		p.List.add(k.newListRow(*p, result, names))
	}
}

// newListRow returns the row of a result, and adds its gaps to the list.
func (k *Console) newListRow(p searchPage, result listsearch.Result, names map[federation.SiteID]string) listRow {
	p.Value = result.Value
	l, row := p.List, listRow{Result: result, Kind: kindName(result.SearchTerm), Href: p.href()}
	if p.All {
		row.Href = p.href("sites", "all")
	}
	for _, f := range result.Seen() {
		site := listSite{answerRow: k.newAnswer(f, names, p.Period)}
		origin := string(f.Site)
		if site.Local {
			origin = ask.OriginLocal
		}
		if site.QueueHref = p.originHref(origin); f.NotShared != nil {
			site.Unshared = *f.NotShared
		}
		if f.Last != nil && f.Last.After(row.Last) {
			row.Last = *f.Last
		}
		if f.State != federation.SearchComplete {
			l.addGap(site.answerRow)
		}
		row.Sites = append(row.Sites, site)
	}
	for _, f := range result.Unknown() {
		answer := k.newAnswer(f, names, p.Period)
		if f.State == federation.SearchComplete && !f.ExcludesSensors {
			answer.Text = "Shares no such alert. It does not count unshared ones for a network larger than /24 or a " +
				"public suffix, or if it has switched this off"
		}
		l.addGap(answer)
		row.UnknownAt = append(row.UnknownAt, answer.Name)
	}
	if result.Host != nil {
		p.List = &listResult{} // the gaps count only the values of the list
		host := k.newListRow(p, *result.Host, names)
		row.HostRow, row.Last = &host, host.Last
	}
	return row
}

func (l *listResult) add(row listRow) {
	switch l.Rows = append(l.Rows, row); {
	case len(row.Sites) > 0:
		l.Seen++
	case row.HostRow != nil:
		l.HostOnly++
	case row.IsAbsent():
		l.Absent++
	default:
		l.Unknown++
	}
}

func (l *listResult) addGap(a answerRow) {
	i := slices.IndexFunc(l.Gaps, func(g listGap) bool { return g.Name == a.Name && g.Text == a.Text })
	if i < 0 {
		i, l.Gaps = len(l.Gaps), append(l.Gaps, listGap{Name: a.Name, Text: a.Text})
	}
	l.Gaps[i].Values++
}

// originHref returns the path of the queue with the alerts of one origin that the search finds.
func (p searchPage) originHref(origin string) string {
	text := query.Is(query.Value, p.Value)
	if p.Exact() {
		text = query.Equals(query.Value, p.Value)
	}
	if text += " " + query.Is(query.Origin, origin); p.Period.value != "" {
		text += " seen:>" + p.Period.value
	}
	return "/alerts?" + url.Values{"query": {text}}.Encode()
}
