package audiencedb

import (
	"cmp"
	"context"
	"time"

	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// deleteBatch is the number of messages that one transaction deletes.
const deleteBatch = 1000

// group counts the stored messages of one origin and rank.
type group struct {
	Origin   federation.SiteID `bun:"origin"`
	Rank     int               `bun:"rank"`
	Messages int               `bun:"messages"`
	Bytes    int64             `bun:"bytes"`
	Expired  int               `bun:"expired"`
}

// LimitSigned deletes the signed messages that were stored before a time, which may be zero, and those that exceed the
// size of the backlog. It returns their number.
//
// It deletes the oldest messages of the lowest severity from the origin that takes the most room, so that a storm at
// one site does not displace the alerts of another.
func (s Tables) LimitSigned(ctx context.Context, limit federation.BacklogBound, before time.Time) (n int, err error) {
	var groups []group
	if err := s.db.Reader.NewSelect().Model((*signedRow)(nil)).Column("origin", "rank").
		ColumnExpr("count(*) AS messages, sum(size) AS bytes").
		ColumnExpr("count(*) FILTER (WHERE stored_at < ?) AS expired", sqldb.Stamp(before)).Group("origin", "rank").
		Scan(ctx, &groups); err != nil {
		return 0, sqldb.Failed("measuring the signed alerts", err)
	}
	for g, count := nextCut(groups, limit); g != nil; g, count = nextCut(groups, limit) {
		oldest := SignedQuery{Origin: g.Origin}.from(s.db.Writer).Column("origin", "raised_at", "alert_id").
			Where("rank = ?", g.Rank).Limit(int64(count))
		if g.Expired > 0 {
			oldest = oldest.Where("stored_at < ?", sqldb.Stamp(before))
		}
		var sizes []int64
		if err := s.db.Writer.NewDelete().Model((*signedRow)(nil)).Returning("size").
			Where("(origin, raised_at, alert_id) IN (?)", sqldb.ForUpdateSkipping(oldest)).Scan(ctx, &sizes); err != nil {
			return n, sqldb.Failed("deleting signed alerts", err)
		}
		n, g.Messages, g.Expired = n+len(sizes), g.Messages-count, max(g.Expired-count, 0)
		for _, size := range sizes {
			g.Bytes -= size
		}
	}
	return n, nil
}

// nextCut returns the group from which the next messages are deleted, and how many. The group is nil if none are.
func nextCut(groups []group, limit federation.BacklogBound) (next *group, count int) {
	var messages int
	var bytes int64
	room := map[federation.SiteID]int64{}
	for i, g := range groups {
		if g.Expired > 0 {
			return &groups[i], min(g.Expired, deleteBatch)
		}
		messages, bytes, room[g.Origin] = messages+g.Messages, bytes+g.Bytes, room[g.Origin]+g.Bytes
	}
	for i, g := range groups {
		if g.Messages > 0 && (next == nil || cmp.Or(cmp.Compare(room[next.Origin], room[g.Origin]), g.Rank-next.Rank) < 0) {
			next = &groups[i]
		}
	}
	switch {
	case next == nil:
	case limit.Messages > 0 && messages > limit.Messages:
		return next, min(messages-limit.Messages, next.Messages, deleteBatch)
	case limit.Bytes > 0 && bytes > limit.Bytes:
		average := max(next.Bytes/int64(next.Messages), 1)
		return next, min(int((bytes-limit.Bytes-1)/average)+1, next.Messages, deleteBatch)
	}
	return nil, 0
}
