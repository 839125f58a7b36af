package logdb

import (
	"context"
	"slices"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Head is the end of the site log. Only [WithHead] writes its position.
type Head struct {
	bun.BaseModel `bun:"table:site_log_head,alias:lh"`
	One           int   `bun:"one,pk"`
	Position      int64 `bun:"position"`
	Announced     int64 `bun:"announced"`
	// AddedAt is the highest time that an indicator has got; see [federation.Indicator.Added].
	AddedAt sqldb.Timestamp `bun:"added_at"`
}

// WithHead locks the head of the site log, calls f and saves the head if f has changed it. All transactions that
// give entries a position hold this lock until they commit, so that entries become visible in the order of their
// positions. Steps within f must use the head that f gets, and must not call WithHead again.
func WithHead(ctx context.Context, tx bun.IDB, f func(*Head) error) error {
	head, err := lockHead(ctx, tx)
	if err != nil {
		return err
	}
	before := head
	if err := f(&head); err != nil || head == before {
		return err
	}
	return sqldb.Update(ctx, tx, &head)
}

// Lock takes the lock of [WithHead], for a transaction that adds no entry.
func Lock(ctx context.Context, tx bun.IDB) error {
	_, err := lockHead(ctx, tx)
	return err
}

func lockHead(ctx context.Context, tx bun.IDB) (Head, error) {
	head := Head{One: 1}
	err := sqldb.ForUpdate(tx.NewSelect().Model(&head).WherePK()).Scan(ctx)
	return head, err
}

// NextPosition returns a new position at the end of the log.
func (h *Head) NextPosition() int64 {
	h.Position++
	return h.Position
}

// Advance moves the end of the log without an entry, so that the peers send a request.
//
// The step is large and varies. A restored site could otherwise reach exactly the position that its peers have read.
// They would not ask, and it would not notice that it has lost entries.
func (h *Head) Advance(at time.Time) { h.Position += 1000 + at.UnixMicro()%8999 }

// SkipTo makes the following positions higher than the given one.
func (h *Head) SkipTo(position int64) { h.Position = max(h.Position, position) }

// NextArrival returns the time of an indicator that arrives at the given time. It is later than all before it.
func (h *Head) NextArrival(at time.Time) sqldb.Timestamp {
	h.AddedAt = sqldb.Stamp(sqldb.Latest(at, h.AddedAt.Add(time.Microsecond)))
	return h.AddedAt
}

// Move gives new positions at the end of the log to the entries that match a condition. Peers that have read the
// log beyond the old positions then receive them. Entries that must not leave the site get none.
func Move(ctx context.Context, tx bun.IDB, head *Head, where func(*bun.SelectQuery) *bun.SelectQuery) error {
	var rows []Row
	q := where(tx.NewSelect().Model(&rows).Column("id").Where("tlp IN ?", bun.Tuple(federation.ShareableTLPs())))
	if err := q.OrderExpr("position, id").Scan(ctx); err != nil || len(rows) == 0 {
		return err
	}
	for i := range rows {
		rows[i].Position = head.NextPosition()
	}
	for some := range slices.Chunk(rows, 1000) {
		if err := sqldb.UpdateEach(ctx, tx, some, "position"); err != nil {
			return err
		}
	}
	return nil
}

// LogPosition returns the highest position in the site log.
func (s Tables) LogPosition(ctx context.Context) (int64, error) {
	head := Head{One: 1}
	err := s.db.Reader.NewSelect().Model(&head).WherePK().Scan(ctx)
	return head.Position, sqldb.Failed("reading the position of the site log", err)
}

// AnnounceLog reports whether the site log has new entries since the last call that returned true. Only one replica
// gets true for them.
func (s Tables) AnnounceLog(ctx context.Context) (bool, error) {
	head := Head{One: 1}
	if err := s.db.Reader.NewSelect().Model(&head).WherePK().Scan(ctx); err != nil || head.Position == head.Announced {
		return false, sqldb.Failed("reading the position of the site log", err)
	}
	isFirst, err := sqldb.Changed(s.db.Writer.NewUpdate().Model((*Head)(nil)).Set("announced = ?", head.Position).
		Where("one = 1").Where("announced = ?", head.Announced).Exec(ctx))
	return isFirst, sqldb.Failed("announcing the site log", err)
}

// IsAnnouncedRead reports whether any peer has requested the log up to the position of the last [Tables.AnnounceLog].
func (s Tables) IsAnnouncedRead(ctx context.Context) (bool, error) {
	announced := s.db.Reader.NewSelect().Model((*Head)(nil)).Column("announced").Where("one = 1")
	isRead, err := s.db.Reader.NewSelect().Model((*PeerRow)(nil)).Where("sent >= (?)", announced).Exists(ctx)
	return isRead, sqldb.Failed("reading the readers of the site log", err)
}
