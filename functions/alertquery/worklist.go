package alertquery

import (
	"context"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// workSearchTime limits the time for which one request examines alerts that do not match.
const workSearchTime = 250 * time.Millisecond

// work returns a page of the alerts on which analysts work. Conditions that the database cannot check, such as the
// owner, are checked here, alert by alert.
func (q query) work(ctx context.Context, r ask.WorkRequest) (ask.WorkPage, error) {
	if len(r.IDs) > 0 {
		return q.workOf(ctx, r.IDs, r.IDsAt)
	}
	limit := r.Limit
	if limit == 0 {
		limit = ask.DefaultLimit
	}
	found := ask.WorkPage{Items: []federation.Alert{}}
	for deadline := q.now().Add(workSearchTime); ; {
		page, err := q.nextWork(ctx, r)
		if err != nil {
			return found, err
		}
		for i, a := range page.Items {
			if !r.Matches(a) || !ownedBy(a, r.Owner) {
				continue
			}
			if found.Items = append(found.Items, a); len(found.Items) == limit {
				found.More = page.More || i+1 < len(page.Items)
				return found, fitWork(&found)
			}
		}
		found.More, found.SearchedTo, found.SearchedSeverity = page.More, page.SearchedTo, page.SearchedSeverity
		if !page.More {
			return found, fitWork(&found)
		}
		if found.SearchedTo.IsZero() {
			last := page.Items[len(page.Items)-1]
			found.SearchedTo, found.SearchedSeverity = federation.CursorOf(last), last.Severity
		}
		if !q.now().Before(deadline) {
			return found, fitWork(&found)
		}
		r.After, r.AfterSeverity = found.SearchedTo, found.SearchedSeverity
	}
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

// nextWork returns the next alerts that may match the request.
func (q query) nextWork(ctx context.Context, r ask.WorkRequest) (ask.WorkPage, error) {
	var next ask.WorkPage
	if r.Searches() {
		page, err := q.store.PageAlerts(ctx, r.AlertQuery())
		if err != nil {
			return next, err
		}
		next = ask.WorkPage{Items: page.Items, More: page.Older || !page.LookedTo.IsZero(), SearchedTo: page.LookedTo}
	} else {
		page, err := q.store.PageWork(ctx, r.WorkQuery)
		if err != nil {
			return next, err
		}
		next = page
	}
	return next, q.addOwnersAndResults(ctx, next.Items)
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

// ownedBy reports whether the owners of an alert match the owner of a [ask.WorkRequest].
func ownedBy(a federation.Alert, owner string) bool {
	switch owner {
	case "":
		return true
	case ask.OwnerNone:
		return len(a.Owners) == 0
	}
	return slices.ContainsFunc(a.Owners, func(o federation.Owner) bool { return o.Person == owner })
}
