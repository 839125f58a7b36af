package console

import (
	"net/http"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/internal/alert/assignment"
	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const (
	// myAlerts is the query for the open alerts of the reader.
	myAlerts = "owner:me " + defaultStatus
	// maxMyAlerts is the number of alerts on the page "My work". The queue shows the others.
	maxMyAlerts = 50
)

// myWorkPage contains everything that is assigned to the reader. If a part is not available, the others remain.
type myWorkPage struct {
	Me string // empty: the reader has not entered a name

	Alerts       []alertRow
	AlertsTotal  int
	HasMore      bool
	AlertsHref   string
	AlertsFailed string
	// SearchedTo is the time back to which the alerts were searched. It is nil if the search is complete.
	SearchedTo *time.Time
	// StillOpen are alerts that another site has assigned to the reader, and that are closed only here.
	StillOpen []federation.Alert
	// MoreStillOpen is set if StillOpen may lack older alerts.
	MoreStillOpen bool

	Offers      []handover // to this site: anybody may answer them
	Cases       []caseRow
	Tasks       []myTask
	CasesLeft   int // number of further cases that are assigned to the reader or have tasks of the reader
	CasesFailed string
}

// myTask is an open task with its case.
type myTask struct {
	federation.Task
	Case federation.Case
}

// showMyWork shows the open alerts, cases and tasks of the reader.
func (k *Console) showMyWork(w http.ResponseWriter, r *http.Request) {
	p := myWorkPage{Me: readerName(r), AlertsHref: queueRequest{}.href(myAlerts)}
	if p.Me != "" {
		if err := k.addMyAlerts(r, &p); err != nil {
			p.AlertsFailed = k.errorText(r, err)
		}
		if err := k.addMyCases(r, &p); err != nil {
			p.CasesFailed = k.errorText(r, err)
		}
	}
	k.show(w, r, http.StatusOK, "mywork", k.view(r, "mywork", "My work", p))
}

func (k *Console) addMyAlerts(r *http.Request, p *myWorkPage) error {
	found, err := k.readPage(r.Context(), ask.QueryRequest{
		Query: myAlerts, Me: p.Me, Sort: federation.HighestSeverityFirst, Limit: maxMyAlerts, Brief: true,
	}, true)
	p.Alerts, p.HasMore = rowsOf(found, queueRequest{}, k.Now(), false), !found.Next.IsZero()
	if p.AlertsTotal, p.SearchedTo = found.Total, found.SearchedTo; err != nil {
		return err
	}
	closed, err := call(r.Context(), k, ask.QueryAlerts, ask.QueryRequest{
		Query: query.Is(query.Owner, k.person(p.Me).String()) + " status:closed", Limit: maxMyAlerts, Brief: true,
		OpenOnlyAtOrigin: true,
	})
	p.MoreStillOpen = closed.More || !closed.Next.IsZero()
	p.StillOpen = slices.DeleteFunc(closed.Items, func(a federation.Alert) bool { return !assignment.IsOpenAtOrigin(a) })
	return err
}

func (k *Console) addMyCases(r *http.Request, p *myWorkPage) error {
	found, err := call(r.Context(), k, ask.Cases,
		ask.CaseQuery{Page: ask.Page{Limit: ask.MaxLimit}, Person: p.Me, OwnPerson: true})
	if err != nil {
		return err
	}
	p.CasesLeft = found.Total - len(found.Items)
	sites := k.siteBook(r)
	for _, row := range k.caseRows(found.Items, sites) {
		if k.isPerson(row.Assignee, p.Me) {
			p.Cases = append(p.Cases, row)
		}
		for _, t := range row.Tasks {
			if !t.Done && k.isPerson(t.Person, p.Me) {
				p.Tasks = append(p.Tasks, myTask{t, row.Case})
			}
		}
	}
	var offered casesPage
	err = k.addOffers(r, &offered, sites)
	p.Offers = offered.Offers
	return err
}
