package listdb

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/querydb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// ListAlerts returns a page of the alerts that match f. If [federation.AlertFilter.IsCounted], it also returns the
// number of all matching alerts, and stops counting at [federation.MaxCountedAlerts].
func (s Tables) ListAlerts(ctx context.Context, f federation.AlertFilter) (federation.List[federation.Alert], error) {
	f.Page = f.WithDefaults()
	list := federation.List[federation.Alert]{Limit: f.Limit}
	if !f.Changed.IsZero() {
		of, err := s.selection(query.OfList(f))
		if err != nil {
			return list, err
		}
		return querydb.Changes(ctx, s.db, of, f)
	}
	r := querydb.PageRequest{Sort: f.Sort, After: f.After, Limit: f.Limit, WithRawLog: true}
	if f.IsCounted() {
		list.Skip, r.Skip, r.CountTo = f.Skip, f.Skip, s.db.SearchLimits.Counted
	}
	page, err := s.page(ctx, query.OfList(f), r)
	list.Items, list.Total, list.More, list.Next = page.Items, page.Total, page.More, page.Next.String()
	list.SearchedTo, list.Indexing, list.Hints = page.SearchedTo, page.Indexing, page.Hints
	if !f.IsCounted() {
		list.Total, list.More = len(list.Items), list.Next != "" || list.SearchedTo != nil
	} else if len(list.Items) < f.Limit {
		list.LookedTo = list.Next
	}
	return list, err
}

// PageWork returns a page of the alerts on which analysts work.
func (s Tables) PageWork(ctx context.Context, q federation.WorkQuery) (federation.WorkPage, error) {
	r := querydb.PageRequest{After: q.After, Limit: q.Limit}
	if q.BySeverity {
		r.Sort, r.After.Severity = federation.HighestSeverityFirst, q.AfterSeverity
	}
	page, err := s.page(ctx, query.OfWork(q), r)
	work := federation.WorkPage{Items: brief(page.Items), More: !page.Next.IsZero()}
	if page.SearchedTo != nil {
		work.SearchedTo, work.SearchedSeverity = federation.Cursor{At: page.Next.At, ID: page.Next.ID}, page.Next.Severity
	}
	return work, err
}

// ExportAlerts returns up to q.Limit complete alerts without their raw logs, newest first. The parameter until is the
// time before which the alerts were stored; zero: no limit. The result next is the position after which to continue,
// or zero at the end. It fails if some alerts could be missing, because a file cannot say that it is partial.
func (s Tables) ExportAlerts(ctx context.Context, q federation.WorkQuery,
	until time.Time) (alerts []federation.Alert, next federation.Cursor, err error) {
	f := query.OfWork(q)
	f.Until = until
	page, err := s.page(ctx, f, querydb.PageRequest{After: q.After, Limit: q.Limit})
	return page.Items, page.Next, cmp.Or(err, page.CheckExact())
}

// PageAlerts returns a page of the queue, newest alert first, and whether there are newer or older alerts.
func (s Tables) PageAlerts(ctx context.Context, q federation.AlertQuery) (federation.AlertPage, error) {
	r := querydb.PageRequest{After: q.After, Limit: q.Limit}
	if !q.Before.IsZero() {
		r.Sort, r.After = federation.OldestFirst, q.Before
	}
	found, err := s.page(ctx, query.OfList(federation.AlertFilter{
		Severity: q.Severity, Status: q.Status, TLP: q.TLP, Source: q.Source, Open: q.Open, Origin: q.Origin, Text: q.Text,
		Since: q.Since, Until: q.Until,
	}), r)
	page := federation.AlertPage{Items: brief(found.Items), Older: !found.Next.IsZero(), Newer: !r.After.IsZero()}
	if found.SearchedTo != nil {
		page.LookedTo = found.Next
	}
	if !q.Before.IsZero() {
		page.Older, page.Newer = page.Newer, page.Older
		slices.Reverse(page.Items)
	}
	if err == nil && q == (federation.AlertQuery{Limit: q.Limit}) {
		page.Attention, err = s.readAttention(ctx)
	}
	return page, err
}

// readAttention returns the alerts that changed after somebody had begun to work on them.
func (s Tables) readAttention(ctx context.Context) ([]federation.Alert, error) {
	var rows []alertdb.Row
	err := s.db.Reader.NewSelect().Model(&rows).ExcludeColumn("raw_log").Where("attention_at IS NOT NULL").
		OrderExpr("attention_at DESC").Limit(federation.MaxAttention).Scan(ctx)
	alerts := make([]federation.Alert, len(rows))
	for i, r := range rows {
		alerts[i] = r.Alert().Brief()
	}
	return alerts, sqldb.Failed("reading the alerts that need attention", err)
}

func brief(alerts []federation.Alert) []federation.Alert {
	for i, a := range alerts {
		alerts[i] = a.Brief()
	}
	return alerts
}
