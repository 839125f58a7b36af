// Package alertquery answers read requests about the alerts that are stored at this site: single alerts, pages, and
// campaigns (an IOC or a technique that occurs in alerts of several sites).
package alertquery

import (
	"context"
	"fmt"
	"time"

	"github.com/auroramesh/auroramesh/functions/internal/queueview"
	"github.com/auroramesh/auroramesh/internal/admin"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// maxResponse is the maximum total size of the alerts in one response, in bytes. It leaves room for the other fields,
// because a NATS message has at most 1 MiB.
const maxResponse = 900 << 10

// openCacheTime is the time for which the numbers of open alerts are cached. Many pages of the console show them.
const openCacheTime = time.Second

// New returns the alertquery function for the site to which bus is connected.
func New(st *store.Store, bus *function.Bus, now func() time.Time) function.Function {
	q := query{tablesOf(st, bus.Site().ID), bus, now, &campaignCache{entries: map[ask.CampaignQuery]cachedCampaigns{}}}
	return function.Function{
		Name:        "alertquery",
		Description: "Answers questions about the alert queue: one alert, a page, campaigns.",
		Triggers: []function.Trigger{
			function.Reply(ask.GetAlert, q.get),
			function.Reply(ask.GetAlerts, q.getSeveral),
			function.Reply(ask.ListAlerts, q.list),
			function.Reply(ask.PageAlerts, q.page),
			function.Reply(ask.Campaigns, q.campaigns),
			function.Reply(ask.Occurrences, q.occurrences),
			function.Reply(ask.AlertAssets, q.assets),
			function.Reply(ask.OpenAlerts, q.open, function.CacheFor(openCacheTime), function.Parallel(1)),
			function.Reply(ask.PageWork, q.work),
			function.Reply(ask.CountWork, q.countWork, function.CacheFor(openCacheTime), function.Parallel(1)),
			function.Reply(ask.CaseOfAlerts, q.caseOfAlerts),
			function.Reply(ask.People, q.people),
			function.Reply(ask.ExportAlerts, q.export),
			function.Reply(ask.ShiftReport, q.report),
			function.Reply(ask.QueryAlerts, q.matching),
			function.Reply(queueview.NextBatch, q.nextBatch, function.Parallel(2)),
			function.Reply(queueview.Folded, q.folded),
			function.Reply(queueview.Grouped, q.grouped, function.Parallel(2)),
			function.Reply(queueview.WorkOn, q.workOn),
			function.Reply(ask.GroupAlerts, q.groups),
			function.Reply(ask.AlertSources, q.sources),
			function.Reply(admin.KnownSensors, q.sensors, function.Parallel(1)),
			function.Reply(ask.RelatedAlerts, q.related),
			function.Reply(ask.AlertResults, q.results),
			function.Reply(ask.ResultColumns, q.resultColumns),
		},
		Checks: []function.Check{{Part: "database", Run: st.Ready}},
	}
}

type query struct {
	store tables
	bus   *function.Bus
	now   func() time.Time
	cache *campaignCache
}

func (q query) get(ctx context.Context, a ask.AlertID) (federation.Alert, error) {
	alert, err := q.store.Alert(ctx, a.ID)
	if err != nil {
		return alert, err
	}
	alerts := []federation.Alert{alert}
	err = q.addOwnersAndResults(ctx, alerts)
	return alerts[0], err
}

func (q query) open(ctx context.Context, _ ask.None) (federation.OpenAlertsList, error) {
	return q.store.OpenAlerts(ctx, q.bus.Site().ID)
}

func (q query) occurrences(ctx context.Context, a ask.AlertID) (ask.List[federation.Occurrence], error) {
	return q.store.Occurrences(ctx, a.ID)
}

func (q query) assets(ctx context.Context, of ask.AssetsQuery) (ask.List[federation.AffectedAsset], error) {
	return q.store.AlertAssets(ctx, of.ID, of.Page)
}

// getSeveral returns the requested alerts in order. If they do not fit into one response, it omits the last ones.
func (q query) getSeveral(ctx context.Context, request ask.AlertsByID) (ask.AlertsFound, error) {
	alerts, err := q.store.AlertsOf(ctx, request.IDs)
	if err != nil {
		return ask.AlertsFound{}, err
	}
	var found ask.AlertsFound
	size := 0
	for _, id := range request.IDs {
		if a, ok := alerts[id]; ok {
			n, err := encodedSize(a)
			if err != nil {
				return found, err
			}
			if size += n; size > maxResponse && len(found.Items) > 0 {
				break
			}
			found.Items = append(found.Items, a)
		}
		found.Looked++
	}
	return found, q.store.AddResults(ctx, found.Items)
}

func (q query) list(ctx context.Context, f ask.AlertFilter) (ask.List[federation.Alert], error) {
	page, err := q.store.ListAlerts(ctx, f)
	if err != nil {
		return page, err
	}
	if err := q.addOwnersAndResults(ctx, page.Items); err != nil {
		return page, err
	}
	if len(f.Fields) > 0 { // so that fields that nobody reads do not shorten the page
		for i, a := range page.Items {
			page.Items[i] = a.Only(append(f.Fields, "id", "severity", "created_at", "updated_at",
				"last_seen_at")...) // the position needs these
		}
	}
	fitting, err := fit(page.Items, maxResponse)
	if n := len(fitting); n < len(page.Items) {
		page.LookedTo, page.Next = "", f.Position(fitting[n-1]).String()
	}
	page.Items = fitting
	return page, err
}

// page returns one page of the alert queue for the console. If its alerts do not fit into one response, it omits the
// oldest ones.
func (q query) page(ctx context.Context, request ask.AlertQuery) (ask.AlertPage, error) {
	page, err := q.store.PageAlerts(ctx, request)
	if err != nil {
		return page, err
	}
	for _, alerts := range [][]federation.Alert{page.Items, page.Attention} {
		if err := q.addOwnersAndResults(ctx, alerts); err != nil {
			return page, err
		}
	}
	if page.Attention, err = fit(page.Attention, maxResponse/4); err != nil {
		return page, err
	}
	fitting, err := fit(page.Items, maxResponse*3/4)
	if len(fitting) < len(page.Items) {
		page.Older = true
		if request.Before.IsZero() {
			page.LookedTo = federation.Cursor{} // the next page starts after the last alert of this one
		}
	}
	page.Items = fitting
	return page, err
}

// fit reduces alerts to a total size of limit bytes as JSON. If necessary, it first removes raw logs and the ends of
// long descriptions, then the last IOCs and assets of the largest alerts, and finally whole alerts from the end of the
// list. The first alert always remains. Clients can get a complete alert by its ID.
func fit(alerts []federation.Alert, limit int) ([]federation.Alert, error) {
	estimate := 0
	for _, a := range alerts {
		estimate += a.Size()
	}
	if estimate <= limit/6 { // JSON needs at most six bytes for one byte of text
		return alerts, nil
	}
	share := limit / max(len(alerts), 1)
	for _, shorten := range []func(federation.Alert) (federation.Alert, error){
		func(a federation.Alert) (federation.Alert, error) { return a, nil },
		func(a federation.Alert) (federation.Alert, error) { return a.Brief(), nil },
		func(a federation.Alert) (federation.Alert, error) { return withoutLastItems(a, share) },
	} {
		size := 0
		for i, a := range alerts {
			var err error
			if alerts[i], err = shorten(a); err != nil {
				return nil, err
			}
			n, err := encodedSize(alerts[i])
			if err != nil {
				return nil, err
			}
			size += n
		}
		if size <= limit {
			return alerts, nil
		}
	}
	size := 0
	for i, a := range alerts {
		n, err := encodedSize(a)
		if err != nil {
			return nil, err
		}
		if size += n; size > limit && i > 0 {
			return alerts[:i], nil
		}
	}
	return alerts, nil
}

// withoutLastItems removes the last IOCs and assets of an alert until the alert has at most limit bytes as JSON, or
// until none are left. The results of own functions do not count, so that they do not displace the alert's own values.
func withoutLastItems(a federation.Alert, limit int) (federation.Alert, error) {
	for {
		plain := a
		plain.Fields, plain.Verdicts = nil, nil
		n, err := encodedSize(plain)
		if err != nil || n <= limit || len(a.IOCs) == 0 && len(a.AffectedAssets) == 0 {
			return a, err
		}
		a.IOCs, a.AffectedAssets = a.IOCs[:len(a.IOCs)/2], a.AffectedAssets[:len(a.AffectedAssets)/2]
	}
}

// encodedSize returns the size of an alert as an element of a JSON array, including the comma.
func encodedSize(a federation.Alert) (int, error) {
	data, err := federation.Marshal(a)
	if err != nil {
		return 0, fmt.Errorf("encoding the alert %s: %w", a.ID, err)
	}
	return len(data) + 1, nil
}
