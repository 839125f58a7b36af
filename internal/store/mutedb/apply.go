package mutedb

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/alert/mute"
	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/listdb"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/internal/store/recoverydb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const (
	// MuteBatch is the number of alerts that one call of ApplyMuteRules compares with a new rule.
	MuteBatch = 1000
	// unmuteBatch is the number of alerts that one call of ApplyMuteRules returns to the queue.
	unmuteBatch = 200
	// isVisible selects the alerts that a new rule can hide.
	isVisible = "NOT (" + alertdb.WhereClosed + ") AND muted_by = ''"
)

// ApplyMuteRules continues to hide the open alerts that match new rules, newest first, and to return the alerts of
// deleted rules to the queue. One call does a limited amount of this work; more reports whether there is more to do.
// Several replicas may call it at the same time.
func (s Tables) ApplyMuteRules(ctx context.Context, own federation.SiteID, at time.Time) (more bool, err error) {
	var rows []muteRow
	if err := allRules(s.db.Reader).Where("next IS NOT NULL OR deleted_at IS NOT NULL").Order("id").
		Limit(1).Scan(ctx, &rows); err != nil {
		return false, sqldb.Failed("reading the mute rules", err)
	}
	switch {
	case len(rows) == 0:
		return false, nil
	case !rows[0].DeletedAt.IsZero():
		return true, s.returnMuted(ctx, own, rows[0], at)
	}
	return true, s.hideOpen(ctx, rows[0], at)
}

// hideOpen compares the next open alerts with a new rule and mutes those that match.
func (s Tables) hideOpen(ctx context.Context, r muteRow, at time.Time) error {
	from, err := federation.ParseCursor("next", *r.Next)
	if err != nil {
		return err
	}
	var matching []string
	rule := mute.Rules([]federation.MuteRule{r.rule()})
	end, err := listdb.Each(ctx, s.db, listdb.OfOrigin(r.Origin), from, MuteBatch, isVisible,
		func(a federation.Alert) {
			if a.CreatedAt.Before(r.Until.Time) && rule.Match(a) != "" {
				matching = append(matching, a.ID)
			}
		})
	if err != nil {
		return err
	}
	return s.db.Piped(ctx, "muting alerts", func(ctx context.Context, p *sqldb.Pipe) error {
		p.LockNewRecords()
		tx, err := p.Flush(ctx)
		if err != nil {
			return err
		}
		var now muteRow
		err = allRules(tx).Where("id = ?", r.ID).Scan(ctx, &now)
		isSame := now.Next != nil && *now.Next == *r.Next && now.Until.Equal(r.Until.Time)
		if errors.Is(err, sql.ErrNoRows) || err == nil && !isSame {
			return nil // another replica did this, or the rule was changed or deleted
		}
		if err != nil {
			return err
		}
		now.Next = nil
		if !end.IsZero() {
			now.Next = new(end.String())
		}
		muted, err := muteAll(ctx, tx, matching, rule, at)
		if err != nil {
			return err
		}
		if err := cmp.Or(now.update(p, "next"), now.countHidden(ctx, p, map[string]int{r.ID: len(muted)})); err != nil {
			return err
		}
		return alertdb.SaveMuted(p, muted)
	})
}

// muteAll returns the rows of those alerts that are still open and match a rule, after muting them.
func muteAll(ctx context.Context, tx bun.IDB, ids []string, rule mute.Matcher,
	at time.Time) (muted []alertdb.Row, err error) {
	if len(ids) == 0 {
		return nil, nil
	}
	var rows []alertdb.Row
	q := tx.NewSelect().Model(&rows).ExcludeColumn("raw_log").Where("id IN ?", bun.Tuple(ids)).Order("id")
	if err := sqldb.ForUpdate(q).Scan(ctx); err != nil {
		return nil, err
	}
	shared, err := outboxdb.SharedAmong(ctx, tx, ids)
	if err != nil {
		return nil, err
	}
	state, err := recoverydb.ReadState(ctx, tx)
	if err != nil {
		return nil, err
	}
	for _, r := range rows {
		if a := r.Alert(); !a.IsClosed() && !a.IsMuted() {
			if id := rule.Match(a); id != "" {
				a.Tracking.MutedSince = sqldb.Latest(sqldb.Stamp(at).Time, a.CreatedAt)
				a.UpdatedAt = sqldb.Latest(a.Tracking.MutedSince, a.UpdatedAt) // retention counts from this change
				a = a.Mute(id, shared[a.ID]).Postpone(at)                      // peers that have it learn of it
				muted = append(muted, alertdb.RowOf(afterRecovery(state.Last, r, a, at)))
			}
		}
	}
	return muted, nil
}

// returnMuted returns the next alerts of a deleted rule to the queue. An alert that an active rule matches stays hidden
// and belongs to that rule instead. After the last alert, returnMuted deletes the rule.
func (s Tables) returnMuted(ctx context.Context, own federation.SiteID, r muteRow, at time.Time) error {
	return s.db.Piped(ctx, "returning muted alerts to the queue", func(ctx context.Context, p *sqldb.Pipe) error {
		p.LockNewRecords()
		active, ofPeers := AddActiveQuery(p, at), addActiveQuery(p, "peer_mutes", at)
		tx, err := p.Flush(ctx)
		if err != nil {
			return err
		}
		var rows []alertdb.Row
		q := tx.NewSelect().Model(&rows).Where("muted_by = ?", r.ID).Where("muted_by <> ''").Order("id").Limit(unmuteBatch)
		if err := sqldb.ForUpdate(q).Scan(ctx); err != nil {
			return err
		}
		state, err := recoverydb.ReadState(ctx, tx)
		if err != nil {
			return err
		}
		var arrived []federation.Alert
		others, hidden := mute.Rules(append(*active, *ofPeers...)), map[string]int{}
		for i, row := range rows {
			a := row.Alert()
			since := cmp.Or(a.Tracking.MutedSince, r.AddedAt.Time)
			if other := others.Match(a); other != "" {
				a.MutedBy, a.Tracking.MutedSince = other, since
				hidden[other]++
			} else if a = a.Unmute(at); a.CreatedAt.After(since) && !a.IsClosed() {
				arrived = append(arrived, a) // it was muted on arrival, so there was no event about it
			}
			if r.DeletedAt.Before(state.Last.NoticedAt) {
				a = afterRecovery(state.Last, row, a, at)
			}
			rows[i] = alertdb.RowOf(a)
		}
		if err := r.countHidden(ctx, p, hidden); err != nil {
			return err
		}
		if len(rows) < unmuteBatch {
			if err := r.remove(ctx, tx); err != nil {
				return err
			}
		}
		if err := alertdb.SaveMuted(p, rows); err != nil || len(arrived) == 0 {
			return err
		}
		return outboxdb.Add(p, outboxdb.Rows(ctx, at, outboxdb.StoredMessages(own, at, arrived)))
	})
}
