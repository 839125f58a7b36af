package console

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const (
	// casePageSize is the number of cases on one page of the list.
	casePageSize = 50
	// closedOnFirstPage is the number of closed cases below the open ones.
	closedOnFirstPage = 3
	// offersTimeout limits the time that a page waits for the number of offered cases.
	offersTimeout = time.Second
)

// casesPage lists the cases in which this site participates.
type casesPage struct {
	Text              string
	Closed            bool // whether the page lists closed cases only
	Sites, Severities []choice
	IsFiltered        bool

	Offers             []handover // to this site
	Groups             []caseGroup
	First, Last, Total int // positions of the rows in the whole list, from 1
	FirstHref          string
	NextHref           string
}

// Heading returns the number of cases that are offered to this site, or the title of the list.
func (p casesPage) Heading() string {
	switch n := len(p.Offers); {
	case p.Closed:
		return "Closed cases"
	case n == 0:
		return "Cases"
	case n == 1:
		return "1 case is offered to this site"
	default:
		return count(n) + " cases are offered to this site"
	}
}

// Hints returns how the search was probably meant.
func (p casesPage) Hints() []string { return query.HintsOf(p.Text) }

type caseGroup struct {
	Name, Count, Href string
	Rows              []caseRow
}

type caseRow struct {
	federation.Case
	OwnerName string // empty: this site
	Others    []string
	Handover  *handover
}

func (k *Console) showCases(w http.ResponseWriter, r *http.Request) {
	const title = "Cases"
	if r.FormValue("part") == "offered" {
		k.write(w, r, http.StatusOK, "cases", "offers", view{Data: k.countOffers(r.Context())})
		return
	}
	p, err := k.listCases(r)
	if err != nil {
		k.showError(w, r, "cases", title, err)
		return
	}
	v := k.view(r, "cases", title, p)
	if len(p.Offers) > 0 {
		v.Title = plural(len(p.Offers), "case") + " offered"
	}
	k.show(w, r, http.StatusOK, "cases", v)
}

// countOffers returns the number of cases that are offered to this site. It is empty if there are none, or if the
// number is not available.
func (k *Console) countOffers(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, offersTimeout)
	defer cancel()
	offered, err := call(ctx, k, ask.Cases, ask.CaseQuery{Page: ask.Page{Limit: 1}, Status: ask.CasesOffered})
	if err != nil || offered.Total == 0 {
		return ""
	}
	return count(offered.Total)
}

func (k *Console) listCases(r *http.Request) (casesPage, error) {
	values := r.URL.Query()
	q := ask.CaseQuery{Page: ask.Page{Limit: casePageSize}, Text: strings.TrimSpace(values.Get("q")),
		Site: federation.SiteID(values.Get("site")), Severity: federation.Severity(values.Get("severity")),
		Status: cmp.Or(ask.CaseStatus(values.Get("status")), ask.CasesOpen)}
	p := casesPage{Text: q.Text, Closed: q.Status == ask.CasesClosed,
		IsFiltered: q.Text != "" || q.Site != "" || q.Severity != ""}
	if skip := values.Get("skip"); skip != "" {
		var err error
		if q.Skip, err = strconv.Atoi(skip); err != nil {
			return p, fault.New(fault.Invalid, "invalid skip %q: use a whole number", skip)
		}
	}
	if err := q.Validate(); err != nil {
		return p, err
	}
	sites := k.siteBook(r)
	p.Sites = []choice{{"", "All", q.Site == ""}}
	for _, id := range sites.peers() {
		p.Sites = append(p.Sites, choice{string(id), sites.name(id), id == q.Site})
	}
	p.Severities = []choice{{"", "All", q.Severity == ""}}
	for _, s := range federation.Severities() {
		p.Severities = append(p.Severities, choice{string(s), capitalise(string(s)), s == q.Severity})
	}
	if err := k.addOffers(r, &p, sites); err != nil {
		return p, err
	}
	found, err := call(r.Context(), k, ask.Cases, q)
	if err != nil {
		return p, err
	}
	p.First, p.Last, p.Total = q.Skip+1, q.Skip+len(found.Items), found.Total
	if q.Skip > 0 {
		p.FirstHref = casesHref(values, "", "")
	}
	if p.Last < p.Total && len(found.Items) > 0 {
		p.NextHref = casesHref(values, "skip", strconv.Itoa(p.Last))
	}
	if p.Closed {
		p.Groups = []caseGroup{{Rows: k.caseRows(found.Items, sites)}}
		return p, nil
	}
	p.Groups = k.groupCases(found.Items, p, sites)
	if q.Skip > 0 {
		return p, nil
	}
	q.Status, q.Limit = ask.CasesClosed, closedOnFirstPage
	closed, err := call(r.Context(), k, ask.Cases, q)
	if err != nil {
		return p, err
	}
	if closed.Total > 0 {
		g := caseGroup{Name: "Closed", Count: count(closed.Total), Rows: k.caseRows(closed.Items, sites)}
		if closed.Total > len(g.Rows) {
			g.Href = casesHref(values, "status", string(ask.CasesClosed))
		}
		p.Groups = append(p.Groups, g)
	}
	return p, nil
}

// casesHref returns the path of the list with the filters of the given parameters and one other parameter.
func casesHref(values url.Values, name, value string) string {
	next := url.Values{}
	for _, filter := range []string{"q", "site", "severity", "status"} {
		if v := values.Get(filter); v != "" {
			next.Set(filter, v)
		}
	}
	if name != "" {
		next.Set(name, value)
	}
	if len(next) == 0 {
		return "/cases"
	}
	return "/cases?" + next.Encode()
}

// addOffers adds the cases that are offered to this site. The filters do not apply to them.
func (k *Console) addOffers(r *http.Request, p *casesPage, sites siteBook) error {
	if p.Closed {
		return nil
	}
	q := ask.CaseQuery{Page: ask.Page{Limit: casePageSize}, Status: ask.CasesOffered}
	offered, err := call(r.Context(), k, ask.Cases, q)
	principal, _ := access.PrincipalOf(r.Context())
	for _, c := range offered.Items {
		if h := k.newHandover(c, sites, principal.May(access.AlertsWrite)); h != nil {
			p.Offers = append(p.Offers, *h)
		}
	}
	return err
}

// addCases adds the cases that contain the alert.
func (k *Console) addCases(r *http.Request, p *alertPage) {
	q := ask.CaseQuery{Page: ask.Page{Limit: maxCaseRows}, Status: ask.CasesAll, Alert: p.ID}
	found, err := call(r.Context(), k, ask.Cases, q)
	if p.Cases = found.Items; err != nil {
		p.CasesFailed = k.errorText(r, err)
	}
}

// groupCases divides open cases by owner. Those that are offered to this site have their place above the list.
func (k *Console) groupCases(cases []federation.Case, p casesPage, sites siteBook) (groups []caseGroup) {
	own, others := caseGroup{Name: "Owned by this site"}, caseGroup{Name: "Taking part"}
	for _, row := range k.caseRows(cases, sites) {
		switch {
		case row.OwnerName == "":
			own.Rows = append(own.Rows, row)
		case row.Handover == nil || row.Handover.To != k.Site.ID || row.Handover.State != federation.OfferOpen:
			others.Rows = append(others.Rows, row)
		}
	}
	for _, g := range []caseGroup{own, others} {
		if p.NextHref == "" && p.FirstHref == "" { // the page has all cases
			g.Count = count(len(g.Rows))
		}
		if len(g.Rows) > 0 {
			groups = append(groups, g)
		}
	}
	return groups
}

func (k *Console) caseRows(cases []federation.Case, sites siteBook) []caseRow {
	rows := make([]caseRow, len(cases))
	for i, c := range cases {
		rows[i] = caseRow{Case: c, Others: sites.others(c.Sites, c.Owner), Handover: k.newHandover(c, sites, false)}
		if c.Owner != k.Site.ID {
			rows[i].OwnerName = sites.name(c.Owner)
		}
	}
	return rows
}
