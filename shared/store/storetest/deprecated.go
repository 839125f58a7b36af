package storetest

import (
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/store"
)

// Knows is the former name of [AddPeer].
//
// Deprecated: use [AddPeer].
func Knows(t testing.TB, st *store.Store, own, peer federation.SiteID, at time.Time) {
	t.Helper()
	AddPeer(t, st, own, peer, at)
}

// KnowsMany is the former name of [AddPeers].
//
// Deprecated: use [AddPeers].
func KnowsMany(t testing.TB, st *store.Store, own federation.SiteID, n int, at time.Time) {
	t.Helper()
	AddPeers(t, st, own, n, at)
}

// SiteOf is the former name of [NumberedSite].
//
// Deprecated: use [NumberedSite].
func SiteOf(i int) federation.SiteID { return NumberedSite(i) }
