package store

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// Arrival says what happened to an alert that arrived from a peer.
type Arrival int

// The values of [Arrival].
const (
	Replayed Arrival = iota // this version or a newer version was already stored
	Stored                  // the alert is new
	Updated                 // an older version was already stored and has been replaced
)

// ReceivedAlert is a new or updated alert from a peer, in the form in which it is stored.
type ReceivedAlert struct {
	Alert   federation.Alert
	Arrival Arrival // Stored or Updated
}

// ReceiveAlerts stores alerts from peers in one transaction. It inserts new alerts together and applies newer versions
// by the rules of [federation.Alert.Supersede]. If alerts contains several versions of one alert, only the newest is
// stored, and the others are reported as Replayed. There is one result per alert, in the same order.
//
// The parameter messages is a function that returns the messages about the new and updated alerts. It may be nil. The
// transaction also stores the list of rejected alerts. If an accepted alert was rejected earlier, the earlier rejection
// is deleted.
func (s *Store) ReceiveAlerts(ctx context.Context, alerts []federation.Alert, messages func([]ReceivedAlert) []Outgoing, rejected ...RejectedAlert) (arrivals []Arrival, err error) {
	if len(alerts)+len(rejected) == 0 {
		return []Arrival{}, nil
	}
	const doing = "storing alerts from peers"
	var at time.Time
	if len(alerts) > 0 {
		at = alerts[0].UpdatedAt
	} else {
		at = rejected[0].At
	}
	receive := func(fresh storeNewFunc) error {
		return s.db.piped(ctx, doing, func(ctx context.Context, p *pipe) (err error) {
			if len(rejected) > 0 {
				tx, err := p.flush(ctx)
				if err == nil {
					err = saveRejected(ctx, tx, rejected)
				}
				if err != nil {
					return err
				}
			}
			var arrived []ReceivedAlert
			if arrivals, arrived, err = storeReceived(ctx, p, alerts, fresh); err != nil || messages == nil {
				return err
			}
			out := messages(arrived)
			if err := deleteWithdrawn(ctx, p, out); err != nil {
				return err
			}
			return addToOutbox(p, outboxRows(ctx, at, out))
		})
	}
	if err := s.copyOrInsert(len(alerts), receive); err != nil {
		return nil, err
	}
	return arrivals, nil
}

// SupportsConcurrentWrites reports whether several write transactions can run at the same time.
func (d Database) SupportsConcurrentWrites() bool { return d.db.dialect.supportsCopy }

// copyOrInsert calls receive with a function that stores new alerts. This function uses COPY if that is faster for n
// alerts. If another transaction stores one of the alerts at the same time, copyOrInsert calls receive again with a
// function that uses INSERT.
func (s *Store) copyOrInsert(n int, receive func(storeNewFunc) error) error {
	if s.db.dialect.supportsCopy && n >= minCopyRows {
		if err := receive(copyNew); err == nil || !isConflict(err) {
			return err
		}
	}
	return receive(insertNew)
}

// storeReceived stores alerts for [Store.ReceiveAlerts]. It stores new alerts with the function fresh. The result arrivals
// has one value per alert. The result arrived contains only the new and updated alerts, in the same order.
func storeReceived(ctx context.Context, p *pipe, alerts []federation.Alert, fresh storeNewFunc) (arrivals []Arrival, arrived []ReceivedAlert, err error) {
	arrivals = make([]Arrival, len(alerts))
	if len(alerts) == 0 {
		return arrivals, nil, nil
	}
	newest := make(map[string]int, len(alerts)) // dedup hash to index in alerts
	for i, a := range alerts {
		if j, double := newest[a.DedupHash]; !double || a.Version > alerts[j].Version {
			newest[a.DedupHash] = i
		}
	}
	rows := make([]alertRow, 0, len(newest))
	for i, a := range alerts {
		if newest[a.DedupHash] == i {
			rows = append(rows, rowOf(a))
		}
	}
	sortByOrigin(rows)
	var later []int // indexes of the alerts that may update a stored one; a first version cannot
	for _, r := range rows {
		if r.Version > 1 {
			later = append(later, newest[r.DedupHash])
		}
	}
	deleteRejections(p, alerts)
	// A retracted alert has no content, so it is not stored as a new one.
	stored, err := fresh(ctx, p, slices.DeleteFunc(rows, func(r alertRow) bool { return !r.RetractedAt.IsZero() }))
	if err != nil {
		return nil, nil, err
	}
	for _, r := range stored {
		arrivals[newest[r.DedupHash]] = Stored
	}
	updates := map[int]federation.Alert{} // updated alerts as they are stored, by index in alerts
	for _, i := range later {
		if arrivals[i] == Stored {
			continue
		}
		a := alerts[i]
		updated, err := supersede(ctx, p, &a)
		if err != nil {
			return nil, nil, err
		}
		if updated {
			arrivals[i], updates[i] = Updated, a
		}
	}
	arrived = make([]ReceivedAlert, 0, len(alerts))
	for i, arrival := range arrivals {
		switch arrival {
		case Stored:
			arrived = append(arrived, ReceivedAlert{alerts[i], arrival})
		case Updated:
			arrived = append(arrived, ReceivedAlert{updates[i], arrival})
		case Replayed:
		}
	}
	return arrivals, arrived, nil
}

// AlertByOrigin returns the alert that has the given ID at its origin. The error is NotFound if this site has not
// stored it.
func (s *Store) AlertByOrigin(ctx context.Context, origin federation.SiteID, id string) (federation.Alert, error) {
	var row alertRow
	err := s.db.reader.NewSelect().Model(&row).Where("dedup_hash = ?", federation.ReplayHash(origin, id)).Scan(ctx)
	if err != nil {
		return federation.Alert{}, failed("reading an alert of "+string(origin), named(err, id))
	}
	return row.alert(), nil
}

// sortByOrigin sorts alerts from peers by origin and ID. All transactions lock the alerts in this order, which prevents
// deadlocks. It is close to the order in which the alerts were raised, and so to the order of most indexes.
func sortByOrigin(rows []alertRow) {
	slices.SortFunc(rows, func(a, b alertRow) int {
		return cmp.Or(cmp.Compare(*a.OriginSite, *b.OriginSite), strings.Compare(*a.OriginAlertID, *b.OriginAlertID))
	})
}

// storeNewFunc stores those of the given alerts that are not stored yet, with their search marks, and returns them. It
// may overwrite rows.
type storeNewFunc func(ctx context.Context, p *pipe, rows []alertRow) (stored []alertRow, err error)

func insertNew(ctx context.Context, p *pipe, rows []alertRow) ([]alertRow, error) {
	if len(rows) == 0 {
		return nil, nil
	}
	var inserted []string
	alerts, err := insertStatement(p, rows, passOver, "dedup_hash", appendTo(&inserted))
	if err != nil {
		return nil, err
	}
	p.add(alerts)
	if _, err := p.flush(ctx); err != nil {
		return nil, err
	}
	stored := filterByHash(rows, inserted, true)
	return stored, mark(p, stored...)
}

// minCopyRows is the smallest number of alerts for which COPY is faster than INSERT.
const minCopyRows = 50

// copyNew does the same as insertNew, but with COPY. Because COPY cannot skip existing rows, copyNew first reads which
// alerts exist, and stores only the others. If another transaction stores one of these in the meantime, copyNew returns
// an error that [isConflict] recognises.
func copyNew(ctx context.Context, p *pipe, rows []alertRow) ([]alertRow, error) {
	hashes := make([]string, len(rows))
	for i, r := range rows {
		hashes[i] = r.DedupHash
	}
	// LATERAL makes the planner look up each hash in the index. Otherwise it would scan a small table as a whole.
	var existing []string
	p.add(statement{
		query: "SELECT h FROM unnest($1::text[]) AS h, LATERAL (SELECT FROM alerts WHERE dedup_hash = h LIMIT 1) AS a", args: []any{hashes}, unprepared: true,
		row: appendTo(&existing),
	})
	if _, err := p.flush(ctx); err != nil {
		return nil, err
	}
	stored := filterByHash(rows, existing, false)
	if err := copyAll(ctx, p.conn, stored); err != nil {
		return nil, err
	}
	return stored, copyAll(ctx, p.conn, allMarksOf(stored))
}

// filterByHash returns the rows whose dedup hash is in hashes. If include is false, it returns the other rows instead.
// It overwrites rows.
func filterByHash(rows []alertRow, hashes []string, include bool) []alertRow {
	given := make(map[string]bool, len(hashes))
	for _, h := range hashes {
		given[h] = true
	}
	return slices.DeleteFunc(rows, func(r alertRow) bool { return given[r.DedupHash] != include })
}

// supersede replaces a stored alert by a version from its origin if that version is newer, and reports whether it did.
// If so, it also overwrites next with the alert as it is stored.
func supersede(ctx context.Context, p *pipe, next *federation.Alert) (bool, error) {
	tx, err := p.flush(ctx)
	if err != nil {
		return false, err
	}
	var row alertRow
	if err := forUpdate(tx.NewSelect().Model(&row).Where("dedup_hash = ?", next.DedupHash)).Scan(ctx); errors.Is(err, sql.ErrNoRows) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	a, newer := row.alert().Supersede(*next)
	if !newer {
		return false, nil
	}
	*next = a
	return true, replaceAlert(ctx, tx, p, row, a, a.UpdatedAt)
}
