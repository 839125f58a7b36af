package store_test

import (
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/accessdb"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/restrictiondb"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestWorkOfPeople(t *testing.T) {
	dbtest.Run(t, removalFreesOnlyOpenWorkOfPerson, closureOfChosenOwnerIsRequest, repeatedRemovalFreesWork,
		removalFreesAlertThatIsOpenAtOrigin, closureByKeyWithNameOfPersonIsMarked)
}

// ownedAlert raises an alert that this site assigns to a name, and returns the entry.
func ownedAlert(t *testing.T, s *store.Store, title, owner string, status federation.AlertStatus) federation.Entry {
	t.Helper()
	a := dbtest.AlertOf(t, title, dbtest.T0)
	a.Severity, a.SharedSeverity, a.Status = federation.High, federation.High, status
	if _, _, err := s.RaiseAlert(t.Context(), a, nil); err != nil {
		t.Fatal(err)
	}
	return dbtest.Must(s.AppendEntry(t.Context(), dbtest.Own.ID, a.ID, dbtest.T0, func([]federation.Entry) (logdb.NewEntry, error) {
		return logdb.NewEntry{Kind: federation.EntryOwner, Body: federation.OwnerBody{Owner: owner}}, nil
	}))(t)
}

func entryOfPeer(t *testing.T, after federation.Entry, kind federation.EntryKind, body string) federation.Entry {
	t.Helper()
	after.ID, after.Site, after.Person, after.Kind, after.Body = dbtest.NewID(t), "site-b", "analyst", kind, []byte(body)
	after.Order++
	return after
}

func removalFreesOnlyOpenWorkOfPerson(t *testing.T, f dbtest.Fixture) {
	s, ctx := f.Migrated(t), t.Context()
	aLink(t, s, "analyst")
	twice := ownedAlert(t, s, "also of a namesake", "analyst", federation.New)
	storeLog(t, s, []federation.Entry{entryOfPeer(t, twice, federation.EntryOwner, `{"owner":"analyst"}`)})
	left := map[string]int{
		twice.About: 1,
		ownedAlert(t, s, "with site", "ANALYST@"+string(dbtest.Own.ID), federation.Triaged).About: 0,
		ownedAlert(t, s, "closed", "analyst", federation.Resolved).About:                          1,
		ownedAlert(t, s, "of a peer", "analyst@site-b", federation.New).About:                     1,
		ownedAlert(t, s, "longer name", "analyst 2", federation.New).About:                        1,
	}
	id := dbtest.OpenCase(t, s, dbtest.OpenedAs("Intrusion", federation.High),
		logdb.NewEntry{Kind: federation.EntryChanged, Body: federation.ChangedBody{Assignee: new("analyst")}})
	a := dbtest.Must(s.ChangePerson(ctx, dbtest.Own.ID, accessdb.RoleChange{Name: "analyst", Remove: true}, dbtest.T0))(t)
	dbtest.Equal(t, "freed", *a.Released, access.Release{Alerts: 2, Cases: 1})
	dbtest.Equal(t, "assignee", dbtest.Must(s.Case(ctx, id))(t).Assignee, "")
	for about, want := range left {
		dbtest.Equal(t, "owners", len(federation.Owners(dbtest.Must(s.EntriesAbout(ctx, about))(t))), want)
	}
}

func closureOfChosenOwnerIsRequest(t *testing.T, f dbtest.Fixture) {
	s, ctx := f.Migrated(t), t.Context()
	var entries []federation.Entry
	for _, owner := range []string{"analyst@site-b", "analyst"} {
		chosen := ownedAlert(t, s, owner, owner, federation.New)
		entries = append(entries, entryOfPeer(t, chosen, federation.EntryStatus, `{"from":"new","to":"resolved"}`))
	}
	storeLog(t, s, entries)
	gates := dbtest.Must(s.Gates(ctx, dbtest.Own.ID, federation.Outbound, federation.Gate{MinSeverity: federation.High}))(t)
	var closed []string
	for range 2 {
		dbtest.Equal(t, "deciding", closeRequested(ctx, s, dbtest.Own.ID, gates,
			func(_ federation.Entry, a federation.Alert, _ federation.AlertStatus) error {
				closed = append(closed, a.Title)
				return nil
			}), nil)
	}
	dbtest.Equal(t, "closed", closed, []string{"analyst@site-b"})
}

func repeatedRemovalFreesWork(t *testing.T, f dbtest.Fixture) {
	s, ctx := f.Migrated(t), t.Context()
	aLink(t, s, "analyst")
	about := ownedAlert(t, s, "open", "analyst", federation.New).About
	r := restrictiondb.Restriction{Number: dbtest.Days(1).UnixMicro(), Key: "person/" + dbtest.Must(s.Accounts(ctx))(t).Items[0].ID}
	for i, state := range []string{`{"role":"analyst","generation":"reset"}`, `{}`} {
		r.Number, r.Body = r.Number+1, []byte(state)
		dbtest.Must(s.ImportRestriction(ctx, dbtest.Own.ID, r, dbtest.T0))(t)
		dbtest.Equal(t, "owners", len(federation.Owners(dbtest.Must(s.EntriesAbout(ctx, about))(t))), 1-i)
	}
}

// closeAlertOfPeer receives an open alert of site-b, closes it as a principal, and returns the entry.
func closeAlertOfPeer(t *testing.T, s *store.Store, by access.Principal) federation.Entry {
	t.Helper()
	origin := federation.Identity{ID: "site-b", Name: "Site B"}
	a := federation.Share(dbtest.AlertOf(t, "Beacon", dbtest.T0), origin).Received(dbtest.NewID(t), dbtest.T0)
	dbtest.Must(s.ReceiveAlerts(t.Context(), []federation.Alert{a}, nil))(t)
	ctx := access.WithChangeRecord(t.Context(),
		access.NewChangeRecord(access.Entry{ID: a.ID, At: dbtest.T0, Kind: by.Kind, Who: by.ID, Name: by.Name}))
	dbtest.Must(s.UpdateAlert(ctx, dbtest.Own.ID, a.ID, federation.AlertPatch{Status: federation.Resolved}, dbtest.T0, nil))(t)
	return dbtest.Must(s.EntriesAbout(ctx, federation.AboutOf(dbtest.Own.ID, a)))(t)[0]
}

func removalFreesAlertThatIsOpenAtOrigin(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	aLink(t, s, "analyst")
	closure := closeAlertOfPeer(t, s, access.Local())
	storeLog(t, s, []federation.Entry{entryOfPeer(t, closure, federation.EntryOwner, `{"owner":"analyst@`+string(dbtest.Own.ID)+`"}`)})
	a := dbtest.Must(s.ChangePerson(t.Context(), dbtest.Own.ID, accessdb.RoleChange{Name: "analyst", Remove: true}, dbtest.T0))(t)
	dbtest.Equal(t, "freed", a.Released.Alerts, 1)
}

func closureByKeyWithNameOfPersonIsMarked(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	isMarked := func(by access.Principal) bool {
		return strings.Contains(string(closeAlertOfPeer(t, s, by).Body), "by_key")
	}
	key := aKey(t, s, "Analyst", dbtest.T0, nil).Principal()
	dbtest.Equal(t, "personal key", isMarked(key), false)
	aLink(t, s, "analyst")
	dbtest.Equal(t, "key", isMarked(key), true)
	key.Kind = access.KindSession
	dbtest.Equal(t, "session of the key", isMarked(key), true)
	dbtest.Equal(t, "person", isMarked(dbtest.Must(s.Accounts(t.Context()))(t).Items[0].Principal()), false)
	dbtest.Equal(t, "without sign-in", isMarked(access.LocalNamed("analyst")), false)
}
