package alertintake

import (
	"cmp"
	"context"
	"time"

	"github.com/auroramesh/auroramesh/internal/sharing/outbox"
	"github.com/auroramesh/auroramesh/internal/store/intake"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// update changes one alert.
func (i writer) update(ctx context.Context, u ask.AlertUpdate) (federation.Alert, error) {
	readAt := map[string]time.Time{}
	if u.ReadAt != nil {
		readAt[u.ID] = *u.ReadAt
		u.Patch.Seen = cmp.Or(u.Patch.Seen, &federation.Seen{Severity: federation.Critical}) // the caller has this version
	}
	results, err := i.change(ctx, intake.AlertChanges{IDs: []string{u.ID}, Patch: u.Patch}, readAt)
	if err != nil {
		return federation.Alert{}, err
	}
	return results[0].Alert, results[0].Err
}

// updateAll changes the status of several alerts. If it rejects the change of one, it still changes the others.
func (i writer) updateAll(ctx context.Context, u ask.AlertsUpdate) (ask.AlertsUpdated, error) {
	results, err := i.change(ctx, intake.AlertChanges{IDs: u.IDs, Patch: u.Patch(), Seen: u.Seen}, u.ReadAt)
	all := ask.AlertsUpdated{Items: make([]ask.AlertUpdated, len(results))}
	for n, r := range results {
		if all.Items[n].ID = u.IDs[n]; r.Err != nil {
			all.Items[n].Problem, all.Items[n].Worse = i.problem(ctx, r.Err).Message, r.Worse
		}
	}
	return all, err
}

// change applies a patch to alerts in one transaction. It rejects those that have changed since their time in readAt.
func (i writer) change(ctx context.Context, c intake.AlertChanges,
	readAt map[string]time.Time) ([]intake.ChangedAlert, error) {
	gates, err := i.store.Gates(ctx, i.bus.Site().ID, federation.Outbound, i.gate)
	if err != nil {
		return nil, err
	}
	patch := c.Patch
	patch.Reason, patch.Duplicate = patch.StatusReason(), false
	results, err := i.store.UpdateAlerts(ctx, intake.AlertChanges{
		Own: i.bus.Site().ID, IDs: c.IDs, Patch: patch, Seen: c.Seen, At: i.now(), WithEvents: true,
		Messages: func(before, after federation.Alert) ([]outboxdb.Outgoing, error) {
			if read, ok := readAt[before.ID]; ok && before.UpdatedAt.After(read) {
				return nil, fault.New(fault.Conflict,
					"the alert has changed since you opened it: look at it again before you change it")
			}
			if err := i.checkSize(after); err != nil || after.Version == before.Version { // the peers need no message
				return nil, err
			}
			return i.newOutboxMessages(gates, after, "")
		},
	})
	if err != nil {
		return nil, err
	}
	for _, r := range results {
		if r.IsChanged && r.Alert.Origin == nil {
			i.countDecisions(gates, r.Alert)
			if patch.Edits() && r.Alert.Withheld() { // cases can have copies
				i.bus.WakeSoon(ask.Erasures, "erasures")
			}
		}
	}
	outbox.Wake(ctx, i.bus, i.log)
	return results, nil
}
