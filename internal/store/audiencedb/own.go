package audiencedb

import (
	"context"
	"errors"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/sharing/audience"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/internal/store/restrictiondb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// CompareGates compares the outbound gates of this site with those of the last call, and returns the present rules. It
// writes only if a gate has changed. New alerts then have the new number at once.
func (s Tables) CompareGates(ctx context.Context, own federation.SiteID, gates federation.Gates,
	at time.Time) (audience.Rules, error) {
	const doing = "comparing the gates with the earlier ones"
	var was, now audience.Rules
	read := func(ctx context.Context, tx bun.IDB) (err error) {
		was, _, err = restrictiondb.Newest[audience.Rules](ctx, tx, restrictiondb.KeyAudience)
		now = was.Next(gates, at)
		return err
	}
	if err := read(ctx, s.db.Reader); err != nil || now.Number == was.Number {
		return now, sqldb.Failed(doing, err)
	}
	err := s.db.Write(ctx, doing, func(ctx context.Context, tx bun.Tx) error {
		if err := logdb.Lock(ctx, tx); err != nil {
			return err
		}
		if err := read(ctx, tx); err != nil || now.Number == was.Number {
			return err
		}
		var numbers []int64
		err := tx.NewSelect().Model((*StatementRow)(nil)).Column("rules").Where("site = ?", own).Scan(ctx, &numbers)
		if err != nil || len(numbers) > 0 && numbers[0] != gates.Rules { // another call has had newer gates
			now = was
			return err
		}
		if _, err := tx.NewUpdate().Model(&StatementRow{Site: own, Rules: now.Number}).Column("rules").WherePK().
			Exec(ctx); err != nil {
			return err
		}
		return restrictiondb.Record(ctx, tx, restrictiondb.KeyAudience, now, at)
	})
	return now, err
}

// WidenedAt returns when [Tables.CompareGates] has last found that the gate of a peer admits more, or zero.
func (s Tables) WidenedAt(ctx context.Context, peer federation.SiteID) (time.Time, error) {
	rules, _, err := restrictiondb.Newest[audience.Rules](ctx, s.db.Reader, restrictiondb.KeyAudience)
	return rules.WidenedAt(peer), sqldb.Failed("reading the earlier gates", err)
}

// StateAudiences makes a new statement of this site if its gates, its hold, its peers or its key have changed. The site
// log then gets a new position, so that the peers read the statement after the next heartbeat. If it only adds a
// peer, and that heartbeat contains it, the position stays.
func (s Tables) StateAudiences(ctx context.Context, own federation.SiteID, gates federation.Gates,
	sites []federation.Site, at time.Time, sign func(*federation.Entry) error) error {
	const doing = "stating the audiences"
	// The statement comes first. If a newer one is stored afterwards, the rules may be outdated.
	stored, err := SignedStatement(ctx, s.db.Reader, own)
	if err != nil {
		return sqldb.Failed(doing, err)
	}
	was := audience.Read(stored)
	rules, err := s.CompareGates(ctx, own, gates, at)
	if err != nil || rules.Number < was.Rules { // a peer has just returned a lost statement
		return err
	}
	now := rules.Statement(sites, gates.Default.Hold != "")
	now.Number = max(was.Number+1, at.UnixMicro())
	signed, err := now.Entry(own)
	if err := errors.Join(err, sign(&signed)); err != nil || now.Same(was) && signed.Key == stored.Key {
		return err
	}
	revoked, err := meshdb.ReadRevoked(ctx, s.db.Reader) // see StatementSince
	if err != nil {
		return sqldb.Failed(doing, err)
	}
	needsRequests := !now.OnlyAdds(was) || signed.Key != stored.Key || len(revoked) > 0
	return s.db.Write(ctx, doing, func(ctx context.Context, tx bun.Tx) error {
		return logdb.WithHead(ctx, tx, func(head *logdb.Head) error {
			if last, err := SignedStatement(ctx, tx, own); err != nil || last.Signature != stored.Signature {
				return err
			}
			if len(now.Peers) > 0 && needsRequests {
				head.Advance(at)
				head.Announced = head.Position
			}
			return SaveStatement(ctx, tx, signed)
		})
	})
}

// StatementSince returns the signed statement of this site if it was made after a time, or else nil. It also returns
// nil if a site is revoked, because a hub with an old list still gives that site the heartbeats.
func (s Tables) StatementSince(ctx context.Context, own federation.SiteID, since time.Time) (*federation.Entry, error) {
	var rows []StatementRow
	err := s.db.Reader.NewSelect().Model(&rows).Where("site = ?", own).Where("number > ?", since.UnixMicro()).Scan(ctx)
	if err != nil || len(rows) == 0 {
		return nil, sqldb.Failed("reading the audiences", err)
	}
	if revoked, err := meshdb.ReadRevoked(ctx, s.db.Reader); err != nil || len(revoked) > 0 {
		return nil, sqldb.Failed("reading the revoked sites", err)
	}
	return &rows[0].Signed.V, nil
}
