package restrictiondb

import (
	"cmp"
	"context"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/admin/people"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// HoldRow is a reason for which this site holds its alerts.
type HoldRow struct {
	bun.BaseModel `bun:"table:holds,alias:ho"`
	Reason        federation.HoldReason `bun:"reason,pk"`
	Since         sqldb.Timestamp       `bun:"since"`
}

// Holds returns the reasons for which this site holds its alerts or suspends access, oldest first.
func (s Tables) Holds(ctx context.Context) ([]federation.Hold, error) {
	return Holds(ctx, s.db.Reader)
}

// Holds is [Tables.Holds] within a transaction.
func Holds(ctx context.Context, tx bun.IDB) ([]federation.Hold, error) {
	var rows []HoldRow
	err := tx.NewSelect().Model(&rows).Order("since", "reason").Scan(ctx)
	holds := make([]federation.Hold, len(rows))
	for i, r := range rows {
		holds[i] = federation.Hold{Reason: r.Reason, Since: r.Since.Time}
	}
	return holds, sqldb.Failed("reading whether the site holds its alerts", err)
}

// IsHolding reports whether this site holds its alerts.
func IsHolding(ctx context.Context, tx bun.IDB) (bool, error) {
	return SelectAlertHolds(tx).Exists(ctx)
}

// SelectAlertHolds returns a query for the holds that stop alerts.
func SelectAlertHolds(tx bun.IDB) *bun.SelectQuery {
	return tx.NewSelect().Model((*HoldRow)(nil)).Where("reason <> ?", federation.HoldRestored)
}

// SetHold begins or ends the hold with one reason, and reports whether that was a change. It writes only if so.
func (s Tables) SetHold(ctx context.Context, reason federation.HoldReason, holds bool, at time.Time) (bool, error) {
	hold := HoldRow{Reason: reason, Since: sqldb.Stamp(at)}
	was, err := s.db.Reader.NewSelect().Model(&hold).WherePK().Exists(ctx)
	switch {
	case err != nil || was == holds:
	case holds:
		_, err = s.db.Writer.NewInsert().Model(&hold).On("CONFLICT DO NOTHING").Exec(ctx)
	default:
		_, err = s.db.Writer.NewDelete().Model(&hold).WherePK().Exec(ctx)
	}
	return was != holds, sqldb.Failed("storing whether the site holds its alerts", err)
}

// Resume ends all holds but the one with the reason except, which may be empty. From then on, the tokens of earlier
// changes that are lost start no further hold.
func Resume(ctx context.Context, tx bun.IDB, except federation.HoldReason, at time.Time) error {
	if err := Record(ctx, tx, KeyResume, struct{}{}, at); err != nil {
		return err
	}
	_, err := sqldb.DeleteInOrder(ctx, tx.NewDelete().Model((*HoldRow)(nil)).Where("reason <> ?", except),
		tx.NewDelete().Model((*lostRow)(nil)).Where("number > 0"))
	return err
}

// lostRow is a change that a token has named, and that the database lacked.
type lostRow struct {
	bun.BaseModel `bun:"table:lost_restrictions,alias:lr"`
	Number        int64 `bun:"number,pk"`
}

// EndLostHold ends the hold [federation.HoldLost] if the site knows all changes that caused it, and reports whether it
// did.
func (s Tables) EndLostHold(ctx context.Context) (isEnded bool, err error) {
	err = s.db.Write(ctx, "looking for lost restrictions", func(ctx context.Context, tx bun.Tx) error {
		if err := sqldb.ForUpdate(tx.NewSelect().Model(&headRow{One: 1}).WherePK()).Scan(ctx); err != nil {
			return err
		}
		var lost []lostRow
		if err := tx.NewSelect().Model(&lost).Scan(ctx); err != nil || len(lost) == 0 { // version 0.3.0 stored none
			return err
		}
		for _, l := range lost {
			if isKnown, err := knows(ctx, tx, l.Number); err != nil || !isKnown {
				return err
			}
		}
		isEnded = true
		_, err := sqldb.DeleteInOrder(ctx, tx.NewDelete().Model(&HoldRow{Reason: federation.HoldLost}).WherePK(),
			tx.NewDelete().Model((*lostRow)(nil)).Where("number > 0"))
		return err
	})
	return isEnded && err == nil, err
}

// knows reports whether the database contains a change, or a person has accepted its loss.
func knows(ctx context.Context, tx bun.IDB, number int64) (bool, error) {
	return tx.NewSelect().Model((*row)(nil)).Where("number = ?", number).
		WhereOr("key = ? AND number > ?", KeyResume, number).Exists(ctx)
}

// CheckToken reports whether this site knows the change that a token of a peer names. If it does not, it has lost this
// change, and begins to hold its alerts.
func (s Tables) CheckToken(ctx context.Context, number int64, at time.Time) (isKnown bool, err error) {
	check := func(tx bun.IDB) error {
		isKnown, err = knows(ctx, tx, number)
		return err
	}
	if err := check(s.db.Reader); err != nil || isKnown {
		return isKnown, sqldb.Failed("checking a token", err)
	}
	err = s.db.Write(ctx, "checking a token", func(ctx context.Context, tx bun.Tx) error {
		// A later resumption gets a higher number, even if the clock was ahead. The lock waits for a running one.
		if _, err := advance(ctx, tx, number); err != nil {
			return err
		}
		if err := check(tx); err != nil || isKnown {
			return err
		}
		if _, err := sqldb.Insert(ctx, tx, &lostRow{Number: number}); err != nil {
			return err
		}
		holds, err := Holds(ctx, tx)
		if err != nil {
			return err
		}
		since := cmp.Or(people.SuspendedSince(holds), at) // credentials from a running suspension stay valid
		_, err = sqldb.Insert(ctx, tx, &HoldRow{Reason: federation.HoldLost, Since: sqldb.Stamp(since)})
		return err
	})
	return isKnown, err
}

type tokenRow struct {
	bun.BaseModel `bun:"table:peer_tokens,alias:pt"`
	Peer          federation.SiteID `bun:"peer,pk"`
	Token         string            `bun:"token"`
}

// KeepToken stores the token of a peer if this site has none of it, or has the token in replaces. It returns the token
// that it has afterwards. So a peer cannot overwrite a token that it has not seen.
func (s Tables) KeepToken(ctx context.Context, peer federation.SiteID, token, replaces string) (string, error) {
	var kept []tokenRow
	if err := s.db.Reader.NewSelect().Model(&kept).Where("peer = ?", peer).Scan(ctx); err != nil {
		return "", sqldb.Failed("reading the token of "+string(peer), err)
	}
	if len(kept) > 0 && kept[0].Token != replaces {
		return kept[0].Token, nil
	}
	r := tokenRow{Peer: peer, Token: token}
	err := s.db.Write(ctx, "storing the token of "+string(peer), func(ctx context.Context, tx bun.Tx) error {
		if _, err := tx.NewInsert().Model(&r).On("CONFLICT (peer) DO UPDATE").Set("token = EXCLUDED.token").
			Where("pt.token = ?", replaces).Exec(ctx); err != nil {
			return err
		}
		return tx.NewSelect().Model(&r).WherePK().Scan(ctx)
	})
	return r.Token, err
}
