package notifydb

import (
	"context"
	"strings"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// NotificationOutcome says what happens to a message after an attempt to send it. With the zero value, the message
// stays the next one, and all others wait for it.
type NotificationOutcome struct {
	// Done means that the message needs no further attempt.
	Done bool
	// Site is this site. If it is set together with Done, the outbox gets a receipt.
	Site federation.SiteID
	// Regroup, together with Done, puts the notifications that are held back into new messages, unless a recipient
	// already has them.
	Regroup bool
	// Split replaces a message of several notifications by its two halves, which have new IDs.
	Split bool
	// HoldUntil holds the message back until that time, and counts a rejection. AcceptedBy lists the recipients that
	// have it.
	HoldUntil  time.Time
	AcceptedBy []string
}

// FinishAttempt stores the result of an attempt to send a message. The function change updates the state of the target,
// and returns what happens to the message. If another replica has finished the message meanwhile, nothing changes.
func (s Tables) FinishAttempt(ctx context.Context, target, id string, at time.Time,
	change func(*federation.NotificationTarget) NotificationOutcome) error {
	return s.db.Write(ctx, "storing the result of a notification for "+target, func(ctx context.Context, tx bun.Tx) error {
		row, err := lockTarget(ctx, tx, target)
		if err != nil || row.State.V.Message != id {
			return err
		}
		outcome := change(&row.State.V.NotificationTarget)
		row.State.V.Message, row.State.V.SetAt = "", at
		switch {
		case outcome.Done:
			err = finish(ctx, tx, outcome.Site, target, id, at)
			if err == nil && outcome.Regroup {
				_, err = updatePending(tx, target).Where("retry_at IS NOT NULL").Where("accepted_by = ''").
					Set("message = '', retry_at = NULL, rejections = 0").Exec(ctx)
			}
		case outcome.Split:
			err = split(ctx, tx, target, id, at)
		case !outcome.HoldUntil.IsZero():
			_, err = updatePending(tx, target).Where("message = ?", id).
				Set("retry_at = ?, rejections = rejections + 1, accepted_by = ?", sqldb.Stamp(outcome.HoldUntil),
					strings.Join(outcome.AcceptedBy, "\n")).Exec(ctx)
		default:
			row.State.V.Message = id
		}
		if err != nil {
			return err
		}
		return sqldb.Update(ctx, tx, row)
	})
}

// FinishMessage is [Tables.FinishAttempt] for a caller that neither splits messages nor holds them back. The function
// change returns whether the message needs no further attempt.
func (s Tables) FinishMessage(ctx context.Context, target, id string, at time.Time,
	change func(*federation.NotificationTarget) (done bool)) error {
	return s.FinishAttempt(ctx, target, id, at, func(state *federation.NotificationTarget) NotificationOutcome {
		return NotificationOutcome{Done: change(state)}
	})
}

// ChangeTarget changes the state of a target that gets no stored notifications.
func (s Tables) ChangeTarget(ctx context.Context, target string, change func(*federation.NotificationTarget)) error {
	return s.db.Write(ctx, "storing the state of the target "+target, func(ctx context.Context, tx bun.Tx) error {
		row, err := lockTarget(ctx, tx, target)
		if err != nil {
			return err
		}
		change(&row.State.V.NotificationTarget)
		return sqldb.Update(ctx, tx, row)
	})
}

func updatePending(tx bun.Tx, target string) *bun.UpdateQuery {
	return tx.NewUpdate().Model((*notificationRow)(nil)).Where("target = ?", target).Where("done_at IS NULL")
}

// split replaces a message by its older and its newer half, which are both due at the given time.
func split(ctx context.Context, tx bun.Tx, target, id string, at time.Time) error {
	var ids []int64
	if err := tx.NewSelect().Model((*notificationRow)(nil)).Column("id").Where("target = ?", target).
		Where("done_at IS NULL").Where("message = ?", id).Order("id").Scan(ctx, &ids); err != nil || len(ids) == 0 {
		return err // an erasure can have dropped all of them
	}
	_, err := updatePending(tx, target).Where("message = ?", id).
		Set("message = CASE WHEN id < ? THEN ? ELSE ? END", ids[len(ids)/2], id+"a", id+"b").
		Set("retry_at = ?, rejections = 0", sqldb.Stamp(at)).Exec(ctx)
	return err
}
