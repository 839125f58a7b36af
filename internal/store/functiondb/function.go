package functiondb

import (
	"context"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/restrictiondb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

type functionRow struct {
	bun.BaseModel `bun:"table:own_functions,alias:fn"`
	Name          string                                 `bun:"name,pk"`
	Definition    sqldb.Document[federation.OwnFunction] `bun:"definition"`
	Counts        sqldb.Document[counts]                 `bun:"counts"`
	Cursor        string                                 `bun:"last_cursor"`
	NextAt        sqldb.Timestamp                        `bun:"next_at"`
	Worker        string                                 `bun:"worker"`
	WorkerUntil   sqldb.Timestamp                        `bun:"worker_until"`
}

// counts contains the stored part of a [federation.FunctionStatus], and the times of the triggers.
type counts struct {
	Calls            int64      `json:"calls"`
	Seconds          float64    `json:"seconds,omitempty"`
	Errors           int64      `json:"errors"`
	DeadLetters      int64      `json:"dead_letters"`
	Expired          int64      `json:"expired"`
	Withheld         int64      `json:"withheld"`
	LastSuccessAt    *time.Time `json:"last_success_at,omitempty"`
	LastErrorAt      *time.Time `json:"last_error_at,omitempty"`
	LastExpiredAt    *time.Time `json:"last_expired_at,omitempty"`
	UnreachableSince *time.Time `json:"unreachable_since,omitempty"`
	// LastFailed is the ID of the call that has the last error. The text stays there, where an erasure finds it.
	LastFailed string `json:"last_failed,omitempty"`
	// Since is [Function.Since].
	Since          map[federation.FunctionTrigger]time.Time `json:"since,omitempty"`
	ReleaseProblem ReleaseProblem                           `json:"release_problem,omitzero"`
}

// Function is an own function with the state of its schedule.
type Function struct {
	federation.OwnFunction
	Cursor string    // of the last result that had one
	NextAt time.Time // when the schedule is due, or zero
	// Since has the time at which each trigger was added. Earlier events do not start the function.
	Since          map[federation.FunctionTrigger]time.Time
	ReleaseProblem ReleaseProblem
}

// IsDue reports whether the function has a schedule that is due.
func (f Function) IsDue(at time.Time) bool {
	return !f.NextAt.IsZero() && (!f.NextAt.After(at) || f.NextAt.After(sqldb.Horizon(at, f.Every()).Time))
}

func (r functionRow) function() Function {
	return Function{
		OwnFunction: r.Definition.V, Cursor: r.Cursor, NextAt: r.NextAt.Time, Since: r.Counts.V.Since,
		ReleaseProblem: r.Counts.V.ReleaseProblem,
	}
}

func noFunction(name string) error {
	return fault.New(fault.NotFound, "there is no own function %q at this site: add it with `auroramesh functions add`",
		name)
}

// find runs a query for the row of one function.
func find(ctx context.Context, q *bun.SelectQuery, name string) (functionRow, error) {
	var rows []functionRow
	if err := q.Model(&rows).Where("name = ?", name).Scan(ctx); err != nil {
		return functionRow{}, err
	}
	if len(rows) == 0 {
		return functionRow{}, noFunction(name)
	}
	return rows[0], nil
}

func lock(ctx context.Context, tx bun.IDB, name string) (functionRow, error) {
	return find(ctx, sqldb.ForUpdate(tx.NewSelect()), name)
}

// OwnFunctions returns the own functions by name.
func (s Tables) OwnFunctions(ctx context.Context) ([]Function, error) {
	var rows []functionRow
	err := s.db.Reader.NewSelect().Model(&rows).Order("name").Scan(ctx)
	all := make([]Function, len(rows))
	for i, r := range rows {
		all[i] = r.function()
	}
	return all, sqldb.Failed("reading the own functions", err)
}

// OwnFunction returns an own function, or a NotFound error.
func (s Tables) OwnFunction(ctx context.Context, name string) (Function, error) {
	row, err := find(ctx, s.db.Reader.NewSelect(), name)
	return row.function(), sqldb.Failed("reading the function "+name, err)
}

// SaveFunction adds an own function or replaces its definition, and returns the stored definition. The change is a
// restriction, so that a restore does not bring back wider rights.
func (s Tables) SaveFunction(ctx context.Context, f federation.OwnFunction,
	at time.Time) (saved federation.OwnFunction, err error) {
	f = f.WithDefaults()
	f.CreatedAt = sqldb.Stamp(at).Time
	err = s.db.Write(ctx, "saving the function "+f.Name, func(ctx context.Context, tx bun.Tx) error {
		others, err := tx.NewSelect().Model((*functionRow)(nil)).Where("name <> ?", f.Name).Count(ctx)
		if err != nil {
			return err
		}
		if others >= federation.MaxOwnFunctions {
			return fault.New(fault.Conflict, "a site can have %d own functions: remove one first",
				federation.MaxOwnFunctions)
		}
		if saved, err = save(ctx, tx, f, at); err != nil {
			return err
		}
		return restrictiondb.Record(ctx, tx, restrictiondb.KeyFunction+f.Name, &saved, at)
	})
	return saved, err
}

// save stores a definition. An existing function keeps its time of creation, its counts and its cursor.
func save(ctx context.Context, tx bun.IDB, f federation.OwnFunction, at time.Time) (federation.OwnFunction, error) {
	fresh := functionRow{Name: f.Name}
	fresh.Definition.V.CreatedAt = f.CreatedAt
	if _, err := tx.NewInsert().Model(&fresh).On("CONFLICT DO NOTHING").Exec(ctx); err != nil {
		return f, err
	}
	row, err := lock(ctx, tx, f.Name)
	if err != nil {
		return f, err
	}
	if f.EverySeconds == 0 {
		row.NextAt = sqldb.Timestamp{}
	} else if f.EverySeconds != row.Definition.V.EverySeconds {
		row.NextAt = sqldb.Stamp(at)
	}
	since := map[federation.FunctionTrigger]time.Time{}
	for _, t := range f.On {
		if since[t] = row.Counts.V.Since[t]; since[t].IsZero() {
			since[t] = sqldb.Stamp(at).Time
		}
	}
	f.CreatedAt, row.Counts.V.Since = row.Definition.V.CreatedAt, since
	row.Definition.V = f
	return f, sqldb.Update(ctx, tx, &row)
}

// RemoveFunction deletes an own function and its calls. Its results stay. The error is NotFound if it does not exist.
func (s Tables) RemoveFunction(ctx context.Context, name string, at time.Time) error {
	return s.db.Write(ctx, "removing the function "+name, func(ctx context.Context, tx bun.Tx) error {
		if _, err := lock(ctx, tx, name); err != nil {
			return err
		}
		if err := remove(ctx, tx, name); err != nil {
			return err
		}
		return restrictiondb.Record[*federation.OwnFunction](ctx, tx, restrictiondb.KeyFunction+name, nil, at)
	})
}

func remove(ctx context.Context, tx bun.IDB, name string) error {
	_, err := sqldb.DeleteInOrder(ctx,
		tx.NewDelete().Model((*functionRow)(nil)).Where("name = ?", name),
		tx.NewDelete().Model((*callRow)(nil)).Where("function = ?", name).Where("done_at IS NULL"))
	return err
}

// Restore repeats a change that a restore has undone. A nil definition removes the function.
func Restore(ctx context.Context, tx bun.IDB, name string, f *federation.OwnFunction, at time.Time) error {
	if f == nil {
		return remove(ctx, tx, name)
	}
	_, err := save(ctx, tx, *f, at)
	return err
}

// ClaimFunction makes a worker the only one that calls a function until the given time, and reports whether it did. It
// fails while the claim of another worker lasts. To end a claim, pass the current time as until.
func (s Tables) ClaimFunction(ctx context.Context, name, worker string, at, until time.Time) (bool, error) {
	ok, err := sqldb.Changed(s.db.Writer.NewUpdate().Model((*functionRow)(nil)).Set("worker = ?", worker).
		Set("worker_until = ?", sqldb.Stamp(until)).Where("name = ?", name).
		Where("(worker = ? OR worker_until IS NULL OR worker_until <= ? OR worker_until > ?)", worker, sqldb.Stamp(at),
			sqldb.Horizon(until, time.Minute)).Exec(ctx))
	return ok, sqldb.Failed("claiming the function "+name, err)
}

// FunctionStatuses returns the own functions by name, with all numbers except that of the replicas.
func (s Tables) FunctionStatuses(ctx context.Context, at time.Time) (all []federation.FunctionStatus, err error) {
	err = s.db.Read(ctx, "reading the state of the own functions", func(ctx context.Context, tx bun.Tx) error {
		var rows []functionRow
		if err := tx.NewSelect().Model(&rows).Order("name").Scan(ctx); err != nil {
			return err
		}
		all = make([]federation.FunctionStatus, len(rows))
		for i, r := range rows {
			if all[i], err = r.status(ctx, tx, at); err != nil {
				return err
			}
			if all[i].Release, err = r.release(ctx, tx); err != nil {
				return err
			}
		}
		return nil
	})
	return all, err
}

func (r functionRow) status(ctx context.Context, tx bun.IDB, at time.Time) (federation.FunctionStatus, error) {
	c := r.Counts.V
	s := federation.FunctionStatus{
		Name: r.Name, Description: r.Definition.V.Description, Definition: &r.Definition.V,
		Calls: c.Calls, Errors: c.Errors, DeadLetters: c.DeadLetters, Expired: c.Expired, Withheld: c.Withheld,
		LastSuccessAt: c.LastSuccessAt, LastErrorAt: c.LastErrorAt, LastExpiredAt: c.LastExpiredAt,
		UnreachableSince: c.UnreachableSince, CallSeconds: c.Seconds,
	}
	calls := func() *bun.SelectQuery { return tx.NewSelect().Model((*callRow)(nil)).Where("function = ?", r.Name) }
	var since sqldb.Timestamp
	if err := calls().ColumnExpr("count(*), min(CASE WHEN rank < ? THEN at END)", rankReplay).Where("done_at IS NULL").
		Scan(ctx, &s.Waiting, &since); err != nil {
		return s, err
	}
	done, err := calls().Where("done_at > ?", sqldb.Stamp(at.Add(-time.Minute))).Count(ctx)
	s.WaitingSince, s.PerMinute = since.Pointer(), float64(done)
	if err != nil || c.LastFailed == "" {
		return s, err
	}
	var failed []callRow
	err = tx.NewSelect().Model(&failed).Column("outcome").Where("id = ?", c.LastFailed).Scan(ctx)
	if s.LastError = "the text of the error was deleted"; len(failed) > 0 && failed[0].Outcome.V.Error != "" {
		s.LastError = failed[0].Outcome.V.Error
	}
	if len(failed) > 0 && failed[0].Outcome.V.IsRestricted {
		s.LastError = "the error is about a restricted event: see the log of the function, or the dead letters"
	}
	return s, err
}
