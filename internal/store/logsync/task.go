package logsync

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/sitelog/loggap"
	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// returnWindow is the factor by which a step of a return examines more entries than others, because it reads no alert.
const returnWindow = 10

// step is one transaction of a task.
type step struct {
	*loggap.Task
	tx     bun.Tx
	peer   federation.SiteID
	floor  int64
	period time.Duration
	limit  int
}

// continueTasks offers a peer the next entries of its tasks, once it has read those of the last step. So a new entry
// waits for at most one step, and a peer that is away causes no work.
func (s Tables) continueTasks(ctx context.Context, tx bun.Tx, row *logdb.PeerRow, q EntriesRequest) error {
	g := &row.Gaps.V
	if len(g.Tasks) == 0 {
		return nil
	}
	if isBehind, err := logdb.HasOffers(ctx, tx, row.Peer, q.After); err != nil {
		return err
	} else if isBehind {
		return logdb.Lock(ctx, tx) // the page may move the head, whose lock comes before those of entries
	}
	last := len(g.Tasks) - 1
	rows, isDone, err := step{&g.Tasks[last], tx, row.Peer, g.Floor, q.Period, s.db.SearchLimits.Step}.run(ctx)
	if err != nil {
		return err
	}
	if isDone {
		g.Tasks = g.Tasks[:last]
	}
	if len(rows) > 0 || len(g.Tasks) == 0 {
		return logdb.Offer(ctx, tx, row.Peer, rows)
	}
	return skipPosition(ctx, tx) // a peer asks again only if its position advances
}

func skipPosition(ctx context.Context, tx bun.Tx) error {
	return logdb.WithHead(ctx, tx, func(head *logdb.Head) error {
		head.NextPosition()
		return nil
	})
}

// run returns the next entries of the task, and advances it.
func (s step) run(ctx context.Context) (rows []logdb.Row, isDone bool, err error) {
	search := s.inRange
	switch s.Kind {
	case loggap.Recent:
		search = s.ofRecentAlerts
	case loggap.Return:
		search = s.toReturn
	case loggap.Range:
	}
	if rows, isDone, err = search(ctx); err != nil || s.Gate == nil {
		return rows, isDone, err
	}
	alerts, err := localAlerts(ctx, s.tx, rows)
	return slices.DeleteFunc(rows, func(r logdb.Row) bool {
		if r.AboutSite != "" { // no gate applies, so the peer lacks only those that it has skipped
			return r.Position > s.floor || s.Except != nil
		}
		a, ok := alerts[r.AboutID]
		return !ok || !s.Selects(a)
	}), isDone, err
}

func (s step) inRange(ctx context.Context) ([]logdb.Row, bool, error) {
	rows, err := logdb.Span{Peer: s.peer, Floor: s.floor, After: s.After, Upto: s.Upto, Limit: s.limit}.Rows(ctx, s.tx)
	if len(rows) > 0 {
		s.After = rows[len(rows)-1].Position
	}
	return rows, len(rows) < s.limit, err
}

// ofRecentAlerts goes forward in time, so that it also finds an alert that changes meanwhile.
func (s step) ofRecentAlerts(ctx context.Context) ([]logdb.Row, bool, error) {
	var alerts []alertdb.Row
	since := cmp.Or(s.Cursor.At, loggap.Since(s.At, s.period))
	err := s.tx.NewSelect().Model(&alerts).Column("id", "updated_at", "origin_site", "origin_alert_id").
		Where("(updated_at, id) > (?, ?)", sqldb.Stamp(since), s.Cursor.ID).OrderExpr("updated_at, id").
		Limit(int64(s.limit)).Scan(ctx)
	if err != nil {
		return nil, false, err
	}
	if !s.Until.IsZero() {
		alerts = slices.DeleteFunc(alerts, func(a alertdb.Row) bool { return a.UpdatedAt.After(s.Until) })
	}
	var ids []string
	for _, a := range alerts {
		s.Cursor = federation.Mark{At: a.UpdatedAt.Time, ID: a.ID}
		if a.OriginSite == nil {
			ids = append(ids, a.ID)
		} else if *a.OriginSite == s.peer && s.Except == nil {
			ids = append(ids, *a.OriginAlertID)
		}
	}
	rows, err := logdb.Timelines(ctx, s.tx, ids)
	return slices.DeleteFunc(rows, func(r logdb.Row) bool { return r.Position > s.Upto }), len(alerts) < s.limit, err
}

// toReturn omits the entries with a position above the floor, which the peer has in its backup or reads again.
func (s step) toReturn(ctx context.Context) (rows []logdb.Row, isDone bool, err error) {
	next := func() *bun.SelectQuery {
		return s.tx.NewSelect().Model((*logdb.Row)(nil)).Column("id").Where("id > ?", s.Cursor.ID).Order("id")
	}
	var end string
	err = s.tx.NewRaw("SELECT COALESCE(MAX(id), '') FROM (?) AS w", next().Limit(int64(returnWindow*s.limit))).
		Scan(ctx, &end)
	if err != nil || end == "" {
		return nil, true, err
	}
	err = next().Where("id <= ?", end).Where("((site = ?0 OR about_site = ?0) AND position <= ?1 AND "+
		"NOT (about_site = ?0 AND origin_position BETWEEN 1 AND ?2)) IS TRUE", s.peer, s.floor, s.After).
		Limit(int64(s.limit)).Scan(ctx, &rows)
	if s.Cursor.ID = end; len(rows) == s.limit {
		s.Cursor.ID = rows[len(rows)-1].ID
	}
	return rows, false, err
}
