package store_test

import (
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/recoverydb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestMuteRulesDuringRecoveryOnEveryDatabase(t *testing.T) {
	dbtest.Run(t, lostMuteRuleSharesNoContentOfBackup, lostDeletionOfMuteRuleSharesNoContentOfBackup,
		returnedPolicySharesNoContentOfBackup, releasedAlertDoesNotWaitForSilentPeer, returnedAlertStillReportsItsMute)
}

// recoverFrom begins a recovery a minute later.
func recoverFrom(t *testing.T, s dbtest.MuteSite) {
	t.Helper()
	s.Now = s.Now.Add(time.Minute)
	begin := func(state *recoverydb.State) { state.Last.NoticedAt = s.Now }
	if err := s.ChangeRecoveryState(t.Context(), begin); err != nil {
		t.Fatal(err)
	}
}

func expectVersionAfterRecovery(t *testing.T, s dbtest.MuteSite, id string) {
	t.Helper()
	a := dbtest.Must(s.Alert(t.Context(), id))(t)
	if a.ShareAt == nil || a.ShareAt.Sub(s.Now) < federation.RecoveryDelay/2 {
		t.Errorf("the next version is due at %v, want it after the recovery", a.ShareAt)
	}
}

func lostMuteRuleSharesNoContentOfBackup(t *testing.T, f dbtest.Fixture) {
	s := dbtest.NewMuteSite(t, f)
	a := s.Report(dbtest.Scan("scan", "ws-1"))
	recoverFrom(t, s)
	s.Mute(federation.NewMuteRule{Source: s.Source})
	expectVersionAfterRecovery(t, s, a.ID)
}

func lostDeletionOfMuteRuleSharesNoContentOfBackup(t *testing.T, f dbtest.Fixture) {
	s := dbtest.NewMuteSite(t, f)
	a := s.Report(dbtest.Scan("scan", "ws-1"))
	rule := s.Mute(federation.NewMuteRule{Source: s.Source})
	dbtest.Must(s.DeleteMuteRule(t.Context(), rule.ID, s.Now))(t)
	recoverFrom(t, s)
	s.Apply()
	expectVersionAfterRecovery(t, s, a.ID)
}

func returnedPolicySharesNoContentOfBackup(t *testing.T, f dbtest.Fixture) {
	s := dbtest.NewMuteSite(t, f)
	a := s.Report(dbtest.Scan("scan", "ws-1"))
	rule := federation.NewMuteRule{Source: s.Source, Until: s.Now.AddDate(0, 0, 1)}
	dbtest.Publish(t, s.Store, federation.Policy{Mute: []federation.NewMuteRule{rule}}, s.Now)
	s.Apply()
	lost := dbtest.Must(s.PublishPolicy(t.Context(), dbtest.Own.ID, "no mutes", dbtest.PolicyFiles(), s.Now))(t)
	recoverFrom(t, s)
	if err := s.ApplyPolicy(t.Context(), lost, federation.Policy{}, s.Now); err != nil {
		t.Fatal(err)
	}
	s.Apply()
	expectVersionAfterRecovery(t, s, a.ID)
}

func releasedAlertDoesNotWaitForSilentPeer(t *testing.T, f dbtest.Fixture) {
	s := dbtest.NewMuteSite(t, f)
	rule := s.Mute(federation.NewMuteRule{Source: s.Source})
	s.Report(dbtest.Scan("scan", "ws-1"))
	dbtest.Must(s.DeleteMuteRule(t.Context(), rule.ID, s.Now))(t)
	recoverFrom(t, s)
	s.Apply()
	dbtest.Equal(t, "versions during the recovery", len(s.ShareDue()), 0)
	s.Now = s.Now.Add(federation.ReturnTime)
	finish := func(state *recoverydb.State) {
		state.Last.FinishedAt, state.Last.Silent = s.Now, []federation.SiteID{"site-c"}
	}
	if err := s.ChangeRecoveryState(t.Context(), finish); err != nil {
		t.Fatal(err)
	}
	dbtest.Equal(t, "versions, which must replace none at the silent peer", s.ShareDue(), []string{"scan v2"})
}

func returnedAlertStillReportsItsMute(t *testing.T, f dbtest.Fixture) {
	s := dbtest.NewMuteSite(t, f)
	returned := s.Report(dbtest.Scan("scan", "ws-1"))
	returned.Version += 10
	recoverFrom(t, s)
	s.Mute(federation.NewMuteRule{Source: s.Source})
	n := dbtest.Must(s.RecoverAlerts(t.Context(), dbtest.Own.ID, []federation.Record{{Alert: returned}}, s.Now))(t)
	dbtest.Equal(t, "returned alerts", n, 1)
	expectVersionAfterRecovery(t, s, returned.ID)
}
