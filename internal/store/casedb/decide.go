package casedb

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/alert/assignment"
	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const closing = "closing alerts for peers"

// Deciding has the settings with which a site decides about the closures of its peers.
type Deciding struct {
	Own     federation.SiteID
	Cover   assignment.Cover
	Closers assignment.Closers
	Gates   federation.Gates // the outbound ones
	At      time.Time
}

// DecideClosures decides once about each request of a peer to close an alert of this site. It calls obey for those that
// this site obeys, with up to limit alerts at once, and returns the number of those that it has answered with a
// [federation.Decline]. Requests wait if obey fails, and after a restore until their alert has returned and the site
// shares alerts again.
//
// A request is the note of [Tables.RequestClosing], or a change of the status that [assignment.Work.Status] accepts.
func (s Tables) DecideClosures(ctx context.Context, d Deciding, limit int,
	obey func(assignment.Closure) error) (declined int, failed error) {
	own := d.Own
	var ids []string
	if err := s.db.Reader.NewSelect().Model((*logdb.Row)(nil)).Column("id").
		Where("stray_at > ?", sqldb.Stamp(time.Unix(0, 0))).Where("about = ? || about_id", federation.AboutAlert(own, "")).
		Where("kind = ? AND body LIKE ? OR kind = ? AND site <> ?", federation.EntryNote, closePrefix+"%",
			federation.EntryStatus, own).
		Where("EXISTS (SELECT 1 FROM alerts WHERE alerts.id = sl.about_id)").Scan(ctx, &ids); err != nil {
		return 0, sqldb.Failed(closing, err)
	}
	for some := range slices.Chunk(ids, limit) {
		decisions, err := s.decide(ctx, d, some)
		if err != nil {
			return declined, sqldb.Failed(closing, err)
		}
		for _, next := range decisions {
			if err = nil; next.To != "" {
				err = obey(next.Closure)
			}
			if err == nil {
				err = s.db.Write(ctx, closing, func(ctx context.Context, tx bun.Tx) error { return next.save(ctx, tx, d) })
			}
			declined, failed = declined+len(next.declines), cmp.Or(failed, err)
		}
	}
	return declined, failed
}

// decision is the answer to the entries with some IDs. It has no status if they change nothing.
type decision struct {
	assignment.Closure
	requests []string
	declines map[string]federation.Decline // by the ID of the alert
}

// save marks the requests as decided, and writes the declines.
func (next decision) save(ctx context.Context, tx bun.Tx, d Deciding) error {
	alerts, err := alertdb.LockAll(ctx, tx, slices.Sorted(maps.Keys(next.declines)))
	if err != nil {
		return err
	}
	for _, a := range alerts {
		note := logdb.NewEntry{Kind: federation.EntryNote, Body: next.declines[a.ID]}
		if _, err := logdb.AppendAboutAlert(ctx, tx, d.Own, a, note, d.At); err != nil {
			return err
		}
	}
	return logdb.ClearStray(ctx, tx, next.requests)
}

// decide returns the decisions about the requests with the given IDs that need not wait.
func (s Tables) decide(ctx context.Context, d Deciding, ids []string) (map[string]decision, error) {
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
		gate, request := d.Gates.For(r.Site), r.Entry()
		a, exists := alerts[r.AboutID]
		if !exists || a.AwaitsEdit() || gate.Hold != "" {
			continue
		}
		to, declined, err := requestedStatus(ctx, s.db.Reader, d.Own, d.Cover, gate, request, a)
		if err != nil {
			return nil, err
		}
		isNamed, err := isOfNamedSite(ctx, s.db.Reader, d.Own, d.Cover, request)
		if err != nil {
			return nil, err
		}
		isPermitted := d.Closers.Permits(isNamed)
		if !isPermitted {
			declined = ""
		}
		key := fmt.Sprintln(to, r.Site, r.Person, r.Verified, assignment.WithoutSeen(r.Body))
		next, isKnown := all[key]
		if !isKnown {
			next.Closure = assignment.Closure{Request: request, To: to, IsPermitted: isPermitted}
			next.declines = map[string]federation.Decline{}
		}
		if declined != "" {
			text := fmt.Sprintf("The closure at %s does not count at %s, because %s.", r.Site, d.Own, declined)
			order := max(r.Order, next.declines[a.ID].Order)
			next.declines[a.ID] = federation.Decline{Site: r.Site, Order: order, NoteBody: federation.NoteBody{Text: text}}
		}
		next.Alerts, next.requests = append(next.Alerts, a), append(next.requests, r.ID)
		if all[key] = next; to != "" {
			delete(alerts, a.ID) // a further request about it waits, because it depends on the result
		}
	}
	return all, nil
}
