package alertintake

import (
	"context"
	"slices"

	"github.com/auroramesh/auroramesh/internal/store/intake"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// relabel handles the requests that repeat an event with a label that forbids sharing. The stored alert of the event
// gets this label, so that the peers retract their copies. So does an earlier record of the event in the same batch.
// The slices records and requests have the same order.
func (i writer) relabel(ctx context.Context, requests []ask.RaiseRequest, records []intake.NewRecord) error {
	restricted := map[string]federation.Record{} // by the IDs that their events have with a label that permits sharing
	var ids []string
	for n, r := range records {
		if r.Record.ID == "" || r.Record.TLP.OrDefault().Shareable() {
			continue
		}
		others, err := requests[n].Alert.ShareableIDs()
		if err != nil {
			return err
		}
		for _, id := range others {
			restricted[id], ids = r.Record, append(ids, id)
		}
	}
	if len(ids) == 0 {
		return nil
	}
	for n, r := range records {
		if later, ok := restricted[r.Record.ID]; ok && later.Relabels(r.Record.Alert) {
			requests[n].Alert.TLP = later.TLP
			var err error
			if records[n], err = i.prepare(requests[n]); err != nil {
				return err
			}
		}
	}
	stored, err := i.store.AlertsOfFindings(ctx, ids)
	if err != nil {
		return err
	}
	byLabel := map[federation.TLP][]string{}
	for finding, a := range stored {
		if r := restricted[finding]; r.Relabels(a) && !slices.Contains(byLabel[r.TLP], a.ID) {
			byLabel[r.TLP] = append(byLabel[r.TLP], a.ID)
		}
	}
	for label, alerts := range byLabel {
		change := intake.AlertChanges{IDs: alerts, Patch: federation.AlertPatch{TLP: label}}
		if _, err := i.change(ctx, change, nil); err != nil {
			return err
		}
	}
	return nil
}
