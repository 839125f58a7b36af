package logdb

import (
	"context"
	"slices"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/alert/assignment"
	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// releaseBatch is the number of alerts that [ReleaseAlerts] reads at once.
const releaseBatch = 200

// ReleaseAlerts takes the open alerts from a person of this site, and returns their IDs. Other owners stay. An alert
// also counts as open while the origin that has assigned it to them has not closed it. The condition among selects
// the assignments to examine.
func ReleaseAlerts(ctx context.Context, tx bun.Tx, head *Head, p assignment.Person, among sqldb.Condition,
	at time.Time) (ids []string, err error) {
	var entries []Row
	q := tx.NewSelect().Model(&entries).Distinct().Column("about_site", "about_id")
	if err := q.Where("?", among).
		Where("?", sqldb.ContainsText(q, "sl.body", `"owner":"`+p.Name)).Scan(ctx); err != nil {
		return nil, err
	}
	for some := range slices.Chunk(entries, releaseBatch) {
		var rows []alertdb.Row
		if err := tx.NewSelect().Model(&rows).Where("?", AreAbout(some)).Scan(ctx); err != nil {
			return nil, err
		}
		for _, row := range rows {
			if isReleased, err := releaseAlert(ctx, tx, head, p, row.Alert(), at); err != nil {
				return nil, err
			} else if isReleased {
				ids = append(ids, row.ID)
			}
		}
	}
	return ids, nil
}

func releaseAlert(ctx context.Context, tx bun.Tx, head *Head, p assignment.Person, a federation.Alert,
	at time.Time) (bool, error) {
	isClosed := assignment.Closes(a.Status)
	if isClosed && !assignment.IsOpenAtOrigin(a) || a.Erased == federation.EraseAlert {
		return false, nil
	}
	timeline, err := EntriesAbout(ctx, tx, federation.AboutOf(p.Site, a))
	if err != nil || isClosed && !p.IsChosenBy(a.Origin.SiteID, timeline) {
		return false, err
	}
	var body federation.OwnerBody
	for _, o := range federation.Owners(timeline) {
		if p.Is(o) {
			body.Replaces = append(body.Replaces, o.EntryID)
		}
	}
	if len(body.Replaces) == 0 {
		return false, nil
	}
	isShared := slices.ContainsFunc(timeline, func(e federation.Entry) bool {
		return e.TLP.Shareable() && slices.Contains(body.Replaces, e.ID)
	})
	e, err := NewEntry{Kind: federation.EntryOwner, Body: body, ThisSiteOnly: !isShared}.about(p.Site, a)
	if err == nil {
		e, err = Append(ctx, tx, head, p.Site, e, at)
	}
	if err != nil {
		return false, err
	}
	event := federation.Event{Kind: federation.AlertUpdated, At: e.At, Alert: &a}
	return true, outboxdb.Enqueue(ctx, tx, at, outboxdb.EventMessage(p.Site, event, a.ID, e.ID))
}
