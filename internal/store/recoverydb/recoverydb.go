// Package recoverydb stores the state with which a site notices that its database went back or its clock has jumped.
// The packages internal/recovery and internal/recovery/clock have the rules.
package recoverydb

import (
	"context"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Tables has the operations of this package. A Store embeds it as RecoveryTables.
type Tables struct{ db *sqldb.DB }

// New returns the operations in db.
func New(db *sqldb.DB) Tables { return Tables{db} }

// State goes back together with the rest of the database, so it shows what the database contains.
type State struct {
	// Receipts and Events are the last messages of these streams that were compared with the database.
	Receipts Position `json:"receipts,omitzero"`
	Events   Position `json:"events,omitzero"`
	// Handled has the sequence up to which each consumer has stored the work for its events.
	Handled map[string]uint64 `json:"handled,omitempty"`
	// Replay has the sequence after which a consumer must handle its events again.
	Replay map[string]uint64 `json:"replay,omitempty"`
	// ReplayID changes with each request for a replay.
	ReplayID string `json:"replay_id,omitempty"`
	// Reread has the cursor from which a source must read again.
	Reread map[string]string `json:"reread,omitempty"`
	// IsRestored is set from a restore until the next start.
	IsRestored bool      `json:"restored,omitempty"`
	Last       Recovery  `json:"last,omitzero"`
	BackupAt   time.Time `json:"backup_at,omitzero"`
	Clock      Clock     `json:"clock,omitzero"`
}

// Position names a message of a stream. A stream that was created again starts its sequences at 1.
type Position struct {
	Created  time.Time `json:"created"` // of the stream
	Sequence uint64    `json:"sequence"`
}

// Recovery describes one time that the database went back. It has lost at most the changes from From to NoticedAt.
type Recovery struct {
	From       time.Time                 `json:"from,omitzero"`
	NoticedAt  time.Time                 `json:"noticed_at"`
	FinishedAt time.Time                 `json:"finished_at,omitzero"`
	Returned   map[federation.SiteID]int `json:"returned,omitempty"` // alerts, by the peer that has sent them
	Silent     []federation.SiteID       `json:"silent,omitempty"`   // peers that may still return alerts
	Sources    []string                  `json:"sources,omitempty"`  // that are read again
	// FirstStrippedAt is the time of the first return of copies without some IOCs.
	FirstStrippedAt time.Time `json:"first_stripped_at,omitzero"`
}

// IsOpen reports whether the site waits for its peers to return alerts.
func (r Recovery) IsOpen() bool { return !r.NoticedAt.IsZero() && r.FinishedAt.IsZero() }

// AwaitsPeers reports whether a peer may still return alerts, also after the end of the recovery.
func (r Recovery) AwaitsPeers() bool { return r.IsOpen() || len(r.Silent) > 0 }

// MayReturn reports whether a peer may still return a newer version of a local alert.
func (r Recovery) MayReturn(a federation.Alert) bool {
	return r.AwaitsPeers() && a.CreatedAt.Before(r.NoticedAt)
}

// Clock is the history of the clock of the site.
type Clock struct {
	ReadAt time.Time `json:"read_at"`
	// Jump is the last jump, until it is undone or the peers confirm the time. JumpedTo is the time after it.
	Jump     time.Duration `json:"jump,omitempty"`
	JumpedTo time.Time     `json:"jumped_to,omitzero"`
	// DoubtUntil is the time from which a site without peers trusts its clock again, or zero if it does. DoubtBefore is
	// its value before the jump.
	DoubtUntil  time.Time `json:"doubt_until,omitzero"`
	DoubtBefore time.Time `json:"doubt_before,omitzero"`
	// Data with times from BehindFrom may have been written as late as CorrectedAt.
	BehindFrom  time.Time `json:"behind_from,omitzero"`
	CorrectedAt time.Time `json:"corrected_at,omitzero"`
}

type stateRow struct {
	bun.BaseModel `bun:"table:recovery,alias:rc"`
	One           int                   `bun:"one,pk"`
	State         sqldb.Document[State] `bun:"state"`
}

// RecoveryState returns the state.
func (s Tables) RecoveryState(ctx context.Context) (State, error) {
	state, err := ReadState(ctx, s.db.Reader)
	return state, sqldb.Failed("reading the state of the recovery", err)
}

// ChangeRecoveryState locks the state, calls change and stores the result.
func (s Tables) ChangeRecoveryState(ctx context.Context, change func(*State)) error {
	return s.db.Write(ctx, "storing the state of the recovery", func(ctx context.Context, tx bun.Tx) error {
		row := stateRow{One: 1}
		if err := sqldb.ForUpdate(tx.NewSelect().Model(&row).WherePK()).Scan(ctx); err != nil {
			return err
		}
		change(&row.State.V)
		return sqldb.Update(ctx, tx, &row)
	})
}

// OnNewServer sets a check that runs when a connection leads to another PostgreSQL server, or to one that has started
// again. The operations of this store wait for the check and fail if it does, so it must use another store.
func (s Tables) OnNewServer(check func() error) { s.db.Server.OnChange(check) }

// ReadState returns the state within a transaction.
func ReadState(ctx context.Context, tx bun.IDB) (State, error) {
	row := stateRow{One: 1}
	err := tx.NewSelect().Model(&row).WherePK().Scan(ctx)
	return row.State.V, err
}

// IsRecovering reports whether the site waits for its peers to return the versions of alerts that it has lost.
func (s State) IsRecovering() bool { return s.IsRestored || s.Last.IsOpen() }

// rereadTime is the time after a recovery in which lost records are expected again.
const rereadTime = 48 * time.Hour

// MayReread reports whether new alerts can come from records whose alerts went back with the database.
func MayReread(ctx context.Context, tx bun.IDB, at time.Time) (bool, error) {
	state, err := ReadState(ctx, tx)
	return at.Sub(state.Last.NoticedAt).Abs() < rereadTime, err
}
