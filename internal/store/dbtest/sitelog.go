package dbtest

import (
	"context"
	"math"
	"testing"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/logsync"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// LogSite is a site in the tests of the site log, with its database and its gates.
type LogSite struct {
	ID     federation.SiteID
	Store  *store.Store
	Gates  map[federation.SiteID]federation.Gate
	Period time.Duration // see [logsync.EntriesRequest]
}

// Gate returns the outbound gate for a peer. By default it admits high and critical alerts.
func (s LogSite) Gate(peer federation.SiteID) federation.Gate {
	if g, ok := s.Gates[peer]; ok {
		return g
	}
	return federation.Gate{MinSeverity: federation.High}
}

// ReadLog lets site read the whole log of peer, as the function sitelog does. It returns whether anything was new.
func ReadLog(t *testing.T, site, peer LogSite, at time.Time) (isNew bool) {
	t.Helper()
	return ReadPages(t, site, peer, at, math.MaxInt)
}

// ReadPages is [ReadLog] for up to n pages.
func ReadPages(t *testing.T, site, peer LogSite, at time.Time, n int) (isNew bool) {
	t.Helper()
	ctx := t.Context()
	for ; ; n-- {
		var row logdb.PeerRow
		err := DB(site.Store).Write(ctx, "reading", func(ctx context.Context, tx bun.Tx) error {
			r, err := logdb.LockPeer(ctx, tx, peer.ID)
			row = *r
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		page, err := peer.Store.EntriesFor(ctx, peer.ID, site.ID,
			logsync.EntriesRequest{After: row.Read, Recovery: row.Recovery, Loss: row.Gaps.V.Loss, Period: peer.Period},
			peer.Gate(site.ID), at, 2000,
			func(e *federation.Entry) { e.Key, e.Signature = "key", "signature" })
		if err != nil {
			t.Fatal(err)
		}
		if page.More && (page.Upto <= row.Read || Must(peer.Store.LogPosition(ctx))(t) <= page.Upto) {
			t.Fatalf("the log of %s does not advance beyond %d", peer.ID, row.Read)
		}
		accept := func(e federation.Entry, _ int64) error {
			if may, _ := e.MaySend(site.ID, peer.ID); !may {
				t.Fatalf("%s sent %s an entry of %s about %s", peer.ID, site.ID, e.Site, e.About)
			}
			return nil
		}
		stored, err := site.Store.StoreEntries(ctx, site.ID, peer.ID, row.Read, page, at, accept)
		if err != nil {
			t.Fatal(err)
		}
		isNew = isNew || len(stored) > 0
		if !page.More || n == 1 {
			return isNew
		}
	}
}
