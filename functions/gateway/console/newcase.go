package console

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"uuid"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// newCasePage is the page that opens a case, or adds the selected alerts to an open one.
type newCasePage struct {
	ID     string // of the new case, so that a repeated request opens no second one
	Back   string
	Fields []formField
	Peers  []option // sites that can be invited
	Alerts []alertRow
	Cases  []caseRow // open cases to which the alerts can be added
	Failed string
	// Strictest is the strictest label of the alerts. A case needs at least this label.
	Strictest federation.TLP
	// Follows is the case that the new one continues, or nil.
	Follows *federation.Case
}

// IsLocal reports whether one of the alerts must not leave this site, so that the case cannot either.
func (p newCasePage) IsLocal() bool { return !p.Strictest.OrDefault().Shareable() }

// TakesAlerts reports whether the case will assign alerts to the reader: see [Console.takeAlertsOfPeers].
func (p newCasePage) TakesAlerts() bool {
	return slices.ContainsFunc(p.Alerts, alertRow.IsPagedElsewhere)
}

// maxOpenCases is the number of open cases to which the page offers to add alerts.
const maxOpenCases = 20

func (k *Console) showNewCase(w http.ResponseWriter, r *http.Request) {
	p, err := k.readNewCase(r, r.URL.Query())
	if err != nil {
		k.showError(w, r, "newcase", "Open a case", err)
		return
	}
	k.renderNewCase(w, r, http.StatusOK, p)
}

func (k *Console) renderNewCase(w http.ResponseWriter, r *http.Request, status int, p newCasePage) {
	title := "Open a case"
	if len(p.Alerts) > 0 {
		title = "Add " + plural(len(p.Alerts), "alert") + " to a case"
	}
	k.showStatic(w, r, status, "newcase", title, p)
}

// readNewCase returns the page with the values that the person has entered. At first, the alerts fill the form.
func (k *Console) readNewCase(r *http.Request, values url.Values) (newCasePage, error) {
	p := newCasePage{ID: cmp.Or(values.Get("case"), uuid.New().String()), Back: "/cases"}
	if values.Get("back") != "" {
		p.Back = backPath(values.Get("back"))
	}
	sites := k.siteBook(r)
	severity, label, title := federation.Medium, federation.TLPAmber, ""
	var err error
	if p.Alerts, err = k.selectedAlerts(r, values); err != nil {
		return p, err
	}
	if id := values.Get("follows"); id != "" {
		c, err := call(r.Context(), k, ask.GetCase, ask.CaseID{ID: id})
		if err != nil {
			return p, err
		}
		p.Follows, title, severity, label = &c, c.Title, c.Severity, c.TLP
	}
	if len(p.Alerts) > 0 {
		first := slices.MaxFunc(p.Alerts, func(a, b alertRow) int { return a.Severity.Rank() - b.Severity.Rank() })
		severity, title, label = first.Severity, caseTitle(first, p.Alerts), first.TLP.OrDefault()
		for _, a := range p.Alerts {
			if tlp := a.TLP.OrDefault(); tlp.Stricter(label) {
				label = tlp
			}
		}
		open, err := call(r.Context(), k, ask.Cases, ask.CaseQuery{Page: ask.Page{Limit: maxOpenCases}})
		if err != nil {
			return p, err
		}
		p.Cases, p.Strictest = k.caseRows(open.Items, sites), label
	}
	labels := formField{Name: "tlp", Label: "Label", Hint: "It cannot be changed later."}
	label = federation.TLP(entered(values, "tlp", string(label)))
	for _, l := range federation.TLPs() {
		name := l.Mark()
		if !l.Shareable() {
			name += ", this site only"
		}
		labels.Options = append(labels.Options, option{choice{string(l), name, l == label}, p.Strictest.Stricter(l)})
	}
	p.Fields = []formField{
		titleField(entered(values, "title", title)),
		severityField(federation.Severity(entered(values, "severity", string(severity)))), labels,
	}
	if p.IsLocal() {
		return p, nil
	}
	for _, id := range sites.peers() {
		o := option{choice: choice{string(id), sites.name(id), slices.Contains(values["site"], string(id))}}
		p.Peers = append(p.Peers, o)
	}
	return p, nil
}

// openCase opens the case that the form describes. If that fails, it shows the form again with everything that the
// person has entered.
func (k *Console) openCase(w http.ResponseWriter, r *http.Request) {
	const title = "Open a case"
	ids := selectedIDs(r.PostForm)
	first := min(len(ids), ask.MaxCaseAlerts)
	n := ask.NewCase{ID: r.PostForm.Get("case"), Title: r.PostForm.Get("title"), Alerts: ids[:first],
		Follows:  r.PostForm.Get("follows"),
		Severity: federation.Severity(r.PostForm.Get("severity")), TLP: federation.TLP(r.PostForm.Get("tlp"))}
	for _, site := range r.PostForm["site"] {
		n.Sites = append(n.Sites, federation.SiteID(site))
	}
	rows, err := k.selectedAlerts(r, r.PostForm)
	var opened federation.Case
	if err == nil {
		opened, err = callValid(r.Context(), k, ask.OpenCase, n)
	}
	if err == nil {
		err = k.addAlerts(r.Context(), opened.ID, ids[first:])
	}
	if err == nil {
		err = k.takeAlertsOfPeers(r, rows)
	}
	if err == nil {
		http.Redirect(w, r, casePath(opened.ID, "opened"), http.StatusSeeOther)
		return
	}
	p, pageErr := k.readNewCase(r, r.PostForm)
	if pageErr != nil {
		k.showError(w, r, "newcase", title, err)
		return
	}
	p.Failed = k.explain(r, p.Fields, err)
	k.renderNewCase(w, r, fault.Of(err).Code.HTTPStatus(), p)
}
