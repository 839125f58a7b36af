package intake

import (
	"context"
	"slices"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/audiencedb"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// storeLate is [storeReceived] for a batch with [ReceivedBatch.IsLate].
func storeLate(ctx context.Context, p *sqldb.Pipe, alerts []federation.Alert,
	fresh storeNewFunc) ([]Arrival, []ReceivedAlert, error) {
	tx, err := p.Flush(ctx)
	if err != nil || len(alerts) == 0 {
		return nil, nil, err
	}
	var ids []string
	var held []federation.Held
	for _, a := range alerts {
		ids = append(ids, a.Origin.AlertID)
		held = append(held, federation.Held{ID: a.Origin.AlertID, RaisedAt: a.Origin.RaisedAt})
	}
	retracted, err := audiencedb.Retractions(ctx, tx, alerts[0].Origin.SiteID, held)
	if err != nil {
		return nil, nil, err
	}
	var current []federation.Alert
	var indexes []int // of the current alerts
	for i, a := range alerts {
		if a.Retraction != nil || a.Erased != federation.EraseAlert && a.Version > retracted[a.Origin.AlertID] {
			current, indexes = append(current, a), append(indexes, i)
		}
	}
	results, arrived, err := storeReceived(ctx, p, current, fresh)
	if err != nil {
		return nil, nil, err
	}
	arrivals := make([]Arrival, len(alerts))
	for n, i := range indexes {
		arrivals[i] = results[n]
	}
	// Entries can arrive before their alert, and the site could not forward them without its audience.
	return arrivals, arrived, logdb.ResetForwarded(ctx, tx, "about_id IN ?", bun.Tuple(ids))
}

// saveSigned stores the signed messages of a batch whose alerts have the given results.
func saveSigned(ctx context.Context, p *sqldb.Pipe, b ReceivedBatch, arrivals []Arrival, erased erasures, copies bool,
	at time.Time) error {
	if len(b.Signed) == 0 {
		return nil
	}
	areNew := !slices.ContainsFunc(arrivals, func(a Arrival) bool { return a != Stored })
	if areNew && !b.IsLate && len(b.Rejected)+len(erased) == 0 {
		return audiencedb.SaveSigned(ctx, p, b.Signed, copies, at) // the usual case needs no query
	}
	tx, err := p.Flush(ctx)
	if err != nil {
		return err
	}
	signed, err := audiencedb.WithoutErased(ctx, tx, slices.Clone(b.Signed))
	if err != nil {
		return err
	}
	return audiencedb.SaveSigned(ctx, p, signed, false, at)
}
