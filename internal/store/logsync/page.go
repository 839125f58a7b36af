package logsync

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/indicator"
	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/casedb"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// offer is an entry at one position of the log. An entry that this site forwards can have two.
type offer struct {
	logdb.Row
	position   int64
	isForPeer  bool
	isDeferred bool // the peer may have it when this site has caught up
}

// readLogPage returns the entries after a position that a peer may have. It reads the head of the log first: entries up
// to that position are visible to the following queries.
func readLogPage(ctx context.Context, tx bun.Tx, own federation.SiteID, row *logdb.PeerRow, q EntriesRequest,
	limit int, sign func(*federation.Entry)) (EntriesPage, error) {
	head := logdb.Head{One: 1}
	if err := tx.NewSelect().Model(&head).WherePK().Scan(ctx); err != nil {
		return EntriesPage{}, err
	}
	page, size := EntriesPage{Upto: q.After, Entries: []federation.Entry{}, More: true}, 0
	var deferred []string
scan:
	for scanned := 0; page.More && scanned < maxLogScan; scanned += logPageRows {
		q.After = page.Upto
		offers, err := nextOffers(ctx, tx, own, row, q, head.Position)
		if err != nil {
			return EntriesPage{}, err
		}
		for _, o := range offers {
			if o.isDeferred {
				deferred = append(deferred, o.ID)
			} else if o.isForPeer {
				if size += len(o.Body) + 600; size > limit && len(page.Entries) > 0 { // 600: the other fields
					break scan
				}
				page.Entries = append(page.Entries, o.Entry())
			}
			page.Upto = o.position
		}
		if len(offers) < logPageRows {
			page.Upto, page.More = max(page.Upto, head.Position), false
		}
	}
	if page.HasDeferred = len(deferred) > 0; page.HasDeferred {
		if err := logdb.ResetForwarded(ctx, tx, "id IN ?", bun.Tuple(deferred)); err != nil {
			return EntriesPage{}, err
		}
	}
	return page, signNew(ctx, tx, own, page.Entries, sign)
}

// signNew signs the entries of this site that leave it for the first time.
func signNew(ctx context.Context, tx bun.Tx, own federation.SiteID, entries []federation.Entry,
	sign func(*federation.Entry)) error {
	var signed []federation.Entry
	for i, e := range entries {
		if e.Site == own && e.Signature == "" {
			sign(&entries[i])
			signed = append(signed, entries[i])
		}
	}
	return logdb.SaveSignatures(ctx, tx, signed)
}

// nextOffers returns the next logPageRows offers up to a position, in their order.
func nextOffers(ctx context.Context, tx bun.Tx, own federation.SiteID, row *logdb.PeerRow, q EntriesRequest,
	upto int64) ([]offer, error) {
	peer, gate := row.Peer, row.Gate.V
	rows, err := logdb.Span{
		Peer: peer, Floor: row.Gaps.V.Floor, After: q.After, Upto: upto, Limit: logPageRows, WithBody: true,
	}.Rows(ctx, tx)
	if err != nil {
		return nil, err
	}
	admits, participates, err := conditions(ctx, tx, peer, gate, rows)
	if err != nil {
		return nil, err
	}
	offers, err := forwardedOffers(ctx, tx, own, peer, q, upto)
	for _, r := range rows {
		isForPeer := r.Entry().MayReceive(own, peer, admits, participates)
		offers = append(offers, offer{Row: r, position: r.Position, isForPeer: isForPeer})
	}
	slices.SortFunc(offers, func(a, b offer) int { return cmp.Compare(a.position, b.position) })
	offers = offers[:min(len(offers), logPageRows)]
	if err != nil || len(offers) == 0 {
		return nil, err
	}
	if err := applyRebuilds(ctx, tx, own, peer, q.Reader, offers); err != nil {
		return nil, err
	}
	isTakenBack, err := takenBackCopies(ctx, tx, own, offers)
	if err != nil {
		return nil, err
	}
	for i, o := range offers {
		if isWithheld(o.Entry(), gate) || isTakenBack[o.ID] {
			offers[i].isForPeer, offers[i].isDeferred = false, false
		}
	}
	return offers, nil
}

// takenBackCopies returns the IDs of those offers for the peer that copy an alert to a case, although this site knows
// that the alert must not leave its origin any more. The origin then erases these entries.
func takenBackCopies(ctx context.Context, tx bun.IDB, own federation.SiteID, offers []offer) (map[string]bool, error) {
	entriesOf := map[string][]string{} // by the ID of a local alert, or by the dedup hash of another one
	var ids, hashes []string
	for _, o := range offers {
		var b federation.CaseAlertBody
		if !o.isForPeer || o.Kind != federation.EntryCaseAlert || json.Unmarshal([]byte(o.Body), &b) != nil || b.Copy == nil {
			continue
		}
		key := b.ID
		if b.Origin == own {
			ids = append(ids, key)
		} else {
			key = federation.ReplayHash(b.Origin, b.ID)
			hashes = append(hashes, key)
		}
		entriesOf[key] = append(entriesOf[key], o.ID)
	}
	if len(entriesOf) == 0 {
		return map[string]bool{}, nil
	}
	var rows []alertdb.Row
	err := tx.NewSelect().Model(&rows).Column("id", "dedup_hash", "tlp", "retraction", "retracted_at").
		Where("?", alertdb.IsAmong(ids, hashes)).Scan(ctx)
	isTakenBack := map[string]bool{}
	for _, r := range rows {
		for _, id := range slices.Concat(entriesOf[r.ID], entriesOf[r.DedupHash]) {
			isTakenBack[id] = !federation.CaseAudience(federation.TLPAmber).Sees(r.Alert())
		}
	}
	return isTakenBack, err
}

// isWithheld reports whether a peer with the given gate must not get an entry, whatever other rules permit. A fallback
// names recalled values. An older peer gets only erasures and their results.
func isWithheld(e federation.Entry, gate federation.Gate) bool {
	isErasure := e.Kind == federation.EntryErasure || e.Kind == federation.EntryErasureResult
	return indicator.IsFallback(e) || (gate.IsForOlderPeer() && !isErasure)
}

// conditions returns the functions that [federation.Entry.MayReceive] needs to decide about the given entries.
func conditions(ctx context.Context, tx bun.IDB, peer federation.SiteID, gate federation.Gate,
	rows []logdb.Row) (admits, participates func(id string) bool, err error) {
	var caseIDs []string
	for _, r := range rows {
		if id, isCase := r.Entry().Case(); isCase {
			caseIDs = append(caseIDs, id)
		}
	}
	alerts, err := localAlerts(ctx, tx, rows)
	if err != nil {
		return nil, nil, err
	}
	sites, err := casedb.SitesOf(ctx, tx, sqldb.Distinct(caseIDs))
	admits = func(id string) bool {
		a, ok := alerts[id]
		return ok && IsAdmitted(gate, a)
	}
	participates = func(id string) bool { return slices.Contains(sites[id], peer) }
	return admits, participates, err
}

// localAlerts returns the alerts of this site that entries are about, with the fields that a gate needs.
func localAlerts(ctx context.Context, tx bun.IDB, rows []logdb.Row) (map[string]federation.Alert, error) {
	var ids []string
	for _, r := range rows {
		if r.AboutSite == "" && r.About != r.AboutID {
			ids = append(ids, r.AboutID)
		}
	}
	return gateColumns(ctx, tx, sqldb.Distinct(ids))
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
