package indicatordb

import (
	"context"
	"slices"
	"time"
	"uuid"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/recoverydb"
	"github.com/auroramesh/auroramesh/internal/store/restrictiondb"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Decision is a restriction of indicators that must survive a restore. It has no values, because restrictions are never
// deleted.
type Decision struct {
	IDs []string `json:"ids"`
	// TLP is a label that forbids sharing. If it is empty, the indicators were withdrawn, or ended at this site.
	TLP    federation.TLP `json:"tlp,omitempty"`
	Person access.Person  `json:"person,omitzero"`
	At     time.Time      `json:"at"`
}

// recordDecision records that indicators have got a label that forbids sharing or, without a label, have ended.
func recordDecision(ctx context.Context, tx bun.Tx, ids []string, label federation.TLP, at time.Time) error {
	for some := range slices.Chunk(ids, idBatch) {
		d := Decision{IDs: some, TLP: label, Person: access.PersonOf(ctx), At: at.UTC()}
		if err := restrictiondb.Record(ctx, tx, restrictiondb.KeyIndicators+uuid.New().String(), d, at); err != nil {
			return err
		}
	}
	return nil
}

// Restore repeats a decision that the database has lost. An indicator that it lacks gets the decision when a peer sends
// it again.
func Restore(ctx context.Context, tx bun.Tx, own federation.SiteID, d Decision, at time.Time) error {
	return logdb.WithHead(ctx, tx, func(head *logdb.Head) error { return d.apply(ctx, tx, head, own, at) })
}

// repeatDecisions applies the recorded decisions to the indicators in entries that arrive again after a restore.
func repeatDecisions(ctx context.Context, tx bun.Tx, head *logdb.Head, own federation.SiteID,
	entries []federation.Entry, at time.Time) error {
	hasArrived := map[string]bool{}
	for _, e := range entries {
		for _, i := range changesIn(e) {
			hasArrived[indicatorID(i.Site, i.Type, i.Value)] = true
		}
	}
	if len(hasArrived) == 0 {
		return nil
	}
	if isRestored, err := recoverydb.MayReread(ctx, tx, at); err != nil || !isRestored {
		return err
	}
	decisions, err := restrictiondb.AllOf[Decision](ctx, tx, restrictiondb.KeyIndicators)
	if err != nil {
		return err
	}
	for _, d := range decisions {
		d.IDs = slices.DeleteFunc(d.IDs, func(id string) bool { return !hasArrived[id] })
		if err := d.apply(ctx, tx, head, own, at); err != nil {
			return err
		}
	}
	return nil
}

// apply changes those indicators whose state is older than the decision. Its entries get the time of the decision, so
// that a later change that a peer returns still counts.
func (d Decision) apply(ctx context.Context, tx bun.Tx, head *logdb.Head, own federation.SiteID, at time.Time) error {
	stored, err := indicatorsByID(ctx, tx, d.IDs)
	if err != nil {
		return err
	}
	var labelled, withdrawn []federation.Indicator
	var ofPeers []indicatorRow
	for _, id := range d.IDs {
		r, isStored := stored[id]
		switch {
		case !isStored:
		case r.Site != own: // it stays ended if the peer extends it
			if r.isActive(at) && !r.CreatedAt.After(d.At) {
				r.end(head, endedHere, at)
				ofPeers = append(ofPeers, r)
			}
		case r.UpdatedAt.After(d.At):
		case d.TLP == "" && r.isActive(at):
			withdrawn = append(withdrawn, r.indicator())
		case d.TLP != "" && r.TLP.Shareable():
			i := r.indicator()
			i.TLP, i.WatchOnly = d.TLP, false
			labelled = append(labelled, i)
		}
	}
	if err := replaceIndicators(ctx, tx, ofPeers); err != nil {
		return err
	}
	if err := recallValues(ctx, tx, head, own, labelled, d.At); err != nil {
		return err
	}
	if err := excludeFromImports(ctx, tx, own, withdrawn, d.At); err != nil {
		return err
	}
	w := entryWriter{tx: tx, head: head, own: own, person: d.Person, at: d.At}
	if err := w.writeIndicators(ctx, federation.EntryIndicator, labelled); err != nil {
		return err
	}
	if err := w.writeIndicators(ctx, federation.EntryIndicatorWithdrawn, withdrawn); err != nil {
		return err
	}
	return Apply(ctx, tx, head, own, w.written, at)
}
