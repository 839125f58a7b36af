package logsync

import (
	"context"
	"slices"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/sharing/audience"
	"github.com/auroramesh/auroramesh/internal/sitelog/loggap"
	"github.com/auroramesh/auroramesh/internal/store/audiencedb"
	"github.com/auroramesh/auroramesh/internal/store/casedb"
	"github.com/auroramesh/auroramesh/internal/store/indicatordb"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/internal/store/policydb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const (
	// logPageRows is the number of entries that are read at once for a page.
	logPageRows = 100
	// maxLogScan is the highest number of entries that are examined for one page.
	maxLogScan = 20 * logPageRows
)

// EntriesRequest asks for the next entries of a site log.
type EntriesRequest struct {
	After    int64 // position up to which the peer has read the log
	Recovery int64 // a new value asks for the return of entries that the peer has lost
	// Reader asks also for statements, and for the entries that this site forwards in place of their origin.
	Reader *audience.Reader
	// IsCaughtUp is set if this site knows the erasures and statements of its peers. Otherwise it defers these entries.
	IsCaughtUp bool
	// Loss limits the entries that a new Recovery asks for.
	Loss loggap.Loss
	// Period is the age up to which the peer can get an alert that does not change; 0: no limit.
	Period time.Duration
}

// EntriesPage is one page of a site log.
type EntriesPage struct {
	Entries []federation.Entry
	Upto    int64 // position after this page
	More    bool  // another page follows
	// Statements are the signed statements about audiences that the reader lacks.
	Statements []federation.Entry
	// Unpinned lists the origins that are away and whose keys the reader lacks.
	Unpinned []federation.SiteID
	// HasDeferred is set if forwarded entries will get new positions, because this site has not caught up.
	HasDeferred bool
}

// EntriesFor returns the next entries of the site log that a peer may have. The parameter gate is the present gate for
// the peer, and limit is the maximum size of the page in bytes. The function sign adds the signature to an entry of
// this site that has none yet.
//
// It also notices if this site or the peer has restored an older database, and if the gate has changed. Entries that
// the peer may lack then follow in later pages. Package functions/sitelog describes the protocol.
func (s Tables) EntriesFor(ctx context.Context, own, peer federation.SiteID, q EntriesRequest, gate federation.Gate,
	at time.Time, limit int, sign func(*federation.Entry)) (page EntriesPage, err error) {
	err = s.db.Write(ctx, "reading the site log for "+string(peer), func(ctx context.Context, tx bun.Tx) error {
		row, err := logdb.LockPeer(ctx, tx, peer)
		if err != nil {
			return err
		}
		if err := findGaps(ctx, tx, row, q, gate, at); err != nil {
			return err
		}
		if err := s.continueTasks(ctx, tx, row, q); err != nil {
			return err
		}
		if err := updateReader(ctx, tx, row, q.Reader); err != nil {
			return err
		}
		if page, err = readLogPage(ctx, tx, own, row, q, limit, sign); err != nil {
			return err
		}
		if q.Reader != nil {
			if page.Statements, page.Unpinned, err = audiencedb.StatementsFor(ctx, tx, own, *q.Reader); err != nil {
				return err
			}
		}
		if len(row.Gaps.V.Tasks) > 0 && !page.More { // a peer that pauses continues only if the log is longer
			page.More = true
			if err := skipPosition(ctx, tx); err != nil {
				return err
			}
		}
		row.Sent = max(row.Sent, page.Upto)
		return logdb.SavePeer(ctx, tx, row)
	})
	if err != nil {
		return EntriesPage{}, err
	}
	return page, nil
}

// StoreEntries stores a page of the log of a peer and returns the entries that are new. The parameter after is the
// position that was requested. If another replica has stored the page meanwhile, the result is empty. The function
// accept returns an error for each entry that the peer must not send; such entries are skipped. The caller
// must have verified the statements in the page.
func (s Tables) StoreEntries(ctx context.Context, own, peer federation.SiteID, after int64,
	page EntriesPage, at time.Time,
	accept func(e federation.Entry, highestOrder int64) error) (stored []federation.Entry, err error) {
	stored, _, err = s.StorePage(ctx, own, peer, after, page, at, accept)
	return stored, err
}

// StorePage is [Tables.StoreEntries], and also reports whether another reader has stored the page first.
func (s Tables) StorePage(ctx context.Context, own, peer federation.SiteID, after int64, page EntriesPage, at time.Time,
	accept func(e federation.Entry, highestOrder int64) error) (stored []federation.Entry, isOvertaken bool, err error) {
	err = s.db.Write(ctx, "storing the site log of "+string(peer), func(ctx context.Context, tx bun.Tx) error {
		row, err := logdb.LockPeer(ctx, tx, peer)
		if isOvertaken = err == nil && row.Read != after; err != nil || isOvertaken {
			return err
		}
		if len(page.Entries)+len(page.Statements) > 0 {
			// The lock comes before the existing entries are read, because another peer may send the same ones.
			err := logdb.WithHead(ctx, tx, func(head *logdb.Head) (err error) {
				for _, signed := range page.Statements {
					if err := audiencedb.Receive(ctx, tx, head, own, signed, at); err != nil {
						return err
					}
				}
				stored, err = s.storeEntries(ctx, tx, head, own, peer, page, at, accept)
				return err
			})
			if err != nil {
				return err
			}
		}
		end := page.Upto
		if page.More {
			end++
		}
		if row.Read, row.Waiting = page.Upto, false; row.Announced == nil || *row.Announced < end {
			row.Announced = &end
		}
		if err := logdb.SavePeer(ctx, tx, row); err != nil || len(stored) == 0 {
			return err
		}
		return enqueueTimelineEvents(ctx, tx, own, stored, at)
	})
	if err != nil {
		return nil, false, err
	}
	return stored, isOvertaken, nil
}

// StoreLost stores an entry that this site had accepted before its database was restored, unless it exists.
func StoreLost(ctx context.Context, tx bun.Tx, head *logdb.Head, own federation.SiteID, e federation.Entry,
	at time.Time) error {
	accept := func(federation.Entry, int64) error { return nil }
	_, err := Tables{}.storeEntries(ctx, tx, head, own, "", EntriesPage{Entries: []federation.Entry{e}}, at, accept)
	return err
}

// storeEntries stores the accepted entries that are new, applies them to indicators, cases and policies, and returns
// them.
func (s Tables) storeEntries(ctx context.Context, tx bun.Tx, head *logdb.Head, own, peer federation.SiteID,
	page EntriesPage, at time.Time, accept func(federation.Entry, int64) error) (stored []federation.Entry, err error) {
	entries := page.Entries
	if len(entries) == 0 {
		return nil, nil
	}
	var ids, aboutIDs, abouts []string
	for _, e := range entries {
		ids, aboutIDs, abouts = append(ids, e.ID), append(aboutIDs, logdb.RowOf(own, e).AboutID), append(abouts, e.About)
	}
	erased, err := logdb.ErasedParts(ctx, tx, sqldb.Distinct(abouts))
	if err != nil {
		return nil, err
	}
	var existing []logdb.Row
	if err := tx.NewSelect().Model(&existing).Column("id", "body").Where("id IN ?", bun.Tuple(ids)).Scan(ctx); err != nil {
		return nil, err
	}
	var known []string
	hasContent := map[string]bool{}
	for _, r := range existing {
		known, hasContent[r.ID] = append(known, r.ID), !r.Entry().IsErased()
	}
	if err := logdb.SaveOriginPosition(ctx, tx, peer, known, page.Upto); err != nil {
		return nil, err
	}
	orders, err := logdb.HighestOrders(ctx, tx, sqldb.Distinct(aboutIDs))
	if err != nil {
		return nil, err
	}
	// A site that was forgotten sends its log again when it returns, which brings back its indicators.
	repeated := slices.DeleteFunc(slices.Clone(entries), func(e federation.Entry) bool {
		isIndicator := e.Kind == federation.EntryIndicator || e.Kind == federation.EntryIndicatorWithdrawn
		return !isIndicator || e.Site == own || !hasContent[e.ID] || accept(e, orders[e.About]) != nil
	})
	if err := indicatordb.Apply(ctx, tx, head, own, repeated, at); err != nil {
		return nil, err
	}
	if err := forgetFormerOrders(ctx, tx, repeated); err != nil {
		return nil, err
	}
	var rows []logdb.Row
	for _, e := range entries {
		isErased := erased[e.About] == federation.EraseAlert && e.Kind != federation.EntryErasure
		if isErased || slices.Contains(known, e.ID) || accept(e, orders[e.About]) != nil {
			continue
		}
		known, orders[e.About] = append(known, e.ID), max(orders[e.About], e.Order)
		rows, stored = append(rows, logdb.RowOf(own, e)), append(stored, e)
	}
	if len(rows) == 0 {
		return nil, nil
	}
	present, err := alertsPresent(ctx, tx, rows)
	if err != nil {
		return nil, err
	}
	requests, err := casedb.CloseRequests(ctx, tx, own, s.cover, rows)
	if err != nil {
		return nil, err
	}
	for i, r := range rows {
		if !present[r.About] || restoresStatus(own, stored[i]) || requests[r.ID] {
			rows[i].StrayAt = logdb.StrayTime(stored[i], at)
		}
		if r.AboutSite == peer {
			rows[i].OriginPosition = page.Upto
		}
		place(head, own, &rows[i])
	}
	if err := logdb.Insert(ctx, tx, rows); err != nil {
		return nil, err
	}
	if err := indicatordb.ApplyReceived(ctx, tx, head, own, stored, at); err != nil {
		return nil, err
	}
	if err := forgetFormerOrders(ctx, tx, stored); err != nil {
		return nil, err
	}
	if err := casedb.Apply(ctx, tx, head, own, stored, at); err != nil {
		return nil, err
	}
	return stored, policydb.EndOldPolicies(ctx, tx, stored, at)
}

// forgetFormerOrders lets a rebuilt site replace the indicators in entries of its former site, which a peer has
// forwarded after the rebuild. Their order would otherwise outrank the new entries, which count from 1.
func forgetFormerOrders(ctx context.Context, tx bun.Tx, applied []federation.Entry) error {
	ofIndicators := slices.DeleteFunc(slices.Clone(applied), func(e federation.Entry) bool {
		_, isOfIndicators := e.IndicatorAuthor()
		return !isOfIndicators
	})
	if len(ofIndicators) == 0 {
		return nil
	}
	rebuilt, err := meshdb.ReadRebuilds(ctx, tx)
	if err != nil {
		return err
	}
	for site := range rebuilt {
		isFormer := func(e federation.Entry) bool { return e.Site == site && rebuilt.IsFormerEntry(e) }
		if !slices.ContainsFunc(ofIndicators, isFormer) {
			continue
		}
		if err := indicatordb.RestartOrders(ctx, tx, site); err != nil {
			return err
		}
	}
	return nil
}

// place gives a position to a received entry that other peers read from this site at all times. Entries about the
// alerts of peers get one only while their origin is away: see [logdb.Tables.ForwardAfter].
func place(head *logdb.Head, own federation.SiteID, r *logdb.Row) {
	switch _, isCase := r.Entry().Case(); {
	case isCase, r.Site == own, r.AboutSite == "" && r.About != r.AboutID:
		r.Position = head.NextPosition()
	case r.Kind == federation.EntryErasure:
		r.ForwardPosition = head.NextPosition()
	}
}
