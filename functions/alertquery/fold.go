package alertquery

import (
	"cmp"
	"context"
	"time"

	"github.com/auroramesh/auroramesh/functions/internal/queueview"
	"github.com/auroramesh/auroramesh/internal/alert/alertrule"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// watchedTime limits how long the queue waits for the indicators.
const watchedTime = 2 * time.Second

// folded returns a page of the queue with folds.
func (q query) folded(ctx context.Context, r ask.QueryRequest) (page alertrule.Page, err error) {
	s, err := q.selection(ctx, r.Query, r.Me)
	if err != nil {
		return page, err
	}
	if !alertrule.CanFold(s.Query) {
		r.Sort, r.Brief = federation.HighestSeverityFirst, true
		page.QueryPage, err = q.matching(ctx, r)
		return page, err
	}
	short, cancel := context.WithTimeout(ctx, watchedTime)
	defer cancel()
	if s, err = q.withWatched(short, s); err != nil {
		s.HasMoreWatched = true // the queue works on, and each fold says that the check has failed
	}
	if page, err = q.store.FoldAlerts(ctx, s, r.After, cmp.Or(r.Limit, federation.DefaultPageLimit)); err != nil {
		return page, err
	}
	room := maxResponse
	for id, f := range page.Folds {
		share := maxResponse / 2 / len(page.Folds)
		if f.Examples, err = fitBrief(f.Examples, share); err != nil {
			return page, err
		}
		page.Folds[id], room = f, room-share
	}
	for i, a := range page.Items {
		page.Items[i] = a.Brief()
	}
	if err := q.addOwnersAndResults(ctx, page.Items); err != nil {
		return page, err
	}
	fitting, err := fit(page.Items, room)
	if n := len(fitting); n > 0 && n < len(page.Items) {
		r.Limit = n // only the store knows the position of a fold
		return q.folded(ctx, r)
	}
	page.Items = fitting
	return page, err
}

func fitBrief(alerts []federation.Alert, room int) ([]federation.Alert, error) {
	for i, a := range alerts {
		alerts[i] = a.Brief()
	}
	return fit(alerts, room)
}

func (q query) grouped(ctx context.Context, r queueview.GroupRequest) (page alertrule.Groups, err error) {
	s, err := q.selectionOf(ctx, r.QueryRequest)
	if err != nil {
		return page, err
	}
	if page, err = q.store.GroupRows(ctx, s, r.By, r.After, cmp.Or(r.Limit, federation.DefaultPageLimit)); err != nil {
		return page, err
	}
	first := make([]federation.Alert, len(page.Rows))
	for i, f := range page.Rows {
		if page.Rows[i].Examples, err = fitBrief(f.Examples, maxResponse/2/len(page.Rows)); err != nil {
			return page, err
		}
		first[i] = page.Rows[i].Examples[0]
	}
	err = q.addOwnersAndResults(ctx, first)
	for i, a := range first {
		page.Rows[i].Examples[0] = a
	}
	return page, err
}

func (q query) workOn(ctx context.Context, of ask.AlertsByID) (map[string]alertrule.Work, error) {
	return q.store.WorkOn(ctx, q.bus.Site().ID, of.IDs)
}
