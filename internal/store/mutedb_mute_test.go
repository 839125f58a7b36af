package store_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/intake"
	"github.com/auroramesh/auroramesh/internal/store/mutedb"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestMuteOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		muteRuleHidesNewAlertsWithoutSharingThem,
		muteRuleHidesOpenAlertsThatMatch,
		muteRuleWithNetworksHidesTheirAddresses,
		oldMutedAlertsAreDeleted,
		deletedMuteRuleReturnsItsOpenAlerts,
		manyOpenAlertsAreMutedInSteps,
	)
}

func muteRuleHidesNewAlertsWithoutSharingThem(t *testing.T, f dbtest.Fixture) {
	s := dbtest.NewMuteSite(t, f)
	rule := s.Mute(federation.NewMuteRule{Source: "SURICATA", Asset: "scan-*"})
	dbtest.ClearOutbox(t, s.Store)
	noise := s.Report(dbtest.Scan("port scan", "scan-02"))
	dbtest.Equal(t, "messages and events about the muted alert", dbtest.Messages(t, s.Store), []string(nil))
	dbtest.Equal(t, "rule of the alert", noise.MutedBy, rule.ID)
	again := s.Report(dbtest.Scan("port scan", "scan-02"))
	dbtest.Equal(t, "records of the muted alert", again.Occurrences, 2)

	incident := s.Report(dbtest.Scan("port scan", "ws-1"))
	if incident.ID == noise.ID || incident.IsMuted() {
		t.Errorf("the incident joined the muted alert: %+v", incident)
	}
	dbtest.Equal(t, "messages about the incident", dbtest.Messages(t, s.Store)[0], "port scan v1")
	dbtest.Equal(t, "open alerts", s.Open(), 1)
	dbtest.Equal(t, "muted alerts", s.Queue(federation.WorkMuted), []string{"port scan"})
	period := federation.ReportPeriod{From: s.Now.Add(-time.Hour), To: s.Now.Add(time.Hour)}
	report := dbtest.Must(s.ShiftReport(t.Context(), dbtest.Own.ID, period))(t)
	dbtest.Equal(t, "high alerts in the report: received, muted, open",
		[]int{report.BySeverity[1].Alerts, report.Muted[1].Alerts, report.Open[1].Alerts}, []int{2, 1, 1})
	dbtest.Equal(t, "hidden by the rule", dbtest.Must(s.MuteRules(t.Context()))(t)[0].Hidden, 1)

	s.Now = rule.Until
	if late := s.Report(dbtest.Scan("port scan", "scan-02")); late.IsMuted() || late.ID == noise.ID {
		t.Errorf("the rule hides a record after its end: %+v", late)
	}
	dbtest.Equal(t, "muted alerts after the end", s.Queue(federation.WorkMuted), []string{"port scan"})
}

func muteRuleHidesOpenAlertsThatMatch(t *testing.T, f dbtest.Fixture) {
	s := dbtest.NewMuteSite(t, f)
	closed := s.Report(dbtest.Scan("closed", "scan-02"))
	s.Edit(closed.ID, federation.AlertPatch{Status: federation.Resolved})
	shared := s.Report(dbtest.Scan("shared", "scan-02"))
	s.Report(dbtest.Scan("incident", "scan-02"))
	s.Report(dbtest.Scan("incident", "ws-1")) // joins, so the rule must not hide the alert
	preview := dbtest.Must(s.PreviewMuteRule(t.Context(), federation.NewMuteRule{Asset: "scan-02"}, dbtest.T0))(t)
	dbtest.Equal(t, "preview", []int{preview.Open, preview.Shared, preview.Recent, len(preview.Examples)},
		[]int{1, 1, 2, 1})

	rule := s.Mute(federation.NewMuteRule{Asset: "scan-02"})
	dbtest.Equal(t, "open alerts", s.Queue(federation.WorkOpen), []string{"incident"})
	dbtest.Equal(t, "muted alerts", s.Queue(federation.WorkMuted), []string{"shared"})
	all := dbtest.Must(s.MuteRules(t.Context()))(t)
	dbtest.Equal(t, "rule", []any{all[0].ID, all[0].Hidden, all[0].Applying}, []any{rule.ID, 1, false})

	// Peers have the alert. They learn of a change, but not of further records.
	s.Now = s.Now.Add(time.Minute)
	s.ShareDue() // the incident has a new asset
	dbtest.ClearOutbox(t, s.Store)
	again := s.Report(dbtest.Scan("shared", "scan-02"))
	dbtest.Equal(t, "alert of the next record", []any{again.ID, again.Occurrences}, []any{shared.ID, 2})
	dbtest.Equal(t, "messages after it", append(dbtest.Messages(t, s.Store), s.ShareDue()...), []string(nil))
	edited := dbtest.Must(s.UpdateAlert(t.Context(), "", shared.ID, federation.AlertPatch{Severity: federation.Critical},
		s.Now, nil))(t)
	dbtest.Equal(t, "peers that get the edited alert", len(federation.Gates{Default: dbtest.EveryGate}.Routes(edited)), 1)
	onlyCritical := federation.Gates{Default: federation.Gate{MinSeverity: federation.Critical}}
	dbtest.Equal(t, "further peers", len(onlyCritical.Routes(edited)), 0)
}

func oldMutedAlertsAreDeleted(t *testing.T, f dbtest.Fixture) {
	s := dbtest.NewMuteSite(t, f)
	s.Report(dbtest.Scan("incident", "ws-1"))
	s.Mute(federation.NewMuteRule{Asset: "scan-02"})
	s.Report(dbtest.Scan("muted", "scan-02"))
	dbtest.ClearOutbox(t, s.Store)
	later := s.Now.Add(time.Minute)
	dbtest.Equal(t, "deleted within the retention time",
		dbtest.Must(s.DeleteMutedAlerts(t.Context(), s.Now.Add(-time.Minute), later, 10))(t), 0)
	dbtest.Equal(t, "deleted after it", dbtest.Must(s.DeleteMutedAlerts(t.Context(), later, later, 10))(t), 1)
	dbtest.Equal(t, "remaining alerts", dbtest.Titles(t, s.Store), []string{"incident"})
}

func deletedMuteRuleReturnsItsOpenAlerts(t *testing.T, f dbtest.Fixture) {
	s := dbtest.NewMuteSite(t, f)
	before := s.Report(dbtest.Scan("before", "scan-02"))
	rule := s.Mute(federation.NewMuteRule{Asset: "scan-02"})
	arrived := s.Report(dbtest.Scan("after", "scan-02"))
	closed := s.Report(dbtest.Scan("closed", "scan-02"))
	s.Edit(closed.ID, federation.AlertPatch{Status: federation.Resolved})
	dbtest.Equal(t, "versions that report the mute rule to the peers", s.ShareDue(), []string{"before v2400"})

	s.Now = s.Now.Add(time.Minute)
	dbtest.Must(s.DeleteMuteRule(t.Context(), rule.ID, s.Now))(t)
	if a := s.Report(dbtest.Scan("after", "scan-02")); a.IsMuted() {
		t.Error("a deleted rule hides a new record")
	}
	dbtest.ClearOutbox(t, s.Store)
	s.Apply()
	dbtest.Equal(t, "open alerts", s.Queue(federation.WorkOpen), []string{"after", "after", "before"})
	dbtest.Equal(t, "muted alerts", s.Queue(federation.WorkMuted), []string(nil))
	event := dbtest.Must(s.Outbox(t.Context(), 10))(t)
	dbtest.Equal(t, "events about the alert that had none", len(event), 1)
	dbtest.Equal(t, "rules", dbtest.Must(s.MuteRules(t.Context()))(t), []federation.MuteRule{})
	due := s.ShareDue()
	slices.Sort(due)
	dbtest.Equal(t, "shared again", len(due), 2)
	for _, a := range []federation.Alert{before, arrived} {
		if now := dbtest.Must(s.Alert(t.Context(), a.ID))(t); now.MatchKey != before.MatchKey &&
			now.SharedSeverity != federation.High {
			t.Errorf("%s has the severity %q for the gates", a.Title, now.SharedSeverity)
		}
	}
	_, err := s.DeleteMuteRule(t.Context(), rule.ID, s.Now)
	if !fault.Is(err, fault.NotFound) {
		t.Errorf("deleting a rule twice: %v", err)
	}
}

func manyOpenAlertsAreMutedInSteps(t *testing.T, f dbtest.Fixture) {
	s := dbtest.NewMuteSite(t, f)
	records := make([]intake.NewRecord, 2*mutedb.MuteBatch+1)
	for i := range records {
		records[i] = dbtest.SensorRecord(t,
			federation.NewAlert{Title: fmt.Sprint("noise ", i), AffectedAssets: []string{"scan-02"}}, s.Now)
	}
	dbtest.Raise(t, s.Store, records...)
	rule := s.Mute(federation.NewMuteRule{Title: "noise *"})
	dbtest.Equal(t, "open alerts", s.Open(), 0)
	dbtest.Equal(t, "hidden", dbtest.Must(s.MuteRules(t.Context()))(t)[0].Hidden, len(records))
	dbtest.Must(s.DeleteMuteRule(t.Context(), rule.ID, s.Now))(t)
	s.Apply()
	dbtest.Equal(t, "open alerts after the rule was deleted", s.Open(), len(records))
}

func muteRuleWithNetworksHidesTheirAddresses(t *testing.T, f dbtest.Fixture) {
	s := dbtest.NewMuteSite(t, f)
	s.FollowPolicy(dbtest.Own.ID, false)
	rule := federation.NewMuteRule{Asset: "10.9.0.0/24", Until: s.Now.Add(time.Hour)}
	s.Mute(rule)
	s.Report(dbtest.Scan("before", "10.9.0.1"))
	dbtest.Equal(t, "open alerts with a rule of version 0.5.0", s.Open(), 1)

	rule.Networks = true
	dbtest.Equal(t, "alerts in the preview", dbtest.Must(s.PreviewMuteRule(t.Context(), rule, s.Now))(t).Open, 1)
	policy := federation.Policy{Mute: []federation.NewMuteRule{rule}}
	effect := dbtest.Must(s.TryPolicy(t.Context(), dbtest.Own.ID, dbtest.EveryGate, policy, s.Now))(t)
	dbtest.Equal(t, "muted alerts in the trial", effect.Muted, 1)
	s.Mute(rule)
	s.Report(dbtest.Scan("afterwards", "10.9.0.2"))
	s.Report(dbtest.Scan("outside", "10.9.1.2"))
	dbtest.Equal(t, "muted alerts", s.Queue(federation.WorkMuted), []string{"afterwards", "before"})
}
