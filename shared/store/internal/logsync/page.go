package logsync

import (
	"context"
	"slices"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/store/internal/alertdb"
	"github.com/auroramesh/auroramesh/shared/store/internal/casedb"
	"github.com/auroramesh/auroramesh/shared/store/internal/logdb"
	"github.com/auroramesh/auroramesh/shared/store/internal/meshdb"
	"github.com/auroramesh/auroramesh/shared/store/internal/sqldb"
)

// readLogPage returns the entries after a position that a peer may have. It reads the head of the log first: entries up
// to that position are visible to the following queries.
func readLogPage(ctx context.Context, tx bun.Tx, own, peer federation.SiteID, q EntriesRequest, gate federation.Gate,
	limit int, sign func(*federation.Entry)) (EntriesPage, error) {
	head := logdb.Head{One: 1}
	if err := tx.NewSelect().Model(&head).WherePK().Scan(ctx); err != nil {
		return EntriesPage{}, err
	}
	page, size := EntriesPage{Upto: q.After, Entries: []federation.Entry{}}, 0
	for scanned := 0; ; {
		var rows []logdb.Row
		if err := tx.NewSelect().Model(&rows).Where("position > ?", page.Upto).Order("position").Limit(logPageRows).
			Scan(ctx); err != nil {
			return EntriesPage{}, err
		}
		admits, participates, err := conditions(ctx, tx, peer, gate, rows)
		if err != nil {
			return EntriesPage{}, err
		}
		for _, r := range rows {
			e := r.Entry()
			_, isCase := e.Case()
			isForwarded := isCase && e.Site != own && e.Site != peer
			if (q.Forwarded || !isForwarded) && e.MayReceive(own, peer, admits, participates) {
				if e.Site == own && e.Signature == "" {
					sign(&e)
					if err := logdb.SaveSignature(ctx, tx, e); err != nil {
						return EntriesPage{}, err
					}
				}
				if size += len(e.Body) + 600; size > limit && len(page.Entries) > 0 { // 600: the other fields
					page.More = true
					return page, nil
				}
				page.Entries = append(page.Entries, e)
			}
			page.Upto = r.Position
		}
		if scanned += len(rows); len(rows) < logPageRows {
			page.Upto = max(page.Upto, head.Position)
			return page, nil
		}
		if scanned >= maxLogScan {
			page.More = true
			return page, nil
		}
	}
}

// conditions returns the functions that [federation.Entry.MayReceive] needs to decide about the given entries.
func conditions(ctx context.Context, tx bun.IDB, peer federation.SiteID, gate federation.Gate,
	rows []logdb.Row) (admits, participates func(id string) bool, err error) {
	var alertIDs, caseIDs []string
	for _, r := range rows {
		if id, isCase := r.Entry().Case(); isCase {
			caseIDs = append(caseIDs, id)
		} else if r.AboutSite == "" && r.About != r.AboutID {
			alertIDs = append(alertIDs, r.AboutID)
		}
	}
	alerts, err := gateColumns(ctx, tx, sqldb.Distinct(alertIDs))
	if err != nil {
		return nil, nil, err
	}
	sites, err := casedb.SitesOf(ctx, tx, sqldb.Distinct(caseIDs))
	if err != nil {
		return nil, nil, err
	}
	var known []meshdb.SiteRow
	if err := tx.NewSelect().Model(&known).Column("first_seen_at").Where("id = ?", peer).Scan(ctx); err != nil {
		return nil, nil, err
	}
	admits = func(id string) bool {
		a, ok := alerts[id]
		// A peer keeps an alert that is retracted, so it still gets the timeline. A later peer has never had the alert.
		if a.Retraction != nil && len(known) > 0 && known[0].FirstSeenAt.Before(a.Retraction.At) {
			a.Retraction = nil
		}
		return ok && IsAdmitted(gate, a)
	}
	participates = func(id string) bool { return slices.Contains(sites[id], peer) }
	return admits, participates, nil
}

// IsAdmitted reports whether a peer with the given gate may have an alert and its entries.
func IsAdmitted(g federation.Gate, a federation.Alert) bool {
	return federation.PeerAudience(g).Sees(a)
}

// gateColumns returns the alerts with the given IDs with the fields that a gate needs.
func gateColumns(ctx context.Context, tx bun.IDB, ids []string) (map[string]federation.Alert, error) {
	alerts := map[string]federation.Alert{}
	if len(ids) == 0 {
		return alerts, nil
	}
	var rows []alertdb.Row
	err := tx.NewSelect().Model(&rows).Column("id", "severity", "tlp", "source", "shared_severity", "retraction",
		"retracted_at", "created_at", "updated_at").
		Where("id IN ?", bun.Tuple(ids)).Scan(ctx)
	for _, r := range rows {
		alerts[r.ID] = r.Alert()
	}
	return alerts, err
}
