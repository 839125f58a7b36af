// Package storetest provides a database for the tests of functions. It uses SQLite, which needs no server. Package
// store itself is tested with both databases.
package storetest

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"time"
	"uuid"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/testkit/migrated"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Open returns a new SQLite database with all migrations. The database is closed at the end of the test.
func Open(t testing.TB) *store.Store {
	t.Helper()
	return OpenAt(t, filepath.Join(t.TempDir(), "site.db"))
}

// OpenAt is like [Open], but uses the given file.
func OpenAt(t testing.TB, path string) *store.Store {
	t.Helper()
	st, err := store.Open(t.Context(), migrated.SQLite(t, path))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := st.Close(); err != nil {
			t.Error(err)
		}
	})
	if _, err := st.Migrate(t.Context()); err != nil {
		t.Fatal(err)
	}
	return st
}

// AddFile stores a file of at most [federation.FileChunk] bytes and returns its SHA-256.
func AddFile(t testing.TB, st *store.Store, content string, at time.Time) string {
	t.Helper()
	hash := sha256.Sum256([]byte(content))
	sum, id := hex.EncodeToString(hash[:]), uuid.New().String()
	if _, err := st.StoreFilePart(t.Context(), logdb.FilePart{File: id, Data: []byte(content)}, at); err != nil {
		t.Fatal(err)
	}
	if err := st.FinishFile(t.Context(), id, sum, int64(len(content)), at); err != nil {
		t.Fatal(err)
	}
	return sum
}

// AddPeer adds a peer to a database, with a heartbeat at the given time. own is the site to which the database belongs.
func AddPeer(t testing.TB, st *store.Store, own, peer federation.SiteID, at time.Time) {
	t.Helper()
	hear(t, st, own, []federation.Gossip{gossip(peer, at)}, at)
}

// AddOlderPeer is [AddPeer] for a peer that runs version 0.5.0. A later call of AddPeer upgrades it.
func AddOlderPeer(t testing.TB, st *store.Store, own, peer federation.SiteID, at time.Time) {
	t.Helper()
	g := gossip(peer, at)
	g.Reach = nil
	hear(t, st, own, []federation.Gossip{g}, at)
}

// AddPeers adds the peers [NumberedSite](0) to [NumberedSite](n-1) to a database, with heartbeats at the given time;
// see [AddPeer].
func AddPeers(t testing.TB, st *store.Store, own federation.SiteID, n int, at time.Time) {
	t.Helper()
	all := make([]federation.Gossip, n)
	for i := range all {
		all[i] = gossip(NumberedSite(i), at)
	}
	for some := range slices.Chunk(all, 500) {
		hear(t, st, own, some, at)
	}
}

// NumberedSite returns the ID of site i. The IDs sort like the numbers.
func NumberedSite(i int) federation.SiteID { return federation.SiteID(fmt.Sprintf("site-%05d", i)) }

func gossip(peer federation.SiteID, at time.Time) federation.Gossip {
	return federation.Gossip{
		Version: federation.GossipVersion, SiteID: peer, SiteName: string(peer), Tier: federation.Secondary, SentAt: at,
		IntervalSeconds: 15, Reach: &federation.Reach{},
	}
}

func hear(t testing.TB, st *store.Store, own federation.SiteID, gossips []federation.Gossip, at time.Time) {
	t.Helper()
	if _, err := st.RecordGossips(t.Context(), own, gossips, at,
		federation.Thresholds{Degraded: time.Minute, Down: time.Hour}); err != nil {
		t.Fatal(err)
	}
}
