package alertquery

import (
	"context"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// report returns the report about a period.
func (q query) report(ctx context.Context, p federation.ReportPeriod) (federation.ShiftReport, error) {
	r, err := q.store.ShiftReport(ctx, q.bus.Site().ID, p)
	if err != nil {
		return r, err
	}
	var open []*federation.ReportAlert
	for i := range r.OpenAlerts {
		open = append(open, &r.OpenAlerts[i])
	}
	for i := range r.OpenRows {
		open = append(open, &r.OpenRows[i].Alert)
	}
	ids := make([]string, len(open))
	for i, a := range open {
		ids[i] = a.ID
	}
	alerts, err := q.store.BriefAlerts(ctx, ids, federation.Severities())
	if err != nil {
		return r, err
	}
	owners, err := q.store.OwnersOf(ctx, q.bus.Site().ID, alerts)
	for _, a := range open {
		for _, o := range owners[a.ID] {
			a.Owners = append(a.Owners, o.Person)
		}
	}
	return r, err
}
