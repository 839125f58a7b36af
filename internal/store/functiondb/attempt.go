package functiondb

import (
	"context"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Attempt is the outcome of one attempt to make a call.
type Attempt struct {
	Call Call `json:"call"`
	// State is the new state of the call. If it is waiting, the call is due again at RetryAt.
	State   federation.FunctionCallState `json:"state"`
	RetryAt time.Time                    `json:"retry_at,omitzero"`
	// Unreachable is set if no replica got the event. Such an attempt does not count.
	Unreachable bool `json:"unreachable,omitempty"`
	// Rejected is set if the function has answered that the event does not suit it.
	Rejected bool                      `json:"rejected,omitempty"`
	Error    string                    `json:"error,omitempty"`
	TLP      federation.TLP            `json:"tlp,omitempty"` // of the event
	Result   federation.FunctionResult `json:"result,omitzero"`
	// Version is that of the replica which has returned the result, and Took the time until its reply.
	Version string        `json:"version,omitempty"`
	Took    time.Duration `json:"took,omitempty"`
	// Seen has the values of the alert in the event, if it has one.
	Seen *federation.Seen `json:"seen,omitempty"`
	// Skipped has a sentence for each part of the result that was not applied.
	Skipped []string `json:"-"`
	// Raised has the IDs of the alerts that the result has raised or updated.
	Raised []string `json:"-"`
}

// IsDemand reports whether a person has started the call.
func (a Attempt) IsDemand() bool { return a.Call.Event.Type == federation.EventDemand }

// Locked is a function whose row a transaction has locked.
type Locked struct{ row functionRow }

// Lock locks a function. The error is NotFound if it was removed.
func Lock(ctx context.Context, tx bun.IDB, name string) (*Locked, error) {
	row, err := lock(ctx, tx, name)
	return &Locked{row}, err
}

// Definition returns the definition of the function.
func (f *Locked) Definition() federation.OwnFunction { return f.row.Definition.V }

// Current locks the calls of the attempts, and returns those attempts whose call has not changed since it was read. The
// others come too late: another attempt has ended, or the alert was erased or deleted.
func Current(ctx context.Context, tx bun.IDB, attempts []Attempt) ([]Attempt, error) {
	ids := make([]string, len(attempts))
	for i, a := range attempts {
		ids[i] = a.Call.ID
	}
	var rows []callRow
	q := tx.NewSelect().Model(&rows).Column("id", "revision", "done_at").Where("id IN ?", bun.Tuple(ids)).Order("id")
	if err := sqldb.ForUpdate(q).Scan(ctx); err != nil {
		return nil, err
	}
	revisions := make(map[string]int, len(rows))
	for _, r := range rows {
		if r.DoneAt.IsZero() {
			revisions[r.ID] = r.Revision
		}
	}
	var current []Attempt
	for _, a := range attempts {
		if revision, ok := revisions[a.Call.ID]; ok && revision == a.Call.Revision {
			current = append(current, a)
			delete(revisions, a.Call.ID)
		}
	}
	return current, nil
}

// IsCurrent reports whether a call waits, and has not changed since it was read.
func (s Tables) IsCurrent(ctx context.Context, c Call) (bool, error) {
	ok, err := s.db.Reader.NewSelect().Model((*callRow)(nil)).Where("id = ?", c.ID).Where("revision = ?", c.Revision).
		Where("state = ?", federation.CallWaiting).Exists(ctx)
	return ok, sqldb.Failed("reading a call of "+c.Function, err)
}

// Save stores attempts that [Current] has returned: the state of their calls, their results, the cursor and the counts.
func (f *Locked) Save(ctx context.Context, p *sqldb.Pipe, attempts []Attempt, at time.Time) error {
	var rows []callRow
	for _, a := range attempts {
		f.row.Counts.V.add(a, sqldb.Stamp(at).Pointer())
		if a.Result.Cursor != "" {
			f.row.Cursor = a.Result.Cursor
		}
		if !a.Unreachable || a.State != federation.CallWaiting {
			rows = append(rows, a.row(at))
		}
	}
	if err := saveResults(ctx, p, f.row.Name, attempts, at); err != nil {
		return err
	}
	if err := sqldb.AddInsert(p, handledRows(f.row.Name, attempts), "ON CONFLICT DO NOTHING"); err != nil {
		return err
	}
	if len(rows) > 0 {
		if err := sqldb.AddUpdate(p, rows, "due_at", "failures", "revision", "state", "done_at"); err != nil {
			return err
		}
	}
	var described []callRow // a later success keeps the last error of a call
	for _, r := range rows {
		if o := r.Outcome.V; o.Error != "" || o.Result != nil {
			described = append(described, r)
		}
	}
	if len(described) > 0 {
		if err := sqldb.AddUpdate(p, described, "outcome"); err != nil {
			return err
		}
	}
	return sqldb.AddUpdate(p, []functionRow{f.row}, "counts", "last_cursor")
}

// row returns the columns of the call that the attempt changes.
func (a Attempt) row(at time.Time) callRow {
	r := callRow{
		ID: a.Call.ID, DueAt: sqldb.Stamp(at), Failures: a.Call.Failures, Revision: a.Call.Revision + 1, State: a.State,
		DoneAt: sqldb.Stamp(at),
	}
	if a.State == federation.CallWaiting {
		r.DueAt, r.Failures, r.DoneAt = sqldb.Stamp(a.RetryAt), r.Failures+1, sqldb.Timestamp{}
	}
	if a.IsDemand() || a.State != federation.CallWithheld {
		r.Outcome.V = outcome{Error: a.Error, IsRestricted: !a.TLP.OrDefault().Shareable()}
	}
	if a.IsDemand() && a.State == federation.CallSucceeded {
		r.Outcome.V.Result, r.Outcome.V.Skipped = &a.Result, a.Skipped
	}
	return r
}

func (c *counts) add(a Attempt, at *time.Time) {
	for _, t := range []**time.Time{&c.LastSuccessAt, &c.LastErrorAt, &c.LastExpiredAt} {
		if *t != nil && (*t).After(sqldb.Horizon(*at, 0).Time) { // it would count as newer than this attempt
			*t = new(at.Add(-time.Second))
		}
	}
	switch {
	case a.Unreachable:
		if c.UnreachableSince == nil {
			c.UnreachableSince = at
		}
		return
	case a.State == federation.CallWithheld:
		c.Withheld++
		return
	case a.State == federation.CallExpired:
		c.Expired++
		c.LastExpiredAt = at
		return
	case a.State == federation.CallSucceeded:
		c.LastSuccessAt = at
	case a.Rejected && a.IsDemand(): // the mistake of a person says nothing about the function
		c.Errors++
	default:
		c.Errors++
		c.LastErrorAt, c.LastFailed = at, a.Call.ID
		if a.State == federation.CallFailed && !a.IsDemand() {
			c.DeadLetters++
		}
	}
	c.Calls++
	c.Seconds += a.Took.Seconds()
	c.UnreachableSince = nil
}
