package functiondb

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/internal/store/recoverydb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Receipt names the calls that the attempts have completed.
func (f *Locked) Receipt(ctx context.Context, tx bun.IDB, attempts []Attempt) (outboxdb.Receipt, error) {
	r, calls := outboxdb.Receipt{Function: f.row.Name}, make([]Call, len(attempts))
	for i, a := range attempts {
		calls[i] = a.Call
	}
	aliases, err := aliasesOf(ctx, tx, calls)
	for _, a := range attempts {
		// The result of a call on demand is lost with the database, so the call must not seem successful.
		if a.State == federation.CallSucceeded || a.State == federation.CallFailed {
			r.Items = append(r.Items, outboxdb.Completed{
				ID: a.Call.ID, Revision: a.Call.Revision, Failed: a.State == federation.CallFailed || a.IsDemand(),
				Alias: aliases[a.Call.ID],
			})
		}
	}
	return r, err
}

// aliasesOf returns the aliases of calls by their ID.
func aliasesOf(ctx context.Context, tx bun.IDB, calls []Call) (map[string]string, error) {
	calls = slices.DeleteFunc(slices.Clone(calls), func(c Call) bool {
		return c.Event.Type != federation.EventAlertCreated || c.Event.Replay
	})
	ids := make([]string, len(calls))
	for i, c := range calls {
		ids[i] = c.AlertID
	}
	records, err := alertdb.FirstRecords(ctx, tx, ids)
	aliases := map[string]string{}
	for _, c := range calls {
		if record, ok := records[c.AlertID]; ok {
			aliases[c.ID] = outboxdb.Alias(c.Function, record)
		}
	}
	return aliases, err
}

// withoutRepeated returns the calls except those that were made for a lost alert with the same first record.
func withoutRepeated(ctx context.Context, tx bun.IDB, calls []Call, at time.Time) ([]Call, error) {
	if may, err := recoverydb.MayReread(ctx, tx, at); err != nil || !may {
		return calls, err
	}
	aliases, err := aliasesOf(ctx, tx, calls)
	if err != nil || len(aliases) == 0 {
		return calls, err
	}
	var made []string
	err = tx.NewSelect().Model((*callRow)(nil)).Column("id").
		Where("?", sqldb.In("id", slices.Collect(maps.Values(aliases)))).Scan(ctx, &made)
	return slices.DeleteFunc(slices.Clone(calls), func(c Call) bool { return slices.Contains(made, aliases[c.ID]) }), err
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
	for _, item := range r.Items {
		if _, isLost := items[item.ID]; isLost && item.Alias != "" {
			items[item.Alias] = item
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
