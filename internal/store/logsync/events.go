package logsync

import (
	"context"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// enqueueTimelineEvents adds the events about the stored alerts whose timelines have new entries to the outbox.
func enqueueTimelineEvents(ctx context.Context, tx bun.Tx, own federation.SiteID, entries []federation.Entry,
	at time.Time) error {
	last := map[string]string{} // ID of the last entry by the dedup hash of the alert, or by its ID
	var ids, hashes []string
	areStatuses := true
	for _, e := range entries {
		switch origin, id, isAlert := e.Alert(); {
		case !isAlert:
			continue
		case origin == own:
			ids, last[id] = append(ids, id), e.ID
		default:
			hash := federation.ReplayHash(origin, id)
			hashes, last[hash] = append(hashes, hash), e.ID
		}
		areStatuses = areStatuses && e.Kind == federation.EntryStatus
	}
	if len(last) == 0 {
		return nil
	}
	var rows []alertdb.Row
	q := tx.NewSelect().Model(&rows).Where("?", alertdb.IsAmong(ids, hashes))
	if areStatuses && len(last) >= outboxdb.MinUpdatedTogether {
		var found []string
		if err := q.Column("id").Scan(ctx, &found); err != nil {
			return err
		}
		return outboxdb.Enqueue(ctx, tx, at, outboxdb.TimelineMessages(own, at, found, entries[0].ID)...)
	}
	if err := q.Scan(ctx); err != nil {
		return err
	}
	var out []outboxdb.Outgoing
	for _, r := range rows {
		a := r.Alert()
		entry := last[a.ID]
		if a.Origin != nil {
			entry = last[a.DedupHash]
		}
		event := federation.Event{Kind: federation.AlertUpdated, At: sqldb.Stamp(at).Time, Alert: &a}
		out = append(out, outboxdb.EventMessage(own, event, a.ID, entry))
	}
	return outboxdb.Enqueue(ctx, tx, at, out...)
}
