package notifydb

import (
	"context"
	"encoding/json"
	"strings"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

type notificationRow struct {
	bun.BaseModel `bun:"table:notifications,alias:n"`
	ID            int64                       `bun:"id,pk,autoincrement"`
	Target        string                      `bun:"target"`
	About         string                      `bun:"about"`
	Kind          federation.NotificationKind `bun:"kind"`
	Label         string                      `bun:"label"`
	Rank          int                         `bun:"rank"`
	At            sqldb.Timestamp             `bun:"at"`
	Body          string                      `bun:"body"`
	Message       string                      `bun:"message"`
	DoneAt        sqldb.Timestamp             `bun:"done_at"`
	RetryAt       sqldb.Timestamp             `bun:"retry_at"` // set if its message is held back
	Rejections    int                         `bun:"rejections"`
	AcceptedBy    string                      `bun:"accepted_by"` // one recipient per line
	Rule          string                      `bun:"rule"`
	Turn          int                         `bun:"turn"`
	Thread        string                      `bun:"thread"`
	Further       int                         `bun:"further"` // see [sumUp]

	isSummed bool
}

// worstFirst is the order of waiting notifications.
const worstFirst = "rank DESC, turn, id"

func rowOf(n federation.Notification) notificationRow {
	return notificationRow{
		Target: n.Target, About: n.About, Kind: n.Kind, Label: n.Label, Rank: n.Rank, At: sqldb.Stamp(n.At),
		Body: string(n.Body), Rule: n.Target + "/" + n.Rule, Thread: n.Thread, isSummed: n.IsSummed,
	}
}

func (r notificationRow) notification() federation.Notification {
	return federation.Notification{
		Target: r.Target, About: r.About, Kind: r.Kind, Label: r.Label, Rank: r.Rank, At: r.At.Time,
		Body: json.RawMessage(r.Body),
	}
}

type notificationTargetRow struct {
	bun.BaseModel `bun:"table:notification_targets,alias:nt"`
	Target        string                            `bun:"target,pk"`
	State         sqldb.Document[notificationState] `bun:"state"`
}

// notificationState is the state of a target, with the ID of the message that is being sent.
type notificationState struct {
	federation.NotificationTarget
	Message string `json:"message,omitempty"`
	// WasHeld is set if the last message had been held back.
	WasHeld bool `json:"was_held,omitempty"`
	// SetAt is the time at which NextAt was set.
	SetAt time.Time `json:"set_at,omitzero"`
}

// maxHold limits the effect of [NotificationOutcome.HoldUntil].
const maxHold = time.Hour

// isPaused reports whether the target gets no message at the given time. A clock that is set back ends a pause.
func (s notificationState) isPaused(at time.Time) bool {
	setAt := s.SetAt
	if setAt.IsZero() && s.LastSentAt != nil { // stored by version 0.3.0
		setAt = *s.LastSentAt
	}
	soon := sqldb.Horizon(at, 0).Time
	return s.NextAt.After(at) && (setAt.Before(soon) || s.NextAt.Before(soon))
}

// NotificationLimits say when a message is complete.
type NotificationLimits struct {
	// Before is the time at which the oldest notification of a message must have been stored. A later one waits for
	// others.
	Before time.Time
	// Most is the highest number of notifications in a message; 0: no limit. First is the highest number of those in
	// [federation.NotificationMessage.First].
	Most, First int
	// Lease is the time for which no other caller gets the message, unless the attempt is finished earlier.
	Lease time.Duration
	// Urgent is the rank from which the first notification of a rule ends the pause after a message; 0: none does.
	Urgent int
}

// NextNotifications returns the next message for a target and the state of the target. The message has no ID if there
// is nothing to send at the given time. Until [Tables.FinishAttempt] ends or holds back the message, later calls return
// the same one. The parameter id is the ID of a new message.
func (s Tables) NextNotifications(ctx context.Context, target, id string, at time.Time,
	limits NotificationLimits) (m federation.NotificationMessage, state federation.NotificationTarget, err error) {
	err = s.db.Write(ctx, "reading the notifications for "+target, func(ctx context.Context, tx bun.Tx) error {
		row, err := lockTarget(ctx, tx, target)
		if state = row.State.V.NotificationTarget; err != nil {
			return err
		}
		pending := func(q *bun.SelectQuery) *bun.SelectQuery {
			return q.Where("target = ?", target).Where("done_at IS NULL")
		}
		if row.State.V.isPaused(at) {
			if ends, err := endsPause(ctx, tx, row.State.V, pending, limits); err != nil || !ends {
				return err
			}
		}
		if row.State.V.Message == "" {
			if err := chooseMessage(ctx, tx, &row.State.V, pending, id, at, limits); err != nil {
				return err
			}
		}
		if m = (federation.NotificationMessage{ID: row.State.V.Message}); m.ID == "" {
			return nil
		}
		within := func(q *bun.SelectQuery) *bun.SelectQuery { return pending(q).Where("message = ?", m.ID) }
		if err := within(tx.NewSelect().Model((*notificationRow)(nil)).Column("kind", "label").
			ColumnExpr("CAST(sum(1 + further) AS bigint) AS count")).
			Group("kind", "label").OrderExpr("max(rank) DESC, kind, label").Scan(ctx, &m.Groups); err != nil {
			return err
		}
		for _, g := range m.Groups {
			m.Count += g.Count
		}
		if m.Count == 0 { // an erasure has dropped all of them
			m.ID, row.State.V.Message = "", ""
			return sqldb.Update(ctx, tx, row)
		}
		var newest sqldb.Timestamp
		if err := within(tx.NewSelect().Model((*notificationRow)(nil))).ColumnExpr("max(at)").Scan(ctx, &newest); err != nil {
			return err
		}
		m.NewestAt = newest.Time
		var first []notificationRow
		shown := within(tx.NewSelect().Model(&first))
		if m.Count > limits.First { // one of each rule comes before a second one of any
			// Without the subquery, PostgreSQL would read all notifications in the order of their rules.
			all := within(tx.NewSelect().Model((*notificationRow)(nil))).Column("id", "rule", "rank", "turn").
				Limit(sqldb.Unlimited)
			isShown, err := hasIDOf(ctx, tx.NewSelect().ModelTableExpr("(?) AS n", all).Limit(int64(limits.First)).
				OrderExpr("row_number() OVER (PARTITION BY rule ORDER BY "+worstFirst+") > 1, "+worstFirst))
			if err != nil {
				return err
			}
			shown = tx.NewSelect().Model(&first).Where("?", isShown)
		}
		if err := shown.OrderExpr(worstFirst).Limit(int64(limits.First)).Scan(ctx); err != nil {
			return err
		}
		for _, r := range first {
			if m.First = append(m.First, r.notification()); m.At.IsZero() || r.At.Before(m.At) {
				m.At = r.At.Time
			}
			m.Rejections, m.AcceptedBy = r.Rejections, strings.FieldsFunc(r.AcceptedBy, func(c rune) bool { return c == '\n' })
		}
		if len(m.AcceptedBy) > 0 {
			// Version 0.2.0 has stored held and new notifications as one message, which no recipient has.
			isMixed, err := within(tx.NewSelect().Model((*notificationRow)(nil))).
				Where("accepted_by <> ?", strings.Join(m.AcceptedBy, "\n")).Exists(ctx)
			if err != nil {
				return err
			}
			if isMixed {
				m.AcceptedBy = nil
			}
		}
		if m.OthersRejected, err = pending(tx.NewSelect().Model((*notificationRow)(nil))).Where("retry_at IS NOT NULL").
			Where("rejections > 0").Where("message <> ?", m.ID).Exists(ctx); err != nil {
			return err
		}
		if limits.Lease > 0 {
			row.State.V.NextAt, row.State.V.SetAt = at.Add(limits.Lease), at
		}
		return sqldb.Update(ctx, tx, row)
	})
	return m, state, err
}

// endsPause reports whether an urgent notification ends the pause after an accepted message. It never ends the wait
// for a running or a failed attempt.
func endsPause(ctx context.Context, tx bun.Tx, s notificationState, pending func(*bun.SelectQuery) *bun.SelectQuery,
	limits NotificationLimits) (bool, error) {
	if limits.Urgent == 0 || s.Message != "" || s.Attempts > 0 {
		return false, nil
	}
	return pending(tx.NewSelect().Model((*notificationRow)(nil))).Where("rank >= ?", limits.Urgent).
		Where("turn = ?", sqldb.FirstTurn).Where("retry_at IS NULL").Where("at <= ?", sqldb.Stamp(limits.Before)).Exists(ctx)
}

// chooseMessage sets the next message in the state of a target, if one is due. New messages and those that were held
// back take turns, so that neither kind blocks the other.
func chooseMessage(ctx context.Context, tx bun.Tx, state *notificationState,
	pending func(*bun.SelectQuery) *bun.SelectQuery, id string, at time.Time, limits NotificationLimits) error {
	var held []string
	if err := pending(tx.NewSelect().Model((*notificationRow)(nil)).Column("message")).
		Where("(retry_at <= ? OR retry_at > ?)", sqldb.Stamp(at), sqldb.Horizon(at, maxHold)).
		Where("retry_at IS NOT NULL").OrderExpr("rejections, "+worstFirst).Limit(1).Scan(ctx, &held); err != nil {
		return err
	}
	if len(held) == 0 || state.WasHeld {
		notHeld := func(q *bun.SelectQuery) *bun.SelectQuery { return pending(q).Where("retry_at IS NULL") }
		isDue, err := assignMessage(ctx, tx, notHeld, id, at, limits)
		if err != nil {
			return err
		}
		if isDue {
			state.Message, state.WasHeld = id, false
			return nil
		}
	}
	if len(held) > 0 {
		state.Message, state.WasHeld = held[0], true
	}
	return nil
}

// assignMessage assigns the pending notifications of a target to a new message. It returns false if there are none, or
// if the message is to wait for more.
func assignMessage(ctx context.Context, tx bun.Tx, pending func(*bun.SelectQuery) *bun.SelectQuery, id string,
	at time.Time, limits NotificationLimits) (bool, error) {
	if err := sqldb.AvoidSorting(ctx, tx); err != nil {
		return false, err
	}
	var oldest, last []notificationRow
	if err := pending(tx.NewSelect().Model(&oldest).Column("id", "at")).Order("id").Limit(1).Scan(ctx); err != nil ||
		len(oldest) == 0 {
		return false, err
	}
	if limits.Most > 0 {
		if err := pending(tx.NewSelect().Model(&last).Column("id")).Order("id").Offset(int64(limits.Most - 1)).Limit(1).
			Scan(ctx); err != nil {
			return false, err
		}
	}
	if len(last) == 0 && oldest[0].At.After(limits.Before) && !oldest[0].At.After(sqldb.Horizon(at, 0).Time) {
		return false, nil
	}
	chosen := pending(tx.NewSelect())
	if len(last) > 0 {
		chosen = chosen.OrderExpr(worstFirst).Limit(int64(limits.Most))
	}
	isChosen, err := hasIDOf(ctx, chosen)
	if err == nil {
		_, err = tx.NewUpdate().Model((*notificationRow)(nil)).Set("message = ?", id).Where("?", isChosen).Exec(ctx)
	}
	return err == nil, err
}

// hasIDOf runs a query of notifications, and returns a condition with their IDs. After a burst, the statistics of
// PostgreSQL still expect one waiting row, and it could repeat a subquery for each of thousands.
func hasIDOf(ctx context.Context, q *bun.SelectQuery) (sqldb.Condition, error) {
	var ids []int64
	err := q.Model((*notificationRow)(nil)).Column("id").Scan(ctx, &ids)
	return sqldb.In("id", ids), err
}

// lockTarget returns the state of a target, and creates it if necessary. Other transactions wait until this one ends.
func lockTarget(ctx context.Context, tx bun.Tx, target string) (*notificationTargetRow, error) {
	row := &notificationTargetRow{Target: target}
	row.State.V.Name = target
	if _, err := tx.NewInsert().Model(row).On("CONFLICT DO NOTHING").Exec(ctx); err != nil {
		return row, err
	}
	return row, sqldb.ForUpdate(tx.NewSelect().Model(row).WherePK()).Scan(ctx)
}

// NotificationTargets returns the state of the given targets, in the same order.
func (s Tables) NotificationTargets(ctx context.Context, names []string) ([]federation.NotificationTarget, error) {
	all := make([]federation.NotificationTarget, len(names))
	err := s.db.Read(ctx, "reading the state of notifications", func(ctx context.Context, tx bun.Tx) error {
		for i, name := range names {
			var rows []notificationTargetRow
			if err := tx.NewSelect().Model(&rows).Where("target = ?", name).Scan(ctx); err != nil {
				return err
			}
			if len(rows) > 0 {
				all[i] = rows[0].State.V.NotificationTarget
			}
			all[i].Name = name
			var oldest sqldb.Timestamp
			if err := tx.NewSelect().Model((*notificationRow)(nil)).Where("target = ?", name).
				ColumnExpr("CAST(COALESCE(sum(1 + further), 0) AS bigint), min(at)").
				Where("done_at IS NULL").Scan(ctx, &all[i].Pending, &oldest); err != nil {
				return err
			}
			all[i].OldestPendingAt = oldest.Pointer()
		}
		return nil
	})
	return all, err
}

// DeleteNotifications deletes up to limit notifications that were delivered or dropped before the given time. It also
// deletes those that have waited since then, because their target is not in the file any more.
func (s Tables) DeleteNotifications(ctx context.Context, before time.Time, limit int) (n int, err error) {
	err = s.db.Write(ctx, "deleting old notifications", func(ctx context.Context, tx bun.Tx) error {
		old := tx.NewSelect().Model((*notificationRow)(nil)).Column("id").WhereOr("done_at < ?", sqldb.Stamp(before)).
			WhereOr("done_at IS NULL AND at < ?", sqldb.Stamp(before)).Order("id").Limit(int64(limit))
		res, err := tx.NewDelete().Model((*notificationRow)(nil)).Where("id IN (?)", old).Exec(ctx)
		n, err = sqldb.Affected(res, err)
		return err
	})
	return n, err
}

// Erase drops the waiting notifications about an alert, and deletes the content of all of them.
func Erase(ctx context.Context, tx bun.IDB, alertID string, at time.Time) error {
	_, err := tx.NewUpdate().Model((*notificationRow)(nil)).Set("body = '{}', rule = ''").
		Set("done_at = COALESCE(done_at, ?)", sqldb.Stamp(at)).Where("about LIKE ?", "%/"+alertID+"%").
		Where("body <> '{}'").Exec(ctx)
	return err
}

// sourceAlerts is the number of alerts among which [Tables.LastRecordOf] looks for the last record.
const sourceAlerts = 1000

// LastRecordOf returns the time of the last record that a source at this site has sent, or zero if it has sent none.
func (s Tables) LastRecordOf(ctx context.Context, source string) (time.Time, error) {
	return s.LastRecordUpTo(ctx, source, time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC))
}

// LastRecordUpTo is [Tables.LastRecordOf] without the times after now, which come from a clock that was ahead.
func (s Tables) LastRecordUpTo(ctx context.Context, source string, now time.Time) (time.Time, error) {
	end := sqldb.Horizon(now, 0)
	var last struct {
		Created sqldb.Timestamp `bun:"created"`
		Seen    sqldb.Timestamp `bun:"seen"`
	}
	newest := alertdb.NewestFirst(s.db.Reader.NewSelect().Model((*alertdb.Row)(nil)).Column("created_at", "last_seen_at").
		Where("source = ?", source).Where("created_at <= ?", end)).Limit(sourceAlerts)
	err := s.db.Reader.NewSelect().TableExpr("(?) AS c", newest).
		ColumnExpr("max(created_at) AS created, max(CASE WHEN last_seen_at <= ? THEN last_seen_at END) AS seen", end).
		Scan(ctx, &last)
	if last.Seen.After(last.Created.Time) {
		last.Created = last.Seen
	}
	return last.Created.Time, sqldb.Failed("reading the last record of "+source, err)
}
