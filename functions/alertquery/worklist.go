package alertquery

import (
	"context"

	grammar "github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// work returns a page of the alerts on which analysts work.
func (q query) work(ctx context.Context, r ask.WorkRequest) (page ask.WorkPage, err error) {
	if len(r.IDs) > 0 {
		return q.workOf(ctx, r.IDs, r.IDsAt)
	}
	of, err := q.selection(ctx, grammar.Filter{Text: r.Text, Owner: r.Owner}.String(), grammar.Me)
	if err != nil {
		return page, err
	}
	r.BySeverity = r.BySeverity && !r.Searches()
	if page, err = q.store.ListsOf(of).PageWork(ctx, r.WorkQuery); err != nil {
		return page, err
	}
	if err := q.addOwnersAndResults(ctx, page.Items); err != nil {
		return page, err
	}
	err = fitWork(&page)
	return page, err
}

// workOf returns the alerts with the given IDs, without those that do not exist. The IDs are those at the peer that
// raised the alerts, or at this site if peer is empty.
func (q query) workOf(ctx context.Context, ids []string, peer federation.SiteID) (ask.WorkPage, error) {
	page := ask.WorkPage{Items: make([]federation.Alert, 0, len(ids))}
	if peer != "" {
		received, err := q.store.AlertsByOrigin(ctx, peer, ids)
		if err != nil {
			return page, err
		}
		for _, a := range received {
			page.Items = append(page.Items, a.Brief())
		}
	} else {
		alerts, err := q.store.AlertsOf(ctx, ids)
		if err != nil {
			return page, err
		}
		for _, id := range ids {
			if a, ok := alerts[id]; ok {
				page.Items = append(page.Items, a.Brief())
			}
		}
	}
	if err := q.addOwnersAndResults(ctx, page.Items); err != nil {
		return page, err
	}
	return page, fitWork(&page)
}

// fitWork shortens the alerts of a page so that they fit into one response.
func fitWork(page *ask.WorkPage) error {
	fitting, err := fit(page.Items, maxResponse)
	if len(fitting) < len(page.Items) {
		page.More, page.SearchedTo = true, federation.Cursor{} // the next page starts after the last alert of this one
	}
	page.Items = fitting
	return err
}

func (q query) countWork(ctx context.Context, _ ask.None) (ask.WorkSummary, error) {
	return q.store.CountWork(ctx)
}

func (q query) caseOfAlerts(ctx context.Context, of ask.AlertsByID) (ask.CaseByAlert, error) {
	cases, err := q.store.CaseOfAlerts(ctx, q.bus.Site().ID, of.IDs)
	return ask.CaseByAlert{Cases: cases}, err
}

func (q query) people(ctx context.Context, _ ask.None) (ask.List[string], error) {
	all, err := q.store.People(ctx, q.bus.Site().ID)
	return ask.List[string]{Items: all, Total: len(all)}, err
}
