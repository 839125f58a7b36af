package store_test

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/indicator"
	"github.com/auroramesh/auroramesh/internal/sharing/audience"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/logsync"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestRecallsOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		redValueReachesNoFurtherSiteInAnyOrder,
		noPeerGetsRecalledValue,
		valueThatOlderVersionHasRelabelledIsRecalled,
		rebuiltSiteWithdrawsIndicatorThatWasForwardedLate,
		siteRecallsOnlyItsOwnEntries,
	)
}

const insider = "203.0.113.66"

// currentReader is a reader of this version that has pinned the key of the origin.
var currentReader = &audience.Reader{
	KnowsRecalls: true, Sites: map[federation.SiteID]audience.Progress{dbtest.Own.ID: {}},
}

// wholeLog returns all entries that a site gives to a peer.
func wholeLog(t *testing.T, s *store.Store, own, peer federation.SiteID, r *audience.Reader) []federation.Entry {
	t.Helper()
	return dbtest.Must(s.EntriesFor(t.Context(), own, peer, logsync.EntriesRequest{Reader: r, IsCaughtUp: true},
		federation.Gate{}, dbtest.T0, 1<<20, func(e *federation.Entry) { e.Key, e.Signature = "key", "signature" }))(t).Entries
}

// storeEach stores each entry as a page of its own.
func storeEach(t *testing.T, s *store.Store, own federation.SiteID, entries ...federation.Entry) {
	t.Helper()
	for _, e := range entries {
		dbtest.Must(s.StoreEntries(t.Context(), own, "forwarder", 0, logsync.EntriesPage{Entries: []federation.Entry{e}},
			dbtest.T0, func(federation.Entry, int64) error { return nil }))(t)
	}
}

func bodiesOf(entries []federation.Entry) (text string) {
	for _, e := range entries {
		text += string(e.Body) + "\n"
	}
	return text
}

func redIndicator(value string) federation.Indicator {
	i := dbtest.WatchedFor(value, "")
	i.TLP = federation.TLPRed
	return i
}

func redValueReachesNoFurtherSiteInAnyOrder(t *testing.T, f dbtest.Fixture) {
	origin, random, own := f.Migrated(t), rand.New(rand.NewPCG(1, 1)), dbtest.Own.ID
	peer := dbtest.Fixture{DSN: "sqlite:" + filepath.Join(t.TempDir(), "peer.db")}.Migrated(t)
	for round := range 12 {
		dbtest.EmptyTables(t, origin, "site_log", "indicators")
		dbtest.EmptyTables(t, peer, "site_log", "indicators")
		var sent []federation.Entry
		isRed := map[string]bool{}
		for step := range 6 {
			var some []federation.Indicator
			for _, n := range random.Perm(5)[:3] {
				some = append(some, dbtest.WatchedFor(fmt.Sprint("203.0.113.", n), ""))
				some[len(some)-1].Until = dbtest.Days(10 + random.IntN(20))
			}
			switch at := dbtest.After(time.Duration(step) * time.Second); random.IntN(4) {
			case 0:
				dbtest.Must(origin.WithdrawIndicators(t.Context(), own, some, at))(t)
			case 1:
				dbtest.AddIndicators(t, origin, at, redIndicator(some[0].Value))
				isRed[some[0].Value] = true
			default:
				dbtest.AddIndicators(t, origin, at, some...)
				for _, i := range some {
					delete(isRed, i.Value)
				}
			}
			if step == 5 || random.IntN(3) > 0 {
				sent = append(sent, wholeLog(t, origin, own, "site-b", currentReader)...)
			}
		}
		random.Shuffle(len(sent), func(i, j int) { sent[i], sent[j] = sent[j], sent[i] })
		storeEach(t, peer, "site-b", sent...)
		want := dbtest.ActiveIndicators(t, origin, dbtest.Days(1))
		dbtest.Equal(t, fmt.Sprint("indicators of the peer in round ", round), dbtest.ActiveIndicators(t, peer, dbtest.Days(1)), want)

		if err := peer.ForwardEntries(t.Context(), own); err != nil {
			t.Fatal(err)
		}
		for sender, entries := range map[string][]federation.Entry{
			"origin": wholeLog(t, origin, own, "later", currentReader), "peer": wholeLog(t, peer, "site-b", "later", currentReader),
		} {
			for value := range isRed {
				if strings.Contains(bodiesOf(entries), value) {
					t.Errorf("round %d: the %s gives %s to a later site", round, sender, value)
				}
			}
			dbtest.EmptyTables(t, peer, "site_log", "indicators")
			storeEach(t, peer, "later", entries...)
			dbtest.Equal(t, "indicators of a later site from the "+sender, dbtest.ActiveIndicators(t, peer, dbtest.Days(1)), want)
		}
	}
}

func noPeerGetsRecalledValue(t *testing.T, f dbtest.Fixture) {
	s, own := f.Migrated(t), dbtest.Own.ID
	dbtest.MustRecordGossip(t, s, dbtest.GossipOf("member", dbtest.Days(-1)), dbtest.Days(-1))
	dbtest.AddIndicators(t, s, dbtest.T0, dbtest.WatchedFor(insider, ""))
	dbtest.AddIndicators(t, s, dbtest.Days(1), redIndicator(insider))
	for _, e := range dbtest.Must(s.EntriesAbout(t.Context(), federation.AboutIndicators(own)))(t) {
		if indicator.IsFallback(e) {
			t.Errorf("the site has written the fallback %s", e.Body)
		}
	}
	for _, author := range []federation.SiteID{own, "site-b"} { // version 0.6.0 has written these
		storeEach(t, s, own, indicatorEntry(t, author, 9, federation.EntryIndicatorWithdrawn, indicator.Recall{IsFallback: true}, insider))
	}
	if err := s.ForwardEntries(t.Context(), "site-b"); err != nil {
		t.Fatal(err)
	}
	pinned := map[federation.SiteID]audience.Progress{own: {}, "site-b": {}}
	for _, peer := range []federation.SiteID{"member", "later"} {
		for _, reader := range []*audience.Reader{nil, {Sites: pinned}, {Sites: pinned, KnowsRecalls: true}} {
			if got := bodiesOf(wholeLog(t, s, own, peer, reader)); strings.Contains(got, insider) || strings.Contains(got, "advisory") {
				t.Errorf("%s with the reader %v gets %s", peer, reader, got)
			}
		}
	}
}

// indicatorEntry returns an entry of a site about its indicators.
func indicatorEntry(t *testing.T, site federation.SiteID, order int64, kind federation.EntryKind, b indicator.Recall,
	values ...string) federation.Entry {
	t.Helper()
	b.Groups = []federation.IndicatorGroup{{Type: "ip", Until: dbtest.Days(30), Values: values}}
	return federation.Entry{
		ID: dbtest.NewID(t), Site: site, Kind: kind, About: federation.AboutIndicators(site), Order: order, At: dbtest.T0,
		Person: "ana", TLP: federation.TLPAmber, Body: dbtest.Must(federation.Marshal(b))(t),
	}
}

func rebuiltSiteWithdrawsIndicatorThatWasForwardedLate(t *testing.T, f dbtest.Fixture) {
	s, own, ctx := f.Migrated(t), dbtest.Own.ID, t.Context()
	entry := func(key string, order int64, kind federation.EntryKind, value string) federation.Entry {
		e := indicatorEntry(t, "site-b", order, kind, indicator.Recall{}, value)
		e.Key = key
		return e
	}
	storetest.AddPeer(t, s, own, "site-b", dbtest.T0)
	dbtest.Must(s.PinKey(ctx, own, "site-b", "former", dbtest.T0))(t)
	known := entry("former", 5, federation.EntryIndicator, "203.0.113.1")
	storeEach(t, s, own, known)
	dbtest.Equal(t, "rebuilt", dbtest.Must(s.AcceptRebuilt(ctx, own, "site-b", "new", dbtest.T0))(t), true)

	for n, late := range []federation.Entry{known, entry("former", 6, federation.EntryIndicator, "203.0.113.2")} {
		value := late.Indicators()[0].Value
		storeEach(t, s, own, late, entry("new", int64(n+1), federation.EntryIndicatorWithdrawn, value))
		active := dbtest.Must(s.ActiveIndicators(ctx, []string{value}, dbtest.Days(1)))(t)
		dbtest.Equal(t, "active indicators for "+value, len(active), 0)
	}
}

func valueThatOlderVersionHasRelabelledIsRecalled(t *testing.T, f dbtest.Fixture) {
	s, own := f.Migrated(t), dbtest.Own.ID
	red := indicatorEntry(t, own, 3, federation.EntryIndicator, indicator.Recall{}, insider)
	red.TLP = federation.TLPRed
	storeEach(t, s, own, indicatorEntry(t, own, 1, federation.EntryIndicator, indicator.Recall{}, insider, "203.0.113.1"),
		indicatorEntry(t, own, 2, federation.EntryIndicatorWithdrawn, indicator.Recall{}, insider), red)
	asOlderVersion(t, s, "UPDATE site_log SET derived_by = 5")
	deriveAll(t, s)
	if got := bodiesOf(wholeLog(t, s, own, "later", currentReader)); strings.Contains(got, insider) || !strings.Contains(got, "203.0.113.1") {
		t.Errorf("a later site gets %s", got)
	}
	got := map[string]string{}
	for _, i := range dbtest.Must(s.Indicators(t.Context(), federation.IndicatorQuery{}, dbtest.Days(1)))(t).Items {
		got[i.Value] = string(i.TLP) + " by " + i.Person
	}
	dbtest.Equal(t, "active indicators", got, map[string]string{insider: "red by ana", "203.0.113.1": "amber by ana"})
}

func siteRecallsOnlyItsOwnEntries(t *testing.T, f dbtest.Fixture) {
	s, added := f.Migrated(t), indicatorEntry(t, "site-b", 1, federation.EntryIndicator, indicator.Recall{}, insider)
	storeEach(t, s, dbtest.Own.ID, added,
		indicatorEntry(t, "site-c", 1, federation.EntryIndicatorWithdrawn, indicator.Recall{Entries: []string{added.ID, "\x00"}}))
	dbtest.Equal(t, "entries of site-b", bodiesOf(dbtest.Must(s.EntriesAbout(t.Context(), added.About))(t)), string(added.Body)+"\n")
}
