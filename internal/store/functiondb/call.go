package functiondb

import (
	"context"
	"slices"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Call is an event for one own function. It names its alert or case, which is read at the time of each attempt.
type Call struct {
	ID       string `json:"id"` // a UUID
	Function string `json:"function"`
	AlertID  string `json:"alert_id,omitempty"`
	CaseID   string `json:"case_id,omitempty"`
	// Event has the type, the time and the parts that are not stored elsewhere.
	Event    federation.FunctionEvent `json:"event"`
	Failures int                      `json:"failures,omitempty"` // of earlier attempts
	Revision int                      `json:"revision,omitempty"`
}

// Calls with a lower rank are made first.
const (
	rankDemand = iota
	rankEvent
	rankReplay
)

type callRow struct {
	bun.BaseModel `bun:"table:function_calls,alias:fc"`
	ID            string                       `bun:"id,pk"`
	Function      string                       `bun:"function"`
	AlertID       string                       `bun:"alert_id"`
	Rank          int                          `bun:"rank"`
	At            sqldb.Timestamp              `bun:"at"`
	DueAt         sqldb.Timestamp              `bun:"due_at"`
	Failures      int                          `bun:"failures"`
	Revision      int                          `bun:"revision"`
	Event         sqldb.Document[storedEvent]  `bun:"event"`
	State         federation.FunctionCallState `bun:"state"`
	Outcome       sqldb.Document[outcome]      `bun:"outcome"`
	DoneAt        sqldb.Timestamp              `bun:"done_at"`
	Rule          string                       `bun:"rule"`
	Turn          int                          `bun:"turn"`
	Urgency       int                          `bun:"urgency"`
}

type storedEvent struct {
	federation.FunctionEvent
	CaseID string `json:"case_id,omitempty"`
}

// outcome contains the last error of a call and, for a call on demand, its result.
type outcome struct {
	Error        string                     `json:"error,omitempty"`
	IsRestricted bool                       `json:"restricted,omitempty"` // the event must not leave the site
	Result       *federation.FunctionResult `json:"result,omitempty"`
	Skipped      []string                   `json:"skipped,omitempty"`
}

func callRowOf(c Call, at time.Time) callRow {
	r := callRow{
		ID: c.ID, Function: c.Function, AlertID: c.AlertID, Rank: rankEvent, At: sqldb.Stamp(at), DueAt: sqldb.Stamp(at),
		Event: sqldb.Document[storedEvent]{V: storedEvent{c.Event, c.CaseID}}, State: federation.CallWaiting,
		Urgency: aboveAlerts,
	}
	if c.Event.Type == federation.EventDemand {
		r.Rank = rankDemand
	} else if c.Event.Replay {
		r.Rank = rankReplay
	}
	return r
}

func (r callRow) call() Call {
	return Call{r.ID, r.Function, r.AlertID, r.Event.V.CaseID, r.Event.V.FunctionEvent, r.Failures, r.Revision}
}

// AddCalls queues calls and returns how many of them are new. It skips a call whose ID is known, and a replay of an
// alert for which one is waiting.
func (s Tables) AddCalls(ctx context.Context, calls []Call, at time.Time) (int, error) {
	if len(calls) == 0 {
		return 0, nil
	}
	var added []string
	err := s.db.Write(ctx, "queueing events for own functions", func(ctx context.Context, tx bun.Tx) error {
		calls, err := withoutRepeated(ctx, tx, calls, at)
		if err != nil {
			return err
		}
		var replayed []string
		for _, c := range calls {
			if c.Event.Replay {
				replayed = append(replayed, c.AlertID)
			}
		}
		var waiting []callRow
		if len(replayed) > 0 {
			if err := tx.NewSelect().Model(&waiting).Column("function", "alert_id", "rank", "done_at").
				Where("alert_id IN ?", bun.Tuple(replayed)).Scan(ctx); err != nil {
				return err
			}
			waiting = slices.DeleteFunc(waiting, func(r callRow) bool { return r.Rank != rankReplay || !r.DoneAt.IsZero() })
		}
		var rows []callRow
		for _, c := range calls {
			isSame := func(r callRow) bool { return r.AlertID == c.AlertID && r.Function == c.Function }
			if !c.Event.Replay || !slices.ContainsFunc(waiting, isSame) {
				rows = append(rows, callRowOf(c, at))
			}
		}
		if err := place(ctx, tx, rows, at); err != nil {
			return err
		}
		return sqldb.InsertAll(ctx, tx, rows, true, "id", &added)
	})
	return len(added), err
}

// RepeatCall queues a call that has become a dead letter again, unless it has succeeded meanwhile. The error is
// NotFound if its function was removed.
//
// A schedule has at most one waiting call, because each needs the cursor of the one before.
func (s Tables) RepeatCall(ctx context.Context, c Call, at time.Time) error {
	return s.db.Write(ctx, "queueing an event for "+c.Function, func(ctx context.Context, tx bun.Tx) error {
		if _, err := lock(ctx, tx, c.Function); err != nil {
			return err
		}
		if c.Event.Type == federation.EventSchedule {
			if isWaiting, err := hasScheduledCall(ctx, tx, c.Function); err != nil || isWaiting {
				return err
			}
		}
		if _, err := tx.NewDelete().Model((*callRow)(nil)).Where("id = ?", c.ID).
			Where("state = ?", federation.CallFailed).Exec(ctx); err != nil {
			return err
		}
		rows := []callRow{callRowOf(c, at)}
		rows[0].Revision = c.Revision + 1
		if err := place(ctx, tx, rows, at); err != nil {
			return err
		}
		_, err := sqldb.Insert(ctx, tx, &rows)
		return err
	})
}

// AddScheduledCall queues a call if the schedule of its function is due, and reports whether it did. While an earlier
// call of the schedule waits, it only advances the schedule.
func (s Tables) AddScheduledCall(ctx context.Context, c Call, at time.Time) (isAdded bool, err error) {
	err = s.db.Write(ctx, "running the schedule of "+c.Function, func(ctx context.Context, tx bun.Tx) error {
		f, err := lock(ctx, tx, c.Function)
		if err != nil || !f.function().IsDue(at) {
			return err
		}
		every := f.Definition.V.Every()
		if f.NextAt.After(at) {
			f.NextAt = sqldb.Stamp(at)
		}
		f.NextAt = sqldb.Stamp(f.NextAt.Add((at.Sub(f.NextAt.Time)/every + 1) * every))
		if err := sqldb.Update(ctx, tx, &f); err != nil {
			return err
		}
		isWaiting, err := hasScheduledCall(ctx, tx, c.Function)
		if err != nil || isWaiting {
			return err
		}
		isAdded, err = sqldb.Insert(ctx, tx, new(callRowOf(c, at)))
		return err
	})
	return isAdded, err
}

func hasScheduledCall(ctx context.Context, tx bun.IDB, name string) (bool, error) {
	return tx.NewSelect().Model((*callRow)(nil)).Where("function = ?", name).Where("done_at IS NULL").
		Where("event LIKE ?", `%"type":"`+string(federation.EventSchedule)+`"%`).Exists(ctx)
}

// maxRetryDelay limits the effect of [Attempt.RetryAt].
const maxRetryDelay = 5 * time.Minute

// DueCalls returns the next calls of a function, the worst first, except those with the given IDs.
func (s Tables) DueCalls(ctx context.Context, name string, at time.Time, except []string, limit int) ([]Call, error) {
	var rows []callRow
	q := s.db.Reader.NewSelect().Model(&rows).ExcludeColumn("outcome").Where("function = ?", name).
		Where("done_at IS NULL").Where("(due_at <= ? OR due_at > ?)", sqldb.Stamp(at), sqldb.Horizon(at, maxRetryDelay)).
		OrderExpr("rank, urgency DESC, turn, due_at").Limit(int64(limit))
	if len(except) > 0 {
		q = q.Where("id NOT IN ?", bun.Tuple(except))
	}
	err := q.Scan(ctx)
	calls := make([]Call, len(rows))
	for i, r := range rows {
		calls[i] = r.call()
	}
	return calls, sqldb.Failed("reading the events for "+name, err)
}

// FunctionCall returns a call on demand, or a NotFound error.
func (s Tables) FunctionCall(ctx context.Context, name, id string) (federation.FunctionCall, error) {
	var rows []callRow
	if err := s.db.Reader.NewSelect().Model(&rows).Where("id = ?", id).Scan(ctx); err != nil {
		return federation.FunctionCall{}, sqldb.Failed("reading a call of "+name, err)
	}
	if len(rows) == 0 || rows[0].Function != name || rows[0].Rank != rankDemand {
		return federation.FunctionCall{}, fault.New(fault.NotFound, "the function %s has no call %s", name, id)
	}
	o := rows[0].Outcome.V
	return federation.FunctionCall{
		ID: id, Function: name, State: rows[0].State, Error: o.Error, Result: o.Result, Skipped: o.Skipped,
	}, nil
}

// ExpireCalls ends the calls of a function that were queued before a time and still wait. It returns their number.
func (s Tables) ExpireCalls(ctx context.Context, name string, before, at time.Time) (n int, err error) {
	err = s.db.Write(ctx, "expiring the events for "+name, func(ctx context.Context, tx bun.Tx) error {
		f, err := lock(ctx, tx, name)
		if err != nil {
			return err
		}
		n, err = sqldb.Affected(tx.NewUpdate().Model((*callRow)(nil)).Set("state = ?", federation.CallExpired).
			Set("done_at = ?", sqldb.Stamp(at)).Where("function = ?", name).Where("done_at IS NULL").
			Where("at < ?", sqldb.Stamp(before)).Exec(ctx))
		if err != nil || n == 0 {
			return err
		}
		f.Counts.V.Expired += int64(n)
		f.Counts.V.LastExpiredAt = sqldb.Stamp(at).Pointer()
		return sqldb.Update(ctx, tx, &f)
	})
	return n, err
}

// DeleteCalls deletes up to limit calls that have ended before a time.
func (s Tables) DeleteCalls(ctx context.Context, before time.Time, limit int) (n int, err error) {
	err = s.db.Write(ctx, "deleting old calls of own functions", func(ctx context.Context, tx bun.Tx) error {
		n, err = sqldb.DeleteSome[callRow](ctx, tx, func(q *bun.SelectQuery) *bun.SelectQuery {
			return q.Where("done_at < ?", sqldb.Stamp(before)).Order("done_at").Limit(int64(limit))
		})
		return err
	})
	return n, err
}
