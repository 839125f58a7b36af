package store

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"
	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

type entryRow struct {
	bun.BaseModel `bun:"table:site_log,alias:sl"`
	ID            string               `bun:"id,pk"`
	Position      int64                `bun:"position"`
	Site          federation.SiteID    `bun:"site"`
	Kind          federation.EntryKind `bun:"kind"`
	About         string               `bun:"about"`
	AboutSite     federation.SiteID    `bun:"about_site"`
	AboutID       string               `bun:"about_id"`
	Order         int64                `bun:"ord"`
	At            timestamp            `bun:"at"`
	Person        string               `bun:"person"`
	Verified      bool                 `bun:"verified"`
	TLP           federation.TLP       `bun:"tlp"`
	Body          string               `bun:"body"`
	Key           string               `bun:"key"`
	Signature     string               `bun:"signature"`
	// StrayAt is when the entry was stored if its alert was not stored yet, when the last indicator in the entry ends, or
	// when a newer policy has replaced the one in the entry. See also [replacedUntil].
	StrayAt timestamp `bun:"stray_at"`
}

func entryRowOf(own federation.SiteID, e federation.Entry) entryRow {
	r := entryRow{
		ID: e.ID, Site: e.Site, Kind: e.Kind, About: e.About, AboutID: e.About, Order: e.Order, At: stamp(e.At), Person: e.Person,
		Verified: e.Verified, TLP: e.TLP, Body: string(e.Body), Key: e.Key, Signature: e.Signature,
	}
	if origin, id, ok := e.Alert(); ok {
		if r.AboutID = id; origin != own {
			r.AboutSite = origin
		}
	} else if author, ok := e.IndicatorAuthor(); ok && author != own {
		r.AboutSite = author
	}
	return r
}

func (r entryRow) entry() federation.Entry {
	return federation.Entry{
		ID: r.ID, Site: r.Site, Kind: r.Kind, About: r.About, Order: r.Order, At: r.At.Time, Person: r.Person, Verified: r.Verified,
		TLP: r.TLP, Body: json.RawMessage(r.Body), Key: r.Key, Signature: r.Signature,
	}
}

type logHeadRow struct {
	bun.BaseModel `bun:"table:site_log_head,alias:lh"`
	One           int   `bun:"one,pk"`
	Position      int64 `bun:"position"`
	Announced     int64 `bun:"announced"`
	// AddedAt is the highest time that an indicator has got; see [federation.Indicator.Added].
	AddedAt timestamp `bun:"added_at"`
}

// withLogHead locks the head of the site log, calls f and saves the head if f has changed it. All transactions that
// give entries a position hold this lock until they commit, so that entries become visible in the order of their
// positions. The function f must pass its head on, and must not call withLogHead again.
func withLogHead(ctx context.Context, tx bun.IDB, f func(*logHeadRow) error) error {
	head, err := lockLogHead(ctx, tx)
	if err != nil {
		return err
	}
	before := head
	if err := f(&head); err != nil || head == before {
		return err
	}
	return update(ctx, tx, &head)
}

// lockLog takes the lock of [withLogHead], for a transaction that adds no entry.
func lockLog(ctx context.Context, tx bun.IDB) error {
	_, err := lockLogHead(ctx, tx)
	return err
}

func lockLogHead(ctx context.Context, tx bun.IDB) (logHeadRow, error) {
	head := logHeadRow{One: 1}
	err := forUpdate(tx.NewSelect().Model(&head).WherePK()).Scan(ctx)
	return head, err
}

// nextPosition returns a new position at the end of the log.
func (h *logHeadRow) nextPosition() int64 {
	h.Position++
	return h.Position
}

// skipTo makes the following positions higher than the given one.
func (h *logHeadRow) skipTo(position int64) { h.Position = max(h.Position, position) }

// nextArrival returns the time of an indicator that arrives at the given time. It is later than all before it.
func (h *logHeadRow) nextArrival(at time.Time) timestamp {
	h.AddedAt = stamp(latest(at, h.AddedAt.Add(time.Microsecond)))
	return h.AddedAt
}

// NewEntry is an entry that a person at this site writes about a stored alert or a case.
type NewEntry struct {
	ID   string // a new UUID, or empty. If an entry with this ID exists, it is not added again.
	Kind federation.EntryKind
	Body any // is encoded as JSON
	// ThisSiteOnly keeps the entry at this site. Entries about an alert that must not leave its site never leave it
	// either.
	ThisSiteOnly bool
	// TLP is the label of a new case, in the entry that opens it. Other entries have the label of their alert or case.
	TLP federation.TLP
}

// AppendEntry adds an entry about an alert to the site log. The parameter alertID is the ID of the alert at this site.
// The body can depend on the existing entries about the alert. The author is the person whose request ctx serves.
func (s *Store) AppendEntry(ctx context.Context, own federation.SiteID, alertID string, at time.Time,
	create func(existing []federation.Entry) (NewEntry, error)) (e federation.Entry, err error) {
	err = s.db.write(ctx, "writing to the timeline of the alert "+alertID, func(ctx context.Context, tx bun.Tx) error {
		row, err := lockAlert(ctx, tx, alertID)
		if err != nil {
			return err
		}
		alert := row.alert()
		existing, err := entriesAbout(ctx, tx, federation.AboutOf(own, alert))
		if err != nil {
			return err
		}
		n, err := create(existing)
		if err != nil {
			return err
		}
		if i := slices.IndexFunc(existing, func(e federation.Entry) bool { return e.ID == n.ID }); i >= 0 {
			e = existing[i]
			return nil
		}
		if e, err = appendEntry(ctx, tx, own, alert, n, at); err != nil {
			return err
		}
		event := federation.Event{Kind: federation.AlertUpdated, At: e.At, Alert: &alert}
		return enqueue(ctx, tx, at, EventMessage(own, event, alertID, e.ID))
	})
	return e, err
}

// appendEntry adds an entry about an alert within a transaction that has locked the alert.
func appendEntry(ctx context.Context, tx bun.IDB, own federation.SiteID, a federation.Alert, n NewEntry, at time.Time) (federation.Entry, error) {
	body, err := federation.Marshal(n.Body)
	if err != nil {
		return federation.Entry{}, fmt.Errorf("encoding an entry: %w", err)
	}
	e := federation.Entry{ID: strings.ToLower(n.ID), Kind: n.Kind, About: federation.AboutOf(own, a), TLP: a.TLP.OrDefault(), Body: body}
	if n.ThisSiteOnly && e.TLP.Shareable() {
		e.TLP = federation.TLPAmberStrict
	}
	err = withLogHead(ctx, tx, func(head *logHeadRow) (err error) {
		e, err = appendToLog(ctx, tx, head, own, e, at)
		return err
	})
	return e, err
}

// appendToLog stores an entry that a person or a function at this site writes, and sets the fields that identify and sort
// it. The head comes from [withLogHead].
func appendToLog(ctx context.Context, tx bun.IDB, head *logHeadRow, own federation.SiteID, e federation.Entry, at time.Time) (federation.Entry, error) {
	if e.ID == "" {
		id, err := uuid.NewV7()
		if err != nil {
			return federation.Entry{}, fmt.Errorf("creating the ID of an entry: %w", err)
		}
		e.ID = id.String()
	}
	person := access.PersonOf(ctx)
	e.Site, e.At, e.Person, e.Verified = own, stamp(at).Time, person.Name, person.Verified
	row := entryRowOf(own, e)
	if err := tx.NewSelect().Model((*entryRow)(nil)).ColumnExpr("COALESCE(MAX(ord), 0) + 1").Where("about_id = ?", row.AboutID).
		Where("about = ?", row.About).Scan(ctx, &row.Order); err != nil {
		return federation.Entry{}, err
	}
	e.Order = row.Order
	if err := e.Validate(); err != nil {
		return federation.Entry{}, err
	}
	if e.TLP.Shareable() {
		row.Position = head.nextPosition()
	}
	if _, isIndicator := e.IndicatorAuthor(); isIndicator {
		row.StrayAt = strayTime(e, at)
	}
	if err := useFiles(ctx, tx, e, at); err != nil {
		return federation.Entry{}, err
	}
	if _, err := tx.NewInsert().Model(&row).Exec(ctx); err != nil {
		return federation.Entry{}, err
	}
	return e, nameFiles(ctx, tx, e)
}

// entriesAbout returns the entries of a timeline in their order.
func entriesAbout(ctx context.Context, tx bun.IDB, about string) ([]federation.Entry, error) {
	_, id, isAlert := federation.Entry{About: about}.Alert()
	if !isAlert {
		id = about
	}
	var rows []entryRow
	err := tx.NewSelect().Model(&rows).Where("about_id = ?", id).Where("about = ?", about).Order("ord", "site", "id").Scan(ctx)
	entries := make([]federation.Entry, len(rows))
	for i, r := range rows {
		entries[i] = r.entry()
	}
	return entries, err
}

// EntriesAbout returns the entries of a timeline in their order; see [federation.AboutAlert].
func (s *Store) EntriesAbout(ctx context.Context, about string) ([]federation.Entry, error) {
	entries, err := entriesAbout(ctx, s.db.reader, about)
	return entries, failed("reading a timeline", err)
}

// OwnersOf returns the present owners of alerts, by the ID of the alert at this site. Alerts without an owner are omitted.
func (s *Store) OwnersOf(ctx context.Context, own federation.SiteID, alerts []federation.Alert) (map[string][]federation.Owner, error) {
	owners := map[string][]federation.Owner{}
	if len(alerts) == 0 {
		return owners, nil
	}
	local := map[string]string{} // ID at this site by [federation.Entry.About]
	ids := make([]string, len(alerts))
	for i, a := range alerts {
		local[federation.AboutOf(own, a)] = a.ID
		if ids[i] = a.ID; a.Origin != nil {
			ids[i] = a.Origin.AlertID
		}
	}
	var rows []entryRow
	if err := s.db.reader.NewSelect().Model(&rows).Where("about_id IN ?", bun.Tuple(ids)).Where("kind = ?", federation.EntryOwner).
		Order("ord", "site", "id").Scan(ctx); err != nil {
		return nil, failed("reading the owners of alerts", err)
	}
	entries := map[string][]federation.Entry{}
	for _, r := range rows {
		if id, ok := local[r.About]; ok {
			entries[id] = append(entries[id], r.entry())
		}
	}
	for id, about := range entries {
		if o := federation.Owners(about); len(o) > 0 {
			owners[id] = o
		}
	}
	return owners, nil
}

// moveEntries gives new positions at the end of the log to the entries that match a condition. Peers that have read the
// log beyond the old positions then receive them. Entries that must not leave the site get none.
func moveEntries(ctx context.Context, tx bun.IDB, head *logHeadRow, where func(*bun.SelectQuery) *bun.SelectQuery) error {
	var rows []entryRow
	q := where(tx.NewSelect().Model(&rows).Column("id").Where("tlp IN ?", bun.Tuple(federation.ShareableTLPs())))
	if err := q.OrderExpr("position, id").Scan(ctx); err != nil || len(rows) == 0 {
		return err
	}
	for i := range rows {
		rows[i].Position = head.nextPosition()
	}
	for some := range slices.Chunk(rows, 1000) {
		if err := updateEach(ctx, tx, some, "position"); err != nil {
			return err
		}
	}
	return nil
}

// shareEntries moves the entries about a local alert to the end of the log if a change of the alert lets more peers
// have it. These peers then read the entries. The parameters are the alert before and after the change.
func shareEntries(ctx context.Context, tx bun.IDB, before, after federation.Alert) error {
	if before.Origin != nil || !isSharedFurther(before, after) {
		return nil
	}
	about := func(q *bun.SelectQuery) *bun.SelectQuery {
		return q.Where("about_id = ?", after.ID).Where("about_site = ''")
	}
	exists, err := about(tx.NewSelect().Model((*entryRow)(nil))).Exists(ctx)
	if err != nil || !exists {
		return err
	}
	return withLogHead(ctx, tx, func(head *logHeadRow) error { return moveEntries(ctx, tx, head, about) })
}

// offerTimeline is [shareEntries] for a transaction with a [pipe], which it flushes only if necessary.
func offerTimeline(ctx context.Context, p *pipe, before, after federation.Alert) error {
	if !isSharedFurther(before, after) {
		return nil
	}
	tx, err := p.flush(ctx)
	if err != nil {
		return err
	}
	return shareEntries(ctx, tx, before, after)
}

// isSharedFurther reports whether more peers may have the alert after a change than before.
func isSharedFurther(before, after federation.Alert) bool {
	return after.SharedSeverity.Rank() > before.SharedSeverity.Rank() || before.Withheld() && !after.Withheld()
}

// DeleteStrayEntries deletes up to limit entries that have been useless since the given time: those whose alert or case
// has not arrived, those whose indicators have ended, and replaced policies. An entry about an indicator stays as long
// as each entry that it replaces.
func (s *Store) DeleteStrayEntries(ctx context.Context, before time.Time, limit int) (n int, err error) {
	err = s.db.write(ctx, "deleting entries without an alert", func(ctx context.Context, tx bun.Tx) error {
		var rows []entryRow
		q := tx.NewSelect().Model(&rows).Where("stray_at < ?", stamp(before)).
			Where("id NOT IN (?)", tx.NewSelect().Model((*policyRow)(nil)).Column("entry_id")).Order("stray_at").Limit(int64(limit))
		if err := forUpdateSkipping(q).Scan(ctx); err != nil || len(rows) == 0 {
			return err
		}
		present, err := alertsPresent(ctx, tx, rows)
		if err != nil {
			return err
		}
		needed, err := replacedUntil(ctx, tx, rows, before)
		if err != nil {
			return err
		}
		for _, r := range rows {
			if until, isNeeded := needed[r.ID]; isNeeded || present[r.About] {
				err = setStrayAt(ctx, tx, r.ID, until) // zero if its alert has arrived
			} else {
				n++
				err = deleteEntry(ctx, tx, r.ID)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
	return n, err
}

// alertsPresent returns for each given [federation.Entry.About] whether its alert or case is stored.
func alertsPresent(ctx context.Context, tx bun.IDB, rows []entryRow) (map[string]bool, error) {
	present, about := map[string]bool{}, map[string]string{}
	var ids, hashes, cases []string
	for _, r := range rows {
		caseID, isCase := r.entry().Case()
		switch {
		case isCase:
			cases, about[caseID] = append(cases, caseID), r.About
		case r.About == r.AboutID: // not about an alert
			_, isIndicator := federation.Entry{About: r.About}.IndicatorAuthor()
			present[r.About] = !isIndicator && r.Kind != federation.EntryPolicy // these are deleted after their end
		case r.AboutSite == "":
			ids, about[r.AboutID] = append(ids, r.AboutID), r.About
		default:
			hash := federation.ReplayHash(r.AboutSite, r.AboutID)
			hashes, about[hash] = append(hashes, hash), r.About
		}
	}
	for _, q := range []struct {
		model  any
		column string
		values []string
	}{{(*alertRow)(nil), "id", ids}, {(*alertRow)(nil), "dedup_hash", hashes}, {(*caseRow)(nil), "id", cases}} {
		if len(q.values) == 0 {
			continue
		}
		var found []string
		if err := tx.NewSelect().Model(q.model).Column(q.column).Where("? IN ?", bun.Ident(q.column), bun.Tuple(distinct(q.values))).
			Scan(ctx, &found); err != nil {
			return nil, err
		}
		for _, v := range found {
			present[about[v]] = true
		}
	}
	return present, nil
}

// errAhead is returned if a peer claims to have read far more of the site log than exists.
func errAhead(peer federation.SiteID, after int64) error {
	return fault.New(fault.Invalid, "%s claims to have read the site log up to position %d", peer, after)
}

// insertEntries stores entries from peers, and which files they name.
func insertEntries(ctx context.Context, tx bun.Tx, rows []entryRow) error {
	if err := insertAll(ctx, tx, rows, false, "", nil); err != nil {
		return err
	}
	entries := make([]federation.Entry, len(rows))
	for i, r := range rows {
		entries[i] = r.entry()
	}
	return nameFiles(ctx, tx, entries...)
}

// saveSignature stores the key and the signature of an existing entry.
func saveSignature(ctx context.Context, tx bun.Tx, e federation.Entry) error {
	row := entryRow{ID: e.ID, Key: e.Key, Signature: e.Signature}
	_, err := tx.NewUpdate().Model(&row).Column("key", "signature").WherePK().Exec(ctx)
	return err
}

// setStrayAt sets from when an entry is useless. With the zero time, the entry stays as long as its alert or case.
func setStrayAt(ctx context.Context, tx bun.Tx, id string, at time.Time) error {
	_, err := tx.NewUpdate().Model(&entryRow{ID: id, StrayAt: stamp(at)}).Column("stray_at").WherePK().Exec(ctx)
	return err
}

// markReplaced makes all entries of a timeline useless from the given time on, except for the one with the ID newest.
func markReplaced(ctx context.Context, tx bun.IDB, about, newest string, at time.Time) error {
	_, err := tx.NewUpdate().Model((*entryRow)(nil)).Set("stray_at = ?", stamp(at)).Where("about_id = ?", about).
		Where("about = ?", about).Where("stray_at IS NULL").Where("id <> ?", newest).Exec(ctx)
	return err
}

// deleteEntry deletes one entry.
func deleteEntry(ctx context.Context, tx bun.Tx, id string) error {
	_, err := tx.NewDelete().Model(&entryRow{ID: id}).WherePK().Exec(ctx)
	return err
}

// deleteAboutCases deletes all entries about the cases with the given IDs.
func deleteAboutCases(ctx context.Context, tx bun.Tx, ids []string) error {
	abouts := make([]string, len(ids))
	for i, id := range ids {
		abouts[i] = federation.AboutCase(id)
	}
	_, err := tx.NewDelete().Model((*entryRow)(nil)).Where("about_id IN ?", bun.Tuple(abouts)).Exec(ctx)
	return err
}

// deleteAboutAlerts deletes all entries about the alerts with the given IDs. The alerts must still exist.
func deleteAboutAlerts(ctx context.Context, tx bun.Tx, ids []string) error {
	about := tx.NewSelect().Model((*alertRow)(nil)).
		ColumnExpr("COALESCE(origin_site, ''), COALESCE(origin_alert_id, id)").Where("id IN ?", bun.Tuple(ids))
	_, err := tx.NewDelete().Model((*entryRow)(nil)).Where("(about_site, about_id) IN (?)", about).Exec(ctx)
	return err
}
