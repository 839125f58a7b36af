package alertdb

import (
	"context"
	"database/sql"
	"errors"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/alert/rulename"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Row is a stored alert.
type Row struct {
	bun.BaseModel   `bun:"table:alerts,alias:a"`
	ID              string                     `bun:"id,pk"`
	Version         int                        `bun:"version"`
	Title           string                     `bun:"title"`
	Description     string                     `bun:"description"`
	Severity        federation.Severity        `bun:"severity"`
	TLP             federation.TLP             `bun:"tlp"`
	Status          federation.AlertStatus     `bun:"status"`
	Source          string                     `bun:"source"`
	AssetType       string                     `bun:"asset_type"`
	AffectedAssets  sqldb.List[string]         `bun:"affected_assets"`
	IOCs            sqldb.List[federation.IOC] `bun:"iocs"`
	MitreTechniques sqldb.List[string]         `bun:"mitre_techniques"`
	RawLog          string                     `bun:"raw_log"`
	DedupHash       string                     `bun:"dedup_hash"`
	ObservedAt      sqldb.Timestamp            `bun:"observed_at"`
	CreatedAt       sqldb.Timestamp            `bun:"created_at"`
	UpdatedAt       sqldb.Timestamp            `bun:"updated_at"`
	SharedSeverity  federation.Severity        `bun:"shared_severity"`
	Retraction      string                     `bun:"retraction"`
	RetractedAt     sqldb.Timestamp            `bun:"retracted_at"` // NULL: not retracted

	// The following fields describe the origin of an alert from a peer. They are nil for a local alert.
	OriginSite      *federation.SiteID      `bun:"origin_site"`
	OriginName      *string                 `bun:"origin_name"`
	OriginAlertID   *string                 `bun:"origin_alert_id"`
	OriginStatus    *federation.AlertStatus `bun:"origin_status"`
	OriginUpdatedAt sqldb.Timestamp         `bun:"origin_updated_at"`
	RaisedAt        sqldb.Timestamp         `bun:"raised_at"`
	ReceivedAt      sqldb.Timestamp         `bun:"received_at"`
	OriginSource    *string                 `bun:"origin_source"`

	ExternalID  string                   `bun:"external_id"`
	Occurrences int                      `bun:"occurrences"`
	FirstSeenAt sqldb.Timestamp          `bun:"first_seen_at"`
	LastSeenAt  sqldb.Timestamp          `bun:"last_seen_at"`
	AssetsTotal int                      `bun:"assets_total"`
	ClosedAt    sqldb.Timestamp          `bun:"closed_at"`
	PreviousID  string                   `bun:"previous_id"`
	MatchKey    string                   `bun:"match_key"`
	Tracking    sqldb.Document[tracking] `bun:"tracking"`
	ShareAt     sqldb.Timestamp          `bun:"share_at"`
	AttentionAt sqldb.Timestamp          `bun:"attention_at"`
	MutedBy     string                   `bun:"muted_by"`
	Rule        int64                    `bun:"rule"` // see [rulename.Key]
}

// tracking contains the fields of an alert that no query filters or sorts by. They are stored in one JSON document.
type tracking struct {
	federation.Tracking
	Attention     *federation.Attention     `json:"attention,omitempty"`
	RecoveredFrom federation.SiteID         `json:"recovered_from,omitempty"`
	OriginMAC     string                    `json:"origin_mac,omitempty"`
	Erased        federation.ErasureTarget  `json:"erased,omitempty"`
	OriginMuted   bool                      `json:"origin_muted,omitempty"`
	ExcludedAt    *time.Time                `json:"excluded_at,omitempty"`
	IsBackfilled  bool                      `json:"backfilled,omitempty"`
	Audience      *federation.AlertAudience `json:"audience,omitempty"`
}

// RowOf returns the row that stores an alert.
func RowOf(a federation.Alert) Row {
	r := Row{
		ID: a.ID, Version: a.Version, SharedSeverity: a.SharedSeverity, Title: a.Title, Description: a.Description,
		Severity: a.Severity, TLP: a.TLP.OrDefault(), Status: a.Status, Source: a.Source, AssetType: a.AssetType,
		AffectedAssets: a.AffectedAssets, IOCs: a.IOCs, MitreTechniques: a.MitreTechniques,
		RawLog: a.RawLog, DedupHash: a.DedupHash,
		ObservedAt: sqldb.StampOf(a.ObservedAt), CreatedAt: sqldb.Stamp(a.CreatedAt), UpdatedAt: sqldb.Stamp(a.UpdatedAt),
		ExternalID: a.ExternalID, Occurrences: a.Occurrences, FirstSeenAt: sqldb.StampOf(a.FirstSeenAt),
		LastSeenAt: sqldb.StampOf(a.LastSeenAt), AssetsTotal: a.AssetsTotal, ClosedAt: sqldb.StampOf(a.ClosedAt),
		PreviousID: a.PreviousID, MatchKey: a.MatchKey, MutedBy: a.MutedBy,
		Tracking: sqldb.Document[tracking]{V: tracking{
			Tracking: a.Tracking, Attention: a.Attention, RecoveredFrom: a.RecoveredFrom, OriginMAC: a.OriginMAC,
			Erased: a.Erased, Audience: a.Audience,
		}},
		ShareAt: sqldb.StampOf(a.ShareAt), Rule: rulename.Key(a.Title),
	}
	if a.Attention != nil {
		r.AttentionAt = sqldb.Stamp(a.Attention.At)
	}
	if a.Retraction != nil {
		r.Retraction, r.RetractedAt = a.Retraction.Reason, sqldb.Stamp(a.Retraction.At)
	}
	if o := a.Origin; o != nil {
		r.OriginSite, r.OriginName, r.OriginAlertID, r.OriginStatus = &o.SiteID, &o.SiteName, &o.AlertID, &o.Status
		r.OriginSource, r.Tracking.V.OriginMuted, r.Tracking.V.ExcludedAt = &o.Source, o.Muted, o.ExcludedAt
		r.Tracking.V.IsBackfilled = o.IsBackfilled
		r.RaisedAt, r.ReceivedAt, r.OriginUpdatedAt = sqldb.Stamp(o.RaisedAt), sqldb.Stamp(o.ReceivedAt),
			sqldb.Stamp(o.UpdatedAt)
	}
	return r
}

// Alert returns the alert that the row stores.
func (r Row) Alert() federation.Alert {
	a := federation.Alert{
		ID: r.ID, Version: r.Version, SharedSeverity: r.SharedSeverity, Title: r.Title, Description: r.Description,
		Severity: r.Severity, TLP: r.TLP, Status: r.Status, Source: r.Source, AssetType: r.AssetType,
		AffectedAssets: orEmpty(r.AffectedAssets), IOCs: orEmpty(r.IOCs), MitreTechniques: orEmpty(r.MitreTechniques),
		RawLog: r.RawLog, DedupHash: r.DedupHash,
		ObservedAt: r.ObservedAt.Pointer(), CreatedAt: r.CreatedAt.Time, UpdatedAt: r.UpdatedAt.Time,
		ExternalID: r.ExternalID, Occurrences: r.Occurrences, FirstSeenAt: r.FirstSeenAt.Pointer(),
		LastSeenAt: r.LastSeenAt.Pointer(), AssetsTotal: max(r.AssetsTotal, len(r.AffectedAssets)),
		ClosedAt: r.ClosedAt.Pointer(), PreviousID: r.PreviousID, MatchKey: r.MatchKey, MutedBy: r.MutedBy,
		Tracking: r.Tracking.V.Tracking, Attention: r.Tracking.V.Attention, ShareAt: r.ShareAt.Pointer(),
		RecoveredFrom: r.Tracking.V.RecoveredFrom, OriginMAC: r.Tracking.V.OriginMAC, Erased: r.Tracking.V.Erased,
		Audience: r.Tracking.V.Audience,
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
			Muted: r.Tracking.V.OriginMuted, ExcludedAt: r.Tracking.V.ExcludedAt, IsBackfilled: r.Tracking.V.IsBackfilled,
		}
		if r.OriginSource != nil {
			a.Origin.Source = *r.OriginSource
		}
	}
	return a
}

func orEmpty[T any](l sqldb.List[T]) []T {
	if l == nil {
		return []T{}
	}
	return l
}

// Alert returns the alert with the given ID. The error is NotFound if it does not exist.
func (s Tables) Alert(ctx context.Context, id string) (federation.Alert, error) {
	row := Row{ID: id}
	err := s.db.Reader.NewSelect().Model(&row).WherePK().Scan(ctx)
	if err := NameIfMissing(err, id); err != nil {
		return federation.Alert{}, sqldb.Failed("reading the alert "+id, err)
	}
	return row.Alert(), nil
}

// AlertsOf returns the alerts with the given IDs, by ID. It skips IDs that do not exist.
func (s Tables) AlertsOf(ctx context.Context, ids []string) (map[string]federation.Alert, error) {
	var rows []Row
	if err := s.db.Reader.NewSelect().Model(&rows).Where("id IN ?", bun.Tuple(ids)).Scan(ctx); err != nil {
		return nil, sqldb.Failed("reading alerts", err)
	}
	found := make(map[string]federation.Alert, len(rows))
	for _, r := range rows {
		found[r.ID] = r.Alert()
	}
	return found, nil
}

// IDsWithSource returns those of the given alerts whose source at their origin begins with a prefix.
func (s Tables) IDsWithSource(ctx context.Context, ids []string, prefix string) (found []string, err error) {
	err = s.db.Reader.NewSelect().Model((*Row)(nil)).Column("id").Where("?", sqldb.In("id", ids)).
		Where("substr(COALESCE(origin_source, source), 1, ?) = ?", len(prefix), prefix).Scan(ctx, &found)
	return found, sqldb.Failed("reading the sources of alerts", err)
}

// NameIfMissing returns a NotFound fault with the ID of the alert if err is [sql.ErrNoRows]. It returns other errors
// unchanged.
func NameIfMissing(err error, id string) error {
	if errors.Is(err, sql.ErrNoRows) {
		return fault.New(fault.NotFound, "alert %q not found at this site", id)
	}
	return err
}

// AlertByOrigin returns the alert that has the given ID at its origin. The error is NotFound if this site has not
// stored it.
func (s Tables) AlertByOrigin(ctx context.Context, origin federation.SiteID, id string) (federation.Alert, error) {
	var row Row
	err := s.db.Reader.NewSelect().Model(&row).Where("dedup_hash = ?", federation.ReplayHash(origin, id)).Scan(ctx)
	if err != nil {
		return federation.Alert{}, sqldb.Failed("reading an alert of "+string(origin), NameIfMissing(err, id))
	}
	return row.Alert(), nil
}

// SharedRow contains the columns of the index alerts_shared.
type SharedRow struct {
	bun.BaseModel  `bun:"table:alerts,alias:a"`
	ID             string              `bun:"id,pk"`
	Version        int                 `bun:"version"`
	CreatedAt      sqldb.Timestamp     `bun:"created_at"`
	Severity       federation.Severity `bun:"severity"`
	SharedSeverity federation.Severity `bun:"shared_severity"`
	TLP            federation.TLP      `bun:"tlp"`
	Source         string              `bun:"source"`
	RetractedAt    sqldb.Timestamp     `bun:"retracted_at"`
}

// ReceivedRow contains the columns of the index alerts_received.
type ReceivedRow struct {
	bun.BaseModel `bun:"table:alerts,alias:a"`
	ID            string          `bun:"origin_alert_id"`
	Version       int             `bun:"version"`
	RaisedAt      sqldb.Timestamp `bun:"raised_at"`
	RetractedAt   sqldb.Timestamp `bun:"retracted_at"`
}

// LocalVersions returns the version of each of the given local alerts, by ID. Unknown alerts are omitted.
func (s Tables) LocalVersions(ctx context.Context, ids []string) (map[string]int, error) {
	found := make(map[string]int, len(ids))
	if len(ids) == 0 {
		return found, nil
	}
	var rows []SharedRow
	err := s.db.Reader.NewSelect().Model(&rows).Column("id", "version").Where("id IN ?", bun.Tuple(ids)).
		Where("origin_site IS NULL").Scan(ctx)
	for _, r := range rows {
		found[r.ID] = r.Version
	}
	return found, sqldb.Failed("reading the versions of alerts", err)
}

// HasStrictLabel is the condition for alerts whose label forbids sharing.
var HasStrictLabel = bun.SafeQuery("tlp IN (?, ?)", federation.TLPAmberStrict, federation.TLPRed)

// AlertsAwaitingEdit returns the IDs of the local alerts for which [federation.Alert.AwaitsEdit] is true, except for
// retracted ones. It reads all alerts.
func (s Tables) AlertsAwaitingEdit(ctx context.Context) (ids []string, err error) {
	err = s.db.Reader.NewSelect().Model((*Row)(nil)).Column("id").Where("origin_site IS NULL AND retracted_at IS NULL").
		Where("?", HasStrictLabel).Where("tracking LIKE ?", `%"later_tlp"%`).Order("id").Scan(ctx, &ids)
	return ids, sqldb.Failed("looking for alerts that await a lost edit", err)
}

// AlertsByOrigin returns the alerts that have the given IDs at their origin. It skips IDs that are not stored.
func (s Tables) AlertsByOrigin(ctx context.Context, origin federation.SiteID,
	ids []string) ([]federation.Alert, error) {
	if len(ids) == 0 {
		return nil, nil
	}
	hashes := make([]string, len(ids))
	for i, id := range ids {
		hashes[i] = federation.ReplayHash(origin, id)
	}
	var rows []Row
	if err := s.db.Reader.NewSelect().Model(&rows).Where("dedup_hash IN ?", bun.Tuple(hashes)).Scan(ctx); err != nil {
		return nil, sqldb.Failed("reading alerts of "+string(origin), err)
	}
	alerts := make([]federation.Alert, len(rows))
	for i, r := range rows {
		alerts[i] = r.Alert()
	}
	return alerts, nil
}

// FindStored returns those of the given dedup hashes that belong to a stored alert.
func (s Tables) FindStored(ctx context.Context, hashes []string) (map[string]bool, error) {
	here := map[string]bool{}
	if len(hashes) == 0 {
		return here, nil
	}
	var found []string
	err := s.db.Reader.NewSelect().Model((*Row)(nil)).Column("dedup_hash").Where("dedup_hash IN ?", bun.Tuple(hashes)).
		Scan(ctx, &found)
	for _, h := range found {
		here[h] = true
	}
	return here, sqldb.Failed("looking up stored alerts", err)
}

// WhereClosed is the condition that selects closed alerts. It must be identical to the condition of the index
// alerts_closed, so that the databases use that index.
const WhereClosed = "status IN ('resolved', 'false_positive') OR retracted_at IS NOT NULL"
