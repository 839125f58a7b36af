package logdb

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/sitelog/logrules"
	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Row is a stored entry of the site log.
type Row struct {
	bun.BaseModel `bun:"table:site_log,alias:sl"`
	ID            string               `bun:"id,pk"`
	Position      int64                `bun:"position"`
	Site          federation.SiteID    `bun:"site"`
	Kind          federation.EntryKind `bun:"kind"`
	About         string               `bun:"about"`
	AboutSite     federation.SiteID    `bun:"about_site"`
	AboutID       string               `bun:"about_id"`
	Order         int64                `bun:"ord"`
	At            sqldb.Timestamp      `bun:"at"`
	Person        string               `bun:"person"`
	Verified      bool                 `bun:"verified"`
	TLP           federation.TLP       `bun:"tlp"`
	Body          string               `bun:"body"`
	Key           string               `bun:"key"`
	Signature     string               `bun:"signature"`
	// StrayAt is when the entry was stored if its alert was not stored yet, when the last indicator in the entry ends, or
	// when a newer policy has replaced the one in the entry. See also [indicatordb.ReplacedUntil].
	StrayAt sqldb.Timestamp `bun:"stray_at"`
	// DerivedBy is the number of the rules by which other tables were derived from the entry; see [logrules.Current].
	DerivedBy int `bun:"derived_by"`
	// OriginPosition is a position in the log of the site AboutSite up to which a reader has got the entry, or 0.
	OriginPosition int64 `bun:"origin_position"`
	// ForwardPosition is the position at which this site offers the entry in place of the site AboutSite, or 0.
	ForwardPosition int64 `bun:"forward_position"`
}

// touchRow names an entry that keeps an alert in the queue after its origin has closed it: see package workdb.
type touchRow struct {
	bun.BaseModel `bun:"table:open_touches,alias:t"`
	EntryID       string `bun:"entry_id,pk"`
}

// RowOf returns the row that stores an entry at the site own. It has no position yet.
func RowOf(own federation.SiteID, e federation.Entry) Row {
	r := Row{
		ID: e.ID, Site: e.Site, Kind: e.Kind, About: e.About, AboutID: e.About, Order: e.Order,
		At: sqldb.Stamp(e.At), Person: e.Person, Verified: e.Verified, TLP: e.TLP, Body: string(e.Body), Key: e.Key,
		Signature: e.Signature, DerivedBy: logrules.Current,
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

// Entry returns the entry that the row stores.
func (r Row) Entry() federation.Entry {
	return federation.Entry{
		ID: r.ID, Site: r.Site, Kind: r.Kind, About: r.About, Order: r.Order, At: r.At.Time, Person: r.Person,
		Verified: r.Verified, TLP: r.TLP, Body: json.RawMessage(r.Body), Key: r.Key, Signature: r.Signature,
	}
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
func (s Tables) AppendEntry(ctx context.Context, own federation.SiteID, alertID string, at time.Time,
	create func(existing []federation.Entry) (NewEntry, error)) (e federation.Entry, err error) {
	err = s.db.Write(ctx, "writing to the timeline of the alert "+alertID, func(ctx context.Context, tx bun.Tx) error {
		row, err := alertdb.Lock(ctx, tx, alertID)
		if err != nil {
			return err
		}
		alert := row.Alert()
		if alert.Erased == federation.EraseAlert {
			return fault.New(fault.Conflict, "the alert was erased: nothing can be added to its timeline")
		}
		existing, err := EntriesAbout(ctx, tx, federation.AboutOf(own, alert))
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
		if e, err = AppendAboutAlert(ctx, tx, own, alert, n, at); err != nil {
			return err
		}
		return announce(ctx, tx, own, []federation.Alert{alert}, []federation.Entry{e}, at)
	})
	return e, err
}

// EntriesAbout returns the entries of a timeline in their order.
func EntriesAbout(ctx context.Context, tx bun.IDB, about string) ([]federation.Entry, error) {
	_, id, isAlert := federation.Entry{About: about}.Alert()
	if !isAlert {
		id = about
	}
	var rows []Row
	err := tx.NewSelect().Model(&rows).Where("about_id = ?", id).Where("about = ?", about).
		Order("ord", "site", "id").Scan(ctx)
	entries := make([]federation.Entry, len(rows))
	for i, r := range rows {
		entries[i] = r.Entry()
	}
	return entries, err
}

// EntriesAbout returns the entries of a timeline in their order; see [federation.AboutAlert].
func (s Tables) EntriesAbout(ctx context.Context, about string) ([]federation.Entry, error) {
	entries, err := EntriesAbout(ctx, s.db.Reader, about)
	return entries, sqldb.Failed("reading a timeline", err)
}

// OwnersOf returns the present owners of alerts, by the ID of the alert at this site. Alerts without an owner are
// omitted.
func (s Tables) OwnersOf(ctx context.Context, own federation.SiteID,
	alerts []federation.Alert) (map[string][]federation.Owner, error) {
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
	var rows []Row
	if err := s.db.Reader.NewSelect().Model(&rows).Where("about_id IN ?", bun.Tuple(ids)).
		Where("kind IN (?, ?)", federation.EntryOwner, federation.EntryStatus).
		Order("ord", "site", "id").Scan(ctx); err != nil {
		return nil, sqldb.Failed("reading the owners of alerts", err)
	}
	entries := map[string][]federation.Entry{}
	for _, r := range rows {
		if id, ok := local[r.About]; ok {
			entries[id] = append(entries[id], r.Entry())
		}
	}
	for id, about := range entries {
		if o := federation.Owners(about); len(o) > 0 {
			owners[id] = o
		}
	}
	return owners, nil
}

// Insert stores entries from peers, and which files they name.
func Insert(ctx context.Context, tx bun.Tx, rows []Row) error {
	if err := sqldb.InsertAll(ctx, tx, rows, false, "", nil); err != nil {
		return err
	}
	entries := make([]federation.Entry, len(rows))
	for i, r := range rows {
		entries[i] = r.Entry()
	}
	if err := noteErasures(ctx, tx, entries...); err != nil {
		return err
	}
	return nameFiles(ctx, tx, entries...)
}

// SaveSignatures stores the keys and the signatures of existing entries.
func SaveSignatures(ctx context.Context, tx bun.Tx, entries []federation.Entry) error {
	rows, ids := make([]Row, len(entries)), make([]string, len(entries))
	for i, e := range entries {
		rows[i], ids[i] = Row{ID: e.ID, Key: e.Key, Signature: e.Signature}, e.ID
	}
	if len(rows) > 1 { // peers read the same entries in different orders, and one order of the locks prevents deadlocks
		q := tx.NewSelect().Model((*Row)(nil)).Column("id").Where("?", sqldb.In("id", ids)).Order("id")
		if _, err := sqldb.ForUpdate(q).Exec(ctx); err != nil {
			return err
		}
	}
	return sqldb.UpdateAll(ctx, tx, rows, "key", "signature")
}

// AboutCase adds the condition that entries are about a case.
func AboutCase(q *bun.SelectQuery, id string) *bun.SelectQuery {
	return q.Where("about_id = ?", federation.AboutCase(id)).Where("about = ?", federation.AboutCase(id))
}

// AreAbout selects the alerts a that the entries are about.
func AreAbout(entries []Row) sqldb.Condition {
	var ids, hashes []string
	for _, r := range entries {
		if r.AboutSite == "" {
			ids = append(ids, r.AboutID)
		} else {
			hashes = append(hashes, federation.ReplayHash(r.AboutSite, r.AboutID))
		}
	}
	return alertdb.IsAmong(ids, hashes)
}
