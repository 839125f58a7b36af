package store_test

import (
	"slices"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/intake"
	"github.com/auroramesh/auroramesh/internal/store/recoverydb"
	"github.com/auroramesh/auroramesh/internal/store/upkeep"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// In these tests, erased content returns after a restore, or is added again.
func TestExtensionOfErasureOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		erasureLeavesOnlyIfReturnedAlertHadItsContent,
		orderForAllSitesIsNotMergedWithOneForThisSite,
		extensionErasesReturnedIndicatorAtEverySite,
		extensionKeepsIndicatorThatWasAddedAgain,
		indicatorThatIsAddedAfterClockWentBackStays,
		peerThatWasAwayKeepsIndicatorThatWasAddedAgain,
		returnedValueThatIsErasedIsNotWrittenAgain,
		erasureThatIsRestoredAfterTheReturnLeaves,
		erasureLeavesIfPeerHasReturnedOnlyRetraction,
	)
}

// sentErasures returns the erasures that a peer gets from a site.
func sentErasures(t *testing.T, s *store.Store) []federation.Entry {
	t.Helper()
	isOther := func(e federation.Entry) bool { return e.Kind != federation.EntryErasure }
	return slices.DeleteFunc(sentEntries(t, s, dbtest.T0).Entries, isOther)
}

// applyAllDue applies the erasures that are due at a site.
func applyAllDue(t *testing.T, s *store.Store, own federation.SiteID, at time.Time) {
	t.Helper()
	for {
		due, isDue, err := s.EraseDue(t.Context(), own, at)
		if err == nil && isDue {
			err = s.FinishErasure(t.Context(), own, due, at)
		}
		if err != nil {
			t.Fatal(err)
		}
		if !isDue {
			return
		}
	}
}

// raiseRed stores a red alert, and returns it as a peer would return an amber version of it.
func raiseRed(t *testing.T, s *store.Store, title string) federation.Record {
	t.Helper()
	n := federation.NewAlert{Title: title, Severity: federation.High, Source: "edr", TLP: federation.TLPRed}
	r := dbtest.Must(n.Record(dbtest.NewID(t), dbtest.T0))(t)
	r.Alert = dbtest.Raise(t, s, intake.NewRecord{Record: r}).Records[0].Alert
	r.Alert.TLP = federation.TLPAmber
	r.Alert.SharedSeverity = federation.High
	r.Alert.Version += 5
	return r
}

func erasureLeavesOnlyIfReturnedAlertHadItsContent(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	storetest.AddPeer(t, s, dbtest.Own.ID, "site-b", dbtest.T0)
	before, erasedAt, after := dbtest.After(time.Minute), dbtest.After(time.Hour), dbtest.After(2*time.Hour)
	last := dbtest.After(3 * time.Hour)
	for _, c := range []struct {
		name                 string
		target               federation.ErasureTarget
		sharedAt, restoredAt time.Time
		leaves               bool
	}{
		{name: "alert", target: federation.EraseAlert, sharedAt: before, restoredAt: before, leaves: true},
		{name: "alert, clock went back", target: federation.EraseAlert, sharedAt: after, restoredAt: last, leaves: true},
		{name: "raw log, restored twice", target: federation.EraseRawLog, sharedAt: before, restoredAt: last, leaves: true},
		{name: "raw log, clock went back", target: federation.EraseRawLog, sharedAt: after, restoredAt: before, leaves: true},
		{name: "raw log, shared after the erasure", target: federation.EraseRawLog, sharedAt: after, restoredAt: last},
	} {
		returned := raiseRed(t, s, c.name)
		returned.Alert.UpdatedAt = c.sharedAt
		err := s.ChangeRecoveryState(t.Context(), func(state *recoverydb.State) { state.Last.NoticedAt = c.restoredAt })
		if err != nil {
			t.Fatal(err)
		}
		order := upkeep.NewErasure{Target: c.target, ID: returned.Alert.ID, Reason: c.name}
		erasure := dbtest.Must(s.Erase(t.Context(), dbtest.Own.ID, order, erasedAt))(t)
		dbtest.Equal(t, c.name+": sites before the return", len(erasure.Sites), 1)
		for range 2 { // two peers return it
			dbtest.Must(s.RecoverAlerts(t.Context(), dbtest.Own.ID, []federation.Record{returned}, dbtest.Days(1)))(t)
		}
		var got []time.Time
		for _, e := range sentErasures(t, s) {
			if e.About == erasure.About {
				got = append(got, e.At.UTC())
			}
		}
		want, sites := []time.Time(nil), 1
		if c.leaves {
			want, sites = []time.Time{erasedAt}, 2 // a later time would erase later records
		}
		dbtest.Equal(t, c.name+": times of the sent erasures", got, want)
		status := dbtest.Must(s.Erasure(t.Context(), dbtest.Own.ID, erasure.ID))(t)
		dbtest.Equal(t, c.name+": sites after the return", len(status.Sites), sites)
	}
}

func orderForAllSitesIsNotMergedWithOneForThisSite(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	onlyHere, thenForAll := raiseRed(t, s, "only here"), raiseRed(t, s, "then for all")
	for _, order := range []upkeep.NewErasure{
		{ID: onlyHere.Alert.ID, ThisSiteOnly: true}, {ID: thenForAll.Alert.ID, ThisSiteOnly: true}, {ID: thenForAll.Alert.ID},
	} {
		order.Target = federation.EraseAlert
		dbtest.Must(s.Erase(t.Context(), dbtest.Own.ID, order, dbtest.After(time.Hour)))(t)
	}
	dbtest.Must(s.RecoverAlerts(t.Context(), dbtest.Own.ID, []federation.Record{onlyHere, thenForAll}, dbtest.Days(1)))(t)
	if sent := sentErasures(t, s); len(sent) != 1 || sent[0].About != federation.AboutOf(dbtest.Own.ID, thenForAll.Alert) {
		t.Errorf("the peers get %+v, want only the erasure for all sites", sent)
	}
}

// eraseValue adds an indicator and erases it.
func eraseValue(t *testing.T, s *store.Store, i federation.Indicator, at time.Time) {
	t.Helper()
	dbtest.AddIndicators(t, s, at, i)
	stored := dbtest.Must(s.ActiveIndicators(t.Context(), []string{i.Value}, at))(t)
	order := upkeep.NewErasure{Target: federation.EraseIndicator, ID: stored[0].STIXID, Reason: "personal data"}
	dbtest.Must(s.Erase(t.Context(), dbtest.Own.ID, order, at))(t)
	applyAllDue(t, s, dbtest.Own.ID, at)
}

// exchangeAfterRestore returns lost entries to a site, and then lets a peer that has them read the log of the site.
func exchangeAfterRestore(t *testing.T, s, lost *store.Store, at time.Time) (peer *store.Store) {
	t.Helper()
	peer = storetest.Open(t)
	had := sentEntries(t, lost, at)
	storeEntries(t, peer, "site-b", dbtest.Own.ID, had, at)
	storeEntries(t, s, dbtest.Own.ID, "site-b", had, at)
	applyAllDue(t, s, dbtest.Own.ID, at)
	catchUp(t, peer, s, had.Upto, at)
	return peer
}

// catchUp lets a peer read the log of a site again, and apply its erasures. The peer has read it up to a position.
func catchUp(t *testing.T, peer, s *store.Store, read int64, at time.Time) {
	t.Helper()
	page := sentEntries(t, s, at)
	page.Upto += read
	dbtest.Must(peer.StoreEntries(t.Context(), "site-b", dbtest.Own.ID, read, page, at,
		func(e federation.Entry, _ int64) error { return e.Validate() }))(t)
	applyAllDue(t, peer, "site-b", at)
}

func extensionErasesReturnedIndicatorAtEverySite(t *testing.T, f dbtest.Fixture) {
	lost, s, now := storetest.Open(t), f.Migrated(t), dbtest.After(time.Hour)
	for _, reason := range []string{"first", "second", "third", "fourth"} { // the last has a higher order than the erasure
		i := dbtest.WatchedFor("192.0.2.1", "")
		i.Reason = reason
		dbtest.AddIndicators(t, lost, dbtest.T0, i)
	}
	dbtest.AddIndicators(t, lost, dbtest.Days(1), dbtest.WatchedFor("192.0.2.2", "")) // the clock was ahead
	eraseValue(t, s, redIndicator("192.0.2.1"), now)
	for _, neverShared := range []string{"192.0.2.1", "192.0.2.3"} {
		eraseValue(t, s, redIndicator(neverShared), now.Add(time.Second))
	}
	eraseValue(t, s, redIndicator("192.0.2.2"), now.Add(time.Second))
	peer := exchangeAfterRestore(t, s, lost, now.Add(2*time.Second))
	dbtest.Equal(t, "sent erasures", len(sentErasures(t, s)), 2)
	for _, site := range []*store.Store{s, peer} {
		dbtest.Equal(t, "indicators", dbtest.ActiveIndicators(t, site, now), []string(nil))
	}
}

func extensionKeepsIndicatorThatWasAddedAgain(t *testing.T, f dbtest.Fixture) {
	lost, s, now := storetest.Open(t), f.Migrated(t), dbtest.After(time.Hour)
	i := dbtest.WatchedFor("192.0.2.1", "")
	dbtest.AddIndicators(t, lost, dbtest.T0, i)
	eraseValue(t, s, redIndicator(i.Value), now)
	i.Until = dbtest.Days(10)
	dbtest.AddIndicators(t, s, now.Add(time.Second), i)
	peer := exchangeAfterRestore(t, s, lost, now.Add(time.Minute))
	for _, site := range []*store.Store{s, peer} {
		dbtest.Equal(t, "indicators", dbtest.ActiveIndicators(t, site, now), []string{i.Value + " until 2026-03-11"})
	}
}

func indicatorThatIsAddedAfterClockWentBackStays(t *testing.T, f dbtest.Fixture) {
	s, peer, ahead := f.Migrated(t), storetest.Open(t), dbtest.After(time.Hour)
	wasRed, wasAmber := dbtest.WatchedFor("192.0.2.1", ""), dbtest.WatchedFor("192.0.2.2", "")
	eraseValue(t, s, redIndicator(wasRed.Value), ahead)
	eraseValue(t, s, wasAmber, ahead)
	other := dbtest.WatchedFor("192.0.2.3", "")
	dbtest.AddIndicators(t, s, dbtest.T0, wasRed, wasAmber, other)
	storeEntries(t, peer, "site-b", dbtest.Own.ID, sentEntries(t, s, dbtest.T0), dbtest.T0)
	applyAllDue(t, s, dbtest.Own.ID, dbtest.Days(1))
	applyAllDue(t, peer, "site-b", dbtest.Days(1))
	for _, site := range []*store.Store{s, peer} {
		dbtest.Equal(t, "active indicators", len(dbtest.ActiveIndicators(t, site, dbtest.Days(1))), 3)
	}
	dbtest.Equal(t, "sent erasures", len(sentErasures(t, s)), 1)
	stored := dbtest.Must(s.ActiveIndicators(t.Context(), []string{other.Value}, dbtest.T0))(t)
	dbtest.Equal(t, "time of a value that was not erased", stored[0].Created.UTC(), dbtest.T0)
}

func peerThatWasAwayKeepsIndicatorThatWasAddedAgain(t *testing.T, f dbtest.Fixture) {
	s, peer, now := storetest.Open(t), f.Migrated(t), dbtest.After(time.Hour)
	i := dbtest.WatchedFor("192.0.2.1", "")
	dbtest.AddIndicators(t, s, dbtest.T0, i)
	had := sentEntries(t, s, dbtest.T0)
	storeEntries(t, peer, "site-b", dbtest.Own.ID, had, dbtest.T0)
	stixID := func(s *store.Store) string {
		t.Helper()
		active := dbtest.Must(s.ActiveIndicators(t.Context(), []string{i.Value}, now))(t)
		if len(active) != 1 {
			t.Fatalf("the active indicators are %+v, want one", active)
		}
		return active[0].STIXID
	}
	erasedID := stixID(peer)
	eraseValue(t, s, i, now)
	dbtest.AddIndicators(t, s, now.Add(time.Second), i)
	catchUp(t, peer, s, had.Upto, now.Add(time.Minute))
	applyAllDue(t, peer, "site-b", dbtest.Days(1))
	dbtest.Equal(t, "STIX ID at the peer", stixID(peer), stixID(s))
	var revoked []string
	if err := dbtest.DB(peer).Reader.NewRaw("SELECT stix_id FROM indicators WHERE withdrawn").
		Scan(t.Context(), &revoked); err != nil {
		t.Fatal(err)
	}
	dbtest.Equal(t, "revoked IDs", revoked, []string{erasedID})
}

func returnedValueThatIsErasedIsNotWrittenAgain(t *testing.T, f dbtest.Fixture) {
	lost, s, now := storetest.Open(t), f.Migrated(t), dbtest.After(time.Hour)
	erased := dbtest.WatchedFor("192.0.2.1", "")
	red := dbtest.WatchedFor("192.0.2.2", "")
	other := dbtest.WatchedFor("192.0.2.3", "")
	dbtest.AddIndicators(t, lost, dbtest.T0, erased, red, other)
	eraseValue(t, s, erased, now)
	dbtest.AddIndicators(t, s, now, redIndicator(red.Value))
	now = now.Add(time.Second) // before the first repetition
	storeEntries(t, s, dbtest.Own.ID, "site-b", sentEntries(t, lost, now), now)
	var sent []string
	for _, e := range sentEntries(t, s, now).Entries {
		for _, i := range e.Indicators() {
			sent = append(sent, i.Value)
		}
	}
	dbtest.Equal(t, "values for the peers", sent, []string{other.Value})
	dbtest.Equal(t, "the erasure is repeated", applyDue(t, s, now), true)
}

// The site was restored twice. It could not read its restrictions until the peers had returned the content.
func erasureThatIsRestoredAfterTheReturnLeaves(t *testing.T, f dbtest.Fixture) {
	lost, between, s, now := storetest.Open(t), storetest.Open(t), f.Migrated(t), dbtest.After(time.Hour)
	dbtest.AddIndicators(t, lost, dbtest.T0, dbtest.WatchedFor("192.0.2.1", ""))
	returned, neverShared := raiseRed(t, between, "returned"), raiseRed(t, between, "never shared")
	for _, r := range []federation.Record{returned, neverShared} {
		eraseAlert(t, between, r.Alert.ID, now)
	}
	for _, value := range []string{"192.0.2.1", "192.0.2.2"} {
		eraseValue(t, between, redIndicator(value), now)
	}

	storeEntries(t, s, dbtest.Own.ID, "site-b", sentEntries(t, lost, now), now)
	dbtest.Must(s.RecoverAlerts(t.Context(), dbtest.Own.ID, []federation.Record{returned}, now))(t)
	for _, r := range dbtest.Must(between.Restrictions(t.Context()))(t) {
		dbtest.Must(s.ImportRestriction(t.Context(), dbtest.Own.ID, r, now.Add(time.Minute)))(t)
	}
	var abouts []string
	for _, e := range sentErasures(t, s) {
		abouts = append(abouts, e.About)
	}
	slices.Sort(abouts)
	dbtest.Equal(t, "sent erasures", abouts,
		[]string{federation.AboutOf(dbtest.Own.ID, returned.Alert), federation.AboutIndicators(dbtest.Own.ID)})
}

func erasureLeavesIfPeerHasReturnedOnlyRetraction(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	returned := raiseRed(t, s, "shared and taken back")
	returned.Alert.TLP = federation.TLPRed
	returned.Alert.RecoveredFrom = "site-b"
	dbtest.Must(s.RecoverAlerts(t.Context(), dbtest.Own.ID, []federation.Record{returned}, dbtest.T0))(t)
	eraseAlert(t, s, returned.Alert.ID, dbtest.After(time.Hour))
	dbtest.Equal(t, "sent erasures", len(sentErasures(t, s)), 1)
}
