package mutedb

import (
	"context"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/recoverydb"
	"github.com/auroramesh/auroramesh/internal/store/restrictiondb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// record records a new rule as a restriction, or with nil its deletion.
func record(ctx context.Context, tx bun.IDB, id string, rule *federation.MuteRule, at time.Time) error {
	return restrictiondb.Record(ctx, tx, restrictiondb.KeyMute+id, rule, at)
}

// Restore adds a rule that the database has lost, or with nil deletes it again. at is the time of the lost change.
func Restore(ctx context.Context, p *sqldb.Pipe, id string, rule *federation.MuteRule, at time.Time) error {
	lockArrivals(p)
	tx, err := p.Flush(ctx)
	if err != nil {
		return err
	}
	var stored []muteRow
	if err := allRules(tx).Where("id = ?", id).Scan(ctx, &stored); err != nil {
		return err
	}
	switch {
	case rule != nil && len(stored) == 0:
		row := newMuteRow(id, rule.NewMuteRule, rule.AddedAt)
		row.Person, row.Verified = rule.Person, rule.Verified
		return row.insert(p)
	case rule == nil && len(stored) > 0:
		return stored[0].markDeleted(p, at)
	}
	return nil
}

// afterRecovery returns an alert that a rule has changed, with its next version delayed until an open recovery has
// ended; see [federation.RecoveryDelay]. A version that another change has scheduled since the restore keeps its time.
func afterRecovery(r recoverydb.Recovery, before alertdb.Row, a federation.Alert, at time.Time) federation.Alert {
	mayBeOutdated := r.IsOpen() && r.MayReturn(a)
	if !mayBeOutdated || a.ShareAt == nil {
		return a
	}
	a.ShareAt = new(sqldb.Stamp(at.Add(federation.RecoveryDelay)).Time)
	if was := before.Alert(); was.ShareAt != nil && !was.UpdatedAt.Before(r.NoticedAt) {
		a.ShareAt = was.ShareAt
	}
	return a
}
