package store

import (
	"context"
	"database/sql"
	"errors"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

type alertRow struct {
	bun.BaseModel   `bun:"table:alerts,alias:a"`
	ID              string                 `bun:"id,pk"`
	Version         int                    `bun:"version"`
	Title           string                 `bun:"title"`
	Description     string                 `bun:"description"`
	Severity        federation.Severity    `bun:"severity"`
	TLP             federation.TLP         `bun:"tlp"`
	Status          federation.AlertStatus `bun:"status"`
	Source          string                 `bun:"source"`
	AssetType       string                 `bun:"asset_type"`
	AffectedAssets  list[string]           `bun:"affected_assets"`
	IOCs            list[federation.IOC]   `bun:"iocs"`
	MitreTechniques list[string]           `bun:"mitre_techniques"`
	RawLog          string                 `bun:"raw_log"`
	DedupHash       string                 `bun:"dedup_hash"`
	ObservedAt      timestamp              `bun:"observed_at"`
	CreatedAt       timestamp              `bun:"created_at"`
	UpdatedAt       timestamp              `bun:"updated_at"`
	SharedSeverity  federation.Severity    `bun:"shared_severity"`
	Retraction      string                 `bun:"retraction"`
	RetractedAt     timestamp              `bun:"retracted_at"` // NULL: not retracted

	// The following fields describe the origin of an alert from a peer. They are nil for a local alert.
	OriginSite      *federation.SiteID      `bun:"origin_site"`
	OriginName      *string                 `bun:"origin_name"`
	OriginAlertID   *string                 `bun:"origin_alert_id"`
	OriginStatus    *federation.AlertStatus `bun:"origin_status"`
	OriginUpdatedAt timestamp               `bun:"origin_updated_at"`
	RaisedAt        timestamp               `bun:"raised_at"`
	ReceivedAt      timestamp               `bun:"received_at"`
	OriginSource    *string                 `bun:"origin_source"`

	ExternalID  string             `bun:"external_id"`
	Occurrences int                `bun:"occurrences"`
	FirstSeenAt timestamp          `bun:"first_seen_at"`
	LastSeenAt  timestamp          `bun:"last_seen_at"`
	AssetsTotal int                `bun:"assets_total"`
	ClosedAt    timestamp          `bun:"closed_at"`
	PreviousID  string             `bun:"previous_id"`
	MatchKey    string             `bun:"match_key"`
	Tracking    document[tracking] `bun:"tracking"`
	ShareAt     timestamp          `bun:"share_at"`
	AttentionAt timestamp          `bun:"attention_at"`
	MutedBy     string             `bun:"muted_by"`
}

// tracking contains the fields of an alert that no query filters or sorts by. They are stored in one JSON document.
type tracking struct {
	federation.Tracking
	Attention     *federation.Attention `json:"attention,omitempty"`
	RecoveredFrom federation.SiteID     `json:"recovered_from,omitempty"`
	OriginMAC     string                `json:"origin_mac,omitempty"`
}

func rowOf(a federation.Alert) alertRow {
	r := alertRow{
		ID: a.ID, Version: a.Version, SharedSeverity: a.SharedSeverity, Title: a.Title, Description: a.Description,
		Severity: a.Severity, TLP: a.TLP.OrDefault(), Status: a.Status, Source: a.Source, AssetType: a.AssetType,
		AffectedAssets: a.AffectedAssets, IOCs: a.IOCs, MitreTechniques: a.MitreTechniques,
		RawLog: a.RawLog, DedupHash: a.DedupHash,
		ObservedAt: stampOf(a.ObservedAt), CreatedAt: stamp(a.CreatedAt), UpdatedAt: stamp(a.UpdatedAt),
		ExternalID: a.ExternalID, Occurrences: a.Occurrences, FirstSeenAt: stampOf(a.FirstSeenAt),
		LastSeenAt: stampOf(a.LastSeenAt), AssetsTotal: a.AssetsTotal, ClosedAt: stampOf(a.ClosedAt),
		PreviousID: a.PreviousID, MatchKey: a.MatchKey, MutedBy: a.MutedBy,
		Tracking: document[tracking]{tracking{a.Tracking, a.Attention, a.RecoveredFrom, a.OriginMAC}}, ShareAt: stampOf(a.ShareAt),
	}
	if a.Attention != nil {
		r.AttentionAt = stamp(a.Attention.At)
	}
	if a.Retraction != nil {
		r.Retraction, r.RetractedAt = a.Retraction.Reason, stamp(a.Retraction.At)
	}
	if o := a.Origin; o != nil {
		r.OriginSite, r.OriginName, r.OriginAlertID, r.OriginStatus = &o.SiteID, &o.SiteName, &o.AlertID, &o.Status
		r.OriginSource = &o.Source
		r.RaisedAt, r.ReceivedAt, r.OriginUpdatedAt = stamp(o.RaisedAt), stamp(o.ReceivedAt), stamp(o.UpdatedAt)
	}
	return r
}

func (r alertRow) alert() federation.Alert {
	a := federation.Alert{
		ID: r.ID, Version: r.Version, SharedSeverity: r.SharedSeverity, Title: r.Title, Description: r.Description,
		Severity: r.Severity, TLP: r.TLP, Status: r.Status, Source: r.Source, AssetType: r.AssetType,
		AffectedAssets: orEmpty(r.AffectedAssets), IOCs: orEmpty(r.IOCs), MitreTechniques: orEmpty(r.MitreTechniques),
		RawLog: r.RawLog, DedupHash: r.DedupHash,
		ObservedAt: r.ObservedAt.pointer(), CreatedAt: r.CreatedAt.Time, UpdatedAt: r.UpdatedAt.Time,
		ExternalID: r.ExternalID, Occurrences: r.Occurrences, FirstSeenAt: r.FirstSeenAt.pointer(),
		LastSeenAt: r.LastSeenAt.pointer(), AssetsTotal: max(r.AssetsTotal, len(r.AffectedAssets)),
		ClosedAt: r.ClosedAt.pointer(), PreviousID: r.PreviousID, MatchKey: r.MatchKey, MutedBy: r.MutedBy,
		Tracking: r.Tracking.V.Tracking, Attention: r.Tracking.V.Attention, ShareAt: r.ShareAt.pointer(),
		RecoveredFrom: r.Tracking.V.RecoveredFrom, OriginMAC: r.Tracking.V.OriginMAC,
	}
	if a.FirstSeenAt == nil { // stored by version 0.1.0
		seen := a.CreatedAt
		if a.ObservedAt != nil {
			seen = *a.ObservedAt
		}
		a.FirstSeenAt, a.LastSeenAt = &seen, &seen
	}
	if !r.RetractedAt.IsZero() {
		a.Retraction = &federation.Retraction{At: r.RetractedAt.Time, Reason: r.Retraction}
	}
	if r.OriginSite != nil {
		a.Origin = &federation.Origin{
			SiteID: *r.OriginSite, SiteName: *r.OriginName, AlertID: *r.OriginAlertID, Status: *r.OriginStatus,
			RaisedAt: r.RaisedAt.Time, ReceivedAt: r.ReceivedAt.Time, UpdatedAt: r.OriginUpdatedAt.Time,
		}
		if r.OriginSource != nil {
			a.Origin.Source = *r.OriginSource
		}
	}
	return a
}

func orEmpty[T any](l list[T]) []T {
	if l == nil {
		return []T{}
	}
	return l
}

func countAlerts(n int) string {
	if n == 1 {
		return "the alert"
	}
	return strconv.Itoa(n) + " alerts"
}

// Alert returns the alert with the given ID. The error is NotFound if it does not exist.
func (s *Store) Alert(ctx context.Context, id string) (federation.Alert, error) {
	row := alertRow{ID: id}
	err := s.db.reader.NewSelect().Model(&row).WherePK().Scan(ctx)
	if err := named(err, id); err != nil {
		return federation.Alert{}, failed("reading the alert "+id, err)
	}
	return row.alert(), nil
}

// AlertsOf returns the alerts with the given IDs, by ID. It skips IDs that do not exist.
func (s *Store) AlertsOf(ctx context.Context, ids []string) (map[string]federation.Alert, error) {
	var rows []alertRow
	if err := s.db.reader.NewSelect().Model(&rows).Where("id IN ?", bun.Tuple(ids)).Scan(ctx); err != nil {
		return nil, failed("reading alerts", err)
	}
	found := make(map[string]federation.Alert, len(rows))
	for _, r := range rows {
		found[r.ID] = r.alert()
	}
	return found, nil
}

// named returns a NotFound fault with the ID of the alert if err is [sql.ErrNoRows]. It returns other errors unchanged.
func named(err error, id string) error {
	if errors.Is(err, sql.ErrNoRows) {
		return fault.New(fault.NotFound, "alert %q not found at this site", id)
	}
	return err
}

// CountAlertsOf returns the number of stored alerts by origin. It reads one index entry per alert. An origin without
// alerts is missing from the result.
func (s *Store) CountAlertsOf(ctx context.Context, origins []federation.SiteID) (map[federation.SiteID]int, error) {
	counts := make(map[federation.SiteID]int, len(origins))
	if len(origins) == 0 {
		return counts, nil
	}
	var rows []struct {
		OriginSite federation.SiteID `bun:"origin_site"`
		Alerts     int               `bun:"alerts"`
	}
	err := s.db.reader.NewSelect().Model((*alertRow)(nil)).Column("origin_site").ColumnExpr("count(*) AS alerts").
		Where("origin_site IN ?", bun.Tuple(origins)).Group("origin_site").Scan(ctx, &rows)
	for _, r := range rows {
		counts[r.OriginSite] = r.Alerts
	}
	return counts, failed("counting alerts", err)
}

// UpdateAlert changes an alert by the rules of [federation.Alert.Apply] and returns the changed alert. If the change
// has no effect, nothing is written. If the alert may no longer leave this site, its unpublished older versions are
// deleted from the outbox.
//
// The parameter own is the site that changes the alert. If it is not empty, a new status is also added to the timeline of
// the alert.
//
// The parameter out is a function that gets the alert before and after the change and returns messages. These messages
// are added to the outbox in the same transaction. The function may be nil.
func (s *Store) UpdateAlert(ctx context.Context, own federation.SiteID, id string, patch federation.AlertPatch, at time.Time,
	out func(before, after federation.Alert) ([]Outgoing, error)) (federation.Alert, error) {
	var after federation.Alert
	err := s.db.piped(ctx, "changing the alert "+id, func(ctx context.Context, p *pipe) error {
		tx, err := p.flush(ctx)
		if err != nil {
			return err
		}
		row, err := lockAlert(ctx, tx, id)
		if err != nil {
			return err
		}
		before := row.alert()
		if after, err = before.Apply(patch, at); err != nil {
			return err
		}
		isReason := own != "" && patch.Status != "" && strings.TrimSpace(patch.Reason) != ""
		if reflect.DeepEqual(after, before) {
			if isReason { // the person adds a reason to the status that the alert already has
				_, err = appendEntry(ctx, tx, own, after, statusEntry(before, after, patch), at)
			}
			return err
		}
		if err := replaceAlert(ctx, tx, p, row, after, at); err != nil {
			return err
		}
		if tx, err = p.flush(ctx); err != nil {
			return err
		}
		if err := shareEntries(ctx, tx, before, after); err != nil {
			return err
		}
		if after.Status != before.Status && own != "" || isReason {
			if _, err := appendEntry(ctx, tx, own, after, statusEntry(before, after, patch), at); err != nil {
				return err
			}
		}
		if out == nil {
			return nil
		}
		if after.Origin == nil && after.Withheld() {
			if err := deleteUnpublished(ctx, tx, after.ID, after.Version); err != nil {
				return err
			}
		}
		messages, err := out(before, after)
		if err != nil {
			return err
		}
		return addToOutbox(p, outboxRows(ctx, at, messages))
	})
	if err != nil {
		return federation.Alert{}, err
	}
	return rowOf(after).alert(), nil // with the times as they are stored
}

// statusEntry returns the entry about a change of the status.
func statusEntry(before, after federation.Alert, patch federation.AlertPatch) NewEntry {
	return NewEntry{Kind: federation.EntryStatus, Body: federation.StatusBody{
		From: before.Status, To: after.Status, Reason: strings.TrimSpace(patch.Reason),
	}}
}

// lockAlert locks and returns the row of an alert. The error is NotFound if it does not exist.
func lockAlert(ctx context.Context, tx bun.IDB, id string) (alertRow, error) {
	row := alertRow{ID: id}
	err := forUpdate(tx.NewSelect().Model(&row).WherePK()).Scan(ctx)
	return row, named(err, id)
}

// replaceAlert writes a new state of a locked alert, and queues the statements that update its search marks and assets.
// The parameter tx is the result of the last flush of p.
func replaceAlert(ctx context.Context, tx bun.IDB, p *pipe, was alertRow, now federation.Alert, at time.Time) error {
	row := rowOf(now)
	if err := update(ctx, tx, &row); err != nil {
		return err
	}
	if err := remark(p, was, row, nil); err != nil {
		return err
	}
	return updateAssets(p, was.alert(), now, at)
}

// saveMuted queues the statement that writes the columns that [federation.Alert.Mute] and [federation.Alert.Unmute]
// change.
func saveMuted(p *pipe, rows []alertRow) error {
	return addUpdate(p, rows,
		"muted_by", "match_key", "shared_severity", "share_at", "updated_at", "tracking", "attention_at")
}

// saveVersions queues the statement that writes the columns that [federation.Alert.NextVersion] changes.
func saveVersions(p *pipe, rows []alertRow) error {
	return addUpdate(p, rows, "version", "shared_severity", "tracking", "share_at")
}

// deleteAlertRows deletes alerts with their search marks, records and assets.
func deleteAlertRows(ctx context.Context, tx bun.Tx, ids []string) error {
	if err := unmark(ctx, tx, ids...); err != nil {
		return err
	}
	in := bun.Tuple(ids)
	_, err := deleteInOrder(ctx,
		tx.NewDelete().Model((*occurrenceRow)(nil)).Where("alert_id IN ?", in),
		tx.NewDelete().Model((*assetRow)(nil)).Where("alert_id IN ?", in),
		tx.NewDelete().Model((*alertRow)(nil)).Where("id IN ?", in),
	)
	return err
}
