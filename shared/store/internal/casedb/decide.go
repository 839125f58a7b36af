package casedb

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/rules/assignment"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/store/internal/alertdb"
	"github.com/auroramesh/auroramesh/shared/store/internal/logdb"
	"github.com/auroramesh/auroramesh/shared/store/internal/sqldb"
)

const closing = "closing alerts for peers"

// DecideClosures decides once about each request of a peer to close an alert of this site. It calls obey for those that
// this site obeys, with up to limit alerts at once. Requests wait if obey fails, and after a restore until their alert
// has returned and the site shares alerts again. The gates are the outbound ones.
//
// A request is the note of [Tables.RequestClosing], or a change of the status that [assignment.StatusAtOrigin] accepts.
func (s Tables) DecideClosures(ctx context.Context, own federation.SiteID, cover assignment.Cover,
	gates federation.Gates, limit int, obey func(assignment.Closure) error) error {
	var ids []string
	if err := s.db.Reader.NewSelect().Model((*logdb.Row)(nil)).Column("id").
		Where("stray_at > ?", sqldb.Stamp(time.Unix(0, 0))).Where("about = ? || about_id", federation.AboutAlert(own, "")).
		Where("kind = ? AND body LIKE ? OR kind = ? AND site <> ?", federation.EntryNote, closePrefix+"%",
			federation.EntryStatus, own).
		Where("EXISTS (SELECT 1 FROM alerts WHERE alerts.id = sl.about_id)").Scan(ctx, &ids); err != nil {
		return sqldb.Failed(closing, err)
	}
	var failed error
	for some := range slices.Chunk(ids, limit) {
		decisions, err := s.decide(ctx, own, cover, gates, some)
		if err != nil {
			return sqldb.Failed(closing, err)
		}
		for _, d := range decisions {
			if err = nil; d.To != "" {
				err = obey(d.Closure)
			}
			if err == nil {
				err = s.db.Write(ctx, closing, func(ctx context.Context, tx bun.Tx) error {
					return logdb.ClearStray(ctx, tx, d.requests)
				})
			}
			failed = cmp.Or(failed, err)
		}
	}
	return failed
}

// decision is the answer to the entries with some IDs. It has no status if they change nothing.
type decision struct {
	assignment.Closure
	requests []string
}

// decide returns the decisions about the requests with the given IDs that need not wait.
func (s Tables) decide(ctx context.Context, own federation.SiteID, cover assignment.Cover, gates federation.Gates,
	ids []string) (map[string]decision, error) {
	var rows []logdb.Row
	if err := s.db.Reader.NewSelect().Model(&rows).Where("?", sqldb.In("id", ids)).Scan(ctx); err != nil ||
		len(rows) == 0 {
		return nil, err
	}
	alertIDs := make([]string, len(rows))
	for i, r := range rows {
		alertIDs[i] = r.AboutID
	}
	alerts, err := alertdb.New(s.db).AlertsOf(ctx, alertIDs)
	if err != nil {
		return nil, err
	}
	all := map[string]decision{}
	for _, r := range rows {
		gate := gates.For(r.Site)
		a, exists := alerts[r.AboutID]
		if !exists || gate.Hold != "" {
			continue
		}
		to, err := requestedStatus(ctx, s.db.Reader, own, cover, gate, r.Entry(), a)
		if err != nil {
			return nil, err
		}
		isNamed, err := isOfNamedSite(ctx, s.db.Reader, own, cover, r.Entry())
		if err != nil {
			return nil, err
		}
		key := fmt.Sprintln(to, r.Site, r.Person, r.Verified, r.Body)
		d, isKnown := all[key]
		if !isKnown {
			d.Closure = assignment.Closure{Request: r.Entry(), To: to, IsOfNamedSite: isNamed}
		}
		d.Alerts, d.requests = append(d.Alerts, a), append(d.requests, r.ID)
		if all[key] = d; to != "" {
			delete(alerts, a.ID) // a further request about it waits, because it depends on the result
		}
	}
	return all, nil
}
