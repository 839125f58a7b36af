package store_test

import (
	"slices"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/internal/store/recoverydb"
	"github.com/auroramesh/auroramesh/internal/store/restrictiondb"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestRestrictionOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		returnedAlertGetsItsLabelAndRetraction,
		lostErasedAlertDoesNotReturnFromLog,
		revocationSurvivesRestore,
		alertThatAwaitsEditKeepsItsCopiesAndClosures,
		repeatedEditKeepsCopiesAndWaitsForLabel,
		repeatedLabelSurvivesSecondRestore,
	)
}

// restore returns an empty database that has applied the restrictions of the lost one.
func restore(t *testing.T, f dbtest.Fixture, lost *store.Store, at time.Time) *store.Store {
	t.Helper()
	s := f.Migrated(t)
	for _, r := range dbtest.Must(lost.Uncopied(t.Context(), 100))(t) {
		dbtest.Must(s.ImportRestriction(t.Context(), dbtest.Own.ID, r, at))(t)
	}
	return s
}

func revocationSurvivesRestore(t *testing.T, f dbtest.Fixture) {
	lost := f.Migrated(t)
	replace := func(old string, r meshdb.Roster) int {
		if err := lost.ReplaceRoster(t.Context(), old, r, dbtest.T0); err != nil {
			t.Fatal(err)
		}
		return len(dbtest.Must(lost.Uncopied(t.Context(), 100))(t))
	}
	dbtest.Equal(t, "restrictions after a new standby", replace("", meshdb.Roster{ID: "1", Standby: "site-c"}), 0)
	revoking := meshdb.Roster{ID: "2", Number: 2, Standby: "site-c", Revoked: []federation.SiteID{"site-b"}}
	dbtest.Equal(t, "restrictions after a revocation", replace("1", revoking), 1)
	dbtest.Equal(t, "restrictions after a late replica", replace("1", meshdb.Roster{ID: "3"}), 1)

	s := restore(t, f, lost, dbtest.After(time.Hour))
	storetest.AddPeer(t, s, dbtest.Own.ID, "site-b", dbtest.T0)
	storetest.AddPeer(t, s, dbtest.Own.ID, "site-c", dbtest.T0)
	routes := dbtest.Must(s.Routes(t.Context(), dbtest.Own))(t)
	dbtest.Equal(t, "state", dbtest.Must(s.RosterState(t.Context()))(t), federation.RosterState{ID: "2", Number: 2})
	dbtest.Equal(t, "peers to pull from", routes.PullsFrom(), []federation.SiteID{"site-c"})
	dbtest.Equal(t, "standby", []bool{routes.Sites[0].Standby, routes.Sites[1].Standby}, []bool{false, true})
}

// returned returns a version of a local alert as a peer returns it.
func returned(t *testing.T, a federation.Alert) []federation.Record {
	t.Helper()
	atPeer := federation.Share(a, dbtest.Own).Received(dbtest.NewID(t), dbtest.T0)
	return []federation.Record{dbtest.Must(federation.Returned(atPeer).Recovered("site-b", federation.High))(t)}
}

func returnedAlertGetsItsLabelAndRetraction(t *testing.T, f dbtest.Fixture) {
	lost, now := storetest.Open(t), dbtest.After(time.Hour)
	var versions []federation.Record // of a peer that has missed the changes
	for title, patch := range map[string]federation.AlertPatch{
		"red": {TLP: federation.TLPRed}, "retracted": {Retraction: "a mistake"}, "unchanged": {Status: federation.Triaged},
	} {
		a := put(t, lost, title, dbtest.T0, federation.New)
		dbtest.Must(lost.UpdateAlert(t.Context(), dbtest.Own.ID, a.ID, patch, dbtest.After(time.Minute), nil))(t)
		versions = append(versions, returned(t, a)...)
	}
	s := restore(t, f, lost, now)
	dbtest.Must(s.RecoverAlerts(t.Context(), dbtest.Own.ID, versions, now))(t)
	for _, r := range versions {
		a, isRestricted := dbtest.Must(s.Alert(t.Context(), r.Alert.ID))(t), r.Title != "unchanged"
		dbtest.Equal(t, a.Title+": withheld", a.Withheld(), isRestricted)
		dbtest.Equal(t, a.Title+": the peers get a new version", a.ShareAt != nil, isRestricted)
	}
	due := func(finishedAt time.Time) int {
		dbtest.Must(0, s.ChangeRecoveryState(t.Context(), func(state *recoverydb.State) {
			state.Last = recoverydb.Recovery{NoticedAt: now, FinishedAt: finishedAt}
		}))(t)
		share := func(federation.Gates, federation.Alert) ([]outboxdb.Outgoing, error) { return nil, nil }
		return dbtest.Must(s.ShareDueAlerts(t.Context(), dbtest.Own.ID, dbtest.EveryGate, now.Add(time.Hour), 10, share))(t)
	}
	dbtest.Equal(t, "versions during the recovery", due(time.Time{}), 0)
	dbtest.Equal(t, "versions after the recovery", due(now), 2)
}

func lostErasedAlertDoesNotReturnFromLog(t *testing.T, f dbtest.Fixture) {
	lost, now := storetest.Open(t), dbtest.After(time.Hour)
	id := readSecret(t, lost, dbtest.T0).Alert.ID
	eraseAlert(t, lost, id, dbtest.After(time.Minute))
	s := restore(t, f, lost, now)
	dbtest.Equal(t, "before a peer returns the alert", readSecret(t, s, now).Outcome, federation.KnownAgain)

	dbtest.Must(s.RecoverAlerts(t.Context(), dbtest.Own.ID, returned(t, dbtest.Must(lost.Alert(t.Context(), id))(t)), now))(t)
	applyDue(t, s, now)
	dbtest.Equal(t, "after a peer has returned it", readSecret(t, s, now).Outcome, federation.KnownAgain)
	dbtest.Equal(t, "titles", dbtest.Titles(t, s), []string{"Erased alert"})
}

// loseEdit gives a store an alert that awaits its edit, and a case with a copy of it. It returns the edited alert.
func loseEdit(t *testing.T, s *store.Store) (clean federation.Alert, caseID string) {
	t.Helper()
	lost, ctx, own := storetest.Open(t), t.Context(), dbtest.Own.ID
	a := put(t, lost, "secret", dbtest.After(-time.Hour), federation.New)
	if _, _, err := s.RaiseAlert(ctx, a, nil); err != nil {
		t.Fatal(err)
	}
	for i, patch := range []federation.AlertPatch{{TLP: federation.TLPRed}, {Title: new("clean"), TLP: federation.TLPAmber}} {
		dbtest.Must(lost.UpdateAlert(ctx, own, a.ID, patch, dbtest.After(time.Duration(i-2)*time.Minute), nil))(t)
	}
	clean = dbtest.Must(lost.Alert(ctx, a.ID))(t)
	caseID = dbtest.OpenCase(t, s, dbtest.OpenedAs("later", clean.Severity), dbtest.Invited("site-b"),
		logdb.NewEntry{Kind: federation.EntryCaseAlert, Body: dbtest.Must(federation.NewCaseAlert(own, clean))(t)})
	for _, r := range dbtest.Must(lost.Uncopied(ctx, 100))(t) {
		dbtest.Must(s.ImportRestriction(ctx, own, r, dbtest.T0))(t)
	}
	dbtest.Equal(t, "label", dbtest.Must(s.Alert(ctx, a.ID))(t).TLP, federation.TLPRed)
	return clean, caseID
}

// isCopyTakenBack takes back the copies of all withheld alerts, and reports whether a case has lost one.
func isCopyTakenBack(t *testing.T, s *store.Store, caseID string) bool {
	t.Helper()
	dbtest.Must(s.TakeBackCopies(t.Context(), dbtest.Own.ID, 0, dbtest.T0))(t)
	entries := dbtest.Must(logdb.EntriesAbout(t.Context(), dbtest.DB(s).Reader, federation.AboutCase(caseID)))(t)
	return slices.ContainsFunc(entries, federation.Entry.IsErased)
}

func alertThatAwaitsEditKeepsItsCopiesAndClosures(t *testing.T, f dbtest.Fixture) {
	s, ctx, own := f.Migrated(t), t.Context(), dbtest.Own.ID
	a, caseID := loseEdit(t, s)
	lower := federation.AlertPatch{Severity: federation.Low}
	dbtest.Must(s.UpdateAlert(ctx, own, a.ID, lower, dbtest.After(time.Second), nil))(t)
	dbtest.Equal(t, "alerts that await an edit", dbtest.Must(s.AlertsAwaitingEdit(ctx))(t), []string{a.ID})
	dbtest.Equal(t, "a copy is erased", isCopyTakenBack(t, s, caseID), false)

	storeLog(t, s, []federation.Entry{{
		ID: dbtest.NewID(t), Site: "site-b", Kind: federation.EntryNote, About: federation.AboutAlert(own, a.ID), Order: 1,
		At: dbtest.T0, TLP: federation.TLPAmber, Body: []byte(`{"close":"resolved","case":""}`),
	}})
	gates := dbtest.Must(s.Gates(ctx, own, federation.Outbound, dbtest.EveryGate))(t)
	closed := func() (titles []string) {
		err := closeRequested(ctx, s, own, gates, func(_ federation.Entry, a federation.Alert, _ federation.AlertStatus) error {
			titles = append(titles, a.Title)
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		return titles
	}
	dbtest.Equal(t, "closures before the return", len(closed()), 0)
	dbtest.Must(s.RecoverAlerts(ctx, own, returned(t, a), dbtest.T0))(t)
	dbtest.Equal(t, "alerts that still await an edit", len(dbtest.Must(s.AlertsAwaitingEdit(ctx))(t)), 0)
	dbtest.Equal(t, "closures after the return", closed(), []string{"clean"})
}

func repeatedEditKeepsCopiesAndWaitsForLabel(t *testing.T, f dbtest.Fixture) {
	s, ctx, own := f.Migrated(t), t.Context(), dbtest.Own.ID
	a, caseID := loseEdit(t, s)
	restoredAgain := storetest.Open(t)
	if _, _, err := restoredAgain.RaiseAlert(ctx, dbtest.Must(s.Alert(ctx, a.ID))(t), nil); err != nil {
		t.Fatal(err)
	}
	dbtest.Must(s.UpdateAlert(ctx, own, a.ID, federation.AlertPatch{Title: new("other")}, dbtest.After(time.Second), nil))(t)
	for _, r := range dbtest.Must(s.Uncopied(ctx, 100))(t) {
		dbtest.Must(restoredAgain.ImportRestriction(ctx, own, r, dbtest.After(time.Minute)))(t)
	}
	for name, s := range map[string]*store.Store{"first restore": s, "second restore": restoredAgain} {
		dbtest.Must(s.RecoverAlerts(ctx, own, returned(t, a), dbtest.After(time.Minute)))(t)
		dbtest.Equal(t, name+": label", dbtest.Must(s.Alert(ctx, a.ID))(t).TLP, federation.TLPRed)
		dbtest.Equal(t, name+": alerts that wait", dbtest.Must(s.AlertsAwaitingEdit(ctx))(t), []string{a.ID})
	}
	dbtest.Equal(t, "a copy is erased", isCopyTakenBack(t, s, caseID), false)

	eraseAlert(t, s, a.ID, dbtest.After(time.Hour))
	dbtest.Equal(t, "alerts that wait after an erasure", len(dbtest.Must(s.AlertsAwaitingEdit(ctx))(t)), 0)
}

func repeatedLabelSurvivesSecondRestore(t *testing.T, f dbtest.Fixture) {
	ctx, own, a := t.Context(), dbtest.Own.ID, dbtest.AlertOf(t, "secret", dbtest.After(-time.Hour))
	a.TLP = federation.TLPRed
	var restrictions []restrictiondb.Restriction
	restoreBackup := func(s *store.Store) *store.Store {
		if _, _, err := s.RaiseAlert(ctx, a, nil); err != nil {
			t.Fatal(err)
		}
		for _, r := range restrictions {
			dbtest.Must(s.ImportRestriction(ctx, own, r, dbtest.T0))(t)
		}
		return s
	}
	for i, patch := range []federation.AlertPatch{
		{Title: new("clean"), TLP: federation.TLPAmber}, {TLP: federation.TLPAmber},
	} {
		s := restoreBackup(storetest.Open(t))
		dbtest.Equal(t, "label before the change", dbtest.Must(s.Alert(ctx, a.ID))(t).TLP, federation.TLPRed)
		dbtest.Must(s.UpdateAlert(ctx, own, a.ID, patch, dbtest.After(time.Duration(i)*time.Minute), nil))(t)
		restrictions = append(restrictions, dbtest.Must(s.Uncopied(ctx, 100))(t)...)
	}
	dbtest.Equal(t, "label", dbtest.Must(restoreBackup(f.Migrated(t)).Alert(ctx, a.ID))(t).TLP, federation.TLPAmber)
}
