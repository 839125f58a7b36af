package store

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/uptrace/bun"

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

type rejectedRow struct {
	bun.BaseModel `bun:"table:refused_alerts,alias:r"`
	OriginSite    federation.SiteID      `bun:"origin_site,pk"`
	OriginAlertID string                 `bun:"origin_alert_id,pk"`
	Version       int                    `bun:"version"`
	Rule          federation.SharingRule `bun:"rule"`
	Reason        string                 `bun:"reason"`
	RaisedAt      timestamp              `bun:"raised_at"`
	At            timestamp              `bun:"at"`
}

// appliesTo reports whether the rejection still applies if this site has stored the given version of the alert, or no
// version (0). If any version is stored, a rejection by a gate does not apply, because gates admit newer versions of
// stored alerts. Reconciliation then requests the rejected version again.
func (r rejectedRow) appliesTo(stored int) bool {
	return r.Version > stored && (stored == 0 || r.Rule == RuleDeadLetter)
}

// deleteGateRejections deletes the stored rejections by the inbound gate of a peer. It is called after the gate
// changed.
func deleteGateRejections(ctx context.Context, tx bun.Tx, origin federation.SiteID, d federation.Direction) error {
	if d != federation.Inbound {
		return nil
	}
	_, err := tx.NewDelete().Model((*rejectedRow)(nil)).Where("origin_site = ?", origin).Where("rule <> ?", RuleDeadLetter).Exec(ctx)
	return err
}

// saveRejected stores rejected alerts. If there are several versions of an alert, it stores only the newest.
func saveRejected(ctx context.Context, tx bun.IDB, rejected []RejectedAlert) error {
	if len(rejected) == 0 {
		return nil
	}
	type key struct {
		site federation.SiteID
		id   string
	}
	newest := map[key]rejectedRow{} // PostgreSQL rejects a statement that writes a row twice
	for _, r := range rejected {
		k := key{r.OriginSite, r.OriginID}
		if was, double := newest[k]; !double || r.Version > was.Version {
			newest[k] = rejectedRow{
				OriginSite: r.OriginSite, OriginAlertID: r.OriginID, Version: r.Version, Rule: r.Rule, Reason: r.Reason,
				RaisedAt: stamp(r.RaisedAt), At: stamp(r.At),
			}
		}
	}
	// A fixed order prevents deadlocks between replicas.
	rows := slices.SortedFunc(maps.Values(newest), func(a, b rejectedRow) int {
		return cmp.Or(cmp.Compare(a.OriginSite, b.OriginSite), strings.Compare(a.OriginAlertID, b.OriginAlertID))
	})
	_, err := tx.NewInsert().Model(&rows).On("CONFLICT (origin_site, origin_alert_id) DO UPDATE").
		Set("version = EXCLUDED.version").Set("rule = EXCLUDED.rule").Set("reason = EXCLUDED.reason").Set("at = EXCLUDED.at").
		Where("EXCLUDED.version >= r.version").Exec(ctx)
	return err
}

// SaveRejectedAlerts stores which alerts this site has rejected. If a batch also contains accepted alerts, use
// [Store.ReceiveAlerts] instead.
func (s *Store) SaveRejectedAlerts(ctx context.Context, rejected ...RejectedAlert) error {
	return s.db.write(ctx, "saving rejected alerts", func(ctx context.Context, tx bun.Tx) error {
		return saveRejected(ctx, tx, rejected)
	})
}

// deleteRejections queues the statements that delete the stored rejections of the given alerts.
func deleteRejections(p *pipe, as []federation.Alert) {
	ids := map[federation.SiteID][]string{}
	for _, a := range as {
		if o := a.Origin; o != nil {
			ids[o.SiteID] = append(ids[o.SiteID], o.AlertID)
		}
	}
	for _, site := range slices.Sorted(maps.Keys(ids)) {
		p.add(statement{
			query: "DELETE FROM refused_alerts WHERE origin_site = $1 AND origin_alert_id = ANY($2)", args: []any{string(site), ids[site]}, unprepared: true,
			alone: func(ctx context.Context, tx bun.Tx) error {
				_, err := tx.NewDelete().Model((*rejectedRow)(nil)).Where("origin_site = ?", site).Where("origin_alert_id IN ?", bun.Tuple(ids[site])).Exec(ctx)
				return err
			},
		})
	}
}

// RejectedAlerts returns the rejected alerts of an origin, sorted by alert ID.
func (s *Store) RejectedAlerts(ctx context.Context, origin federation.SiteID) ([]RejectedAlert, error) {
	var rows []rejectedRow
	if err := s.db.reader.NewSelect().Model(&rows).Where("origin_site = ?", origin).Order("origin_alert_id").Scan(ctx); err != nil {
		return nil, failed("listing the rejected alerts of "+string(origin), err)
	}
	rejected := make([]RejectedAlert, len(rows))
	for i, r := range rows {
		rejected[i] = RejectedAlert{
			OriginSite: r.OriginSite, OriginID: r.OriginAlertID, Version: r.Version, Rule: r.Rule, Reason: r.Reason, RaisedAt: r.RaisedAt.Time, At: r.At.Time,
		}
	}
	return rejected, nil
}

// FindStored returns those of the given dedup hashes that belong to a stored alert.
func (s *Store) FindStored(ctx context.Context, hashes []string) (map[string]bool, error) {
	here := map[string]bool{}
	if len(hashes) == 0 {
		return here, nil
	}
	var found []string
	err := s.db.reader.NewSelect().Model((*alertRow)(nil)).Column("dedup_hash").Where("dedup_hash IN ?", bun.Tuple(hashes)).Scan(ctx, &found)
	for _, h := range found {
		here[h] = true
	}
	return here, failed("looking up stored alerts", err)
}
