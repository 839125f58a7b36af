package store_test

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestTrustOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		firstKeyOfSiteIsPinned,
		concurrentPinsKeepOneKey,
		administratorPinsAndUnpinsKeys,
		keyRejectionBecomesCauseOfLateHeartbeat,
		manyKeysArePinnedTogether,
	)
}

func firstKeyOfSiteIsPinned(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	if _, err := s.TrustedKey(t.Context(), "site-b"); !fault.Is(err, fault.NotFound) {
		t.Errorf("before: %v", err)
	}
	dbtest.Equal(t, "the first key", pinFirst(t, s, "site-b", "K1", dbtest.T0), "K1")
	dbtest.Equal(t, "another key", pinFirst(t, s, "site-b", "K2", dbtest.After(time.Hour)), "K1")
	pinFirst(t, s, dbtest.Own.ID, "K0", dbtest.T0)
	dbtest.Equal(t, "all", dbtest.Must(s.TrustedKeys(t.Context(), dbtest.Own.ID))(t), []federation.TrustedKey{
		{Site: dbtest.Own.ID, Local: true, Key: "K0", PinnedBy: federation.FirstSeen, PinnedAt: dbtest.T0},
		{Site: "site-b", Key: "K1", PinnedBy: federation.FirstSeen, PinnedAt: dbtest.T0},
	})
}

func concurrentPinsKeepOneKey(t *testing.T, f dbtest.Fixture) {
	stores := f.Replicas(t, 4)
	pinned := dbtest.AtOnce(t, len(stores), func(i int) (string, error) {
		pinned, err := stores[i].PinFirstSeen(t.Context(), map[federation.SiteID]string{"site-b": string(rune('A' + i))},
			dbtest.T0)
		return pinned["site-b"], err
	})
	for _, k := range pinned {
		if k != pinned[0] {
			t.Fatalf("the replicas have %q", pinned)
		}
	}
}

func administratorPinsAndUnpinsKeys(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	pinFirst(t, s, "site-b", "K1", dbtest.T0)
	refusal := federation.KeyRefusal{Reason: "wrong_key", Key: "K2", At: dbtest.After(time.Second)}
	for _, site := range []federation.SiteID{"site-b", "site-x"} { // the rejection for a site without a key is not stored
		if err := s.RecordKeyRejection(t.Context(), dbtest.Own.ID, site, refusal); err != nil {
			t.Fatal(err)
		}
	}
	dbtest.Equal(t, "after a rejection", dbtest.Must(s.TrustedKeys(t.Context(), dbtest.Own.ID))(t),
		[]federation.TrustedKey{
			{Site: "site-b", Key: "K1", PinnedBy: federation.FirstSeen, PinnedAt: dbtest.T0, Refused: &refusal},
		})
	pinned := federation.TrustedKey{
		Site: "site-b", Key: "K2", PinnedBy: federation.Administrator, PinnedAt: dbtest.After(time.Minute),
	}
	dbtest.Equal(t, "the answer",
		dbtest.Must(s.PinKey(t.Context(), dbtest.Own.ID, "site-b", "K2", dbtest.After(time.Minute)))(t), pinned)
	dbtest.Equal(t, "pinned", dbtest.Must(s.TrustedKeys(t.Context(), dbtest.Own.ID))(t), []federation.TrustedKey{pinned})
	dbtest.Equal(t, "unpinned", dbtest.Must(s.UnpinKey(t.Context(), dbtest.Own.ID, "site-b"))(t), pinned)
	if _, err := s.UnpinKey(t.Context(), dbtest.Own.ID, "site-b"); !fault.Is(err, fault.NotFound) {
		t.Errorf("unpinned again: %v", err)
	}
	dbtest.Equal(t, "the next key", pinFirst(t, s, "site-b", "K3", dbtest.T0), "K3")
}

func keyRejectionBecomesCauseOfLateHeartbeat(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	dbtest.MustRecordGossip(t, s, dbtest.GossipOf("site-b", dbtest.T0), dbtest.T0)
	pinFirst(t, s, "site-b", "K1", dbtest.T0)
	refuse := func(at time.Time) {
		t.Helper()
		if err := s.RecordKeyRejection(t.Context(), dbtest.Own.ID, "site-b",
			federation.KeyRefusal{Reason: "unsigned", At: at}); err != nil {
			t.Fatal(err)
		}
	}
	cause := func(at time.Time) federation.Cause {
		t.Helper()
		return dbtest.Must(s.Links(t.Context()))(t)[0].At(at, dbtest.Ages).Cause
	}
	late := dbtest.T0.Add(dbtest.Ages.Degraded)
	refuse(dbtest.T0.Add(-time.Second))
	dbtest.Equal(t, "a rejection before the last heartbeat", cause(late), federation.HeartbeatLate)
	refuse(dbtest.After(time.Second))
	dbtest.Equal(t, "a rejection with a recent heartbeat", cause(dbtest.After(2*time.Second)), federation.Cause(""))
	dbtest.Equal(t, "a rejection after the last heartbeat, which is late", cause(late), federation.AuthRefused)
	changes := dbtest.Must(s.DowngradeSilent(t.Context(), dbtest.Own.ID, late, dbtest.Ages))(t)
	if len(changes) != 2 || changes[1].Cause != federation.AuthRefused {
		t.Errorf("the changes are %+v", changes)
	}
}

// pinFirst passes a key to PinFirstSeen and returns the pinned key of the site.
func pinFirst(t *testing.T, s *store.Store, site federation.SiteID, key string, at time.Time) string {
	t.Helper()
	return dbtest.Must(s.PinFirstSeen(t.Context(), map[federation.SiteID]string{site: key}, at))(t)[site]
}

// Many new sites are pinned in one transaction. Keys that are pinned already stay.
func manyKeysArePinnedTogether(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	pinFirst(t, s, "site-00007", "K", dbtest.T0)
	heard, want := map[federation.SiteID]string{}, map[federation.SiteID]string{}
	for i := range 3000 {
		id := federation.SiteID(fmt.Sprintf("site-%05d", i))
		heard[id], want[id] = "K"+string(id), "K"+string(id)
	}
	want["site-00007"] = "K"
	dbtest.Equal(t, "pinned", dbtest.Must(s.PinFirstSeen(t.Context(), heard, dbtest.T0))(t), want)
	dbtest.Equal(t, "read", dbtest.Must(s.TrustedKeysOf(t.Context(), slices.Collect(maps.Keys(heard))))(t), want)
	dbtest.Equal(t, "without sites", dbtest.Must(s.TrustedKeysOf(t.Context(), nil))(t), map[federation.SiteID]string{})
}
