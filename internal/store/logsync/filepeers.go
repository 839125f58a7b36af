package logsync

import (
	"context"
	"slices"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/audiencedb"
	"github.com/auroramesh/auroramesh/internal/store/casedb"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// maxFileEntries limits how many entries about one file are read.
const maxFileEntries = 1000

// entriesNaming returns the entries that name a file, without their bodies and signatures, newest first.
func entriesNaming(ctx context.Context, db bun.IDB, sum string) ([]logdb.Row, error) {
	var rows []logdb.Row
	err := db.NewSelect().Model(&rows).ExcludeColumn("body", "signature").
		Where("id IN (?)", db.NewSelect().Model((*logdb.EntryFileRow)(nil)).Column("entry_id").Where("sha256 = ?", sum)).
		Order("id DESC").Limit(maxFileEntries).Scan(ctx)
	return rows, err
}

// MayShareFile reports whether this site may give a file to a peer, because one of the entries that name the file
// permits it; see [federation.Entry.MayShareFiles]. The parameter gate is the present gate for the peer.
func (s Tables) MayShareFile(ctx context.Context, own, peer federation.SiteID, gate federation.Gate,
	sum string) (may bool, err error) {
	err = s.db.Read(ctx, "looking for the entries about a file", func(ctx context.Context, tx bun.Tx) error {
		rows, err := entriesNaming(ctx, tx, sum)
		if err != nil {
			return err
		}
		admits, participates, err := conditions(ctx, tx, peer, gate, rows)
		if err != nil {
			return err
		}
		offers := make([]offer, len(rows))
		for i, r := range rows {
			offers[i] = offer{Row: r, isForPeer: r.Entry().MayShareFiles(own, peer, admits, participates)}
		}
		err = applyRebuilds(ctx, tx, own, peer, nil, offers)
		may = err == nil && slices.ContainsFunc(offers, func(o offer) bool { return o.isForPeer })
		return err
	})
	return may, err
}

// FileHolders returns the peers that can have a file and may give it to this site. The sites that wrote the entries
// about it come first, because they have the file unless they lost their database. The result is empty if no entry
// names the file.
func (s Tables) FileHolders(ctx context.Context, own federation.SiteID,
	sum string) (holders []federation.SiteID, err error) {
	err = s.db.Read(ctx, "looking for the sites with a file", func(ctx context.Context, tx bun.Tx) error {
		rows, err := entriesNaming(ctx, tx, sum)
		if err != nil || len(rows) == 0 {
			return err
		}
		var peers, caseIDs []string
		if err := tx.NewSelect().Model((*meshdb.SiteRow)(nil)).Column("id").Where("id <> ?", own).Order("id").
			Scan(ctx, &peers); err != nil {
			return err
		}
		for _, r := range rows {
			if id, isCase := r.Entry().Case(); isCase {
				caseIDs = append(caseIDs, id)
			}
		}
		sites, err := casedb.SitesOf(ctx, tx, sqldb.Distinct(caseIDs))
		if err != nil {
			return err
		}
		p, err := audiencedb.ReadPresence(ctx, tx, own)
		if err != nil {
			return err
		}
		forwards, err := forwardsFile(ctx, tx, p, rows)
		if err != nil {
			return err
		}
		var others, away []federation.SiteID
		for _, id := range peers {
			peer := federation.SiteID(id)
			admits := func(string) bool { return true } // only the peer knows its gate
			participates := func(id string) bool { return slices.Contains(sites[id], peer) }
			switch {
			case !forwards(peer, own) && !slices.ContainsFunc(rows, func(r logdb.Row) bool {
				return r.Entry().MayShareFiles(peer, own, admits, participates)
			}):
			case slices.ContainsFunc(rows, func(r logdb.Row) bool { return r.Site == peer }):
				holders = append(holders, peer)
			case slices.Contains(p.Away, peer):
				away = append(away, peer)
			default:
				others = append(others, peer)
			}
		}
		holders = slices.Concat(holders, others, away)
		return nil
	})
	return holders, err
}
