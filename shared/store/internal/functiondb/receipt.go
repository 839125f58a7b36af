package functiondb

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/store/internal/outboxdb"
	"github.com/auroramesh/auroramesh/shared/store/internal/sqldb"
)

// Receipt names the calls that the attempts have completed.
func (f *Locked) Receipt(attempts []Attempt) outboxdb.Receipt {
	r := outboxdb.Receipt{Function: f.row.Name}
	for _, a := range attempts {
		// The result of a call on demand is lost with the database, so the call must not seem successful.
		if a.State == federation.CallSucceeded || a.State == federation.CallFailed {
			r.Items = append(r.Items, outboxdb.Completed{
				ID: a.Call.ID, Revision: a.Call.Revision, Failed: a.State == federation.CallFailed || a.IsDemand(),
			})
		}
	}
	return r
}

// Complete ends the calls in a receipt, and stores the missing ones, so that they are never queued. A call that a
// person has queued again since then stays.
func Complete(ctx context.Context, tx bun.IDB, r outboxdb.Receipt, at time.Time) (err error) {
	items := map[string]outboxdb.Completed{}
	for _, item := range r.Items {
		items[item.ID] = item
	}
	var stored []callRow
	if err := tx.NewSelect().Model(&stored).Column("id", "revision", "done_at").
		Where("?", sqldb.In("id", slices.Collect(maps.Keys(items)))).Scan(ctx); err != nil {
		return err
	}
	for _, c := range stored {
		if !c.DoneAt.IsZero() || c.Revision > items[c.ID].Revision {
			delete(items, c.ID)
		}
	}
	var rows []callRow
	for _, id := range slices.Sorted(maps.Keys(items)) {
		row := callRowOf(Call{ID: id, Function: r.Function}, at)
		row.State, row.DoneAt = federation.CallSucceeded, row.At
		if items[id].Failed {
			row.State, row.Outcome.V.Error = federation.CallFailed, "the function was called, but its answer was lost"
		}
		rows = append(rows, row)
	}
	if len(rows) > 0 {
		_, err = tx.NewInsert().Model(&rows).On("CONFLICT (id) DO UPDATE").
			Set("state = EXCLUDED.state, done_at = EXCLUDED.done_at, outcome = EXCLUDED.outcome").Exec(ctx)
	}
	return err
}
