package deliverydb

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/sitelog/loggap"
	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// ResendRow says how often a version of an alert was sent to a peer again, and when last.
type ResendRow struct {
	bun.BaseModel `bun:"table:resends,alias:r"`
	Peer          federation.SiteID `bun:"peer,pk"`
	AlertID       string            `bun:"alert_id,pk"`
	Version       int               `bun:"version"`
	Times         int               `bun:"times"`
	At            sqldb.Timestamp   `bun:"at"`
}

// due reports whether an alert may be resent now. r describes the last resend of the alert, and next the intended one.
// The last one can have a later time: by a moment if another replica sent it, by more if the clock was ahead. If the
// alert may be resent, due updates r.
func (r *ResendRow) due(next ResendRow) bool {
	if r.Version == next.Version && next.At.Sub(r.At.Time).Abs() < federation.ResendAfter(r.Times) {
		return false
	}
	if r.Version != next.Version {
		r.Times = 0
	}
	r.Version, r.Times, r.At = next.Version, r.Times+1, next.At
	return true
}

// Resend adds local alerts to the outbox again, for one peer, and returns how many it added. The parameter message is a
// function that returns the message for an alert, and whether the gate of the peer admits the alert. Resend skips
// alerts that are not admitted, and versions that were resent recently; see [federation.ResendAfter].
func (s Tables) Resend(ctx context.Context, peer federation.SiteID, ids []string, at time.Time,
	message func(federation.Alert) (m outboxdb.Outgoing, admitted bool, err error)) (sent int, err error) {
	if len(ids) == 0 {
		return 0, nil
	}
	err = s.db.Write(ctx, "resending alerts", func(ctx context.Context, tx bun.Tx) error {
		var alerts []alertdb.Row
		if err := tx.NewSelect().Model(&alerts).Where("id IN ?", bun.Tuple(ids)).Where("origin_site IS NULL").Order("id").
			Scan(ctx); err != nil {
			return err
		}
		ready := make([]outboxdb.Outgoing, 0, len(alerts))
		for _, r := range alerts {
			m, admitted, err := message(r.Alert())
			if err != nil {
				return err
			}
			if admitted {
				ready = append(ready, m)
			}
		}
		claimed, err := claimResends(ctx, tx, peer, ready, at)
		if err != nil {
			return err
		}
		var messages []outboxdb.Outgoing
		for _, m := range ready {
			if claimed[m.AlertID] {
				messages = append(messages, m)
			}
		}
		sent = len(messages)
		idle := slices.DeleteFunc(alerts, func(r alertdb.Row) bool {
			return !claimed[r.ID] || at.Sub(r.UpdatedAt.Time) < loggap.IdleAfter
		})
		if err := offerTimelines(ctx, tx, peer, idle); err != nil {
			return err
		}
		return outboxdb.Enqueue(ctx, tx, at, messages...)
	})
	if err != nil {
		return 0, err
	}
	return sent, nil
}

// offerTimelines lets a peer read the entries about local alerts again. It may have skipped or deleted them.
func offerTimelines(ctx context.Context, tx bun.Tx, peer federation.SiteID, alerts []alertdb.Row) error {
	ids := make([]string, len(alerts))
	for i, r := range alerts {
		ids[i] = r.ID
	}
	entries, err := logdb.Timelines(ctx, tx, ids)
	if err != nil {
		return err
	}
	return logdb.Offer(ctx, tx, peer, entries)
}

// claimResends stores which alerts are being resent and returns the alerts that this transaction may send. If two
// replicas want to resend the same alert, only one of them may do so.
func claimResends(ctx context.Context, tx bun.Tx, peer federation.SiteID, ready []outboxdb.Outgoing,
	at time.Time) (map[string]bool, error) {
	claimed := map[string]bool{}
	if len(ready) == 0 {
		return claimed, nil
	}
	wanted := make([]ResendRow, len(ready)) // sorted by ID, like ready
	ids := make([]string, len(ready))
	for i, m := range ready {
		wanted[i] = ResendRow{Peer: peer, AlertID: m.AlertID, Version: m.Version, Times: 1, At: sqldb.Stamp(at)}
		ids[i] = m.AlertID
	}
	var first []string
	if err := tx.NewInsert().Model(&wanted).On("CONFLICT DO NOTHING").Returning("alert_id").Scan(ctx, &first); err != nil {
		return nil, err
	}
	for _, id := range first {
		claimed[id] = true
	}
	var before []ResendRow
	q := tx.NewSelect().Model(&before).Where("peer = ?", peer).Where("alert_id IN ?", bun.Tuple(ids)).Order("alert_id")
	if err := sqldb.ForUpdate(q).Scan(ctx); err != nil {
		return nil, err
	}
	for _, r := range before {
		i, _ := slices.BinarySearchFunc(wanted, r.AlertID, func(w ResendRow, id string) int {
			return strings.Compare(w.AlertID, id)
		})
		if !r.due(wanted[i]) { // also skips those that were inserted above
			continue
		}
		claimed[r.AlertID] = true
		if err := sqldb.Update(ctx, tx, &r); err != nil {
			return nil, err
		}
	}
	return claimed, nil
}

// ForgetResends deletes the information about alerts that were last resent before the given time.
func (s Tables) ForgetResends(ctx context.Context, before time.Time) error {
	_, err := s.db.Writer.NewDelete().Model((*ResendRow)(nil)).Where("at < ?", sqldb.Stamp(before)).Exec(ctx)
	return sqldb.Failed("deleting old resends", err)
}
