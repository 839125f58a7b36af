package deliverydb

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// RuleDeadLetter is the Rule of a [RejectedAlert] that was not rejected by a gate. Storing the alert failed, so the
// message became a dead letter.
const RuleDeadLetter federation.SharingRule = "dead_letter"

// RejectedAlert describes an alert of a peer that this site has rejected, with the reason.
type RejectedAlert struct {
	OriginSite federation.SiteID
	OriginID   string
	Version    int // version of the alert
	Rule       federation.SharingRule
	Reason     string
	RaisedAt   time.Time // when the alert was raised, by the clock of the origin
	At         time.Time
}

// RejectedRow stores a [RejectedAlert].
type RejectedRow struct {
	bun.BaseModel `bun:"table:refused_alerts,alias:r"`
	OriginSite    federation.SiteID      `bun:"origin_site,pk"`
	OriginAlertID string                 `bun:"origin_alert_id,pk"`
	Version       int                    `bun:"version"`
	Rule          federation.SharingRule `bun:"rule"`
	Reason        string                 `bun:"reason"`
	RaisedAt      sqldb.Timestamp        `bun:"raised_at"`
	At            sqldb.Timestamp        `bun:"at"`
}

// appliesTo reports whether the rejection still applies if this site has stored the given version of the alert, or no
// version (0). If any version is stored, a rejection by a gate does not apply, because gates admit newer versions of
// stored alerts. Reconciliation then requests the rejected version again.
func (r RejectedRow) appliesTo(stored int) bool {
	return r.Version > stored && (stored == 0 || r.Rule == RuleDeadLetter)
}

// DeleteGateRejections deletes the stored rejections by the inbound gate of a peer. It is called after the gate
// changed.
func DeleteGateRejections(ctx context.Context, tx bun.IDB, origin federation.SiteID, d federation.Direction) error {
	if d != federation.Inbound {
		return nil
	}
	_, err := tx.NewDelete().Model((*RejectedRow)(nil)).Where("origin_site = ?", origin).
		Where("rule NOT IN (?, ?)", RuleDeadLetter, RuleRetention).Exec(ctx)
	return err
}

// SaveRejected stores rejected alerts. If there are several versions of an alert, it stores only the newest.
func SaveRejected(ctx context.Context, tx bun.IDB, rejected []RejectedAlert) error {
	if len(rejected) == 0 {
		return nil
	}
	type key struct {
		site federation.SiteID
		id   string
	}
	newest := map[key]RejectedRow{} // PostgreSQL rejects a statement that writes a row twice
	for _, r := range rejected {
		k := key{r.OriginSite, r.OriginID}
		if was, double := newest[k]; !double || r.Version > was.Version {
			newest[k] = RejectedRow{
				OriginSite: r.OriginSite, OriginAlertID: r.OriginID, Version: r.Version, Rule: r.Rule, Reason: r.Reason,
				RaisedAt: sqldb.Stamp(r.RaisedAt), At: sqldb.Stamp(r.At),
			}
		}
	}
	// A fixed order prevents deadlocks between replicas.
	rows := slices.SortedFunc(maps.Values(newest), func(a, b RejectedRow) int {
		return cmp.Or(cmp.Compare(a.OriginSite, b.OriginSite), strings.Compare(a.OriginAlertID, b.OriginAlertID))
	})
	_, err := tx.NewInsert().Model(&rows).On("CONFLICT (origin_site, origin_alert_id) DO UPDATE").
		Set("version = EXCLUDED.version").Set("rule = EXCLUDED.rule").Set("reason = EXCLUDED.reason").Set("at = EXCLUDED.at").
		Where("EXCLUDED.version >= r.version").Exec(ctx)
	return err
}

// SaveRejectedAlerts stores which alerts this site has rejected. If a batch also contains accepted alerts, use
// [intake.Tables.ReceiveBatch] instead.
func (s Tables) SaveRejectedAlerts(ctx context.Context, rejected ...RejectedAlert) error {
	return s.db.Write(ctx, "saving rejected alerts", func(ctx context.Context, tx bun.Tx) error {
		return SaveRejected(ctx, tx, rejected)
	})
}

// DeleteRejections queues the statements that delete the stored rejections of the given alerts.
func DeleteRejections(p *sqldb.Pipe, as []federation.Alert) {
	ids := map[federation.SiteID][]string{}
	for _, a := range as {
		if o := a.Origin; o != nil {
			ids[o.SiteID] = append(ids[o.SiteID], o.AlertID)
		}
	}
	for _, site := range slices.Sorted(maps.Keys(ids)) {
		p.Add(sqldb.Statement{
			Query: "DELETE FROM refused_alerts WHERE origin_site = $1 AND origin_alert_id = ANY($2)",
			Args:  []any{string(site), ids[site]}, Unprepared: true,
			Alone: func(ctx context.Context, tx bun.Tx) error {
				_, err := tx.NewDelete().Model((*RejectedRow)(nil)).Where("origin_site = ?", site).
					Where("origin_alert_id IN ?", bun.Tuple(ids[site])).Exec(ctx)
				return err
			},
		})
	}
}

// RejectedAlerts returns the rejected alerts of an origin, sorted by alert ID.
func (s Tables) RejectedAlerts(ctx context.Context, origin federation.SiteID) ([]RejectedAlert, error) {
	var rows []RejectedRow
	if err := s.db.Reader.NewSelect().Model(&rows).Where("origin_site = ?", origin).Order("origin_alert_id").
		Scan(ctx); err != nil {
		return nil, sqldb.Failed("listing the rejected alerts of "+string(origin), err)
	}
	rejected := make([]RejectedAlert, len(rows))
	for i, r := range rows {
		rejected[i] = RejectedAlert{
			OriginSite: r.OriginSite, OriginID: r.OriginAlertID, Version: r.Version, Rule: r.Rule, Reason: r.Reason,
			RaisedAt: r.RaisedAt.Time, At: r.At.Time,
		}
	}
	return rejected, nil
}

// DeleteRejectedAlerts deletes up to limit stored rejections of peers' alerts that are older than the given time. It
// keeps the rejections of alerts that were raised after comparedFrom; see [upkeep.Tables.DeleteClosedAlerts].
func (s Tables) DeleteRejectedAlerts(ctx context.Context, before, comparedFrom time.Time,
	limit int) (n int, err error) {
	err = s.db.Write(ctx, "deleting old rejected alerts", func(ctx context.Context, tx bun.Tx) error {
		n, err = sqldb.DeleteSome[RejectedRow](ctx, tx, func(q *bun.SelectQuery) *bun.SelectQuery {
			return q.Where("at < ?", sqldb.Stamp(before)).Where("raised_at < ?", sqldb.Stamp(comparedFrom)).
				Where("rule <> ?", RuleRetention).Order("at").Limit(int64(limit))
		})
		return err
	})
	return n, err
}
