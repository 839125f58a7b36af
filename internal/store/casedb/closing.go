package casedb

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/alert/assignment"
	"github.com/auroramesh/auroramesh/internal/kit/uuids"
	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// closeRequest is the body of a note about an alert, with which the owner of a closed case asks the origin to close
// the alert. Older versions show only its text. docs/adr/0033-notes-carry-values-and-requests.md gives the reasons.
type closeRequest struct {
	Close federation.AlertStatus `json:"close"`          // the first field marks the request
	Case  string                 `json:"case,omitempty"` // only if the origin participates
	federation.NoteBody
	Seen *federation.Seen `json:"seen,omitempty"` // version 0.6.0 does not write it
}

const closePrefix = `{"close":`

// isCloseRequest reports whether a note asks the origin of an alert to close it.
func isCloseRequest(e federation.Entry) bool {
	_, _, isAlert := e.Alert()
	return isAlert && e.Kind == federation.EntryNote && strings.HasPrefix(string(e.Body), closePrefix)
}

// CloseRequests returns the IDs of those received entries about which [Tables.DecideClosures] has to decide. They count
// as stray until then. A change of the status is among them only if this site has assigned the alert or if the peer
// covers for it, so that another peer that closes a storm causes no work.
func CloseRequests(ctx context.Context, tx bun.IDB, own federation.SiteID, cover assignment.Cover,
	rows []logdb.Row) (map[string]bool, error) {
	requests, changes := map[string]bool{}, map[string][]string{}
	var assigned []string
	for _, r := range rows {
		switch {
		case r.AboutSite != "" || r.About == r.AboutID:
		case r.Kind == federation.EntryStatus && r.Site != own:
			requests[r.ID] = slices.Contains(cover.Sites(), r.Site)
			changes[r.AboutID] = append(changes[r.AboutID], r.ID)
		case r.Kind == federation.EntryOwner && r.Site == own: // it returns after a restore
			assigned = append(assigned, r.AboutID)
		default:
			requests[r.ID] = isCloseRequest(r.Entry())
		}
	}
	if len(changes) == 0 {
		return requests, nil
	}
	var stored []string
	err := tx.NewSelect().Model((*logdb.Row)(nil)).Column("about_id").
		Where("about_id IN ?", bun.Tuple(slices.Collect(maps.Keys(changes)))).Where("kind = ?", federation.EntryOwner).
		Where("site = ?", own).Scan(ctx, &stored)
	for _, alert := range slices.Concat(assigned, stored) {
		for _, id := range changes[alert] {
			requests[id] = true
		}
	}
	return requests, err
}

// RequestClosing asks the other sites that raised the alerts of a closed case to close them. It does nothing unless the
// site own owns the case. A repetition adds no entries.
func (s Tables) RequestClosing(ctx context.Context, own federation.SiteID, c federation.Case, at time.Time) error {
	if !c.Closed || c.Owner != own {
		return nil
	}
	return s.db.Write(ctx, "asking to close the alerts of the case "+c.ID, func(ctx context.Context, tx bun.Tx) error {
		stored, err := storedAlerts(ctx, tx, c.Alerts)
		if err != nil {
			return err
		}
		return logdb.WithHead(ctx, tx, func(head *logdb.Head) error {
			for _, a := range c.Alerts {
				if err := requestClosing(ctx, tx, head, own, c, a, stored(a), at); err != nil {
					return err
				}
			}
			return nil
		})
	})
}

// requestClosing writes the request about one alert. The parameter stored is the alert at this site, or nil.
func requestClosing(ctx context.Context, tx bun.Tx, head *logdb.Head, own federation.SiteID, c federation.Case,
	a federation.CaseAlert, stored *alertdb.Row, at time.Time) error {
	e := federation.Entry{Kind: federation.EntryNote, About: federation.AboutAlert(a.Origin, a.ID), TLP: c.TLP}
	switch {
	case a.Origin == own, stored == nil && a.Copy == nil:
		return nil
	case stored == nil:
	case stored.OriginStatus == nil || *stored.OriginStatus != federation.New:
		return nil
	case !assignment.Closes(stored.Status): // it has become worse
		return nil
	default:
		e.TLP = stored.TLP
	}
	entries, err := logdb.EntriesAbout(ctx, tx, e.About)
	if err != nil || slices.ContainsFunc(entries, func(e federation.Entry) bool {
		return e.Site == own && isCloseRequest(e) && !e.At.Before(c.UpdatedAt)
	}) {
		return err
	}
	r := closeRequest{Close: c.Verdict.AlertStatus()}
	switch closure := assignment.SeenIn(assignment.LastStatus(own, entries)); {
	case stored == nil:
		r.Seen = new(a.Copy.Seen())
	case closure != nil:
		r.Seen = &closure.Seen
	}
	r.Text = fmt.Sprintf("The case with this alert is closed. Asked %s to close the alert as %s, unless somebody works "+
		"on it there.", a.Origin, strings.ReplaceAll(string(r.Close), "_", " "))
	if c.Participates(a.Origin) {
		r.Case = c.ID
	}
	if e.Body, err = federation.Marshal(r); err != nil {
		return fmt.Errorf("encoding an entry: %w", err)
	}
	if e, err = logdb.Append(ctx, tx, head, own, e, at); err != nil || stored != nil {
		return err
	}
	return logdb.SetStrayAt(ctx, tx, e.ID, at) // otherwise retention would never delete it
}

// isOfNamedSite reports whether this site has named the site of a request: for the owner of the alert, as its cover, or
// by offering it the case. A change of the status is a request only if it comes from an owner or a cover.
func isOfNamedSite(ctx context.Context, tx bun.IDB, own federation.SiteID, cover assignment.Cover,
	e federation.Entry) (bool, error) {
	if e.Kind == federation.EntryStatus || slices.Contains(cover.Sites(), e.Site) {
		return true, nil
	}
	var r closeRequest
	if isValid := json.Unmarshal(e.Body, &r) == nil && uuids.IsValid(r.Case); !isValid {
		return false, nil
	}
	entries, err := CaseEntries(ctx, tx, r.Case)
	return slices.ContainsFunc(entries, func(entry federation.Entry) bool {
		var offer federation.OfferBody
		isOwnOffer := entry.Kind == federation.EntryOffered && entry.Site == own
		return isOwnOffer && json.Unmarshal(entry.Body, &offer) == nil && offer.To == e.Site
	}), err
}

// requestedStatus returns the status that a request asks for, or nothing if the alert is to stay as it is. declined is
// the reason if the alert stays open only because the author of the request has not seen enough.
func requestedStatus(ctx context.Context, tx bun.IDB, own federation.SiteID, cover assignment.Cover,
	gate federation.Gate, e federation.Entry, a federation.Alert) (to federation.AlertStatus, declined string, err error) {
	if a.Origin != nil {
		return "", "", nil
	}
	if e.Kind != federation.EntryStatus {
		return statusOfCase(ctx, tx, own, gate, e, a)
	}
	if !federation.PeerAudience(gate).Sees(a) {
		return "", "", nil
	}
	work := assignment.Work{Origin: own, Alert: a}
	if work.Timeline, err = logdb.EntriesAbout(ctx, tx, e.About); err != nil {
		return "", "", err
	}
	if work.IsInOtherCase, err = isInCaseWithout(ctx, tx, e.About, e.Site); err != nil {
		return "", "", err
	}
	to, declined = work.Status(cover, e)
	return to, declined, nil
}

// isInCaseWithout reports whether an alert is in an open case in which a site does not participate.
func isInCaseWithout(ctx context.Context, tx bun.IDB, about string, site federation.SiteID) (bool, error) {
	var ids []string
	err := tx.NewSelect().TableExpr("case_alerts AS ca").Column("case_id").Where("about = ?", about).
		Where("taken_at IS NOT NULL AND NOT (SELECT closed FROM cases WHERE cases.id = ca.case_id)").Scan(ctx, &ids)
	if err != nil {
		return false, err
	}
	for _, id := range ids {
		entries, err := CaseEntries(ctx, tx, id)
		if c, _ := federation.MergeCase(entries); err != nil || !c.Participates(site) {
			return true, err
		}
	}
	return false, nil
}

// statusOfCase is [requestedStatus] for a [closeRequest].
func statusOfCase(ctx context.Context, tx bun.IDB, own federation.SiteID, gate federation.Gate, e federation.Entry,
	a federation.Alert) (to federation.AlertStatus, declined string, err error) {
	var r closeRequest
	isValid := json.Unmarshal(e.Body, &r) == nil && assignment.Closes(r.Close)
	if !isValid || a.Status != federation.New {
		return "", "", nil
	}
	isAdmitted := federation.PeerAudience(gate).Sees(a)
	maySee := isAdmitted
	var handedOver time.Time
	if r.Case != "" {
		if !uuids.IsValid(r.Case) {
			return "", "", nil
		}
		entries, err := CaseEntries(ctx, tx, r.Case)
		c, _ := federation.MergeCase(entries)
		i := slices.IndexFunc(c.Alerts, func(in federation.CaseAlert) bool { return in.Origin == own && in.ID == a.ID })
		if err != nil || i < 0 || !c.Closed || c.Owner != e.Site {
			return "", "", err
		}
		maySee = maySee || c.Alerts[i].Copy != nil && federation.CaseAudience(c.TLP).Sees(a)
		for _, offer := range entries {
			if offer.Kind == federation.EntryOffered && offer.Site == own && offer.At.After(c.Alerts[i].AddedAt) {
				handedOver = sqldb.Latest(handedOver, offer.At)
			}
		}
	}
	timeline, err := logdb.EntriesAbout(ctx, tx, e.About)
	// Work from before a hand-over went with the case. A change of the status always counts, so that an alert stays
	// open after somebody has reopened it.
	isTouched := slices.ContainsFunc(timeline, func(e federation.Entry) bool {
		return e.Site == own && !e.IsByFunction() && !e.IsDecline() &&
			(e.Kind == federation.EntryStatus || e.At.After(handedOver))
	})
	if err != nil || !maySee || isTouched {
		return "", "", err
	}
	worse := cmp.Or(r.Seen, new(a.LeastSeen())).Worsening(a)
	hasFiredAgain := a.Occurrences > 1 && a.LastSeenAt != nil && a.LastSeenAt.After(e.At)
	switch {
	case worse != "" && isAdmitted:
		return "", worse, nil
	case worse != "" || hasFiredAgain:
		return "", "", nil
	}
	return r.Close, "", nil
}
