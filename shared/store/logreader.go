package store

import (
	"context"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// LogReaders returns the peers that have announced a site log. For each one, it returns the entries of the site own
// about a case that were not sent to it yet. If caseID is empty, it examines no entries.
func (s *Store) LogReaders(ctx context.Context, own federation.SiteID, caseID string) ([]federation.LogReader, error) {
	var peers []logPeerRow
	err := s.db.reader.NewSelect().Model(&peers).Column("peer", "sent").Where("announced IS NOT NULL").Order("peer").Scan(ctx)
	if err != nil {
		return nil, failed("reading the readers of the site log", err)
	}
	var entries []entryRow
	if caseID != "" {
		err := aboutCase(s.db.reader.NewSelect().Model(&entries), caseID).Column("id", "position").
			Where("site = ?", own).Where("position > 0").Order("position").Scan(ctx)
		if err != nil {
			return nil, failed("reading the positions of entries", err)
		}
	}
	readers := make([]federation.LogReader, len(peers))
	for i, p := range peers {
		readers[i] = federation.LogReader{Site: p.Peer, Unread: []string{}}
		for _, e := range entries {
			if e.Position > p.Sent {
				readers[i].Unread = append(readers[i].Unread, e.ID)
			}
		}
	}
	return readers, nil
}
