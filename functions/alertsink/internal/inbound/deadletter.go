package inbound

import (
	"context"
	"encoding/json"
	"time"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/deliverydb"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// DeadLetters records which versions of alerts are dead letters, so that reconciliation does not fetch them again while
// their dead letters exist.
type DeadLetters struct {
	Store store.DeliveryTables
	Now   func() time.Time
}

// Record records one dead letter. It ignores a payload that does not identify an alert of the site that wrote it.
func (d DeadLetters) Record(ctx context.Context, payload []byte, reason error) error {
	var alert struct {
		OriginSite federation.SiteID `json:"origin_site"`
		OriginID   string            `json:"origin_alert_id"`
		Version    int               `json:"alert_version"`
		RaisedAt   time.Time         `json:"raised_at"`
	}
	origin := function.OriginOf(ctx)
	if json.Unmarshal(payload, &alert) != nil || alert.OriginSite != origin {
		return nil
	}
	hasID := ask.AlertID{ID: alert.OriginID}.Validate() == nil
	hasVersion := alert.Version >= 0 && alert.Version <= federation.MaxVersion
	hasTime := alert.RaisedAt.Year() >= 1970 && alert.RaisedAt.Year() <= 9999
	if !hasID || !hasVersion || !hasTime {
		return nil
	}
	return d.Store.SaveRejectedAlerts(ctx, deliverydb.RejectedAlert{
		OriginSite: origin, OriginID: alert.OriginID, Version: max(alert.Version, 1), RaisedAt: alert.RaisedAt, At: d.Now(),
		Rule: deliverydb.RuleDeadLetter, Reason: fault.Of(reason).Message,
	})
}
