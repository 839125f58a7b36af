package alertquery

import (
	"context"
	"fmt"
	"time"

	"github.com/auroramesh/auroramesh/functions/internal/queueview"
	"github.com/auroramesh/auroramesh/internal/alert/match"
	grammar "github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/alert/sensorname"
	"github.com/auroramesh/auroramesh/internal/store/querydb"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// queryTime is the time after which a query that no index answers begins no further part of the queue.
const queryTime = 1700 * time.Millisecond

// selection reads the text of a query.
func (q query) selection(ctx context.Context, text, me string) (s querydb.Selection, err error) {
	s = querydb.Selection{Own: q.bus.Site().ID, Time: queryTime}
	if s.Query, err = grammar.Parse(text, q.now(), me); err != nil || !s.Query.Mentions(grammar.State, grammar.Watched) {
		return s, err
	}
	return q.withWatched(ctx, s)
}

// selectionOf is [query.selection] for the request of a page.
func (q query) selectionOf(ctx context.Context, r ask.QueryRequest) (querydb.Selection, error) {
	s, err := q.selection(ctx, r.Query, r.Me)
	if s.OpenOnlyAtOrigin = r.OpenOnlyAtOrigin; r.Within > 0 {
		s.Time = min(s.Time, r.Within)
	}
	return s, err
}

// withWatched adds the indicators that match any alert to a selection.
func (q query) withWatched(ctx context.Context, s querydb.Selection) (querydb.Selection, error) {
	matched, err := function.Ask(ctx, q.bus, s.Own, ask.MatchedIndicators, ask.None{})
	if err != nil {
		return s, fmt.Errorf("reading the indicators for is:watched: %w", err)
	}
	for _, i := range matched.Items {
		s.Watched = append(s.Watched, match.Indicator(i.Type, i.Value))
	}
	s.HasMoreWatched = matched.More
	return s, nil
}

// matching returns a page of the alerts that match a query.
func (q query) matching(ctx context.Context, r ask.QueryRequest) (federation.QueryPage, error) {
	s, err := q.selectionOf(ctx, r)
	if err != nil {
		return federation.QueryPage{}, err
	}
	page, err := q.store.QueryAlerts(ctx, s, querydb.PageRequest{
		Sort: r.Sort, After: r.After, Limit: r.Limit, Uncounted: r.Uncounted, Quick: r.Quick, WithRawLog: !r.Brief,
	})
	if err != nil {
		return page, err
	}
	if r.Brief {
		for i, a := range page.Items {
			page.Items[i] = a.Brief()
		}
	}
	if err := q.addOwnersAndResults(ctx, page.Items); err != nil {
		return page, err
	}
	fitting, err := fit(page.Items, maxResponse)
	if n := len(fitting); n > 0 && n < len(page.Items) {
		page.Next = federation.AlertFilter{Sort: r.Sort}.Position(fitting[n-1])
	}
	page.Items = fitting
	return page, err
}

func (q query) nextBatch(ctx context.Context, r ask.QueryRequest) (queueview.Batch, error) {
	s, err := q.selection(ctx, r.Query, r.Me)
	if err != nil {
		return queueview.Batch{}, err
	}
	page, err := q.store.QueryAlerts(ctx, s, querydb.PageRequest{
		Sort: federation.OldestFirst, After: r.After, Limit: queueview.BatchSize, Uncounted: true, OnlyState: true,
	})
	if err != nil {
		return queueview.Batch{}, err
	}
	return queueview.BatchOf(page)
}

func (q query) groups(ctx context.Context, r ask.GroupRequest) (federation.AlertGroups, error) {
	s, err := q.selection(ctx, r.Query, r.Me)
	if err != nil {
		return federation.AlertGroups{}, err
	}
	return q.store.GroupAlerts(ctx, s, grammar.Field(r.By), r.Limit)
}

func (q query) sources(ctx context.Context, _ ask.None) (ask.List[string], error) {
	all, err := q.store.AlertSources(ctx)
	return ask.List[string]{Items: all, Total: len(all)}, err
}

func (q query) sensors(ctx context.Context, _ ask.None) (sensorname.Known, error) {
	return q.store.KnownSensors(ctx)
}

func (q query) related(ctx context.Context, a ask.AlertID) (federation.Related, error) {
	return q.store.RelatedAlerts(ctx, q.bus.Site().ID, a.ID)
}
