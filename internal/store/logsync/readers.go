package logsync

import (
	"context"
	"slices"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/audiencedb"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// AlertReaders returns the peers that get the entries about an alert, each with the entries of this site that it lacks.
// For an alert of a peer, these are its origin and its audience. The gates are the outbound ones.
func (s Tables) AlertReaders(ctx context.Context, own federation.SiteID, alertID string,
	gates federation.Gates) (readers []federation.LogReader, err error) {
	alert, err := alertdb.New(s.db).Alert(ctx, alertID)
	if err != nil {
		return nil, err
	}
	err = s.db.Read(ctx, "reading the readers of an alert", func(ctx context.Context, tx bun.Tx) error {
		var peers []logdb.PeerRow
		if err := tx.NewSelect().Model(&peers).Where("announced IS NOT NULL").Order("peer").Scan(ctx); err != nil {
			return err
		}
		about := logdb.RowOf(own, federation.Entry{About: federation.AboutOf(own, alert)})
		var rows []logdb.Row
		if err := tx.NewSelect().Model(&rows).ExcludeColumn("body").Where("about_id = ?", about.AboutID).
			Where("about = ?", about.About).Where("site = ?", own).Where("position > 0").Order("ord").Scan(ctx); err != nil {
			return err
		}
		if alert.Origin != nil {
			readers, err = readersAtPeer(ctx, tx, own, alert, peers, rows)
			return err
		}
		for _, p := range peers {
			if gate := gates.For(p.Peer); IsAdmitted(gate.WithoutHold(), alert) {
				readers = append(readers, readerOf(p, rows, func(r logdb.Row) bool {
					isSigned := r.Signature != "" // by the first sending
					return p.WasSent(r.Kind, r.Position) && (gate.Hold == "" || isSigned)
				}))
			}
		}
		return nil
	})
	return readers, err
}

func readerOf(p logdb.PeerRow, rows []logdb.Row, has func(logdb.Row) bool) federation.LogReader {
	reader := federation.LogReader{Site: p.Peer, Unread: []string{}}
	for _, r := range rows {
		if !has(r) {
			reader.Unread = append(reader.Unread, r.ID)
		}
	}
	return reader
}

// readersAtPeer is [Tables.AlertReaders] for the alert of a peer.
//
// This site does not see what the origin sends to a third site. If the origin has read an entry, the third site counts
// as having it unless it has been unreachable since the entry was written.
func readersAtPeer(ctx context.Context, tx bun.IDB, own federation.SiteID, alert federation.Alert,
	peers []logdb.PeerRow, rows []logdb.Row) (readers []federation.LogReader, err error) {
	origin := alert.Origin.SiteID
	rebuilt, err := meshdb.ReadRebuilds(ctx, tx)
	if err != nil {
		return nil, err
	}
	if rebuilt.IsFormerAlert(origin, alert.CreatedAt) { // see [applyRebuilds]
		former, err := audiencedb.WithoutRevoked(ctx, tx, rebuilt[origin].Statement)
		for _, p := range peers {
			if p.Peer != origin && former.Admits(alert.Audience, own, p.Peer) {
				readers = append(readers, readerOf(p, rows, func(r logdb.Row) bool { return p.WasSent(r.Kind, r.Position) }))
			}
		}
		return readers, err
	}
	statement, err := audiencedb.Statement(ctx, tx, origin)
	if err != nil {
		return nil, err
	}
	silentSince, err := audiencedb.SilentSince(ctx, tx, own)
	if err != nil {
		return nil, err
	}
	var atOrigin int64
	if i := slices.IndexFunc(peers, func(p logdb.PeerRow) bool { return p.Peer == origin }); i >= 0 {
		atOrigin = peers[i].Sent
	}
	for _, p := range peers {
		if p.Peer != origin && !statement.Admits(alert.Audience, own, p.Peer) {
			continue
		}
		since, isSilent := silentSince[p.Peer]
		reader := readerOf(p, rows, func(r logdb.Row) bool {
			if p.Peer == origin || r.Kind == federation.EntryErasure {
				return p.WasSent(r.Kind, r.Position)
			}
			isForwarded := r.ForwardPosition > 0 && p.WasSent(r.Kind, r.ForwardPosition) && p.Reader.V.Knows(origin)
			isAtOrigin := r.OriginPosition > 0 || r.Position <= atOrigin
			return isForwarded || p.Reader.V.HasRead(origin, r.OriginPosition) ||
				isAtOrigin && !p.Gate.V.IsForOlderPeer() && (!isSilent || r.At.Before(since))
		})
		reader.NeedsOrigin = p.Gate.V.IsForOlderPeer()
		readers = append(readers, reader)
	}
	return readers, nil
}
