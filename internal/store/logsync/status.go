package logsync

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/alert/assignment"
	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// restoresStatus reports whether an entry from a peer can change the status of its alert at this site. It is a change
// that this site has made and then lost, or the decline of its closure. It counts as stray until
// [Tables.RestoreStatuses] has applied it.
func restoresStatus(own federation.SiteID, e federation.Entry) bool {
	return (e.Site == own && e.Kind == federation.EntryStatus) || e.Decline().Site == own
}

// RestoreStatuses sets the status of each alert for which entries have returned after a restore, and reopens the alerts
// whose closure their origin has declined. The last change at this site counts.
func (s Tables) RestoreStatuses(ctx context.Context, own federation.SiteID, at time.Time) error {
	var rows []logdb.Row
	if err := s.db.Reader.NewSelect().Model(&rows).Column("id", "about", "about_site", "about_id").
		Where("stray_at > ?", sqldb.Stamp(time.Unix(0, 0))).
		Where("(site = ? AND kind = ?) OR (site = about_site AND kind = ? AND body LIKE ?)", own, federation.EntryStatus,
			federation.EntryNote, federation.DeclinePrefix+`"`+string(own)+`"%`).
		Scan(ctx); err != nil {
		return sqldb.Failed("looking for returned statuses", err)
	}
	for some := range slices.Chunk(rows, logPageRows) {
		present, err := alertsPresent(ctx, s.db.Reader, some)
		if err != nil {
			return sqldb.Failed("looking for returned statuses", err)
		}
		for _, r := range some {
			if !present[r.About] {
				continue
			}
			if err := s.db.Write(ctx, "restoring the status of an alert", func(ctx context.Context, tx bun.Tx) error {
				return restoreStatus(ctx, tx, own, r, at)
			}); err != nil {
				return err
			}
		}
	}
	return nil
}

func restoreStatus(ctx context.Context, tx bun.Tx, own federation.SiteID, r logdb.Row, at time.Time) error {
	var row alertdb.Row
	q := tx.NewSelect().Model(&row).Where("dedup_hash = ?", federation.ReplayHash(r.AboutSite, r.AboutID))
	if r.AboutSite == "" {
		q = tx.NewSelect().Model(&row).Where("id = ?", r.AboutID)
	}
	if err := sqldb.ForUpdate(q).Scan(ctx); err != nil {
		return err
	}
	entries, err := logdb.EntriesAbout(ctx, tx, r.About)
	if err != nil {
		return err
	}
	var last federation.Entry // by the clock of this site, because a restored site uses its orders again
	for _, e := range entries {
		if e.Site == own && e.Kind == federation.EntryStatus && !e.At.Before(last.At) {
			last = e
		}
	}
	a, err := afterStatusEntry(row.Alert(), last, entries, at)
	if err != nil {
		return err
	}
	if a.Status != row.Status {
		event := federation.Event{Kind: federation.AlertUpdated, At: sqldb.Stamp(at).Time, Alert: &a}
		if err := errors.Join(alertdb.SaveStatus(ctx, tx, a),
			outboxdb.Enqueue(ctx, tx, at, outboxdb.EventMessage(own, event, a.ID, r.ID))); err != nil {
			return err
		}
	}
	return logdb.SetStrayAt(ctx, tx, r.ID, time.Time{})
}

// afterStatusEntry returns an alert with the status that the last change at this site gives it.
func afterStatusEntry(a federation.Alert, last federation.Entry, timeline []federation.Entry,
	now time.Time) (federation.Alert, error) {
	to := statusAfter(last, a, timeline)
	if a.Origin == nil {
		return a.RestoreStatus(to, last.At, now), nil
	}
	return a.Apply(federation.AlertPatch{Status: to}, sqldb.Latest(last.At, a.UpdatedAt))
}

// statusAfter returns the status that an alert has after the last change of its status at this site.
func statusAfter(last federation.Entry, a federation.Alert, timeline []federation.Entry) federation.AlertStatus {
	to, seen := assignment.StatusOf(last).To, assignment.SeenIn(last)
	isDeclined := assignment.Closes(to) && slices.ContainsFunc(timeline, func(e federation.Entry) bool {
		return e.Decline().Site == last.Site && e.Decline().Order >= last.Order
	})
	hasRisen := seen != nil && a.Severity.Rank() > seen.Severity.Rank() // this has reopened it without an entry
	switch {
	case !to.Valid(), a.Erased == federation.EraseAlert:
		return a.Status
	case !isDeclined && !hasRisen:
		return to
	case assignment.Closes(a.Status):
		return federation.New
	}
	return a.Status
}
