package notifydb

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// maxListed is the number of waiting notifications of one rule from which a summary only counts further ones.
const maxListed = 500

// AddNotifications stores notifications until they are delivered. It skips those about something of which the target
// has already been notified.
func (s Tables) AddNotifications(ctx context.Context, all []federation.Notification) error {
	return s.QueueNotifications(ctx, "", all)
}

// QueueNotifications is [Tables.AddNotifications] at the site own, whose outbox gets the receipts for notifications
// that are only counted.
func (s Tables) QueueNotifications(ctx context.Context, own federation.SiteID, all []federation.Notification) error {
	if len(all) == 0 {
		return nil
	}
	byTarget := map[string][]federation.Notification{}
	for _, n := range all {
		byTarget[n.Target] = append(byTarget[n.Target], n)
	}
	return s.db.Write(ctx, "storing notifications", func(ctx context.Context, tx bun.Tx) error {
		for _, target := range slices.Sorted(maps.Keys(byTarget)) {
			if err := add(ctx, tx, own, byTarget[target]); err != nil {
				return err
			}
		}
		return nil
	})
}

// add stores notifications for one target.
func add(ctx context.Context, tx bun.Tx, own federation.SiteID, all []federation.Notification) error {
	target, at := all[0].Target, all[len(all)-1].At
	if _, err := lockTarget(ctx, tx, target); err != nil {
		return err
	}
	rows, err := newRows(ctx, tx, all)
	if err != nil || len(rows) == 0 {
		return err
	}
	if err := endRepeated(ctx, tx, rows); err != nil {
		return err
	}
	rules := make([]string, len(rows))
	for i, r := range rows {
		rules[i] = r.Rule
	}
	turns, err := sqldb.AssignTurns(ctx, tx, "notifications", rules, at)
	if err != nil {
		return err
	}
	for i := range rows {
		rows[i].Turn = turns[i]
	}
	if err := addReceipt(ctx, tx, own, target, sumUp(rows), at); err != nil {
		return err
	}
	if err := keepThreadsInOrder(ctx, tx, rows); err != nil {
		return err
	}
	return sqldb.InsertAll(ctx, tx, rows, true, "", nil)
}

// newRows returns the rows of those notifications for one target that are not stored yet.
func newRows(ctx context.Context, tx bun.IDB, all []federation.Notification) (rows []notificationRow, err error) {
	abouts := make([]string, len(all))
	for i, n := range all {
		abouts[i] = n.About
	}
	var stored []string
	err = tx.NewSelect().Model((*notificationRow)(nil)).Column("about").Where("target = ?", all[0].Target).
		Where("?", sqldb.In("about", abouts)).Scan(ctx, &stored)
	isKnown := make(map[string]bool, len(all))
	for _, about := range stored {
		isKnown[about] = true
	}
	for _, n := range all {
		if !isKnown[n.About] {
			rows, isKnown[n.About] = append(rows, rowOf(n)), true
		}
	}
	return rows, err
}

// sumUp ends the rows that a summary would only count, and returns what they are about. The last row of each rule and
// kind stands for them. Otherwise an urgent message would have to wait until a whole storm is marked as sent.
func sumUp(rows []notificationRow) (ended []string) {
	last := map[[2]string]*notificationRow{}
	for i := range slices.Backward(rows) {
		r := &rows[i]
		switch key := [2]string{r.Rule, string(r.Kind)}; {
		case !r.isSummed || r.Turn <= maxListed || !r.DoneAt.IsZero():
		case last[key] == nil:
			last[key] = r
		default:
			last[key].Further++
			r.DoneAt, r.Body, r.Rule, r.Thread, ended = r.At, "{}", "", "", append(ended, r.About)
		}
	}
	return ended
}

// keepThreadsInOrder moves waiting and new notifications up to the place of a later one in their thread.
func keepThreadsInOrder(ctx context.Context, tx bun.Tx, rows []notificationRow) error {
	next := map[string]*notificationRow{} // by thread, the first new row
	moveUp := func(r *notificationRow) bool {
		later := next[r.Thread]
		isBehind := later != nil && cmp.Or(later.Rank-r.Rank, r.Turn-later.Turn) > 0
		if isBehind { // without its rule, the new turn does not count as the last one of that rule
			r.Rank, r.Turn, r.Rule = later.Rank, later.Turn, ""
		}
		return isBehind
	}
	for i := range slices.Backward(rows) {
		if r := &rows[i]; r.Thread != "" {
			moveUp(r)
			next[r.Thread] = r
		}
	}
	if len(next) == 0 {
		return nil
	}
	var waiting, moved []notificationRow
	if err := tx.NewSelect().Model(&waiting).Column("id", "target", "thread", "rank", "turn").Where("done_at IS NULL").
		Where("?", sqldb.In("thread", slices.Collect(maps.Keys(next)))).Scan(ctx); err != nil {
		return err
	}
	for _, r := range waiting {
		if r.Target == rows[0].Target && moveUp(&r) {
			moved = append(moved, r)
		}
	}
	return sqldb.UpdateAll(ctx, tx, moved, "rank", "turn", "rule")
}

// HasPendingNotifications reports whether notifications wait for a target.
func (s Tables) HasPendingNotifications(ctx context.Context, target string) (bool, error) {
	has, err := s.db.Reader.NewSelect().Model((*notificationRow)(nil)).Column("id").Where("target = ?", target).
		Where("done_at IS NULL").Exists(ctx)
	return has, sqldb.Failed("looking for notifications for "+target, err)
}
