package invoke

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/auroramesh/auroramesh/internal/recovery"
	"github.com/auroramesh/auroramesh/internal/store/functiondb"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// job is a call with the event that its function gets now.
type job struct {
	call  functiondb.Call
	event federation.FunctionEvent
	// withheld is the reason why the function does not get the event, or empty.
	withheld string
}

// prepare reads the alerts and cases of calls, and decides what the function sees. Each event passes this decision.
func (v invoker) prepare(ctx context.Context, f functiondb.Function, calls []functiondb.Call) ([]job, error) {
	alerts, err := v.alertsOf(ctx, calls)
	if err != nil {
		return nil, err
	}
	last, err := v.recovery.Last(ctx)
	if err != nil {
		return nil, err
	}
	audience := f.Audience()
	jobs := make([]job, len(calls))
	for i, c := range calls {
		e := c.Event
		e.ID, e.Site, e.Attempt = c.ID, v.site, c.Failures+1
		happened := e.Time
		if e.Type == federation.EventAlertCreated && !e.Replay {
			happened = recovery.FirstKnown(alerts[c.AlertID])
		}
		e.Recovered = recovery.MayRepeat(last, happened, v.now())
		var withheld string
		switch a, isStored := alerts[c.AlertID]; {
		case c.AlertID != "" && (!isStored || a.Erased == federation.EraseAlert):
			withheld = "the alert was deleted"
		case c.AlertID != "":
			seen, d := audience.See(a)
			if e.Alert, e.TLP = &seen, a.TLP.OrDefault(); !d.Admitted {
				withheld = "the alert was retracted" // or has a strict label, which is named below
			}
		case c.CaseID != "":
			if e.Case, err = v.caseOf(ctx, c.CaseID); fault.Is(err, fault.NotFound) {
				withheld = "the case was deleted"
			} else if err != nil {
				return nil, err
			}
			e.TLP = e.Case.TLP.OrDefault()
		case e.Sighting != nil:
			s := *e.Sighting
			if s.TLP, err = v.store.sightings.Label(ctx, v.site, s); err != nil {
				return nil, err
			}
			e.Sighting, e.TLP = &s, s.TLP
		case e.Type == federation.EventSchedule:
			e.Cursor = f.Cursor
		}
		if e.TLP != "" && !audience.SeesLabel(e.TLP) {
			withheld = fmt.Sprintf("the label is %s, but the function %s sees only labels up to %s (--max-tlp)", e.TLP,
				f.Name, f.MaxTLP)
		}
		if jobs[i] = (job{call: c, withheld: withheld}); withheld == "" {
			jobs[i].event = e
		}
	}
	return jobs, nil
}

// alertsOf returns the alerts of calls by ID, as the API returns them.
func (v invoker) alertsOf(ctx context.Context, calls []functiondb.Call) (map[string]federation.Alert, error) {
	var ids []string
	for _, c := range calls {
		if c.AlertID != "" {
			ids = append(ids, c.AlertID)
		}
	}
	if len(ids) == 0 {
		return map[string]federation.Alert{}, nil
	}
	byID, err := v.store.AlertsOf(ctx, ids)
	if err != nil {
		return nil, err
	}
	alerts := slices.Collect(maps.Values(byID))
	owners, err := v.store.OwnersOf(ctx, v.site, alerts)
	if err != nil {
		return nil, err
	}
	if err := v.store.AddResults(ctx, alerts); err != nil {
		return nil, err
	}
	for _, a := range alerts {
		a.Owners = owners[a.ID]
		byID[a.ID] = a
	}
	return byID, nil
}

// caseOf returns a case without the copies of its alerts, whose labels may have become stricter since they were made.
func (v invoker) caseOf(ctx context.Context, id string) (*federation.Case, error) {
	c, err := v.store.Case(ctx, id)
	for i := range c.Alerts {
		c.Alerts[i].Copy = nil
	}
	for i := range c.RemovedAlerts {
		c.RemovedAlerts[i].Copy = nil
	}
	return &c, err
}
