package casedb

import (
	"context"
	"crypto/sha256"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/internal/store/restrictiondb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Row is the merged state of a case.
type Row struct {
	bun.BaseModel `bun:"table:cases,alias:c"`
	ID            string                              `bun:"id,pk"`
	State         sqldb.Document[federation.Case]     `bun:"state"` // without summary, copies and removed alerts
	Title         string                              `bun:"title"` // in lower case
	Severity      int                                 `bun:"severity"`
	Closed        bool                                `bun:"closed"`
	Owner         federation.SiteID                   `bun:"owner"`
	OfferedTo     federation.SiteID                   `bun:"offered_to"` // the site that has not answered the last offer
	Sites         sqldb.Document[[]federation.SiteID] `bun:"sites"`
	UpdatedAt     sqldb.Timestamp                     `bun:"updated_at"`
	ChangedAt     sqldb.Timestamp                     `bun:"changed_at"` // when this site stored the last entry
}

// CaseAlertRow says that an alert belongs to a case. About is the value of [federation.Entry.About] for the alert.
type CaseAlertRow struct {
	bun.BaseModel `bun:"table:case_alerts,alias:ca"`
	About         string `bun:"about,pk"`
	CaseID        string `bun:"case_id,pk"`
	// TakenAt is when this site or the origin of the alert has last added it. The case of a third site ends no page.
	TakenAt sqldb.Timestamp `bun:"taken_at"`
}

// AboutRemoved returns the value of [CaseAlertRow.About] for an alert that was removed from the case. The row stays,
// because an erasure of the alert must find its copy in the timeline of the case.
func AboutRemoved(about string) string { return "removed/" + about }

// saveAlerts stores which alerts belong to a case, and which were removed from it.
func saveAlerts(ctx context.Context, tx bun.Tx, c federation.Case, takenAt map[string]time.Time) error {
	var stored, rows []CaseAlertRow
	if err := tx.NewSelect().Model(&stored).Where("case_id = ?", c.ID).Scan(ctx); err != nil {
		return err
	}
	var removed []string
	for _, r := range stored {
		if !r.TakenAt.Equal(takenAt[r.About]) {
			removed = append(removed, r.About) // it is inserted again
		}
	}
	for _, a := range c.Alerts {
		about := federation.AboutAlert(a.Origin, a.ID)
		rows = append(rows, CaseAlertRow{About: about, CaseID: c.ID, TakenAt: sqldb.Stamp(takenAt[about])})
	}
	for _, a := range c.RemovedAlerts {
		about := federation.AboutAlert(a.Origin, a.ID)
		rows, removed = append(rows, CaseAlertRow{About: AboutRemoved(about), CaseID: c.ID}), append(removed, about)
	}
	if len(removed) > 0 {
		if _, err := tx.NewDelete().Model((*CaseAlertRow)(nil)).Where("case_id = ?", c.ID).
			Where("?", sqldb.In("about", removed)).Exec(ctx); err != nil {
			return err
		}
	}
	return sqldb.InsertAll(ctx, tx, rows, true, "", nil)
}

// takenAt returns [CaseAlertRow.TakenAt] for the entries of a case, by [CaseAlertRow.About].
func takenAt(own federation.SiteID, entries []federation.Entry) map[string]time.Time {
	times := map[string]time.Time{}
	for _, e := range entries {
		var a federation.CaseAlertBody
		if e.Kind == federation.EntryCaseAlert && json.Unmarshal(e.Body, &a) == nil && (e.Site == own || e.Site == a.Origin) {
			about := federation.AboutAlert(a.Origin, a.ID)
			times[about] = sqldb.Latest(times[about], e.At)
		}
	}
	return times
}

func caseRowOf(c federation.Case, at time.Time) Row {
	c.Summary, c.RemovedAlerts, c.Alerts = "", nil, slices.Clone(c.Alerts)
	for i := range c.Alerts {
		c.Alerts[i].Copy = nil
	}
	r := Row{
		ID: c.ID, State: sqldb.Document[federation.Case]{V: c}, Title: strings.ToLower(c.Title), Severity: c.Severity.Rank(),
		Closed: c.Closed, Owner: c.Owner, Sites: sqldb.Document[[]federation.SiteID]{V: c.Sites},
		UpdatedAt: sqldb.Stamp(c.UpdatedAt), ChangedAt: sqldb.Stamp(at),
	}
	if c.Offer != nil && c.Offer.State == federation.OfferOpen {
		r.OfferedTo = c.Offer.To
	}
	return r
}

// CaseRequest is a request to write entries about a case.
type CaseRequest struct {
	Case   string   // ID of the case
	ID     string   // ID of the first new entry, or empty. If an entry with this ID exists, nothing is written.
	Alerts []string // IDs at this site of the alerts that the entries are about
}

// WriteCase adds entries to a case and returns the changed case. The function create returns these entries. It gets the
// case, or nil if this site has none with the given ID, and the alerts of the request in their order. The author is the
// person whose request ctx serves.
func (s Tables) WriteCase(ctx context.Context, own federation.SiteID, q CaseRequest, at time.Time,
	create func(c *federation.Case, alerts []federation.Alert) ([]logdb.NewEntry, error)) (c federation.Case, err error) {
	err = s.db.Write(ctx, "writing to the case "+q.Case, func(ctx context.Context, tx bun.Tx) error {
		alerts, err := alertdb.LockAll(ctx, tx, q.Alerts)
		if err != nil {
			return err
		}
		return logdb.WithHead(ctx, tx, func(head *logdb.Head) error {
			entries, err := CaseEntries(ctx, tx, q.Case)
			if err != nil {
				return err
			}
			var isKnown bool
			c, isKnown = federation.MergeCase(entries)
			if q.ID != "" {
				if exists, err := entryExists(ctx, tx, q.ID, q.Case); err != nil || exists {
					return err
				}
			}
			var present *federation.Case
			if isKnown {
				present = &c
			}
			added, err := create(present, alerts)
			if err != nil || len(added) == 0 {
				return err
			}
			label := c.TLP
			if !isKnown {
				label = added[0].TLP
			}
			c, err = appendAll(ctx, tx, head, own, q.Case, label, entries, added, at)
			return err
		})
	})
	return c, err
}

// appendAll adds entries to the existing ones of a case, and returns the changed case.
func appendAll(ctx context.Context, tx bun.Tx, head *logdb.Head, own federation.SiteID, id string, label federation.TLP,
	entries []federation.Entry, added []logdb.NewEntry, at time.Time) (federation.Case, error) {
	for _, n := range added {
		body, err := federation.Marshal(n.Body)
		if err != nil {
			return federation.Case{}, fmt.Errorf("encoding an entry: %w", err)
		}
		e := federation.Entry{ID: n.ID, Kind: n.Kind, About: federation.AboutCase(id), TLP: label, Body: body}
		if e, err = logdb.Append(ctx, tx, head, own, e, at); err != nil {
			return federation.Case{}, err
		}
		if e.Kind == federation.EntryOffered {
			if err := restrictiondb.Record(ctx, tx, restrictiondb.KeyOffer+id, e.ID, at); err != nil {
				return federation.Case{}, err
			}
		}
		entries = append(entries, e)
	}
	return saveCase(ctx, tx, head, own, entries, at)
}

// HasLostOffer reports whether this site has offered a case, and has lost this offer in a restore.
func (s Tables) HasLostOffer(ctx context.Context, caseID string) (bool, error) {
	id, wasOffered, err := restrictiondb.Newest[string](ctx, s.db.Reader, restrictiondb.KeyOffer+caseID)
	exists := false
	if err == nil && wasOffered {
		exists, err = entryExists(ctx, s.db.Reader, id, caseID)
	}
	return wasOffered && !exists, sqldb.Failed("reading the offers of the case "+caseID, err)
}

// entryExists reports whether an entry about a case exists. It returns an error if another entry has the same ID.
func entryExists(ctx context.Context, tx bun.IDB, id, caseID string) (bool, error) {
	var about []string
	err := tx.NewSelect().Model((*logdb.Row)(nil)).Column("about").Where("id = ?", id).Scan(ctx, &about)
	if err == nil && len(about) > 0 && about[0] != federation.AboutCase(caseID) {
		err = fault.New(fault.Conflict, "the ID %s belongs to another entry: use a new UUID", id)
	}
	return len(about) > 0, err
}

// CaseEntries returns all entries about a case. Notes and evidence have no content, because [federation.MergeCase] does
// not need it, except for the notes with a [federation.ValueNoteBody].
func CaseEntries(ctx context.Context, db bun.IDB, id string) ([]federation.Entry, error) {
	var rows []logdb.Row
	err := logdb.AboutCase(db.NewSelect().Model(&rows), id).ExcludeColumn("body").
		ColumnExpr(`CASE WHEN kind IN (?, ?) AND body NOT LIKE '%"adds":%' AND body NOT LIKE '%"removes":%'
			THEN '{}' ELSE body END AS body`, federation.EntryNote, federation.EntryEvidence).Scan(ctx)
	entries := make([]federation.Entry, len(rows))
	for i, r := range rows {
		entries[i] = r.Entry()
	}
	return entries, err
}

// saveCase merges all entries about a case, to which some were added, stores the result, and adds an event. If the
// entry that opened the case has not arrived yet, it does nothing.
func saveCase(ctx context.Context, tx bun.Tx, head *logdb.Head, own federation.SiteID, entries []federation.Entry,
	at time.Time) (federation.Case, error) {
	c, ok := federation.MergeCase(entries)
	if !ok {
		return c, nil
	}
	if o := c.Offer; o != nil && o.To == own && o.State == federation.OfferOpen && o.Withdrawn {
		e, err := appendAnswer(ctx, tx, head, own, c, federation.EntryRejected,
			"the offer was withdrawn before it was answered", at)
		if err != nil {
			return c, err
		}
		entries = append(entries, e)
		c, _ = federation.MergeCase(entries)
	}
	if err := storeCase(ctx, tx, head, own, c, entries, at); err != nil {
		return c, err
	}
	event := federation.Event{Kind: federation.CaseUpdated, At: sqldb.Stamp(at).Time, CaseID: c.ID}
	event.Change = changeOf(entries)
	return c, outboxdb.Enqueue(ctx, tx, at, outboxdb.EventMessage(own, event, c.ID, strconv.Itoa(len(entries))))
}

// changeOf returns a text that identifies a set of entries.
func changeOf(entries []federation.Entry) string {
	ids := make([]string, len(entries))
	for i, e := range entries {
		ids[i] = e.ID
	}
	slices.Sort(ids)
	return fmt.Sprintf("%.8x", sha256.Sum256(fmt.Append(nil, ids)))
}

// storeCase stores a merged case. The parameter changedAt is the time at which this site stored its last entry.
//
// The entries get new positions if further sites may have them, and if a closed case is opened again, because a peer
// may have deleted them.
func storeCase(ctx context.Context, tx bun.Tx, head *logdb.Head, own federation.SiteID, c federation.Case,
	entries []federation.Entry, changedAt time.Time) error {
	var known []Row
	if err := tx.NewSelect().Model(&known).Where("id = ?", c.ID).Scan(ctx); err != nil {
		return err
	}
	row := caseRowOf(c, changedAt)
	if len(known) == 0 {
		known = []Row{{Sites: sqldb.Document[[]federation.SiteID]{V: []federation.SiteID{own}}}}
		if _, err := sqldb.Insert(ctx, tx, &row); err != nil {
			return err
		}
	} else if err := sqldb.Update(ctx, tx, &row); err != nil {
		return err
	}
	if err := saveAlerts(ctx, tx, c, takenAt(own, entries)); err != nil {
		return err
	}
	isNewSite := func(site federation.SiteID) bool { return !slices.Contains(known[0].Sites.V, site) }
	if known[0].Closed && !c.Closed || slices.ContainsFunc(c.Sites, isNewSite) {
		return logdb.Move(ctx, tx, head, func(q *bun.SelectQuery) *bun.SelectQuery { return logdb.AboutCase(q, c.ID) })
	}
	return nil
}

// appendAnswer adds an entry about the present offer of a case.
func appendAnswer(ctx context.Context, tx bun.Tx, head *logdb.Head, own federation.SiteID, c federation.Case,
	kind federation.EntryKind,
	reason string, at time.Time) (federation.Entry, error) {
	body, err := federation.Marshal(federation.AnswerBody{Offer: c.Offer.ID, Reason: reason})
	if err != nil {
		return federation.Entry{}, fmt.Errorf("encoding an entry: %w", err)
	}
	return logdb.Append(ctx, tx, head, own, federation.Entry{
		Kind: kind, About: federation.AboutCase(c.ID), TLP: c.TLP, Body: body,
	}, at)
}

// Apply updates the state of the cases to which new entries from peers belong.
func Apply(ctx context.Context, tx bun.Tx, head *logdb.Head, own federation.SiteID, stored []federation.Entry,
	at time.Time) error {
	for _, id := range casesOf(stored) {
		entries, err := CaseEntries(ctx, tx, id)
		if err != nil {
			return err
		}
		if _, err := saveCase(ctx, tx, head, own, entries, at); err != nil {
			return err
		}
	}
	return nil
}

// casesOf returns the IDs of the cases to which entries belong.
func casesOf(entries []federation.Entry) (ids []string) {
	for _, e := range entries {
		if id, isCase := e.Case(); isCase {
			ids = append(ids, id)
		}
	}
	return sqldb.Distinct(ids)
}

// DeriveAgain merges the cases again to which stored entries belong. Unlike [Apply], it adds no entries and no events,
// and does not delay the deletion of a closed case.
func DeriveAgain(ctx context.Context, tx bun.Tx, head *logdb.Head, own federation.SiteID, stored []federation.Entry,
	at time.Time) error {
	for _, id := range casesOf(stored) {
		entries, err := CaseEntries(ctx, tx, id)
		if err != nil {
			return err
		}
		c, ok := federation.MergeCase(entries)
		if !ok {
			continue
		}
		known := Row{ID: id, ChangedAt: sqldb.Stamp(at)}
		err = tx.NewSelect().Model(&known).Column("changed_at").WherePK().Scan(ctx)
		if err == nil || errors.Is(err, sql.ErrNoRows) {
			err = storeCase(ctx, tx, head, own, c, entries, known.ChangedAt.Time)
		}
		// Version 0.2.0 does not forward the entries of other sites. A peer may have deleted a closed case.
		if err == nil && !c.Closed {
			err = logdb.Move(ctx, tx, head, func(q *bun.SelectQuery) *bun.SelectQuery {
				return logdb.AboutCase(q, id).Where("position = 0")
			})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// EndOffers ends the offers of this site that a peer has not answered and will never answer.
func EndOffers(ctx context.Context, tx bun.Tx, own, peer federation.SiteID, at time.Time) error {
	return logdb.WithHead(ctx, tx, func(head *logdb.Head) error {
		var rows []Row
		if err := tx.NewSelect().Model(&rows).Where("owner = ?", own).Where("offered_to = ?", peer).Order("id").
			Scan(ctx); err != nil {
			return err
		}
		for _, r := range rows {
			entries, err := CaseEntries(ctx, tx, r.ID)
			if err != nil {
				return err
			}
			e, err := appendAnswer(ctx, tx, head, own, r.State.V, federation.EntryEnded,
				string(peer)+" was removed from the mesh", at)
			if err != nil {
				return err
			}
			if _, err := saveCase(ctx, tx, head, own, append(entries, e), at); err != nil {
				return err
			}
		}
		return nil
	})
}
