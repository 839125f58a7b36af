package store

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func init() {
	suite = append(suite, muteRuleHidesNewAlertsWithoutSharingThem, muteRuleHidesOpenAlertsThatMatch,
		deletedMuteRuleReturnsItsOpenAlerts, manyOpenAlertsAreMutedInSteps)
	one := func(f func(context.Context, *Store) error) []func(context.Context, *Store) error {
		return []func(context.Context, *Store) error{f}
	}
	late := after(1000 * time.Hour)
	maps.Copy(moreCalls, map[string][]func(context.Context, *Store) error{
		"AddMuteRule": one(func(ctx context.Context, s *Store) error {
			_, err := s.AddMuteRule(ctx, "other", federation.NewMuteRule{Source: "none", Until: late}, late)
			return err
		}),
		"ApplyMuteRules": one(muteAndReturn),
		"DeleteMuteRule": one(func(ctx context.Context, s *Store) error {
			_, err := s.DeleteMuteRule(ctx, "other", late)
			return err
		}),
		"MuteRules": one(func(ctx context.Context, s *Store) error { _, err := s.MuteRules(ctx); return err }),
		"PreviewMuteRule": one(func(ctx context.Context, s *Store) error {
			limits := s.db.searchLimits
			defer func() { s.db.searchLimits = limits }()
			s.db.searchLimits.counted = big / 20 // a small part of the table, as in a large one
			_, err := s.PreviewMuteRule(ctx, federation.NewMuteRule{Source: "wazuh"}, late)
			return err
		}),
	})
}

// muteSite is a sensorSite that shares every alert with one message per version.
type muteSite struct{ *sensorSite }

func newMuteSite(t *testing.T, f fixture) muteSite {
	return muteSite{&sensorSite{t, f.migrated(t), "suricata", t0}}
}

// share returns a message for the peers if the gate admits the alert.
func share(g federation.Gates, a federation.Alert) (out []Outgoing, err error) {
	for _, r := range g.Routes(a) {
		out = append(out, Outgoing{MsgID: fmt.Sprint(a.Title, " v", a.Version), AlertID: r.Alert.ID})
	}
	return out, nil
}

func (s muteSite) report(n federation.NewAlert) federation.Alert {
	s.Helper()
	s.now = s.now.Add(time.Minute)
	n.Source = s.source
	record := sensorRecord(s.T, n, s.now)
	record.Share = share
	return raise(s.T, s.Store, record).Records[0].Alert
}

// mute adds a mute rule for 30 days and applies it.
func (s muteSite) mute(n federation.NewMuteRule) federation.MuteRule {
	s.Helper()
	s.now = s.now.Add(time.Minute)
	n.Reason, n.Until = "weekly scan", s.now.AddDate(0, 0, 30)
	rule := must(s.AddMuteRule(s.Context(), newID(s.T), n, s.now))(s.T)
	s.apply()
	return rule
}

func (s muteSite) apply() {
	s.Helper()
	for must(s.ApplyMuteRules(s.Context(), own.ID, s.now))(s.T) {
	}
}

// shareDue returns the titles and versions of the alerts that are shared because a new version is due.
func (s muteSite) shareDue() []string {
	s.Helper()
	clearOutbox(s.T, s.Store)
	must(s.ShareDueAlerts(s.Context(), own.ID, everyGate, s.now, 100, share))(s.T)
	return messages(s.T, s.Store)
}

// queue returns the titles of the alerts in a state, newest first.
func (s muteSite) queue(state federation.WorkState) (titles []string) {
	s.Helper()
	for _, a := range must(s.PageWork(s.Context(), federation.WorkQuery{State: state}))(s.T).Items {
		titles = append(titles, a.Title)
	}
	return titles
}

func (s muteSite) open() int {
	s.Helper()
	n := 0
	for _, c := range must(s.CountWork(s.Context()))(s.T).Items {
		n += c.Open
	}
	return n
}

// scan returns an alert about a host that contacts one address.
func scan(title, host string) federation.NewAlert {
	n := hostile("", host, federation.High)
	n.Title = title
	return n
}

func muteRuleHidesNewAlertsWithoutSharingThem(t *testing.T, f fixture) {
	s := newMuteSite(t, f)
	rule := s.mute(federation.NewMuteRule{Source: "SURICATA", Asset: "scan-*"})
	clearOutbox(t, s.Store)
	noise := s.report(scan("port scan", "scan-02"))
	equal(t, "messages and events about the muted alert", messages(t, s.Store), []string(nil))
	equal(t, "rule of the alert", noise.MutedBy, rule.ID)
	again := s.report(scan("port scan", "scan-02"))
	equal(t, "records of the muted alert", again.Occurrences, 2)

	incident := s.report(scan("port scan", "ws-1"))
	if incident.ID == noise.ID || incident.IsMuted() {
		t.Errorf("the incident joined the muted alert: %+v", incident)
	}
	equal(t, "messages about the incident", messages(t, s.Store)[0], "port scan v1")
	equal(t, "open alerts", s.open(), 1)
	equal(t, "muted alerts", s.queue(federation.WorkMuted), []string{"port scan"})
	period := federation.ReportPeriod{From: s.now.Add(-time.Hour), To: s.now.Add(time.Hour)}
	report := must(s.ShiftReport(t.Context(), own.ID, period))(t)
	equal(t, "high alerts in the report: received, muted, open", []int{report.BySeverity[1].Alerts, report.Muted[1].Alerts, report.Open[1].Alerts}, []int{2, 1, 1})
	equal(t, "hidden by the rule", must(s.MuteRules(t.Context()))(t)[0].Hidden, 1)

	s.now = rule.Until
	if late := s.report(scan("port scan", "scan-02")); late.IsMuted() || late.ID == noise.ID {
		t.Errorf("the rule hides a record after its end: %+v", late)
	}
	equal(t, "muted alerts after the end", s.queue(federation.WorkMuted), []string{"port scan"})
}

func muteRuleHidesOpenAlertsThatMatch(t *testing.T, f fixture) {
	s := newMuteSite(t, f)
	closed := s.report(scan("closed", "scan-02"))
	s.edit(closed.ID, federation.AlertPatch{Status: federation.Resolved})
	shared := s.report(scan("shared", "scan-02"))
	s.report(scan("incident", "scan-02"))
	s.report(scan("incident", "ws-1")) // joins, so the rule must not hide the alert
	preview := must(s.PreviewMuteRule(t.Context(), federation.NewMuteRule{Asset: "scan-02"}, t0))(t)
	equal(t, "preview", []int{preview.Open, preview.Shared, preview.Recent, len(preview.Examples)}, []int{1, 1, 2, 1})

	rule := s.mute(federation.NewMuteRule{Asset: "scan-02"})
	equal(t, "open alerts", s.queue(federation.WorkOpen), []string{"incident"})
	equal(t, "muted alerts", s.queue(federation.WorkMuted), []string{"shared"})
	all := must(s.MuteRules(t.Context()))(t)
	equal(t, "rule", []any{all[0].ID, all[0].Hidden, all[0].Applying}, []any{rule.ID, 1, false})

	// Peers have the alert. They learn of a change, but not of further records.
	s.now = s.now.Add(time.Minute)
	s.shareDue() // the incident has a new asset
	clearOutbox(t, s.Store)
	again := s.report(scan("shared", "scan-02"))
	equal(t, "alert of the next record", []any{again.ID, again.Occurrences}, []any{shared.ID, 2})
	equal(t, "messages after it", append(messages(t, s.Store), s.shareDue()...), []string(nil))
	edited := must(s.UpdateAlert(t.Context(), "", shared.ID, federation.AlertPatch{Severity: federation.Critical}, s.now, nil))(t)
	equal(t, "peers that get the edited alert", len(federation.Gates{Default: everyGate}.Routes(edited)), 1)
	onlyCritical := federation.Gates{Default: federation.Gate{MinSeverity: federation.Critical}}
	equal(t, "further peers", len(onlyCritical.Routes(edited)), 0)
}

func oldMutedAlertsAreDeleted(t *testing.T, f fixture) {
	s := newMuteSite(t, f)
	s.report(scan("incident", "ws-1"))
	s.mute(federation.NewMuteRule{Asset: "scan-02"})
	s.report(scan("muted", "scan-02"))
	clearOutbox(t, s.Store)
	later := s.now.Add(time.Minute)
	equal(t, "deleted within the retention time", must(s.DeleteMutedAlerts(t.Context(), s.now.Add(-time.Minute), later, 10))(t), 0)
	equal(t, "deleted after it", must(s.DeleteMutedAlerts(t.Context(), later, later, 10))(t), 1)
	equal(t, "remaining alerts", titles(t, s.Store), []string{"incident"})
}

func deletedMuteRuleReturnsItsOpenAlerts(t *testing.T, f fixture) {
	s := newMuteSite(t, f)
	before := s.report(scan("before", "scan-02"))
	rule := s.mute(federation.NewMuteRule{Asset: "scan-02"})
	arrived := s.report(scan("after", "scan-02"))
	closed := s.report(scan("closed", "scan-02"))
	s.edit(closed.ID, federation.AlertPatch{Status: federation.Resolved})
	equal(t, "versions that are due while the alerts are muted", s.shareDue(), []string(nil))

	s.now = s.now.Add(time.Minute)
	must(s.DeleteMuteRule(t.Context(), rule.ID, s.now))(t)
	if a := s.report(scan("after", "scan-02")); a.IsMuted() {
		t.Error("a deleted rule hides a new record")
	}
	clearOutbox(t, s.Store)
	s.apply()
	equal(t, "open alerts", s.queue(federation.WorkOpen), []string{"after", "after", "before"})
	equal(t, "muted alerts", s.queue(federation.WorkMuted), []string(nil))
	event := must(s.Outbox(t.Context(), 10))(t)
	equal(t, "events about the alert that had none", len(event), 1)
	equal(t, "rules", must(s.MuteRules(t.Context()))(t), []federation.MuteRule{})
	due := s.shareDue()
	slices.Sort(due)
	equal(t, "shared again", len(due), 2)
	for _, a := range []federation.Alert{before, arrived} {
		if now := must(s.Alert(t.Context(), a.ID))(t); now.MatchKey != before.MatchKey && now.SharedSeverity != federation.High {
			t.Errorf("%s has the severity %q for the gates", a.Title, now.SharedSeverity)
		}
	}
	_, err := s.DeleteMuteRule(t.Context(), rule.ID, s.now)
	if !fault.Is(err, fault.NotFound) {
		t.Errorf("deleting a rule twice: %v", err)
	}
}

func manyOpenAlertsAreMutedInSteps(t *testing.T, f fixture) {
	s := newMuteSite(t, f)
	records := make([]NewRecord, 2*muteBatch+1)
	for i := range records {
		records[i] = sensorRecord(t, federation.NewAlert{Title: fmt.Sprint("noise ", i), AffectedAssets: []string{"scan-02"}}, s.now)
	}
	raise(t, s.Store, records...)
	rule := s.mute(federation.NewMuteRule{Title: "noise *"})
	equal(t, "open alerts", s.open(), 0)
	equal(t, "hidden", must(s.MuteRules(t.Context()))(t)[0].Hidden, len(records))
	must(s.DeleteMuteRule(t.Context(), rule.ID, s.now))(t)
	s.apply()
	equal(t, "open alerts after the rule was deleted", s.open(), len(records))
}

// muteAndReturn mutes the first open alerts and returns them to the queue.
func muteAndReturn(ctx context.Context, s *Store) error {
	at := after(1000 * time.Hour)
	if _, err := s.AddMuteRule(ctx, "rule", federation.NewMuteRule{Source: "sensor", Until: at.Add(time.Hour)}, at); err != nil {
		return err
	}
	if _, err := s.ApplyMuteRules(ctx, own.ID, at); err != nil {
		return err
	}
	if _, err := s.DeleteMuteRule(ctx, "rule", at); err != nil {
		return err
	}
	_, err := s.ApplyMuteRules(ctx, own.ID, at)
	return err
}
