package logdb

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
	"uuid"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/admin/activity"
	"github.com/auroramesh/auroramesh/internal/alert/assignment"
	"github.com/auroramesh/auroramesh/internal/store/accessdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// about returns the entry about an alert, without the fields that [Append] sets.
func (n NewEntry) about(own federation.SiteID, a federation.Alert) (federation.Entry, error) {
	body, err := federation.Marshal(n.Body)
	if err != nil {
		return federation.Entry{}, fmt.Errorf("encoding an entry: %w", err)
	}
	e := federation.Entry{
		ID: strings.ToLower(n.ID), Kind: n.Kind, About: federation.AboutOf(own, a), TLP: a.TLP.OrDefault(), Body: body,
	}
	if n.ThisSiteOnly && e.TLP.Shareable() {
		e.TLP = federation.TLPAmberStrict
	}
	return e, nil
}

// AppendAboutAlert adds an entry about an alert within a transaction that has locked the alert. It skips an erased
// alert.
func AppendAboutAlert(ctx context.Context, tx bun.IDB, own federation.SiteID, a federation.Alert, n NewEntry,
	at time.Time) (federation.Entry, error) {
	e, err := n.about(own, a)
	if err != nil || a.Erased == federation.EraseAlert {
		return e, err
	}
	err = WithHead(ctx, tx, func(head *Head) (err error) {
		e, err = Append(ctx, tx, head, own, e, at)
		return err
	})
	return e, err
}

// StatusChange is a change of the status of a locked alert.
type StatusChange struct {
	Alert federation.Alert
	Body  federation.StatusBody
	// AcceptsAssets is that of [federation.Seen].
	AcceptsAssets bool
}

// AppendStatuses queues the statement that adds an entry for each change, except for an erased alert. The alerts must
// differ.
func AppendStatuses(ctx context.Context, p *sqldb.Pipe, own federation.SiteID, changes []StatusChange,
	at time.Time) error {
	changes = slices.DeleteFunc(slices.Clone(changes), func(c StatusChange) bool {
		return c.Alert.Erased == federation.EraseAlert
	})
	if len(changes) == 0 {
		return nil
	}
	tx, err := p.Flush(ctx)
	if err != nil {
		return err
	}
	var marks assignment.MarkedStatus // only the origin of an alert needs them
	var originOrders map[string]int64
	if slices.ContainsFunc(changes, func(c StatusChange) bool { return c.Alert.Origin != nil }) {
		if marks.ByProgram, marks.ByKey, err = accessdb.IsKeyAmongPeople(ctx, tx); err != nil {
			return err
		}
		if originOrders, err = ordersOfOrigins(ctx, tx, changes); err != nil {
			return err
		}
	}
	entries := make([]federation.Entry, len(changes))
	for i, c := range changes {
		body := marks
		body.StatusBody = c.Body
		if c.Alert.Origin != nil && assignment.Closes(c.Body.To) {
			body.Seen = &assignment.Seen{Seen: c.Alert.Seen(), OriginOrder: originOrders[federation.AboutOf(own, c.Alert)]}
			body.Seen.AcceptsAssets = c.AcceptsAssets
		}
		if entries[i], err = (NewEntry{Kind: federation.EntryStatus, Body: body}).about(own, c.Alert); err != nil {
			return err
		}
	}
	return WithHead(ctx, tx, func(head *Head) error {
		rows, err := newRows(ctx, tx, head, own, access.PersonOf(ctx), at, entries...)
		if err != nil {
			return err
		}
		return sqldb.AddInsert(p, rows, "")
	})
}

// ordersOfOrigins returns the highest order among the entries of the origin for each alert of a peer, by
// [federation.Entry.About].
func ordersOfOrigins(ctx context.Context, tx bun.IDB, changes []StatusChange) (map[string]int64, error) {
	var ids []string
	for _, c := range changes {
		if c.Alert.Origin != nil {
			ids = append(ids, c.Alert.Origin.AlertID)
		}
	}
	orders := map[string]int64{}
	q := tx.NewSelect().Model((*Row)(nil)).ColumnExpr("about, ord").Where("?", sqldb.In("about_id", ids)).
		Where("(site = about_site) IS TRUE")
	return orders, sqldb.ReadRows(q.Rows(ctx))(func(scan func(...any) error) error {
		var about string
		var order int64
		err := scan(&about, &order)
		orders[about] = max(orders[about], order)
		return err
	})
}

// Append stores an entry that a person or a function at this site writes, and sets the fields that identify and sort
// it. The head comes from [WithHead].
func Append(ctx context.Context, tx bun.IDB, head *Head, own federation.SiteID, e federation.Entry,
	at time.Time) (federation.Entry, error) {
	return AppendAs(ctx, tx, head, own, access.PersonOf(ctx), e, at)
}

// AppendAs is [Append] with another author than the person whose request ctx serves.
func AppendAs(ctx context.Context, tx bun.IDB, head *Head, own federation.SiteID, person access.Person,
	e federation.Entry, at time.Time) (federation.Entry, error) {
	rows, err := newRows(ctx, tx, head, own, person, at, e)
	if err != nil {
		return federation.Entry{}, err
	}
	e = rows[0].Entry()
	nameInAudit(ctx, e)
	if err := useFiles(ctx, tx, e, at); err != nil {
		return federation.Entry{}, err
	}
	if _, err := tx.NewInsert().Model(&rows).Exec(ctx); err != nil {
		return federation.Entry{}, err
	}
	if err := noteErasures(ctx, tx, e); err != nil {
		return federation.Entry{}, err
	}
	return e, nameFiles(ctx, tx, e)
}

// nameInAudit adds the ID of a new note or file to the audit record of its request. An erasure names the same ID.
func nameInAudit(ctx context.Context, e federation.Entry) {
	record := access.ChangeRecordOf(ctx)
	if a := record.Entry(); a.Verb == activity.AddAlertNote.Verb || a.Verb == activity.AddAlertFile.Verb {
		record.AddDetail(a.Object, "entry", e.ID)
	}
}

// newRows returns the rows of new entries in different timelines, with their IDs, author, orders and positions.
func newRows(ctx context.Context, tx bun.IDB, head *Head, own federation.SiteID, person access.Person, at time.Time,
	entries ...federation.Entry) ([]Row, error) {
	rows := make([]Row, len(entries))
	for i, e := range entries {
		if e.ID == "" {
			id := uuid.NewV7()
			e.ID = id.String()
		}
		e.Site, e.At, e.Person, e.Verified = own, at, person.Name, person.Verified
		rows[i] = RowOf(own, e)
	}
	orders, err := ordersOf(ctx, tx, rows)
	if err != nil {
		return nil, err
	}
	for i := range rows {
		row := &rows[i]
		row.Order = orders[row.About] + 1
		e := row.Entry()
		if err := e.Validate(); err != nil {
			return nil, err
		}
		if e.TLP.Shareable() {
			row.Position = head.NextPosition()
		}
		if _, isIndicator := e.IndicatorAuthor(); isIndicator {
			row.StrayAt = StrayTime(e, at)
		}
	}
	return rows, nil
}

// ordersOf returns the [HighestOrders] for new rows. For a single one, it reads only the end of its timeline, which can
// be long.
func ordersOf(ctx context.Context, tx bun.IDB, rows []Row) (map[string]int64, error) {
	if len(rows) == 1 {
		var order int64
		err := tx.NewSelect().Model((*Row)(nil)).ColumnExpr("COALESCE(MAX(ord), 0)").Where("about_id = ?", rows[0].AboutID).
			Where("about = ?", rows[0].About).Scan(ctx, &order)
		return map[string]int64{rows[0].About: order}, err
	}
	aboutIDs := make([]string, len(rows))
	for i, r := range rows {
		aboutIDs[i] = r.AboutID
	}
	return HighestOrders(ctx, tx, aboutIDs)
}

// HighestOrders returns the highest order of the existing entries, by [federation.Entry.About].
func HighestOrders(ctx context.Context, tx bun.IDB, aboutIDs []string) (map[string]int64, error) {
	var rows []Row
	err := tx.NewSelect().Model(&rows).Column("about").ColumnExpr("MAX(ord) AS ord").
		Where("about_id IN ?", bun.Tuple(aboutIDs)).Group("about").Scan(ctx)
	orders := map[string]int64{}
	for _, r := range rows {
		orders[r.About] = r.Order
	}
	return orders, err
}
